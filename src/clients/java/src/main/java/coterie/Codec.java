package coterie;

import coterie.internal.transport.Request;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.Objects;
import java.util.function.Function;

/**
 * Converts values to bytes and back, for settings and for caches that copy their values. An
 * implementation must be thread-safe.
 *
 * @param <T> the type of the values
 */
public interface Codec<T> {
  /** Returns the bytes that represent the value. */
  byte[] encode(T value);

  /** Returns the value, or throws an exception if the bytes do not represent one. */
  T decode(byte[] bytes);

  /**
   * Returns the version of the encoding, which must not be negative (default: 1). A cache ignores
   * copies with another version, so raise it with each incompatible change.
   */
  default int schemaVersion() {
    return 1;
  }

  /** Returns a codec that stores a string as UTF-8. */
  static Codec<String> text() {
    return text(1, Function.identity(), Function.identity());
  }

  /** Returns a codec that converts values to strings, e.g. to JSON, and stores those as UTF-8. */
  static <T> Codec<T> text(int schemaVersion, Function<? super T, String> format,
      Function<String, ? extends T> parse) {
    Objects.requireNonNull(format, "format");
    Objects.requireNonNull(parse, "parse");
    return new Codec<>() {
      @Override
      public byte[] encode(T value) {
        return Request.utf8(format.apply(value));
      }

      @Override
      public T decode(byte[] bytes) {
        try {
          return parse.apply(
              StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString());
        } catch (CharacterCodingException e) {
          throw new IllegalArgumentException("the value is not valid UTF-8", e);
        }
      }

      @Override
      public int schemaVersion() {
        return schemaVersion;
      }
    };
  }
}
