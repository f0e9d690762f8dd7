package coterie.internal;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;

/** A JSON object. A member that is missing or null reads as empty, zero or false. */
public final class Json {
  /** An explicit null for write(), which refuses Java's null as a likely mistake. */
  public static final Object NULL = new Object();

  private final Map<String, ?> members;

  /** Bytes that write() encodes as a string of hexadecimal digits. */
  public record Hex(byte[] bytes) {
    @Override
    public String toString() {
      return HexFormat.of().formatHex(bytes);
    }
  }

  /** Wraps a map whose keys are strings, as those of JsonReader are. */
  @SuppressWarnings("unchecked")
  private Json(Map<?, ?> members) {
    this.members = (Map<String, ?>) members;
  }

  /** Throws IllegalArgumentException unless these bytes are one object. */
  public static Json parse(byte[] bytes) {
    if (JsonReader.read(new String(bytes, StandardCharsets.UTF_8)) instanceof Map<?, ?> object) {
      return new Json(object);
    }
    throw new IllegalArgumentException("the JSON value is not an object");
  }

  /** Returns a JSON value of any type. Throws IllegalArgumentException if the text is invalid. */
  public static Object read(String text) {
    return JsonReader.read(text);
  }

  public static Json of(Map<String, ?> members) {
    return new Json(new LinkedHashMap<>(members));
  }

  public boolean has(String name) {
    return members.get(name) != null;
  }

  /** Returns whether the member exists, even if it is null. */
  public boolean contains(String name) {
    return members.containsKey(name);
  }

  /** The member as text, whatever its type. */
  public String text(String name) {
    return has(name) ? members.get(name).toString() : "";
  }

  public Optional<String> optionalText(String name) {
    return has(name) ? Optional.of(text(name)) : Optional.empty();
  }

  /** A number, or the text of one, as fences are. */
  public long number(String name) {
    if (members.get(name) instanceof Number number) {
      return number.longValue();
    }
    return has(name) ? Long.parseUnsignedLong(text(name)) : 0;
  }

  public boolean flag(String name) {
    return Boolean.TRUE.equals(members.get(name));
  }

  public Optional<Instant> time(String name) {
    return optionalText(name).map(Instant::parse);
  }

  public Optional<Duration> span(String name) {
    return has(name) ? Optional.of(Duration.ofMillis(number(name))) : Optional.empty();
  }

  /** From the member of that name, or from its form for what is not UTF-8. */
  public byte[] bytes(String name) {
    return has(name + "_hex")
        ? HexFormat.of().parseHex(text(name + "_hex"))
        : text(name).getBytes(StandardCharsets.UTF_8);
  }

  public Json object(String name) {
    return new Json(members.get(name) instanceof Map<?, ?> object ? object : Map.of());
  }

  public List<?> list(String name) {
    return members.get(name) instanceof List<?> list ? list : List.of();
  }

  public List<Long> numbers(String name) {
    return list(name).stream().map(Long.class::cast).toList();
  }

  public List<String> texts(String name) {
    return list(name).stream().map(String::valueOf).toList();
  }

  public <T> List<T> objects(String name, Function<Json, T> convert) {
    return list(name).stream().map(one -> convert.apply(new Json((Map<?, ?>) one))).toList();
  }

  public Map<String, Object> asMap() {
    return Collections.unmodifiableMap(members);
  }

  public Map<String, String> asTexts() {
    var texts = new LinkedHashMap<String, String>();
    members.keySet().forEach(name -> texts.put(name, text(name)));
    return Collections.unmodifiableMap(texts);
  }

  /** The JSON of maps, collections, texts, numbers, booleans, times and durations. */
  public static String write(Object value) {
    var out = new StringBuilder();
    write(value, out);
    return out.toString();
  }

  private static void write(Object value, StringBuilder out) {
    var between = "";
    if (value instanceof Map<?, ?> map) {
      out.append('{');
      for (var member : map.entrySet()) {
        write(member.getKey().toString(), out.append(between));
        write(member.getValue(), out.append(':'));
        between = ",";
      }
      out.append('}');
    } else if (value instanceof List<?> list) {
      out.append('[');
      for (var one : list) {
        write(one, out.append(between));
        between = ",";
      }
      out.append(']');
    } else if (value instanceof String || value instanceof Instant) {
      quote(value.toString(), out);
    } else if (value instanceof Hex) {
      out.append('"').append(value).append('"');
    } else if (value instanceof Duration span) {
      out.append(span.toMillis());
    } else if (value == NULL || value instanceof Boolean
        || value instanceof Number number && Double.isFinite(number.doubleValue())) {
      out.append(value == NULL ? "null" : value);
    } else {
      throw new IllegalArgumentException("cannot encode this value as JSON: " + value);
    }
  }

  private static void quote(String text, StringBuilder out) {
    out.append('"');
    for (int i = 0; i < text.length(); i++) {
      char c = text.charAt(i);
      if (c == '"' || c == '\\') {
        out.append('\\').append(c);
      } else if (c < ' ') {
        out.append("\\u").append(HexFormat.of().toHexDigits(c));
      } else {
        out.append(c);
      }
    }
    out.append('"');
  }
}
