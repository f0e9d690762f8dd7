package coterie.internal;

import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * A monotonic clock that includes the time during which the machine was suspended.
 * System.nanoTime() omits that time, so a suspend shows as a jump of the wall clock. On Linux, the
 * uptime distinguishes it from an adjustment. Elsewhere, every forward jump counts as a suspend.
 */
public final class Clock {
  private static final long JUMP = TimeUnit.MILLISECONDS.toNanos(20);
  private static final Clock SYSTEM =
      new Clock(System::nanoTime, System::currentTimeMillis, Clock::systemUptime);

  private final LongSupplier nanoTime;
  private final LongSupplier wallMillis;
  private final Supplier<Optional<Long>> uptime;
  private final Optional<Long> firstUptimeOffset;
  /** This is written after `suspended`, so a reader that sees no jump also sees the suspend. */
  private volatile long lastWallOffset;
  private volatile long suspended;

  Clock(LongSupplier nanoTime, LongSupplier wallMillis, Supplier<Optional<Long>> uptime) {
    this.nanoTime = nanoTime;
    this.wallMillis = wallMillis;
    this.uptime = uptime;
    firstUptimeOffset = uptimeOffset();
    lastWallOffset = wallNanos() - nanoTime.getAsLong();
  }

  /** Returns the time in nanoseconds. */
  public static long now() {
    return SYSTEM.read();
  }

  /** Does the same as {@link #now()} for a caller that has just read System.nanoTime(). */
  public static long now(long nanos) {
    return SYSTEM.read(nanos);
  }

  long read() {
    return read(nanoTime.getAsLong());
  }

  private long read(long nanos) {
    if (Math.abs(wallNanos() - nanos - lastWallOffset) > JUMP) {
      // If this thread was merely preempted between the two readings, it needs no lock.
      if (Math.abs(wallJump()) > JUMP) {
        measureSuspend();
      }
      return nanoTime.getAsLong() + suspended;
    }
    return nanos + suspended;
  }

  private synchronized void measureSuspend() {
    long jump = wallJump();
    if (Math.abs(jump) > JUMP) {
      var measured = firstUptimeOffset.flatMap(first -> uptimeOffset().map(now -> now - first));
      suspended = Math.max(suspended, measured.orElse(suspended + jump));
      lastWallOffset += jump;
    }
  }

  private long wallJump() {
    return wallNanos() - nanoTime.getAsLong() - lastWallOffset;
  }

  private long wallNanos() {
    return TimeUnit.MILLISECONDS.toNanos(wallMillis.getAsLong());
  }

  private Optional<Long> uptimeOffset() {
    return uptime.get().map(nanos -> nanos - nanoTime.getAsLong());
  }

  private static Optional<Long> systemUptime() {
    return ProcessIdentity.read("/proc/uptime").filter(text -> text.matches("\\d+\\.\\d+ .*"))
        .map(text -> (long) (Double.parseDouble(text.split(" ")[0]) * 1e9));
  }
}
