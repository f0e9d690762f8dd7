package coterie.internal;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.function.Consumer;

/** Reads one answer of HTTP/1.1 as its bytes come. The body of a stream is given in lines. */
final class ResponseParser {
  private static final int MOST_HEAD = 64 << 10;
  /** Of a body or a line: a journal's batch of 8 MiB fits, with each character escaped. */
  private static final int MOST_BYTES = 64 << 20;

  private enum Stage { STATUS, HEADERS, BODY, SIZE, CHUNK, CHUNK_END, TRAILERS, UNTIL_CLOSE, DONE }

  private final Consumer<byte[]> lines;
  private final Map<String, String> headers = new HashMap<>();
  private final StringBuilder text = new StringBuilder();
  private ByteArrayOutputStream body = new ByteArrayOutputStream();
  private Stage stage = Stage.STATUS;
  private int status;
  private int framing;
  private long left;
  private boolean keepsAlive;
  private boolean isStream;

  /** Without a consumer no answer is a stream. */
  ResponseParser(Consumer<byte[]> lines) {
    this.lines = lines;
  }

  /** True when the answer is whole. */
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

  boolean isStream() {
    return isStream;
  }

  Response response() {
    return new Response(status, headers, body.toByteArray());
  }

  /** Consumes one line of the head or the chunk framing, or as much of it as has arrived. */
  private void takeText(ByteBuffer bytes) throws IOException {
    int begin = bytes.position();
    int end = endOfLine(bytes.array(), begin, bytes.limit());
    bytes.position(Math.min(end + 1, bytes.limit()));
    framing += bytes.position() - begin;
    require(framing <= MOST_HEAD, "the headers exceed 64 KiB");
    var part = new String(bytes.array(), begin, end - begin, StandardCharsets.ISO_8859_1);
    if (end == bytes.limit()) {
      text.append(part);
    } else {
      takeLine((text.isEmpty() ? part : text + part).strip());
      text.setLength(0);
    }
  }

  private void takeLine(String line) throws IOException {
    if (stage == Stage.STATUS) {
      require(line.startsWith("HTTP/1.") && line.length() >= 12, "it is not HTTP");
      status = Integer.parseInt(line, 9, 12, 10);
      keepsAlive = line.startsWith("HTTP/1.1");
      stage = Stage.HEADERS;
    } else if (stage == Stage.HEADERS && line.isEmpty()) {
      beginBody();
    } else if (stage == Stage.HEADERS) {
      int colon = line.indexOf(':');
      require(colon >= 0, "a header has no colon");
      headers.put(line.substring(0, colon).toLowerCase(Locale.ROOT),
          line.substring(colon + 1).strip());
    } else if (stage == Stage.SIZE) {
      left = Long.parseLong(line.split(";", 2)[0].strip(), 16);
      require(left >= 0, "a chunk size is negative");
      framing = 0;
      stage = left == 0 ? Stage.TRAILERS : Stage.CHUNK;
    } else if (stage == Stage.CHUNK_END) {
      require(line.isEmpty(), "a chunk exceeds its declared size");
      stage = Stage.SIZE;
    } else if (line.isEmpty()) {
      stage = Stage.DONE;
    }
  }

  private void beginBody() throws IOException {
    keepsAlive &= !"close".equalsIgnoreCase(headers.get("connection"));
    isStream = lines != null && status == 200;
    if (status < 200) {
      headers.clear();
      stage = Stage.STATUS;
    } else if (status == 204) {
      stage = Stage.DONE;
    } else if ("chunked".equalsIgnoreCase(headers.get("transfer-encoding"))) {
      stage = Stage.SIZE;
    } else if (headers.containsKey("content-length")) {
      left = Long.parseLong(headers.get("content-length"));
      require(left >= 0, "Content-Length is negative");
      stage = left == 0 ? Stage.DONE : Stage.BODY;
    } else {
      left = Long.MAX_VALUE;
      keepsAlive = false;
      stage = Stage.UNTIL_CLOSE;
    }
  }

  private void takeBody(ByteBuffer bytes) throws IOException {
    int begin = bytes.position();
    int limit = begin + (int) Math.min(left, bytes.remaining());
    int end = isStream ? endOfLine(bytes.array(), begin, limit) : limit;
    require(body.size() + end - begin <= MOST_BYTES, "it is longer than 64 MiB");
    body.write(bytes.array(), begin, end - begin);
    bytes.position(Math.min(end + 1, limit));
    left -= bytes.position() - begin;
    if (left == 0) {
      stage = stage == Stage.CHUNK ? Stage.CHUNK_END : Stage.DONE;
    }
    if (end < limit) {
      var line = body.toByteArray();
      body = new ByteArrayOutputStream();
      if (line.length > 1 || !new String(line, StandardCharsets.ISO_8859_1).isBlank()) {
        lines.accept(line);
      }
    }
  }

  private static int endOfLine(byte[] bytes, int begin, int limit) {
    int end = begin;
    while (end < limit && bytes[end] != '\n') {
      end++;
    }
    return end;
  }

  private static void require(boolean good, String otherwise) throws IOException {
    if (!good) {
      throw new IOException("cannot parse the response: " + otherwise);
    }
  }
}
