package coterie;

import java.nio.charset.StandardCharsets;

/**
 * An invalidation event from {@link Caches#watch}, for applications that implement their own cache.
 * {@code bytes} is the key to evict if {@code kind} is {@code KEY}, or the tag whose entries to
 * evict if {@code kind} is {@code MARK}. For other kinds, it is empty.
 */
public record Invalidation(Kind kind, byte[] bytes) {
  /**
   * The type of a cache invalidation event. Do not cache anything until you receive a
   * {@code VERIFIED} event, which confirms that invalidations are being delivered.
   */
  public enum Kind {
    /** Evict the entry with this key. */
    KEY,
    /** Evict all entries with this cache tag. */
    MARK,
    /** Clear the whole cache. */
    RESET,
    /** Invalidations may be lost. Clear the cache and bypass it until {@code VERIFIED}. */
    UNVERIFIED,
    /** Invalidations are being delivered reliably, so the cache may be used. */
    VERIFIED
  }

  /** Returns the key or cache tag decoded as UTF-8. */
  public String text() {
    return new String(bytes, StandardCharsets.UTF_8);
  }
}
