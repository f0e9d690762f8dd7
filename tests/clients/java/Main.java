package coterie;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;

/** Runs the groups that are named, or all. The test driver has the nodes. */
public final class Main {
  private Main() { }

  public static void main(String[] named) throws Exception {
    var groups = new LinkedHashMap<String, Kit.Body>();
    var last = new ArrayList<Kit.Body>();
    groups.put("unloading", Unloading::run);
    groups.put("silence", () -> last.add(Silence.begin()));
    groups.put("upgrade", () -> last.add(Fallbacks.beginUpgrade()));
    groups.put("protocol", Protocol::run);
    groups.put("fallbacks", Fallbacks::run);
    groups.put("quorum", Quorum::run);
    groups.put("mocks", Mocks::run);
    groups.put("lanes", Lanes::run);
    groups.put("proxies", Proxies::run);
    groups.put("embedding", Embedding::run);
    groups.put("caching", Caching::run);
    groups.put("queues", Queues::run);
    groups.put("services", Services::run);
    groups.put("management", Management::run);
    groups.put("instances", Instances::run);
    groups.put("exits", Exits::run);
    groups.put("managed", Managed::run);
    groups.put("doors", Doors::run);
    groups.put("batches", Batches::run);
    groups.put("failures", Failures::run);
    // Java keeps a socket of its own from the first channel on.
    try (var first = Kit.at("a")) {
      first.status();
    }
    long descriptors = Kit.descriptors();
    for (var name : named.length == 0 ? groups.keySet() : List.of(named)) {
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
