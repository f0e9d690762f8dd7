package coterie;

import java.time.Duration;
import java.util.concurrent.Semaphore;

/** A program that exits with a lock and an ephemeral key, and without closing its client. */
public final class Exiting {
  private Exiting() { }

  public static void main(String[] arguments) throws Exception {
    var cluster = Coterie.builder().sessionTtl(Duration.ofMinutes(10)).connect();
    var held = cluster.lock("exiting");
    cluster.values().put("exiting/ephemeral", "", new WriteOptions().ephemeral());
    if (arguments[0].equals("hook")) {
      var worker = cluster.queue("exiting").work(1, work -> Result.done());
      Runtime.getRuntime().addShutdownHook(new Thread(() -> {
        // The worker's end shows that the client's own hook is running.
        var drained = new Semaphore(0);
        worker.ended().onSet(drained::release);
        drained.acquireUninterruptibly();
        cluster.values().put("exiting/hook", "ran", new WriteOptions().guard(held.guard()));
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
    } else if (arguments[0].equals("handler")) {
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
