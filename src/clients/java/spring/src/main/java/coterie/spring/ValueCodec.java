package coterie.spring;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import org.springframework.cache.support.NullValue;
import org.springframework.core.serializer.Deserializer;
import org.springframework.core.serializer.Serializer;
import org.springframework.core.serializer.support.SerializationFailedException;

/**
 * Converts cached values to and from bytes. Null is stored as no bytes. Any other value follows a
 * marker byte, because a serializer's output can be empty too.
 */
record ValueCodec(Serializer<Object> serializer, Deserializer<?> deserializer) {
  private static final int MARKER = '=';

  byte[] encode(String key, Object value) {
    if (value == null || value instanceof NullValue) {
      return new byte[0];
    }
    var output = new ByteArrayOutputStream();
    output.write(MARKER);
    try {
      serializer.serialize(value, output);
    } catch (IOException | RuntimeException e) {
      throw new SerializationFailedException(
          "cannot serialize a " + value.getClass().getName() + " for cache entry " + key, e);
    }
    return output.toByteArray();
  }

  Object decode(String key, byte[] bytes) {
    if (bytes.length == 0) {
      return null;
    }
    try (var input = new ByteArrayInputStream(bytes)) {
      if (input.read() != MARKER) {
        throw new IOException("the value was not written by a CoterieCache");
      }
      return deserializer.deserialize(input);
    } catch (IOException | RuntimeException e) {
      throw new SerializationFailedException(
          "cannot deserialize cache entry " + key + ": clear the cache or use another prefix", e);
    }
  }
}
