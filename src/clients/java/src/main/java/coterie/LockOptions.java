package coterie;

import coterie.internal.Request;
import java.time.Duration;

/** How a lock is asked for. Without options: alone, and waiting for ever. */
public final class LockOptions {
  private Duration patience;
  private Boolean shared;
  private Integer permits;
  private String label;
  private Duration delay;

  public LockOptions waitAtMost(Duration span) {
    patience = span;
    return this;
  }

  /** Beside others who share it. */
  public LockOptions shared() {
    shared = true;
    return this;
  }

  /** It is a semaphore. All who use it name the same number. */
  public LockOptions permits(int count) {
    permits = count;
    return this;
  }

  /** What the owner is called where the lock is shown. */
  public LockOptions label(String text) {
    label = text;
    return this;
  }

  /** When the owner is gone without giving it back, nobody gets it for so long. */
  public LockOptions delay(Duration span) {
    delay = span;
    return this;
  }

  /** Null: for ever. */
  Duration patience() {
    return patience;
  }

  Request request(String name) {
    return new Request("POST", "locks", name).option("shared", shared).option("permits", permits)
        .option("label", label).option("delay_ms", delay);
  }
}
