package coterie;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/**
 * A queue's retry policy and limits. Unset options use their defaults. This builder is not
 * thread-safe.
 */
public final class QueueOptions {
  private final Map<String, Object> members = new HashMap<>();

  /** Sets the number of failed attempts after which an entry is dead-lettered (default: 10). */
  public QueueOptions attempts(int count) {
    return with("attempts", count);
  }

  /**
   * Sets the delay before a retry, which doubles from {@code backoff} (default: 10 s) up to
   * {@code maxBackoff} (default: 1 h). {@code maxBackoff} must be at least {@code backoff}.
   */
  public QueueOptions backoff(Duration backoff, Duration maxBackoff) {
    return with("pause_ms", backoff).with("longest_pause_ms", maxBackoff);
  }

  /** Sets how long the queue remembers idempotency keys (default: 10 minutes). */
  public QueueOptions dedupWindow(Duration span) {
    return with("key_window_ms", span);
  }

  /** Sets the maximum number of entries, including dead letters (default: 1,000,000). */
  public QueueOptions maxEntries(long count) {
    return with("most_entries", count);
  }

  /** Sets the maximum total size of the entries, including dead letters (default: 1 GiB). */
  public QueueOptions maxBytes(long count) {
    return with("most_bytes", count);
  }

  /**
   * Makes the cluster report a warning if the queue is longer than {@code warnLength} (default:
   * 100,000) or a ready entry has waited longer than {@code warnAge} (default: 1 h).
   */
  public QueueOptions warnBeyond(long warnLength, Duration warnAge) {
    return with("warn_length", warnLength).with("warn_age_ms", warnAge);
  }

  Map<String, Object> members() {
    return members;
  }

  private QueueOptions with(String name, Object value) {
    members.put(name, value);
    return this;
  }
}
