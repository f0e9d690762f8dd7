package coterie;

import coterie.internal.transport.Request;
import java.time.Duration;

/**
 * Options for acquiring a lock. By default, the lock is exclusive and {@code lock} waits
 * indefinitely. This builder is not thread-safe.
 */
public final class LockOptions {
  private Duration patience;
  private Boolean shared;
  private Integer permits;
  private String label;
  private Duration delay;

  /** Sets how long to wait for the lock if someone else holds it. */
  public LockOptions waitAtMost(Duration span) {
    patience = span;
    return this;
  }

  /** Requests a shared (read) lock, which several clients can hold at once. */
  public LockOptions shared() {
    shared = true;
    return this;
  }

  /**
   * Treats the lock as a semaphore with {@code count} permits, and requests one of them. All
   * clients of the semaphore must specify the same count.
   */
  public LockOptions permits(int count) {
    permits = count;
    return this;
  }

  /** Sets a description of the holder, which appears in lock listings. */
  public LockOptions label(String text) {
    label = text;
    return this;
  }

  /** Sets how long the lock stays unavailable if its holder disappears without releasing it. */
  public LockOptions delay(Duration span) {
    delay = span;
    return this;
  }

  /** Null: for ever. */
  Duration patience() {
    return patience;
  }

  Duration lockDelay() {
    return delay == null ? Duration.ZERO : delay;
  }

  Request request(String route, String name) {
    return new Request("POST", route, name).option("shared", shared).option("permits", permits)
        .option("label", label).option("delay_ms", delay);
  }
}
