package coterie.internal;

import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * A monotonic clock that includes the time during which the machine was suspended.
 * System.nanoTime() omits that time, so a suspend shows as a jump of the wall clock. On Linux, the
 * uptime distinguishes it from an adjustment. Elsewhere, every forward jump counts as a suspend.
 */
public final class Clock {
  private static final long JUMP = TimeUnit.MILLISECONDS.toNanos(20);
  private static final Optional<Long> FIRST_UPTIME_OFFSET = uptimeOffset();

  private static volatile long lastWallOffset = wallOffset();
  private static volatile long suspended;

  private Clock() { }

  /** Returns the time in nanoseconds. */
  public static long now() {
    if (Math.abs(wallOffset() - lastWallOffset) > JUMP) {
      measureSuspend();
    }
    return System.nanoTime() + suspended;
  }

  private static synchronized void measureSuspend() {
    long jump = wallOffset() - lastWallOffset;
    if (Math.abs(jump) > JUMP) {
      var measured = FIRST_UPTIME_OFFSET.flatMap(first -> uptimeOffset().map(now -> now - first));
      suspended = Math.max(suspended, measured.orElse(suspended + jump));
      lastWallOffset += jump;
    }
  }

  private static long wallOffset() {
    return TimeUnit.MILLISECONDS.toNanos(System.currentTimeMillis()) - System.nanoTime();
  }

  private static Optional<Long> uptimeOffset() {
    return ProcessIdentity.read("/proc/uptime").filter(text -> text.matches("\\d+\\.\\d+ .*"))
        .map(text -> (long) (Double.parseDouble(text.split(" ")[0]) * 1e9) - System.nanoTime());
  }
}
