package coterie.internal.transport;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.management.ThreadMXBean;
import coterie.internal.Json;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The parsers for HTTP, batch frames and JSON, and the validation of UTF-8. */
final class ParsersTest {
  private static final int ROUNDS = 2000;
  private static final String ALPHABET = "a1 \"\\\r\n:{}[],u\u00e4\ud83d\ude00";
  private static final String OK = "HTTP/1.1 200 OK\r\n";
  private static final String SIZED = "Content-Length: 2\r\n\r\n{}";
  private static final String CHUNKED = "Transfer-Encoding: chunked\r\n\r\n002 \r\n{}\r\n0\r\n\r\n";

  @Test
  void jsonSurvivesARoundTripAndInvalidJsonIsRefused() {
    var all = Map.of("a\"\\\n", List.of(Long.MIN_VALUE, 0.5, true, "\u00e4\ud83d\ude00\u0001"));
    assertEquals(all, Json.parse(Request.utf8(Json.write(all))).asMap());
    for (var bad : List.of("", "[]", "{", "{\"a\":}", "{}x", "{\"a\":" + "[".repeat(9999))) {
      assertThrows(IllegalArgumentException.class, () -> Json.parse(Request.utf8(bad)));
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"HTTP/1.1 200\n" + SIZED, OK + CHUNKED,
      "HTTP/1.1 304 Not Modified\r\nContent-Length: 5\r\n\r\n"})
  void responseIsCompleteAndPersistent(String wire) throws IOException {
    var parser = new ResponseParser(null);
    assertTrue(parser.take(ByteBuffer.wrap(Request.utf8(wire))));
    assertTrue(parser.keepsAlive());
  }

  @ParameterizedTest
  @ValueSource(strings = {OK + " Folded: x\r\n" + SIZED, "HTTP/1.0 200 OK\r\n" + CHUNKED})
  void responseIsInvalid(String wire) {
    assertThrows(IOException.class,
        () -> new ResponseParser(null).take(ByteBuffer.wrap(Request.utf8(wire))));
  }

  @Test
  void responsesParseTheSameHoweverTheyAreSplitOrDamaged() {
    var random = new Random(1);
    for (int round = 0; round < ROUNDS; round++) {
      var text = new StringBuilder();
      random.ints(random.nextInt(12), 0, ALPHABET.length())
          .forEach(i -> text.append(ALPHABET.charAt(i)));
      var value = Map.of(text.toString(), List.of(text.toString(), random.nextLong(), true));
      byte[] body;
      try {
        body = Request.utf8(Json.write(value));
      } catch (IllegalArgumentException e) {
        assertFalse(StandardCharsets.UTF_8.newEncoder().canEncode(text));
        continue;
      }
      var wire = frame(body, random.nextBoolean());
      assertEquals(List.of(200, 7L, value), parse(wire, 1 + random.nextInt(wire.length)));
      wire[random.nextInt(wire.length)] = (byte) ALPHABET.charAt(random.nextInt(ALPHABET.length()));
      assertEquals(parse(wire, wire.length), parse(wire, 1 + random.nextInt(9)));
    }
  }

  @Test
  void framesParseTheSameHoweverTheyAreSplitOrDamaged() {
    var random = new Random(2);
    for (int round = 0; round < ROUNDS; round++) {
      var order = new ArrayList<>(List.of(0, 1, 2, 3));
      Collections.shuffle(order, random);
      var text = new StringBuilder();
      var expected = new ArrayList<Object>();
      for (int index : order) {
        var body = "\n1 \t".repeat(random.nextInt(4));
        text.append(index + " 201 " + body.length() + "\tCoterie-Index: 7\tOther: a: b\n" + body);
        expected.add(List.of(index, 201, 7L, body));
      }
      var wire = Request.utf8(text.toString());
      assertEquals(expected, parseFrames(wire, 1 + random.nextInt(wire.length)));
      wire[random.nextInt(wire.length)] = (byte) "09-\t\n :x".charAt(random.nextInt(8));
      assertEquals(parseFrames(wire, wire.length), parseFrames(wire, 1 + random.nextInt(9)));
    }
  }

  @Test
  void bodyIsAllocatedOnceAndAnAnnouncedLengthOnlyUpToALimit() throws IOException {
    for (var head : List.of(OK + "Content-Length: %d\r\n\r\n", "0 200 %d\n")) {
      assertEquals(1, megabytesToParse(head.formatted(1_000_000), 1_000_000));
      assertEquals(4, megabytesToParse(head.formatted(60_000_000), 0));
    }
  }

  /** Returns how much the parser of a response or a frame allocates while a body arrives. */
  private static long megabytesToParse(String head, int length) throws IOException {
    ResponseParser.Sink parser = head.startsWith(OK)
        ? new ResponseParser(null)::take : new FrameParser(1, (index, frame) -> { });
    var threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
    var piece = ByteBuffer.allocate(10_000);
    long before = threads.getCurrentThreadAllocatedBytes();
    parser.take(ByteBuffer.wrap(Request.utf8(head)));
    for (int sent = 0; sent < length; sent += piece.capacity()) {
      parser.take(piece.clear());
    }
    return (threads.getCurrentThreadAllocatedBytes() - before) / 1_000_000;
  }

  /** Returns the complete frames, followed by the defect if there is one. */
  private static List<Object> parseFrames(byte[] wire, int piece) {
    var frames = new ArrayList<Object>();
    var parser = new FrameParser(4, (index, frame) -> frames.add(List.of(index, frame.status(),
        frame.index(), new String(frame.body(), StandardCharsets.UTF_8))));
    try {
      for (int at = 0; at < wire.length; at += piece) {
        parser.take(ByteBuffer.wrap(wire, at, Math.min(piece, wire.length - at)));
      }
    } catch (IOException e) {
      frames.add(e.getMessage());
    }
    return frames;
  }

  private static byte[] frame(byte[] body, boolean chunked) {
    var rest = chunked ? "Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n"
        : "Content-Length: %s\r\n\r\n%s";
    return Request.utf8("HTTP/1.1 200 OK\r\nCoterie-Index: 7\r\n"
        + rest.formatted(body.length, new String(body, StandardCharsets.UTF_8)));
  }

  /** Feeds the bytes in pieces of this size, and returns the response's parts or its defect. */
  private static Object parse(byte[] wire, int piece) {
    var parser = new ResponseParser(null);
    try {
      for (int at = 0; at < wire.length; at += piece) {
        if (parser.take(ByteBuffer.wrap(wire, at, Math.min(piece, wire.length - at)))) {
          var response = parser.takeResponse();
          return List.of(response.status(), response.index(), Json.parse(response.body()).asMap());
        }
      }
      return "incomplete";
    } catch (IOException | IllegalArgumentException e) {
      return e.getMessage();
    }
  }
}
