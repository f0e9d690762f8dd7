package coterie;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;

/**
 * Changes to a queue's controls. Unset controls keep their values. All controls are off by default,
 * and zero switches one off again. This builder is not thread-safe.
 */
public final class QueueControls {
  static final String ON_FAILURE = "on_failure";

  private final Map<String, Object> members = new HashMap<>();

  /** Sets the maximum number of entries that are active at once in the whole cluster. */
  public QueueControls maxConcurrency(int count) {
    return with("max_concurrency", count);
  }

  /** Sets the maximum number of deliveries in any rate period, in the whole cluster. */
  public QueueControls rateLimit(int count) {
    return with("rate_limit", count);
  }

  /** Sets the period of the rate limit, which must be at least 1 ms (default: 1 s). */
  public QueueControls ratePeriod(Duration period) {
    return with("rate_period_ms", period);
  }

  /**
   * Sets how long a handler may process an entry. After that time, its {@code stop} signal is set,
   * the client logs a warning, and the attempt counts as failed whatever the handler returns. After
   * another five seconds, the entry is retried even if the handler is still running.
   */
  public QueueControls handlerTimeout(Duration timeout) {
    return with("handler_timeout_ms", timeout);
  }

  /** Sets how long completed, cancelled and expired entries are kept, with their results. */
  public QueueControls resultTtl(Duration ttl) {
    return with("result_ttl_ms", ttl);
  }

  /**
   * Names the queue that receives a {@link FailureNotice} for each entry that is dead-lettered or
   * expires. An empty name switches the notices off. {@link WorkQueue#setControls} creates that
   * queue, and fails with the code {@code bad_argument} if notices could form a cycle.
   */
  public QueueControls onFailure(String queue) {
    return with(ON_FAILURE, Objects.requireNonNull(queue, "queue"));
  }

  Map<String, Object> members() {
    return members;
  }

  private QueueControls with(String name, Object value) {
    members.put(name, value);
    return this;
  }
}
