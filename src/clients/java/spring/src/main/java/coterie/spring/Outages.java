package coterie.spring;

import coterie.CoterieException;
import coterie.internal.Product;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;

/** A circuit breaker for the calls that a cache can do without. This class is thread-safe. */
final class Outages {
  private static final Set<String> CODES = Set.of("unreachable", "no_quorum", "timeout",
      "unavailable", "closed", "indeterminate", "bad_answer");
  private static final long RETRY_INTERVAL = TimeUnit.SECONDS.toNanos(1);

  private final boolean enabled;
  private final AtomicLong nextRetry = new AtomicLong();
  private volatile boolean isDown;

  Outages(boolean enabled) {
    this.enabled = enabled;
  }

  /** Returns the call's result, or null during an outage. Then one call per second is attempted. */
  <T> T unlessDown(Supplier<T> call) {
    boolean isRetry = isDown;
    if (isRetry && !claimRetry()) {
      return null;
    }
    try {
      var result = call.get();
      if (isRetry) {
        isDown = false;
      }
      return result;
    } catch (CoterieException e) {
      if (!enabled || !CODES.contains(e.code())) {
        throw e;
      }
      nextRetry.set(System.nanoTime() + RETRY_INTERVAL);
      if (!isDown) {
        isDown = true;
        System.getLogger(Product.NAME).log(System.Logger.Level.WARNING,
            "Spring's caches are bypassed until the cluster responds again", e);
      }
      return null;
    }
  }

  private boolean claimRetry() {
    long due = nextRetry.get();
    long now = System.nanoTime();
    return now - due >= 0 && nextRetry.compareAndSet(due, now + RETRY_INTERVAL);
  }
}
