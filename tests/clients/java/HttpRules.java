package coterie.internal.transport;

import static coterie.internal.transport.ParserFuzz.same;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;

/** The rules of RFC 9110 and RFC 9112 for a user agent. */
public final class HttpRules {
  private static final String OK = "HTTP/1.1 200 OK\r\n";
  private static final String HELLO = "Content-Length: 5\r\n\r\nhello";
  private static final String CHUNKS = "\r\n2;x=y\r\nhe\r\n003 \r\nllo\r\n0\r\nTrailer: t\r\n\r\n";
  private static final String CHUNKED = "Transfer-Encoding: chunked\r\n";

  private HttpRules() { }

  public static void run() {
    for (var valid : List.of("HTTP/1.1 103 Early Hints\r\nContent-Length: 1\r\n\r\n" + OK + HELLO,
        "HTTP/1.1 200\n" + HELLO, OK + "Content-Length: 5, 5\r\n" + HELLO,
        OK + "Content-Length:\r\n 5\r\n\r\nhello", OK + "Content-Encoding: identity\r\n" + HELLO,
        OK + "transfer-encoding: Chunked\r\n" + CHUNKS)) {
      same(parse(valid), "hello, reusable");
    }
    same(parse("HTTP/1.1 304 Not Modified\r\nContent-Length: 5\r\n\r\n"), ", reusable");
    same(parse(OK + "Connection: TE, Close\r\nConnection: x\r\n" + HELLO), "hello");
    same(parse("HTTP/1.0 200 OK\r\n" + HELLO), "hello");
    same(parse(OK + "\r\nhel"), "incomplete");
    for (var invalid : List.of(OK + "Content-Length: 2\r\n" + HELLO,
        OK + "Content-Length: +5\r\n\r\nhello", OK + "Content-Length : 5\r\n\r\nhello",
        OK + "Content-Length: 99999999999999999999\r\n\r\n", OK + " Folded: x\r\n" + HELLO,
        OK + "Content-Encoding: gzip\r\n" + HELLO, OK + "Name: a\rb\r\n" + HELLO,
        OK + "Transfer-Encoding: gzip, chunked\r\n" + CHUNKS, OK + CHUNKED + "\r\n+2\r\nhe\r\n",
        OK + CHUNKED + "Content-Length: 5\r\n" + CHUNKS, "HTTP/1.0 200 OK\r\n" + CHUNKED + CHUNKS,
        "HTTP/1.1 2000 OK\r\n" + HELLO, "HTTP/1.1 101 Switching Protocols\r\n\r\n",
        "HTTP/1.1 100 Continue\r\n\r\n".repeat(3000))) {
      same(parse(invalid), "invalid");
    }
    var batch = Request.batchOf(List.of(Request.get("values", "k").header("A", "b")));
    var wire = batch.encode(Address.parse("http://h:1/p/q/"), "t");
    same(StandardCharsets.UTF_8.decode(wire).toString(),
        "POST /p/q/v1/batch HTTP/1.1\r\nHost: h:1\r\nAccept-Encoding: identity\r\nContent-Type:"
        + " application/vnd.coterie.requests\r\nAuthorization: Bearer t\r\nContent-Length: 30\r\n"
        + "\r\nGET /v1/values/?name=k 0\tA: b\n");
  }

  private static String parse(String wire) {
    var parser = new ResponseParser(null);
    try {
      if (!parser.take(ByteBuffer.wrap(Request.utf8(wire)))) {
        return "incomplete";
      }
      return new String(parser.takeResponse().body(), StandardCharsets.UTF_8)
          + (parser.keepsAlive() ? ", reusable" : "");
    } catch (IOException e) {
      return "invalid";
    }
  }
}
