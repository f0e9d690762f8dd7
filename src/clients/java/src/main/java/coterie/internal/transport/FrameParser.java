package coterie.internal.transport;

import static coterie.internal.transport.Bytes.require;

import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.function.BiConsumer;

/**
 * Parses the response to a batch incrementally. Each frame is the line
 * {@code INDEX SP STATUS SP LENGTH *( TAB Name ": " value ) LF}, followed by the body.
 */
final class FrameParser implements ResponseParser.Sink {
  private static final int MAX_HEAD = 8 << 10;

  private final BiConsumer<Integer, Response> receiver;
  private final boolean[] seen;
  private final Bytes head = new Bytes(MAX_HEAD);
  private final Bytes body = new Bytes(Bytes.MAX_BODY);
  /** The fields of the frame whose body is being read, or null. */
  private Map<String, String> fields;
  private int index;
  private int status;
  private long length;

  /** Passes each of up to `count` items to the receiver, at most once. */
  FrameParser(int count, BiConsumer<Integer, Response> receiver) {
    this.receiver = receiver;
    seen = new boolean[count];
  }

  @Override
  public void take(ByteBuffer bytes) throws ProtocolException {
    while (bytes.hasRemaining()) {
      if (fields != null) {
        body.add(bytes, (int) Math.min(length - body.size(), bytes.remaining()));
      } else if (head.addLine(bytes)) {
        parseHead(head.takeText());
      }
      if (fields != null && body.size() == length) {
        var response = new Response(status, fields, body.take());
        fields = null;
        receiver.accept(index, response);
      }
    }
  }

  private void parseHead(String line) throws ProtocolException {
    var parts = line.split("\t", -1);
    var numbers = parts[0].split(" ", -1);
    require(numbers.length == 3 && numbers[1].length() == 3, "a frame is malformed");
    long item = Bytes.parseNumber(numbers[0], 10, "a frame's index");
    require(item < seen.length && !seen[(int) item], "a frame's index is unknown or repeated");
    index = (int) item;
    seen[index] = true;
    status = (int) Bytes.parseNumber(numbers[1], 10, "a frame's status");
    length = Bytes.parseNumber(numbers[2], 10, "a frame's length");
    body.reserve(length);
    fields = new HashMap<>(4);
    for (int i = 1; i < parts.length; i++) {
      int colon = parts[i].indexOf(": ");
      require(colon > 0, "a frame's field is malformed");
      fields.put(parts[i].substring(0, colon).toLowerCase(Locale.ROOT),
          parts[i].substring(colon + 2));
    }
  }
}
