package coterie.spring;

import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.sql.Timestamp;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collection;
import java.util.Date;
import java.util.HexFormat;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.springframework.cache.interceptor.SimpleKey;
import org.springframework.util.ObjectUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Maps the keys of one cache to keys of the key-value store, identically in every JVM.
 *
 * <p>A string is escaped, and any other key becomes {@code !Type(part)(part)}. Java serialization
 * would not work, because equal objects can have different bytes. Neither would the
 * {@code toString} of a composite key, which can be the same for ("a,b", "c") and ("a", "b,c").
 */
final class CacheKeys {
  // These lengths and a slash add up to the store's limit of 255 bytes.
  private static final int MAX_PREFIX_LENGTH = 64;
  private static final int MAX_NAME_LENGTH = 64;
  private static final int MAX_KEY_LENGTH = 126;

  private final String prefix;

  CacheKeys(String managerPrefix, String cacheName) {
    prefix = managerPrefix + shorten(escape(cacheName), MAX_NAME_LENGTH) + "/";
  }

  static String checkedPrefix(String prefix) {
    if (!prefix.matches("[!-~]+") || prefix.length() > MAX_PREFIX_LENGTH) {
      throw new IllegalArgumentException("the prefix must have 1 to " + MAX_PREFIX_LENGTH
          + " visible ASCII characters, but is '" + prefix + "'");
    }
    return prefix;
  }

  String prefix() {
    return prefix;
  }

  String of(Object key) {
    return prefix + shorten(encode(Objects.requireNonNull(key, "key")), MAX_KEY_LENGTH);
  }

  private static String encode(Object key) {
    if (key == null) {
      return "!";
    } else if (key instanceof String text) {
      return escape(text);
    } else if (key instanceof SimpleKey) {
      // SimpleKey has no accessor for its elements.
      return ordered("SimpleKey", Arrays.stream((Object[]) field(key, "params")));
    } else if (key instanceof Set<?> set) {
      return unordered("Set", set.stream());
    } else if (key instanceof Collection<?> list) {
      return ordered("List", list.stream());
    } else if (key instanceof Map<?, ?> map) {
      return unordered("Map", map.entrySet().stream());
    } else if (key instanceof Map.Entry<?, ?> entry) {
      return ordered("Entry", Stream.of(entry.getKey(), entry.getValue()));
    } else if (key instanceof Optional<?> optional) {
      return ordered("Optional", optional.stream());
    } else if (key instanceof Enum<?> constant) {
      return ordered(constant.getDeclaringClass().getName(), Stream.of(constant.name()));
    } else if (key instanceof Date date) {
      // A Date's string has no milliseconds and depends on the time zone.
      return ordered("Date",
          Stream.of(date instanceof Timestamp ? date.toInstant() : date.getTime()));
    } else if (key.getClass().isArray()) {
      return ordered("Array", Arrays.stream(ObjectUtils.toObjectArray(key)));
    } else if (key instanceof Record) {
      return ordered(key.getClass().getName(), Arrays.stream(key.getClass().getRecordComponents())
          .map(component -> field(key, component.getName())));
    }
    var type = key.getClass();
    if (ReflectionUtils.findMethod(type, "toString").getDeclaringClass() == Object.class) {
      throw new IllegalArgumentException("cannot use a " + type.getName()
          + " in a cache key: override toString(), or select a key such as key = \"#user.id\"");
    }
    return ordered(type.getName(), Stream.of(key.toString()));
  }

  private static String ordered(String type, Stream<?> parts) {
    return join(type, parts.map(CacheKeys::encode));
  }

  private static String unordered(String type, Stream<?> parts) {
    return join(type, parts.map(CacheKeys::encode).sorted());
  }

  private static String join(String type, Stream<String> parts) {
    return parts.map(part -> "(" + part + ")")
        .collect(Collectors.joining("", "!" + escape(type), ""));
  }

  private static Object field(Object owner, String name) {
    var field = ReflectionUtils.findField(owner.getClass(), name);
    ReflectionUtils.makeAccessible(field);
    return ReflectionUtils.getField(field, owner);
  }

  private static String escape(String text) {
    var escaped = new StringBuilder();
    for (char c : text.toCharArray()) {
      if (c > ' ' && c <= '~' && "!#%()/".indexOf(c) < 0) {
        escaped.append(c);
      } else {
        escaped.append('%').append(HexFormat.of().toHexDigits(c));
      }
    }
    return escaped.toString();
  }

  private static String shorten(String text, int maxLength) {
    if (text.length() <= maxLength) {
      return text;
    }
    try {
      var hash = MessageDigest.getInstance("SHA-256").digest(text.getBytes(StandardCharsets.UTF_8));
      return "#" + Base64.getUrlEncoder().withoutPadding().encodeToString(hash);
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("this JVM does not provide SHA-256", e);
    }
  }
}
