package coterie;

import java.nio.charset.StandardCharsets;

/** A key with its value and revision. The bytes are the caller's own. */
public record Value(String key, long revision, byte[] bytes) {
  /** The value as UTF-8. */
  public String text() {
    return new String(bytes, StandardCharsets.UTF_8);
  }
}
