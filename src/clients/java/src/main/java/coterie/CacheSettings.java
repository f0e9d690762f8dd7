package coterie;

import coterie.internal.Threads;
import java.time.Duration;

/**
 * The size limit and expiry of a {@link Cache}. By default, a cache keeps the 10,000 most recently
 * used entries, without expiry. This builder is not thread-safe.
 */
public final class CacheSettings {
  private int most = 10_000;
  private long afterAccess = Long.MAX_VALUE;
  private long afterWrite = Long.MAX_VALUE;

  /**
   * Sets the maximum number of entries (at least 1). The least recently used entry is evicted
   * first.
   */
  public CacheSettings maxEntries(int count) {
    if (count < 1) {
      throw new IllegalArgumentException("maxEntries must be at least 1, but is " + count);
    }
    most = count;
    return this;
  }

  /** Makes an entry expire when it has not been read for this duration. */
  public CacheSettings expireAfterAccess(Duration span) {
    afterAccess = Threads.nanos(span);
    return this;
  }

  /** Sets each entry's time to live, measured from the moment when its loader was called. */
  public CacheSettings expireAfterWrite(Duration span) {
    afterWrite = Threads.nanos(span);
    return this;
  }

  int most() {
    return most;
  }

  long afterAccess() {
    return afterAccess;
  }

  long afterWrite() {
    return afterWrite;
  }
}
