package coterie;

import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.logging.Logger;

/** A program that prints the log of its managed node, and exits while it has that node. */
public final class ManagedExit {
  private static final Duration PAUSE = Duration.ofMillis(300);
  private static final Logger LOGGER = Logger.getLogger("coterie");

  private ManagedExit() { }

  public static void main(String[] arguments) throws Exception {
    // Unlike a handler, a filter outlasts the shutdown hook of java.util.logging.
    LOGGER.setFilter(line -> {
      System.out.println(line.getMessage());
      return false;
    });
    var mode = arguments[0];
    var options = Coterie.builder().sessionTtl(Duration.ofMinutes(10)).drain(Kit.LONG);
    var cluster = Managed.single(mode).client(options.sessions(!mode.equals("sessionless")))
        .start();
    var worker = cluster.queue("idle").work(1, work -> Result.done());
    if (mode.equals("hooks")) {
      useInHooks(cluster, worker, options.addresses(Kit.FOLDER.resolve(mode).toString()).connect());
    } else if (mode.equals("closing")) {
      // The shutdown begins while close() is waiting for the node.
      Kit.beside(() -> {
        Kit.eventually(() -> !Kit.threads().contains("coterie-io"));
        System.exit(0);
        return null;
      });
      cluster.close();
    }
  }

  /** Writes late in the shutdown: from a hook, and then from the handler of another client. */
  private static void useInHooks(Coterie cluster, Subscription worker, Coterie guest)
      throws InterruptedException {
    cluster.values().put("ephemeral", "", new WriteOptions().ephemeral());
    var held = cluster.lock("until the session ends");
    var running = new Semaphore(0);
    guest.queue("busy").add("entry");
    guest.queue("busy").work(1, work -> {
      running.release();
      held.lost().await();
      work.stop().await(PAUSE);
      guest.values().put("by handler", "");
      return Result.done();
    });
    running.acquire();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      try {
        worker.ended().await();
        held.lost().await(PAUSE);
      } catch (InterruptedException e) {
        throw new AssertionError(e);
      }
      cluster.values().put("by hook", "", new WriteOptions().guard(held.guard()));
    }));
  }
}
