package coterie.internal.transport;

import static coterie.internal.transport.Bytes.require;

import java.io.IOException;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** Parses one HTTP/1.1 response incrementally, as RFC 9112 specifies for a user agent. */
final class ResponseParser {
  private static final int MAX_HEAD = 64 << 10;

  private enum Stage { STATUS, HEADERS, BODY, SIZE, CHUNK, CHUNK_END, TRAILERS, UNTIL_CLOSE, DONE }

  private final Sink sink;
  private final Map<String, String> headers = new HashMap<>();
  private final Bytes text = new Bytes(Integer.MAX_VALUE);
  private final Bytes body = new Bytes(Bytes.MAX_BODY);
  private Stage stage = Stage.STATUS;
  private String lastHeader;
  private int status;
  private int framing;
  private long left;
  private boolean isHttp10;
  private boolean keepsAlive;
  private boolean isStream;

  /** Consumes a body in pieces. */
  interface Sink {
    /** Consumes all remaining bytes of the buffer. */
    void take(ByteBuffer bytes) throws IOException;
  }

  /** Passes the body of a response with status 200 to the sink, unless that is null. */
  ResponseParser(Sink sink) {
    this.sink = sink;
  }

  /** Returns whether the response is complete. Throws ProtocolException if it is malformed. */
  boolean take(ByteBuffer bytes) throws IOException {
    while (bytes.hasRemaining() && stage != Stage.DONE) {
      if (stage == Stage.BODY || stage == Stage.CHUNK || stage == Stage.UNTIL_CLOSE) {
        takeBody(bytes);
      } else {
        takeText(bytes);
      }
    }
    return stage == Stage.DONE;
  }

  boolean endsWithClose() {
    return stage == Stage.UNTIL_CLOSE;
  }

  boolean keepsAlive() {
    return keepsAlive;
  }

  /** Returns the latest status, or 0 before the first. */
  int status() {
    return status;
  }

  /** Returns the complete response. It can be taken only once. */
  Response takeResponse() throws ProtocolException {
    return new Response(status, headers, body.take());
  }

  /** Consumes one line of the head or the chunk framing, or as much of it as has arrived. */
  private void takeText(ByteBuffer bytes) throws IOException {
    int begin = bytes.position();
    boolean isComplete = text.addLine(bytes);
    framing += bytes.position() - begin;
    require(framing <= MAX_HEAD, "the headers exceed 64 KiB");
    if (isComplete) {
      var line = text.takeText();
      takeLine(line.endsWith("\r") ? line.substring(0, line.length() - 1) : line);
    }
  }

  private void takeLine(String line) throws IOException {
    require(line.indexOf('\r') < 0 && line.indexOf(0) < 0, "a line contains CR or NUL");
    if (stage == Stage.STATUS) {
      takeStatus(line);
    } else if (stage == Stage.HEADERS && line.isEmpty()) {
      beginBody();
    } else if (stage == Stage.HEADERS) {
      takeHeader(line);
    } else if (stage == Stage.SIZE) {
      left = Bytes.parseNumber(line.split(";", 2)[0].stripTrailing(), 16, "a chunk size");
      framing = 0;
      stage = left == 0 ? Stage.TRAILERS : Stage.CHUNK;
    } else if (stage == Stage.CHUNK_END) {
      require(line.isEmpty(), "a chunk exceeds its declared size");
      stage = Stage.SIZE;
    } else if (line.isEmpty()) {
      stage = Stage.DONE;
    }
  }

  private void takeStatus(String line) throws IOException {
    require(line.startsWith("HTTP/1.") && line.length() >= 12 && Character.isDigit(line.charAt(7))
        && line.charAt(8) == ' ' && (line.length() == 12 || line.charAt(12) == ' '),
        "it is not HTTP");
    status = (int) Bytes.parseNumber(line.substring(9, 12), 10, "the status");
    require(status >= 100 && status != 101, "the status is invalid");
    isHttp10 = line.charAt(7) == '0';
    headers.clear();
    lastHeader = null;
    stage = Stage.HEADERS;
  }

  private void takeHeader(String line) throws IOException {
    if (line.charAt(0) == ' ' || line.charAt(0) == '\t') {
      // Section 5.2 replaces an obsolete line folding with a space.
      require(lastHeader != null, "the first header starts with whitespace");
      headers.merge(lastHeader, line.strip(), (first, next) -> (first + " " + next).strip());
      return;
    }
    int colon = 0;
    while (colon < line.length() && line.charAt(colon) > ' ' && line.charAt(colon) != ':') {
      colon++;
    }
    require(colon > 0 && line.startsWith(":", colon), "a header name is invalid");
    lastHeader = line.substring(0, colon).toLowerCase(Locale.ROOT);
    headers.merge(lastHeader, line.substring(colon + 1).strip(), (one, next) -> one + "," + next);
  }

  // The cases are those of section 6.3.
  private void beginBody() throws IOException {
    keepsAlive = !isHttp10 && !elements("connection").contains("close");
    if (status < 200 || status == 204 || status == 304) {
      stage = status < 200 ? Stage.STATUS : Stage.DONE;
      return;
    }
    require(elements("content-encoding").stream().allMatch("identity"::equals),
        "the body is encoded although the client accepts no encoding");
    isStream = sink != null && status == 200;
    var length = headers.get("content-length");
    if (headers.containsKey("transfer-encoding")) {
      require(!isHttp10 && length == null, "Transfer-Encoding conflicts with the other framing");
      require(elements("transfer-encoding").equals(List.of("chunked")),
          "the transfer coding is not chunked");
      stage = Stage.SIZE;
    } else if (length != null) {
      left = parseLength(length);
      body.reserve(isStream ? 0 : left);
      stage = left == 0 ? Stage.DONE : Stage.BODY;
    } else {
      left = Long.MAX_VALUE;
      keepsAlive = false;
      stage = Stage.UNTIL_CLOSE;
    }
  }

  private static long parseLength(String list) throws ProtocolException {
    long length = -1;
    for (var element : list.split(",", -1)) {
      long next = Bytes.parseNumber(element.strip(), 10, "Content-Length");
      require(length < 0 || next == length, "it has different Content-Length values");
      length = next;
    }
    return length;
  }

  /** Returns the elements of a header that is a list of case-insensitive tokens. */
  private List<String> elements(String name) {
    var value = headers.get(name);
    return value == null ? List.of() : Arrays.stream(value.toLowerCase(Locale.ROOT).split(","))
        .map(String::strip).filter(element -> !element.isEmpty()).toList();
  }

  private void takeBody(ByteBuffer bytes) throws IOException {
    int count = (int) Math.min(left, bytes.remaining());
    left -= count;
    if (left == 0) {
      stage = stage == Stage.CHUNK ? Stage.CHUNK_END : Stage.DONE;
    }
    if (isStream) {
      var piece = bytes.slice(bytes.position(), count);
      bytes.position(bytes.position() + count);
      sink.take(piece);
    } else {
      body.add(bytes, count);
    }
  }
}
