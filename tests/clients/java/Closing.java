package coterie;

import java.time.Duration;
import java.util.concurrent.Semaphore;

/** A program that exits while its client still has work. */
public final class Closing {
  private Closing() { }

  public static void main(String[] arguments) throws Exception {
    var options = Kit.builder("a").drain(Duration.ZERO);
    switch (arguments[0]) {
      case "holder" -> exitWhileClosing(options.connect());
      case "stuck" -> closeInHook(options.connect());
      default -> Kit.builder("x").timeout(Duration.ofMillis(100)).startInBackground(true).connect()
          .scheduler().scheduleJob("j", JobConfig.forJobRunnerKey("r").every(Kit.LONG));
    }
  }

  private static void exitWhileClosing(Coterie cluster) throws InterruptedException {
    try (var held = cluster.lock("closing.held")) {
      new Thread(() -> cluster.drainAndClose(Kit.LONG)).start();
      held.ending().await();
      new Thread(() -> System.exit(0)).start();
      // The client's own hook would have taken the lock by now.
      System.out.println("lost: " + held.lost().await(Duration.ofNanos(Lifecycle.GRACE * 3 / 2)));
    }
  }

  private static void closeInHook(Coterie cluster) throws InterruptedException {
    var started = new Semaphore(0);
    cluster.queue("closing.stuck").add("");
    cluster.queue("closing.stuck").work(1, work -> {
      started.release();
      new Semaphore(0).acquireUninterruptibly();
      return Result.done();
    });
    started.acquire();
    Runtime.getRuntime().addShutdownHook(new Thread(cluster::close));
  }
}
