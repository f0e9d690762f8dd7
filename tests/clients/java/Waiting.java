package support;

import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.function.Predicate;

/** The one way in which the Java tests wait for a condition. It uses only the JDK. */
public final class Waiting {
  /** A correct build never reaches this deadline, even on a busy machine. */
  private static final Duration TIMEOUT = Duration.ofSeconds(120);
  private static final long INTERVAL_MS = 20;

  private Waiting() { }

  /**
   * Calls `read` until `accept` approves of its value, and returns that value. Fails with the last
   * value otherwise. Set `within` only for a deadline that is part of the check.
   */
  public static <T> T eventually(Duration within, Callable<T> read, Predicate<? super T> accept)
      throws Exception {
    for (long began = System.nanoTime(); ; Thread.sleep(INTERVAL_MS)) {
      var value = read.call();
      if (accept.test(value)) {
        return value;
      }
      if (System.nanoTime() - began > within.toNanos()) {
        throw new AssertionError(
            "after %d ms, the last value was %.1000s".formatted(within.toMillis(), value));
      }
    }
  }

  public static <T> T eventually(Callable<T> read, Predicate<? super T> accept) throws Exception {
    return eventually(TIMEOUT, read, accept);
  }

  public static void eventually(Callable<Boolean> condition) throws Exception {
    eventually(condition, Boolean::booleanValue);
  }

  /** Fails as soon as the condition is true during this time. */
  public static void never(Duration during, Callable<Boolean> condition) throws Exception {
    for (long began = System.nanoTime(); !condition.call(); Thread.sleep(INTERVAL_MS)) {
      if (System.nanoTime() - began > during.toNanos()) {
        return;
      }
    }
    throw new AssertionError("this was not expected within " + during.toMillis() + " ms");
  }
}
