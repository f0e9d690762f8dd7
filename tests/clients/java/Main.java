package coterie;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;

/**
 * Runs the named groups, or one of the sets "scripted" and "live". Only the live groups use the
 * test driver's nodes, so the two sets can run at the same time.
 */
public final class Main {
  private Main() { }

  public static void main(String[] named) throws Exception {
    var last = new ArrayList<Kit.Body>();
    var scripted = new LinkedHashMap<String, Kit.Body>();
    scripted.put("silence", () -> last.add(Silence.begin()));
    scripted.put("upgrade", () -> last.add(Fallbacks.beginUpgrade()));
    scripted.put("protocol", Protocol::run);
    scripted.put("fallbacks", Fallbacks::run);
    scripted.put("quorum", Quorum::run);
    scripted.put("older", OlderVersions::run);
    scripted.put("released", ReleasedApi::run);
    scripted.put("jobs", Jobs::run);
    scripted.put("files", AtomicWrites::run);
    scripted.put("mocks", Mocks::run);
    scripted.put("lanes", Lanes::run);
    scripted.put("outcomes", Outcomes::run);
    var live = new LinkedHashMap<String, Kit.Body>();
    live.put("unloading", Unloading::run);
    live.put("proxies", Proxies::run);
    live.put("embedding", Embedding::run);
    live.put("caching", Caching::run);
    live.put("queues", Queues::run);
    live.put("handling", Handling::run);
    live.put("services", Services::run);
    live.put("management", Management::run);
    live.put("instances", Instances::run);
    live.put("serving", Serving::run);
    live.put("exits", Exits::run);
    live.put("managed", Managed::run);
    live.put("doors", Doors::run);
    live.put("batches", Batches::run);
    live.put("failures", Failures::run);
    var groups = new LinkedHashMap<>(scripted);
    groups.putAll(live);
    var chosen = switch (named[0]) {
      case "scripted" -> scripted.keySet();
      case "live" -> live.keySet();
      default -> List.of(named);
    };
    // Java keeps a socket of its own from the first channel on.
    try (var first = Kit.at("a")) {
      first.status();
    }
    long descriptors = Kit.descriptors();
    for (var name : chosen) {
      groups.get(name).run();
    }
    for (var end : last) {
      end.run();
    }
    Kit.test("no thread or socket is left at the end", () -> {
      Kit.same(Kit.threads(), List.of());
      Kit.eventually(() -> Kit.descriptors() <= descriptors);
    });
    System.exit(0);
  }
}
