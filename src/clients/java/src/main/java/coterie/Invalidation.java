package coterie;

import java.nio.charset.StandardCharsets;

/** What a cache of the caller's own has to do. The bytes are the key or the mark, else empty. */
public record Invalidation(Kind kind, byte[] bytes) {
  /** A cache keeps nothing before the first VERIFIED. */
  public enum Kind {
    /** Forget this key. */
    KEY,
    /** Forget all entries with this mark. */
    MARK,
    /** Forget everything. */
    RESET,
    /** Invalidations may be missed: forget everything, and keep nothing. */
    UNVERIFIED,
    /** From now on each invalidation is told. */
    VERIFIED
  }

  /** The key or the mark as UTF-8. */
  public String text() {
    return new String(bytes, StandardCharsets.UTF_8);
  }
}
