package coterie;

import java.nio.charset.StandardCharsets;

/**
 * An event to apply to your own cache. {@code bytes} contains the key for {@code KEY} and the cache
 * tag for {@code MARK}, and is otherwise empty.
 */
public record Invalidation(Kind kind, byte[] bytes) {
  /**
   * The action that the cache must take. Do not cache anything before the first {@code VERIFIED}.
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
