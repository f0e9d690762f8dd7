package coterie;

import coterie.internal.Threads;
import java.time.Duration;

/**
 * The size limit and expiry of a {@link Cache}. By default, a cache keeps the 10,000 most recently
 * used entries, without expiry. This builder is not thread-safe.
 */
public final class CacheSettings {
  private static final Duration MAX_STALENESS = Duration.ofSeconds(2);

  private Duration staleness = MAX_STALENESS;
  private boolean startsInBackground;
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

  /**
   * Sets how long the cache may serve values after it loses contact with the cluster. The minimum
   * is 500 ms. The default is 2 s, and larger values count as 2 s. With sessions disabled or nodes
   * before 0.4.0, a silent node is only detected after 15 s.
   */
  public CacheSettings maxStaleness(Duration span) {
    if (span.compareTo(Duration.ofMillis(500)) < 0) {
      throw new IllegalArgumentException("maxStaleness must be at least 500 ms, but is " + span);
    }
    staleness = span.compareTo(MAX_STALENESS) < 0 ? span : MAX_STALENESS;
    return this;
  }

  /** Applies {@link Coterie.Builder#startInBackground} to this cache alone. */
  public CacheSettings startInBackground() {
    startsInBackground = true;
    return this;
  }

  boolean startsInBackground() {
    return startsInBackground;
  }

  Duration staleness() {
    return staleness;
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
