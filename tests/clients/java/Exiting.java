package coterie;

import static support.Waiting.eventually;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;

/** A program that exits with an ephemeral key, and without closing its client. */
public final class Exiting {
  private Exiting() { }

  public static void main(String[] arguments) throws Exception {
    var mode = arguments[0];
    var cluster = Coterie.builder().instance(mode).sessionTtl(Duration.ofMinutes(10))
        .drain(Duration.ofMinutes(1)).shutdownHook(!mode.equals("unhooked")).connect();
    cluster.values().put("exiting/" + mode, "", new WriteOptions().ephemeral());
    if (mode.equals("flush") || mode.equals("late")) {
      flushInHook(cluster, mode);
    } else {
      exitWithLock(cluster, mode);
    }
  }

  /** The hook holds nothing that would show the client that it is still in use. */
  private static void flushInHook(Coterie cluster, String mode) {
    cluster.journal(mode).append("t", "m");
    cluster.journals().processEntries(mode, "c", 9, Duration.ofMinutes(1), e -> Result.done());
    var worker = cluster.queue("exiting").work(1, work -> Result.done());
    Runtime.getRuntime().addShutdownHook(new Thread(new FutureTask<>(() -> {
      worker.ended().await();
      if (mode.equals("late")) {
        eventually(() -> cluster.values().get("exiting/late"), Optional::isEmpty);
      }
      int again = cluster.journals().processEntries(mode, "c", 9, Duration.ofMillis(500),
          entries -> Result.done());
      again += (int) cluster.journal(mode).count("c");
      return cluster.values().put("exiting/flushed",
          again + " again, " + cluster.values().get("exiting/" + mode).isPresent());
    })));
    if (mode.equals("late")) {
      System.exit(0);
    }
  }

  private static void exitWithLock(Coterie cluster, String mode) throws Exception {
    var held = cluster.lock("exiting/" + mode);
    if (mode.equals("hook")) {
      var worker = cluster.queue("exiting").work(1, work -> Result.done());
      Runtime.getRuntime().addShutdownHook(new Thread(() -> {
        // The worker's end shows that the client's own hook is running.
        var drained = new Semaphore(0);
        worker.ended().onSet(drained::release);
        drained.acquireUninterruptibly();
        cluster.values().put("exiting/guarded", "ran", new WriteOptions().guard(held.guard()));
        held.close();
        cluster.close();
      }) {
        // The JVM may be slow to start this hook after the client's hook.
        @Override
        public void start() {
          try {
            held.lost().await(Duration.ofMillis(500));
          } catch (InterruptedException e) {
            throw new AssertionError(e);
          }
          super.start();
        }
      });
    } else if (mode.equals("handler")) {
      cluster.queue("exiting").add("entry");
      var registered = new Semaphore(0);
      var exiting = new Semaphore(0);
      Runtime.getRuntime().addShutdownHook(new Thread(exiting::release));
      cluster.queue("exiting").work(1, work -> {
        registered.acquire();
        System.exit(0);
        return Result.done();
      });
      registered.release();
      exiting.acquire();
    }
  }
}
