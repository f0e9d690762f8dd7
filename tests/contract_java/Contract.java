package contract;

import java.io.PrintStream;
import java.util.List;
import java.util.stream.Stream;

/**
 * The services contract for an application that uses only the public Java client. The contract's
 * "node" is an application instance here. Checks marked "Guide" are the examples of the clustering
 * guides of Jira, Crowd and Confluence. A row holds if all of its checks pass. It holds partly
 * if it misses only a condition that its check names, with the reason, as a known limitation.
 */
public final class Contract {
  private Contract() { }

  public static void main(String[] wanted) throws Exception {
    System.setErr(new PrintStream("client.log"));
    Runtime.getRuntime().addShutdownHook(new Thread(() -> exit(2)));
    try {
      Rows.select(List.of(wanted));
      Rows.exclude("P4", "it is a check of manifests by the CLI");
      Rows.exclude("J24", "the contract has no such mode");
      Cluster.form();
      SchedulerRows.scheduleOrphan();
      SchedulerRows.run();
      CacheRows.run();
      LockRows.run();
      MessageRows.run();
      JournalRows.run();
      LifecycleRows.run();
      HomeRows.run();
      QueueRows.run();
      ValueRows.run();
      runSlowChecks();
      Cluster.removeGuests();
      TopologyRows.run();
      Cluster.removeGuests();
      SchedulerRows.checkOrphan();
      OutageRows.run();
      Cluster.stop();
      concurrently(List.of(OutageRows::checkLoneStart, SingleNodeRows::run));
      SingleNodeRows.checkDiscovery();
    } catch (Exception | AssertionError e) {
      e.printStackTrace(System.out);
      System.out.println("could not run: " + e);
      exit(2);
    }
    exit(Rows.report() ? 0 : 1);
  }

  /** These checks mostly wait for a TTL, a drain or a restart, so they overlap. */
  private static void runSlowChecks() throws Exception {
    concurrently(Stream.of(LockRows.slowChecks(), LifecycleRows.slowChecks())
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
