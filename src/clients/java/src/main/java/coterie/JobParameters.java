package coterie;

import coterie.internal.Json;
import coterie.internal.Product;
import java.math.BigDecimal;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Converts between a job's parameters and what the cluster stores, which is scalars and lists of
 * scalars. Any other value is stored as JSON text, and its name is listed in one more parameter.
 */
final class JobParameters {
  private static final String JSON_NAMES = Product.NAME + ".json";
  private static final int MAX_DEPTH = 32;

  private JobParameters() { }

  /**
   * Returns a copy of the value as a runner receives it.
   *
   * @throws IllegalArgumentException if the cluster cannot store it
   */
  static Object checked(String name, Object value) {
    if (name.equals(JSON_NAMES)) {
      throw invalid(name, "has a reserved name: choose another one");
    }
    return checked(name, value, 0);
  }

  /** Returns the stored form of checked parameters. */
  static Map<String, Object> encode(Map<String, Object> parameters) {
    var stored = new TreeMap<>(parameters);
    var names = stored.keySet().stream().filter(name -> isNested(stored.get(name))).toList();
    names.forEach(name -> stored.put(name, Json.write(parameters.get(name))));
    if (!names.isEmpty()) {
      stored.put(JSON_NAMES, names);
    }
    return stored;
  }

  /** Reverses encode(). Parameters that do not follow its convention are returned unchanged. */
  static Map<String, Object> decode(Json stored) {
    var names = stored.texts(JSON_NAMES);
    if (names.isEmpty()) {
      return stored.asMap();
    }
    var parameters = new LinkedHashMap<>(stored.asMap());
    parameters.remove(JSON_NAMES);
    try {
      names.forEach(name -> parameters.put(name, Json.read(stored.text(name))));
    } catch (IllegalArgumentException e) {
      return stored.asMap();
    }
    return Collections.unmodifiableMap(parameters);
  }

  private static boolean isNested(Object value) {
    return value instanceof Map || value instanceof List<?> list
        && list.stream().anyMatch(item -> item instanceof Map || item instanceof List);
  }

  private static Object checked(String path, Object value, int depth) {
    if (depth > MAX_DEPTH) {
      throw invalid(path, "is nested more than " + MAX_DEPTH + " levels deep, or contains itself");
    } else if (value instanceof String || value instanceof Boolean) {
      return value;
    } else if (value instanceof Number number) {
      return checkedNumber(path, number);
    } else if (value instanceof Instant) {
      return value.toString();
    } else if (value instanceof Duration duration) {
      return duration.toMillis();
    } else if (value instanceof List<?> list) {
      var items = new ArrayList<Object>();
      list.forEach(item -> items.add(checked(path + "[" + items.size() + "]", item, depth + 1)));
      return items;
    } else if (value instanceof Map<?, ?> map) {
      // Sorted keys give equal maps the same text, so that the cluster sees an unchanged job.
      var members = new TreeMap<String, Object>();
      map.forEach((key, item) -> {
        var name = key.toString();
        members.put(name, checked(path + "." + name, item, depth + 1));
      });
      return members;
    }
    throw invalid(path, "is " + describe(value)
        + ": use a string, a number, a boolean, or a list or map of these");
  }

  private static Object checkedNumber(String path, Number number) {
    if (!Double.isFinite(number.doubleValue())) {
      throw invalid(path, "is " + number + ", which is no finite double: pass it as a string");
    }
    var stored = Json.read(number.toString());
    // Before Java 19, a float's digits can change in a double, but the float stays the same.
    if (!(number instanceof Float) && !hasValue(stored, new BigDecimal(number.toString()))) {
      throw invalid(path, "is " + number + ", which would be read back as " + stored
          + ": pass it as a string, or round it with doubleValue()");
    }
    return stored;
  }

  /** A double stands both for the digits that it prints and for its exact binary value. */
  private static boolean hasValue(Object stored, BigDecimal value) {
    return new BigDecimal(stored.toString()).compareTo(value) == 0
        || stored instanceof Double binary && new BigDecimal(binary).compareTo(value) == 0;
  }

  private static String describe(Object value) {
    return value == null ? "null" : "a " + value.getClass().getTypeName();
  }

  private static IllegalArgumentException invalid(String path, String problem) {
    return new IllegalArgumentException("the job parameter '" + path + "' " + problem);
  }
}
