package coterie.internal.transport;

import coterie.internal.Json;
import coterie.internal.Product;
import java.util.Map;

/** A complete response. The names of its headers are in lower case. */
public final class Response {
  private final int status;
  private final Map<String, String> headers;
  private final byte[] body;
  private Json json;
  private Address node;

  Response(int status, Map<String, String> headers, byte[] body) {
    this.status = status;
    this.headers = headers;
    this.body = body;
  }

  public byte[] body() {
    return body;
  }

  /** Returns the log index at which a session's write was committed, or 0. */
  public long index() {
    return number(header(Product.NAME + "-index"));
  }

  /** Returns the revision in the ETag header, or 0. A proxy may have weakened or extended it. */
  public long revision() {
    var tag = header("etag");
    int begin = tag.indexOf('"') + 1;
    int end = begin;
    while (end < tag.length() && Character.isDigit(tag.charAt(end))) {
      end++;
    }
    boolean isWhole = tag.startsWith("\"", end) || tag.startsWith("-", end);
    return isWhole ? number(tag.substring(begin, end)) : 0;
  }

  /**
   * Returns the body as a JSON object, or null if it is none. Callers only receive responses that
   * have what their route returns.
   */
  public Json json() {
    try {
      if (json == null) {
        json = Json.parse(body);
      }
      return json;
    } catch (IllegalArgumentException | OutOfMemoryError e) {
      return null;
    }
  }

  /** Returns the address that responded to a call of Transport.send(). */
  public Address node() {
    return node;
  }

  Response from(Address responder) {
    node = responder;
    return this;
  }

  int status() {
    return status;
  }

  /** Returns the header's value, or an empty string. */
  String header(String name) {
    return headers.getOrDefault(name, "");
  }

  private static long number(String digits) {
    try {
      return digits.isEmpty() ? 0 : Long.parseUnsignedLong(digits);
    } catch (NumberFormatException e) {
      return 0;
    }
  }
}
