package coterie;

import static support.Waiting.eventually;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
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
    var options = Coterie.builder().sessionTtl(Duration.ofMinutes(10))
        .drain(mode.equals("overdue") || mode.equals("stuck") ? PAUSE : Kit.LONG);
    var cluster = single(mode).client(options.sessions(!mode.equals("sessionless")))
        .start();
    var worker = cluster.queue("idle").work(1, work -> Result.done());
    if (mode.equals("hooks")) {
      useInHooks(cluster, worker, options.addresses(Kit.FOLDER.resolve(mode).toString()).connect());
    } else if (mode.equals("late")) {
      useAfterTheSession(cluster);
    } else if (mode.equals("server")) {
      new Thread(new Semaphore(0)::acquireUninterruptibly).start();
      new ProcessBuilder("sh", "-c", "kill $PPID").start();
    } else if (mode.equals("closing")) {
      // The shutdown begins while close() is waiting for the node.
      new Thread(new FutureTask<>(() -> {
        eventually(Kit::threads, names -> !names.contains("coterie-io"));
        System.exit(0);
        return null;
      })).start();
      cluster.close();
    } else if (!mode.equals("sessionless")) {
      leaveWhileWorking(cluster, mode);
    }
  }

  /** Returns the settings of a single node that stops with its last process. */
  static NodeBuilder single(String name) {
    var minute = Duration.ofMinutes(1);
    return Coterie.node().set("name", name).set("data", Path.of(System.getenv("FOLDER"), name))
        .set("bootstrap", "single").set("bind", "127.0.0.1:0").set("wait_for_stop", true)
        .set("no-busy-wait", true).set("session-ttl", minute).set("call-timeout", minute)
        .client(Coterie.builder().timeout(minute).sessionTtl(minute));
  }

  private static void leaveWhileWorking(Coterie cluster, String mode) throws Exception {
    if (!mode.equals("closed") && !mode.equals("daemon")) {
      keepWorking(cluster, mode, () -> new ProcessBuilder("sh", "-c", "kill $PPID").start());
      return;
    }
    var holding = new CompletableFuture<Void>();
    var thread = new Thread(
        new FutureTask<>(() -> keepWorking(cluster, mode, () -> holding.complete(null))));
    thread.setDaemon(mode.equals("daemon"));
    thread.start();
    holding.get();
    if (mode.equals("closed")) {
      cluster.close();
    }
  }

  private static Void keepWorking(Coterie cluster, String mode, Callable<?> onHeld)
      throws Exception {
    while (true) {
      try (var held = cluster.lock("work")) {
        onHeld.call();
        work(cluster, held, mode);
        System.out.println("finished");
      }
    }
  }

  private static void work(Coterie cluster, Hold held, String mode) throws InterruptedException {
    switch (mode) {
      case "overdue" -> held.lost().await();
      case "stuck" -> new Semaphore(0).acquire();
      default -> {
        held.ending().await();
        Thread.sleep(TimeUnit.NANOSECONDS.toMillis(Lifecycle.GRACE) + PAUSE.toMillis());
        cluster.values().put("finished", "", new WriteOptions().guard(held.guard()));
      }
    }
  }

  /** Exits with a hook that outlasts the session, and then still needs the node. */
  private static void useAfterTheSession(Coterie cluster) {
    cluster.values().put("ephemeral", "", new WriteOptions().ephemeral());
    Runtime.getRuntime().addShutdownHook(new Thread(new FutureTask<>(() -> {
      eventually(() -> cluster.values().get("ephemeral"), Optional::isEmpty);
      try (cluster; var held = cluster.lock("late")) {
        return cluster.values().put("by hook", "", new WriteOptions().guard(held.guard()));
      }
    })));
    System.exit(0);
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
