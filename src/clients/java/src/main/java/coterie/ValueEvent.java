package coterie;

import java.nio.charset.StandardCharsets;

/**
 * An event of a key-value watch. {@code bytes} is the key's value, or empty if the event carries no
 * value. {@code key} is empty if the event is not about a single key.
 */
public record ValueEvent(Kind kind, String key, long revision, byte[] bytes) {
  /**
   * The type of a key-value watch event. A watch starts by listing the existing keys: it sends
   * {@code RESET}, then one {@code VALUE} per key, and finally {@code LISTED}. If the watch later
   * misses changes, it sends a new listing.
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
