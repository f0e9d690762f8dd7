package coterie;

import java.nio.charset.StandardCharsets;

/** An event of a key-value watch. {@code key} and {@code bytes} are empty if they do not apply. */
public record ValueEvent(Kind kind, String key, long revision, byte[] bytes) {
  /**
   * The type of a watch event. A watch starts with {@code RESET}, one {@code VALUE} per key, and
   * {@code LISTED}. It repeats that sequence if it has missed changes.
   */
  public enum Kind {
    /** Discard your local copy of the watched keys. A full listing follows. */
    RESET,
    /** An existing key and its value, sent as part of the listing. */
    VALUE,
    /** The listing is complete as of this event's revision. Changes follow. */
    LISTED,
    /** A key was created or updated. */
    PUT,
    /** A key was removed or has expired. */
    REMOVED
  }

  /** Returns the value decoded as UTF-8. */
  public String text() {
    return new String(bytes, StandardCharsets.UTF_8);
  }
}
