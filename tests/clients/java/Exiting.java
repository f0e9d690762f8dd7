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
      }));
    }
  }
}
