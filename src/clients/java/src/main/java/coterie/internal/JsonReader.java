package coterie.internal;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.LinkedHashMap;

/** Turns JSON text into maps, lists, texts, longs, doubles, booleans and null. */
final class JsonReader {
  private static final int MOST_LEVELS = 64;

  private final String text;
  private int at;

  private JsonReader(String text) {
    this.text = text;
  }

  static Object read(String text) {
    var reader = new JsonReader(text);
    var value = reader.value(0);
    reader.skipSpace();
    reader.require(reader.at == text.length());
    return value;
  }

  private Object value(int level) {
    require(level < MOST_LEVELS);
    if (takes('{')) {
      var object = new LinkedHashMap<String, Object>();
      while (!takes('}')) {
        require((object.isEmpty() || takes(',')) && takes('"'));
        var name = string();
        require(takes(':'));
        object.put(name, value(level + 1));
      }
      return Collections.unmodifiableMap(object);
    }
    if (takes('[')) {
      var list = new ArrayList<Object>();
      while (!takes(']')) {
        require(list.isEmpty() || takes(','));
        list.add(value(level + 1));
      }
      return Collections.unmodifiableList(list);
    }
    if (takes('"')) {
      return string();
    }
    if (takes("true")) {
      return true;
    }
    if (takes("false")) {
      return false;
    }
    return takes("null") ? null : number();
  }

  private Object number() {
    int begin = at;
    while (at < text.length() && "+-.eE0123456789".indexOf(text.charAt(at)) >= 0) {
      at++;
    }
    require(at > begin);
    var digits = text.substring(begin, at);
    try {
      return Long.valueOf(digits);
    } catch (NumberFormatException e) {
      return Double.valueOf(digits);
    }
  }

  private String string() {
    int end = text.indexOf('"', at);
    require(end >= 0);
    var literal = text.substring(at, end);
    if (literal.indexOf('\\') < 0) {
      at = end + 1;
      return literal;
    }
    var out = new StringBuilder();
    for (char c = next(); c != '"'; c = next()) {
      out.append(c == '\\' ? escaped() : c);
    }
    return out.toString();
  }

  private char escaped() {
    char c = next();
    if (c == 'u') {
      require(at + 4 <= text.length());
      at += 4;
      return (char) HexFormat.fromHexDigits(text, at - 4, at);
    }
    int place = "\"\\/bfnrt".indexOf(c);
    require(place >= 0);
    return "\"\\/\b\f\n\r\t".charAt(place);
  }

  private char next() {
    require(at < text.length());
    return text.charAt(at++);
  }

  private boolean takes(char symbol) {
    skipSpace();
    boolean isThere = at < text.length() && text.charAt(at) == symbol;
    at += isThere ? 1 : 0;
    return isThere;
  }

  private boolean takes(String word) {
    boolean isThere = text.startsWith(word, at);
    at += isThere ? word.length() : 0;
    return isThere;
  }

  private void skipSpace() {
    while (at < text.length() && text.charAt(at) <= ' ') {
      at++;
    }
  }

  private void require(boolean good) {
    if (!good) {
      throw new IllegalArgumentException("invalid JSON at character " + at);
    }
  }
}
