package coterie.internal;

import coterie.CoterieException;
import java.util.Map;

/** A whole answer. The names of its headers are in lower case. */
public record Response(int status, Map<String, String> headers, byte[] body) {
  /** Returns the log index at which a session's write was committed, or 0. */
  public long index() {
    try {
      return Long.parseUnsignedLong(headers.getOrDefault("coterie-index", "0"));
    } catch (NumberFormatException e) {
      return 0;
    }
  }

  /** Returns the revision in the ETag header, which a proxy may have made weak or extended. */
  public long revision() {
    var digits = new StringBuilder();
    for (char c : headers.get("etag").toCharArray()) {
      if (Character.isDigit(c)) {
        digits.append(c);
      }
    }
    return Long.parseLong(digits.toString());
  }

  public Json json() {
    try {
      return Json.parse(body);
    } catch (IllegalArgumentException e) {
      throw new CoterieException("bad_answer", "invalid JSON response: check the API address", e);
    }
  }
}
