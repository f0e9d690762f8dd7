package contract;

import static contract.Checks.check;
import static contract.Checks.need;
import static contract.Checks.use;
import static contract.Cluster.managed;
import static contract.Tools.drain;
import static contract.Tools.fails;
import static contract.Tools.failsToRun;
import static contract.Tools.job;
import static contract.Tools.tryOnce;
import static support.Waiting.eventually;

import coterie.Coterie;
import java.io.File;

/** The checks of an application without a cluster, and about development. */
final class SingleNodeChecks {
  private SingleNodeChecks() { }

  static void run() {
    check("a single node offers all services", SingleNodeChecks::standalone);
    check("a development node offers all services", () -> checkServices(use(
        Coterie.node().set("development", true).set("wait-for-stop", true).start())));
  }

  /** No other node may be running during this check. */
  static void checkDiscovery() {
    check("connect() finds a development cluster", SingleNodeChecks::developmentCluster);
  }

  private static void checkServices(Coterie only) throws Exception {
    need(tryOnce(only, "one") && only.journal("one").append("", "") > 0
        && drain(only, "one").size() == 1
        && SchedulerChecks.runOnce(only, only, "single", job("single")).attempt() == 1
        && only.caches().getCache("one", key -> key).get("k").equals("k"), "a service differs");
  }

  private static void standalone() throws Exception {
    var only =
        use(managed("one").set("bootstrap", "single").set("message-profile", "jira").start());
    checkServices(only);
    need(fails(() -> only.sharedDirectory("data")).equals("no_shared_home")
        && failsToRun(() -> only.messaging().publish("EXAMPLE", "x".repeat(201))).equals("limit"),
        "no error");
  }

  private static void developmentCluster() throws Exception {
    var dev = new ProcessBuilder(System.getenv("COTERIE_BIN"), "dev", "--nodes", "3", "--data",
        "dev").redirectErrorStream(true).redirectOutput(new File("dev.log")).start();
    use(() -> {
      dev.destroy();
      dev.waitFor();
    });
    eventually(() -> failsToRun(() -> {
      try (var client = Coterie.connect()) {
        need(client.members().size() == 3 && tryOnce(client, "dev"), "");
      }
    }), String::isEmpty);
  }
}
