package coterie;

import java.nio.charset.StandardCharsets;

/** A key with its value and revision. The byte array is a copy that the caller may modify. */
public record Value(String key, long revision, byte[] bytes) {
  /** Returns the value decoded as UTF-8. */
  public String text() {
    return new String(bytes, StandardCharsets.UTF_8);
  }
}
