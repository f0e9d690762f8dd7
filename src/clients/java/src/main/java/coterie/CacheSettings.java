package coterie;

import coterie.internal.Threads;
import java.time.Duration;

/** What a cache keeps. Without settings: the 10 000 entries that were used last, for ever. */
public final class CacheSettings {
  private int most = 10_000;
  private long afterAccess = Long.MAX_VALUE;
  private long afterWrite = Long.MAX_VALUE;

  public CacheSettings maxEntries(int count) {
    if (count < 1) {
      throw new IllegalArgumentException("a cache has room for at least one entry");
    }
    most = count;
    return this;
  }

  public CacheSettings expireAfterAccess(Duration span) {
    afterAccess = Threads.nanos(span);
    return this;
  }

  /** Counted from when its load began. */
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
