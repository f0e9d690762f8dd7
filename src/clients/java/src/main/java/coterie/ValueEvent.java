package coterie;

import java.nio.charset.StandardCharsets;

/** What a watch of values tells. The key and the bytes are empty where its kind has none. */
public record ValueEvent(Kind kind, String key, long revision, byte[] bytes) {
  /** A watch begins with RESET, the VALUEs and LISTED, and again when it has missed changes. */
  public enum Kind {
    /** Forget all that this watch has told. */
    RESET,
    /** A value as it stands. */
    VALUE,
    /** All values were told, as of this revision. */
    LISTED,
    /** A key has a new value. */
    PUT,
    /** A key was removed, or its time has ended. */
    REMOVED
  }

  /** The value as UTF-8. */
  public String text() {
    return new String(bytes, StandardCharsets.UTF_8);
  }
}
