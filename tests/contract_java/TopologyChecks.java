package contract;

import static contract.Checks.check;
import static contract.Checks.need;
import static contract.Checks.use;
import static contract.Cluster.a;
import static contract.Cluster.guest;
import static contract.Cluster.host;
import static contract.Cluster.metrics;
import static contract.Cluster.removeGuests;
import static contract.Cluster.writeManifest;
import static contract.Tools.beside;
import static contract.Tools.drain;
import static contract.Tools.fails;
import static contract.Tools.job;
import static contract.Tools.together;
import static contract.Tools.tryOnce;
import static java.time.Duration.ofSeconds;
import static support.Waiting.eventually;
import static support.Waiting.never;

import coterie.Plugins;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;

/** The checks of joining applications and their plugins. */
final class TopologyChecks {
  private TopologyChecks() { }

  static void run() {
    check("an instance joins under load", TopologyChecks::joining);
    check("differing plugins are reported", TopologyChecks::plugins);
    check("a node with other plugins can stay passive", TopologyChecks::refusal);
  }

  private static void joining() throws Exception {
    var stop = new AtomicBoolean();
    var appended = new AtomicInteger();
    use(() -> stop.set(true));
    var load = beside(() -> together(3, i -> {
      while (!stop.get()) {
        need(tryOnce(host(i), "joining " + i), "a lock was refused");
        SchedulerChecks.runOnce(host(i), host(i), "joining " + i, job("joining " + i));
        host(i).journal("joining").append("", "");
        appended.incrementAndGet();
      }
    }));
    eventually(appended::get, count -> count > 10);
    var joined = use(guest("joins").start());
    eventually(joined.instance()::ready);
    stop.set(true);
    load.get();
    need(drain(joined, "joining").size() == appended.get(), "the new instance missed entries");
  }

  // This follows Crowd's plugins directory, with a rolling restart that has reached one instance.
  private static void plugins() throws Exception {
    removeGuests();
    var old = Map.of("search", "2.1");
    var same = new Plugins.PluginSet(Optional.of(old), List.of("n0", "n1", "n2"));
    eventually(() -> host(0).plugins().sets(), List.of(same)::equals);
    writeManifest("2.2");
    use(() -> writeManifest("2.1"));
    var upgraded = use(guest("upgraded").set("plugin", Map.of("mail", "1")).start());
    var declared = Map.of("search", "2.2", "mail", "1");
    need(upgraded.plugins().plugins().equals(declared) && host(0).plugins().plugins().equals(old),
        "manifests are not read at the start, and only then");
    eventually(a()::members, all -> all.stream().anyMatch(one -> one.name().equals("upgraded")));
    var other = new Plugins.PluginSet(Optional.of(declared), List.of("upgraded"));
    eventually(ofSeconds(2), () -> List.of(host(0).plugins().sets(),
        metrics(0).matches("(?s).*\ncoterie_nodes_with_other_plugins\\S* 1\n.*"),
        host(0).admin().events(0).stream().anyMatch(event ->
            event.kind().equals("components.differ") && event.fields().containsValue("upgraded"))),
        List.of(List.of(same, other), true, true)::equals);
    eventually(upgraded.instance()::ready);
  }

  private static void refusal() throws Exception {
    var refused = use(guest("refused").set("plugin", Map.of("search", "3"))
        .set("refuse-on-plugin-mismatch", true).start());
    eventually(() -> refused.status().state(), "passive"::equals);
    var me = refused.instance();
    never(ofSeconds(3), () -> me.ready() || me.acceptingRequests());
    need(!me.active() && fails(() -> tryOnce(refused, "any")).equals("passive"),
        "the instance is active");
  }
}
