package coterie;

import coterie.internal.Request;
import java.time.Duration;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;

/** How a piece of work has ended. A handler that throws has said {@link #again(String)}. */
public final class Result {
  private static final int MOST_CHARACTERS = 1000;

  private final String what;
  private final Map<String, ?> more;

  private Result(String what, Map<String, ?> more) {
    this.what = what;
    this.more = more;
  }

  public static Result done() {
    return new Result("done", Map.of());
  }

  /** A job's history keeps the message. */
  public static Result done(String message) {
    return new Result("done", Map.of("message", shortened(message)));
  }

  /** An entry comes again after a pause, and so does a journal's batch. A run has failed. */
  public static Result retry(String why) {
    return new Result("again", Map.of("message", shortened(why)));
  }

  /** Alias of {@link #retry(String)}. */
  public static Result again(String why) {
    return retry(why);
  }

  public static Result retry(String why, Duration backoff) {
    return new Result("again", Map.of("message", shortened(why), "pause_ms", checked(backoff)));
  }

  /** Alias of {@link #retry(String, Duration)}. */
  public static Result again(String why, Duration backoff) {
    return retry(why, backoff);
  }

  /** An entry of a queue is put aside. Anything else takes it as again. */
  public static Result reject(String why) {
    return new Result("failed", Map.of("message", shortened(why)));
  }

  /** Alias of {@link #reject}. */
  public static Result failed(String why) {
    return reject(why);
  }

  /** Hands the work back without counting an attempt. A run that was told to stop is lost. */
  public static Result requeue() {
    return new Result("back", Map.of());
  }

  /** Alias of {@link #requeue}. */
  public static Result back() {
    return requeue();
  }

  /** Of a journal's batch: it is done up to the entry with this id, and the rest comes again. */
  public static Result partial(long lastDone) {
    return new Result("again", Map.of("upto", lastDone));
  }

  /** A node of 0.3.0 refuses this. The stream is then closed, which has the same effect. */
  static Result lost() {
    return new Result("lost", Map.of());
  }

  static Result answer(byte[] body) {
    return new Result("done", Map.of("message_hex", HexFormat.of().formatHex(body)));
  }

  boolean is(String kind) {
    return what.equals(kind);
  }

  /** Null unless it is partial. */
  Long upto() {
    return (Long) more.get("upto");
  }

  Request request(String ticket) {
    var all = new HashMap<String, Object>(more);
    all.put("ticket", ticket);
    all.put("what", what);
    // A node takes a ticket once.
    return new Request("POST", "results").json(all).repeatable();
  }

  private static Duration checked(Duration pause) {
    if (pause.isNegative() || pause.toDays() > 3650) {
      throw new IllegalArgumentException("a pause is 0 to 10 years");
    }
    return pause;
  }

  /** No text of an exception may keep a result from its node. */
  private static String shortened(String text) {
    var out = new StringBuilder();
    String.valueOf(text).codePoints().limit(MOST_CHARACTERS)
        .forEach(c -> out.appendCodePoint(Character.getType(c) == Character.SURROGATE ? '?' : c));
    return out.toString();
  }
}
