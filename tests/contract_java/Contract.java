package contract;

import java.io.PrintStream;
import java.util.List;
import java.util.stream.Stream;

/**
 * Checks what the clustering guides of Jira, Crowd and Confluence promise to a plugin, through the
 * public Java client alone. A "node" of those guides is an application instance here. A comment
 * names the guide's example that a check follows. The checks share one cluster, in this order.
 * Behaviour that all clients share is tested in tests/conformance.
 */
public final class Contract {
  private Contract() { }

  public static void main(String[] words) throws Exception {
    System.setErr(new PrintStream("client.log"));
    Runtime.getRuntime().addShutdownHook(new Thread(() -> exit(2)));
    try {
      Checks.select(String.join(" ", words));
      Cluster.form();
      SchedulerChecks.scheduleOrphan();
      SchedulerChecks.run();
      CacheChecks.run();
      LockChecks.run();
      MessageChecks.run();
      JournalChecks.run();
      LifecycleChecks.run();
      HomeChecks.run();
      QueueChecks.run();
      runSlowChecks();
      Cluster.removeGuests();
      TopologyChecks.run();
      Cluster.removeGuests();
      SchedulerChecks.checkOrphan();
      OutageChecks.run();
      Cluster.stop();
      concurrently(List.of(OutageChecks::checkLoneStart, SingleNodeChecks::run));
      SingleNodeChecks.checkDiscovery();
    } catch (Exception | AssertionError e) {
      e.printStackTrace(System.out);
      System.out.println("could not run: " + e);
      exit(2);
    }
    exit(Checks.report() ? 0 : 1);
  }

  /** These checks mostly wait for a drain or a restart, so they overlap. */
  private static void runSlowChecks() throws Exception {
    concurrently(Stream.of(LockChecks.slowChecks(), LifecycleChecks.slowChecks())
        .flatMap(List::stream).toList());
  }

  private static void concurrently(List<Runnable> checks) throws Exception {
    Tools.together(checks.size(), i -> checks.get(i).run());
  }

  // Halting keeps the clients from restarting the processes that are killed here.
  private static void exit(int status) {
    ProcessHandle.current().descendants().toList().forEach(ProcessHandle::destroyForcibly);
    Cluster.nodes(Cluster.ROOT + "/").forEach(ProcessHandle::destroyForcibly);
    Runtime.getRuntime().halt(status);
  }
}
