package coterie;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static support.Waiting.eventually;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.logging.Logger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The deadline of close(), and its interplay with threads and with the JVM's exit. */
final class ShutdownTest extends Fixture {
  private static final Logger LOGGER = Logger.getLogger("coterie");

  @Test
  void deadlineInterruptsEveryCallbackWhileHandlersHang() throws Exception {
    var warnings = new LinkedBlockingQueue<String>();
    var started = new CountDownLatch(15);
    var interrupted = new LinkedBlockingQueue<String>();
    var mayReturn = new Semaphore(0);
    Consumer<String> hang = name -> {
      started.countDown();
      try {
        new Semaphore(0).acquire();
      } catch (InterruptedException e) {
        interrupted.add(name);
      }
      mayReturn.acquireUninterruptibly();
    };
    var client = builder("a").drain(Duration.ofDays(1)).shutdownHook(false).connect();
    client.queue("hanging").addAll(Collections.nCopies(12, new QueueItem("")));
    client.queue("hanging").work(12, work -> {
      started.countDown();
      mayReturn.acquireUninterruptibly();
      return Result.done();
    });
    client.messaging().watch("hanging").listen(message -> hang.accept("listener"));
    b.messaging().publish("hanging", "");
    client.instance().boundExecutor().execute(() -> hang.accept("task"));
    client.instance().boundExecutor().execute(() -> hang.accept("other task"));
    started.await();
    LOGGER.setFilter(line -> !warnings.add(line.getMessage()));
    var closed = closeBeside(client, Duration.ZERO);
    try {
      assertEquals(Set.of("listener", "task", "other task"),
          Set.of(next(interrupted), next(interrupted), next(interrupted)));
      var warning = eventually(() -> next(warnings), line -> line.contains("queue hanging"));
      assertTrue(warning.matches(".*(entry \\d+ of queue hanging,? ){10}and 2 more.*"), warning);
      assertFalse(closed.isDone());
    } finally {
      LOGGER.setFilter(null);
      mayReturn.release(15);
    }
    done(closed);
  }

  @Test
  void shutdownHookLeavesLockHoldersTheTimeOfClose() throws Exception {
    var process = java(Closing.class, "holder").start();
    try {
      assertEquals(List.of("lost: false"),
          done(beside(() -> process.inputReader().lines().toList())));
    } finally {
      process.destroyForcibly();
    }
  }

  @ParameterizedTest
  @CsvSource({"stuck, of queue closing.stuck", "deferred, discards the definition of job j"})
  void warningReachesStandardErrorWhileTheJvmExits(String mode, String text) throws Exception {
    var process = java(Closing.class, mode).start();
    try {
      assertTrue(done(beside(() -> process.errorReader().lines()
          .anyMatch(line -> line.startsWith("coterie: ") && line.contains(text)))));
    } finally {
      process.destroyForcibly();
    }
  }

  private static Future<?> closeBeside(Coterie client, Duration drain) {
    return beside(() -> {
      client.drainAndClose(drain);
      return null;
    });
  }
}
