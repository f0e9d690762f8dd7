package coterie.internal;

import coterie.CoterieException;
import java.util.Map;

/** A whole answer. The names of its headers are in lower case. */
public record Response(int status, Map<String, String> headers, byte[] body) {
  /** Returns the log index at which a session's write was committed, or 0. */
  public long index() {
    var text = headers.getOrDefault("coterie-index", "");
    return text.matches("\\d{1,19}") ? Long.parseUnsignedLong(text) : 0;
  }

  public Json json() {
    try {
      return Json.parse(body);
    } catch (IllegalArgumentException e) {
      throw new CoterieException("bad_answer", "invalid JSON response: check the API address", e);
    }
  }
}
