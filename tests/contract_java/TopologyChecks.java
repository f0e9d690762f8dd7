package contract;

import static contract.Checks.also;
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
import static contract.Tools.until;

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
        host(i).journals().enqueue("joining", "", "");
        appended.incrementAndGet();
      }
    }));
    need(until(10_000, () -> appended.get() > 10), "there is no load");
    var joined = use(guest("joins").start());
    need(until(20_000, joined.instance()::ready), "the new instance does not become ready");
    stop.set(true);
    load.get();
    need(drain(joined, "joining").size() == appended.get(), "the new instance missed entries");
  }

  // This follows Crowd's plugins directory, with a rolling restart that has reached one instance.
  private static void plugins() throws Exception {
    removeGuests();
    var old = Map.of("search", "2.1");
    var same = new Plugins.PluginSet(Optional.of(old), List.of("n0", "n1", "n2"));
    need(until(2000, () -> host(0).plugins().sets().equals(List.of(same))),
        "the manifest was not read: " + host(0).plugins());
    writeManifest("2.2");
    use(() -> writeManifest("2.1"));
    var upgraded = use(guest("upgraded").set("plugin", Map.of("mail", "1")).start());
    var declared = Map.of("search", "2.2", "mail", "1");
    need(upgraded.plugins().plugins().equals(declared) && host(0).plugins().plugins().equals(old),
        "manifests are not read at the start, and only then");
    need(until(20_000, () -> a().members().stream().anyMatch(one -> one.name().equals("upgraded"))),
        "the instance does not join");
    var other = new Plugins.PluginSet(Optional.of(declared), List.of("upgraded"));
    also(until(2000, () -> host(0).plugins().sets().equals(List.of(same, other))
        && metrics(0).matches("(?s).*\ncoterie_nodes_with_other_plugins\\S* 1\n.*")
        && host(0).admin().events(0).stream().anyMatch(event ->
            event.kind().equals("components.differ") && event.fields().containsValue("upgraded"))),
        "the difference is not reported within 2 s");
    need(until(20_000, upgraded.instance()::ready), "by default, a difference is not allowed");
  }

  private static void refusal() throws Exception {
    var refused = use(guest("refused").set("plugin", Map.of("search", "3"))
        .set("refuse-on-plugin-mismatch", true).start());
    need(until(20_000, () -> refused.status().state().equals("passive")), "the node is active");
    var me = refused.instance();
    need(!until(3000, () -> me.ready() || me.acceptingRequests()), "the instance serves requests");
    need(!me.active() && fails(() -> tryOnce(refused, "any")).equals("passive"),
        "the instance is active");
  }
}
