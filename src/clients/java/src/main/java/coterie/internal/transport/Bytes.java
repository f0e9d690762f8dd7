package coterie.internal.transport;

import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/** Collects a body or a line as its bytes arrive, up to a limit. */
final class Bytes {
  /** A journal's batch of 8 MiB fits, with each character escaped. */
  static final int MAX_BODY = 64 << 20;
  /** A peer that only announces a length gets no more memory than this. */
  private static final int MAX_RESERVED = 4 << 20;
  private static final byte[] EMPTY = new byte[0];

  private final int limit;
  private byte[] array = EMPTY;
  private int size;

  Bytes(int limit) {
    this.limit = limit;
  }

  static void require(boolean isValid, String defect) throws ProtocolException {
    if (!isValid) {
      throw new ProtocolException(defect);
    }
  }

  /** Parses only digits of this radix, without the sign that Long.parseLong would accept. */
  static long parseNumber(String text, int radix, String name) throws ProtocolException {
    long value = text.isEmpty() ? -1 : 0;
    for (int i = 0; i < text.length() && value >= 0; i++) {
      int digit = Character.digit(text.charAt(i), radix);
      value = digit < 0 || value > Long.MAX_VALUE >> 5 ? -1 : value * radix + digit;
    }
    if (value < 0) {
      throw new ProtocolException(name + " is invalid");
    }
    return value;
  }

  int size() {
    return size;
  }

  /** Allocates an announced body in one piece, before its first byte, so that it is not copied. */
  void reserve(long length) throws ProtocolException {
    resize((int) Math.min(length, MAX_RESERVED));
  }

  /** Consumes this many bytes of the buffer. */
  void add(ByteBuffer from, int count) throws ProtocolException {
    if (count > limit - size) {
      throw new ProtocolException("a line or body exceeds " + limit + " bytes");
    }
    if (count > array.length - size) {
      resize(Math.min(limit, Math.max(size + count, 2 * size)));
    }
    from.get(array, size, count);
    size += count;
  }

  /** Consumes the buffer up to a line feed, which is dropped, and returns whether there was one. */
  boolean addLine(ByteBuffer from) throws ProtocolException {
    int end = from.position();
    while (end < from.limit() && from.get(end) != '\n') {
      end++;
    }
    add(from, end - from.position());
    boolean isComplete = from.hasRemaining();
    from.position(isComplete ? end + 1 : end);
    return isComplete;
  }

  /** Returns the collected bytes, and starts over. */
  byte[] take() throws ProtocolException {
    if (size < array.length) {
      resize(size);
    }
    var all = array;
    array = EMPTY;
    size = 0;
    return all;
  }

  /** Returns the collected bytes as ISO 8859-1 text, and starts over. */
  String takeText() {
    var text = new String(array, 0, size, StandardCharsets.ISO_8859_1);
    size = 0;
    return text;
  }

  // One large response should fail only its own call.
  private void resize(int length) throws ProtocolException {
    try {
      array = Arrays.copyOf(array, length);
    } catch (OutOfMemoryError e) {
      throw new ProtocolException("it does not fit into the heap");
    }
  }
}
