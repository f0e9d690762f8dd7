package coterie.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static support.Waiting.eventually;

import java.util.Optional;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** The detection of a suspend, with simulated system clocks. */
final class ClockTest {
  private static final long SECOND = TimeUnit.SECONDS.toNanos(1);

  private final AtomicLong nanos = new AtomicLong();
  private final AtomicLong wallMillis = new AtomicLong();
  private final AtomicLong uptime = new AtomicLong();
  private final Clock linux =
      new Clock(nanos::get, wallMillis::get, () -> Optional.of(uptime.get()));
  private final Clock other = new Clock(nanos::get, wallMillis::get, Optional::empty);

  @Test
  void concurrentReadersAllCountASuspendOnce() throws Exception {
    wallMillis.addAndGet(5000);
    uptime.addAndGet(5 * SECOND);
    for (var clock : new Clock[] {linux, other}) {
      var reads = Stream.generate(() -> new FutureTask<>(clock::read)).limit(4).toList();
      // Every reader notices the jump before any of them can measure it.
      synchronized (clock) {
        for (var read : reads) {
          var thread = new Thread(read);
          thread.start();
          eventually(() -> read.isDone() || thread.getState() == Thread.State.BLOCKED);
        }
      }
      for (var read : reads) {
        assertEquals(5 * SECOND, read.get());
      }
    }
  }

  @Test
  void adjustmentCountsOnlyIfItIsForwardAndTheUptimeIsUnknown() {
    for (long adjustment : new long[] {5000, -60_000}) {
      wallMillis.addAndGet(adjustment);
      assertEquals(0, linux.read());
      assertEquals(5 * SECOND, other.read());
    }
  }

  @Test
  void pauseBetweenTwoReadingsIsNoSuspend() {
    var pause = new AtomicLong();
    var clock = new Clock(() -> {
      long seconds = pause.getAndSet(0);
      wallMillis.addAndGet(seconds * 1000);
      return nanos.getAndAdd(seconds * SECOND);
    }, wallMillis::get, Optional::empty);
    pause.set(3);
    assertEquals(3 * SECOND, clock.read());
    assertEquals(3 * SECOND, clock.read());
  }
}
