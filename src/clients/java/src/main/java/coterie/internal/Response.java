package coterie.internal;

import coterie.CoterieException;
import java.util.Map;

/** A whole answer. The names of its headers are in lower case. */
public record Response(int status, Map<String, String> headers, byte[] body) {
  public Json json() {
    try {
      return Json.parse(body);
    } catch (IllegalArgumentException e) {
      throw new CoterieException("bad_answer", "invalid JSON response: check the API address", e);
    }
  }
}
