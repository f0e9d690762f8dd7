package coterie;

import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CodingErrorAction;
import java.nio.charset.StandardCharsets;

/** Shortens text to a size in bytes. */
final class Utf8 {
  private Utf8() { }

  /** Returns the longest prefix that fits, with question marks for unpaired surrogates. */
  static String cut(String text, int maxBytes) {
    var bytes = ByteBuffer.allocate((int) Math.min(maxBytes, 3L * text.length()));
    StandardCharsets.UTF_8.newEncoder().onMalformedInput(CodingErrorAction.REPLACE)
        .encode(CharBuffer.wrap(text), bytes, true);
    return new String(bytes.array(), 0, bytes.position(), StandardCharsets.UTF_8);
  }
}
