package coterie;

import coterie.internal.transport.Lane;
import coterie.internal.transport.Request;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/**
 * An immutable value that a {@link Handler} returns to report the outcome of a queue entry, job run
 * or journal batch. Throwing from a handler has the same effect as {@link #retry(String)}.
 */
public final class Result {
  private static final int MOST_CHARACTERS = 1000;
  /** One byte more than a queue keeps, so that the node discards a result that was cut here. */
  private static final int MAX_SENT_BYTES = (64 << 10) + 1;

  private final String what;
  private final Map<String, ?> more;
  /** The result of a queue entry. Other work items use the shortened message instead. */
  private final byte[] value;
  /** The failure or the postponement, which not every kind of work accepts. */
  private final Map<String, ?> extension;

  private Result(String what, Map<String, ?> more) {
    this(what, more, new byte[0], Map.of());
  }

  private Result(String what, Map<String, ?> more, byte[] value, Map<String, ?> extension) {
    this.what = what;
    this.more = more;
    this.value = value;
    this.extension = extension;
  }

  /** Reports that the work item was processed successfully. */
  public static Result done() {
    return new Result("done", Map.of());
  }

  /**
   * Reports success with a message. For a job run, the message is stored in the job's history. For
   * a queue entry, it is the result, which is kept for the queue's result TTL. A result larger than
   * 64 KiB is discarded. The entry is still completed, but a wait for it fails with {@code limit}.
   */
  public static Result done(String message) {
    var text = String.valueOf(message);
    return doneBytes(text.substring(0, Math.min(text.length(), MAX_SENT_BYTES))
        .getBytes(StandardCharsets.UTF_8));
  }

  /** Reports success with a binary result. See {@link #done(String)}. */
  public static Result doneBytes(byte[] result) {
    var value = Arrays.copyOf(result, Math.min(result.length, MAX_SENT_BYTES));
    var message = shortened(new String(value, StandardCharsets.UTF_8));
    return new Result("done", Map.of("message", message), value, Map.of());
  }

  /**
   * Reports a failure that should be retried. A queue entry or journal batch is redelivered after a
   * backoff; a queue entry with no attempts left is dead-lettered. A job run fails, and is retried
   * only if the job was configured with {@link JobConfig#retries}. {@code why} is the error
   * message.
   */
  public static Result retry(String why) {
    return new Result("retry", Map.of("message", shortened(why)));
  }

  /**
   * Reports a failure, and retries the queue entry or journal batch after the given backoff instead
   * of the default one. {@code why} is the error message.
   *
   * @throws IllegalArgumentException if the backoff is negative or longer than 10 years
   */
  public static Result retry(String why, Duration backoff) {
    return new Result("retry", Map.of("message", shortened(why), "pause_ms", checked(backoff)));
  }

  /**
   * Delays a queue entry without counting an attempt, e.g. because of a rate limit. The entry keeps
   * its place in its group, and {@code why} becomes its error message. For other work items, this
   * has the same effect as {@link #retry(String, Duration)}.
   *
   * @throws IllegalArgumentException if the delay is negative or longer than 10 years
   */
  public static Result postpone(Duration delay, String why) {
    return retry(why, delay).extendedBy("postpone", true);
  }

  /**
   * Dead-letters a queue entry immediately, with {@code why} as the error message. For a job run or
   * journal batch, this has the same effect as {@link #retry(String)}.
   */
  public static Result reject(String why) {
    return new Result("reject", Map.of("message", shortened(why)));
  }

  /**
   * Hands the queue entry, job run or journal batch back to be delivered again, without counting a
   * failed attempt. The exception is a job run whose {@code stop} signal is set: that run ends and
   * is recorded as {@code lost} or {@code aborted}.
   */
  public static Result requeue() {
    return new Result("requeue", Map.of());
  }

  /**
   * Marks a journal batch as processed up to and including the entry with this id. The remaining
   * entries are redelivered.
   */
  public static Result partial(long lastDone) {
    return new Result("retry", Map.of("upto", lastDone));
  }

  /**
   * Marks a journal batch as processed up to, but not including, the entry with this id. That entry
   * and the following ones are redelivered.
   */
  public static Result failure(long failedEntry) {
    return new Result("retry", Map.of("failed", failedEntry));
  }

  /**
   * Returns this retry or rejection with the exception that caused it, which a queue stores as the
   * entry's {@link EntryStatus#failure}, and a job as the run's output. An exception that a handler
   * throws is stored without this call. Other outcomes are returned unchanged.
   */
  public Result causedBy(Throwable error) {
    Objects.requireNonNull(error, "error");
    return isFailure() ? extendedBy("failure", EntryFailure.fieldsOf(error)) : this;
  }

  /** Returns whether this is a retry or a rejection, as opposed to a success, delay or requeue. */
  public boolean isFailure() {
    return (is("retry") || is("reject")) && !extension.containsKey("postpone");
  }

  /** Returns the outcome's message, cut to 1,000 characters, or an empty string. */
  public String message() {
    return more.get("message") instanceof String text ? text : "";
  }

  static Result lost() {
    return new Result("lost", Map.of());
  }

  /** Acknowledges the ids of a journal's gap up to this one. */
  static Result doneUpTo(long last) {
    return new Result("done", Map.of("upto", last));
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

  /** Converts the result of failure() into the equivalent result for this batch. */
  Result forBatch(List<Journal.Entry> entries) {
    if (!(more.get("failed") instanceof Long id)) {
      return this;
    }
    int before = Journal.countDone(entries, partial(id)) - 1;
    return before == 0 ? retry("entry " + id + " failed") : partial(entries.get(before - 1).id());
  }

  /** Returns the result to send for a queue entry, with its value, postponement or failure. */
  Result forQueue() {
    if (value.length > 0) {
      // Text is shorter than hexadecimal digits, unless it needs escapes or is not valid UTF-8.
      var text = new String(value, StandardCharsets.UTF_8);
      return text.chars().allMatch(c -> c >= ' ' && c != 0xfffd)
          ? new Result(what, Map.of("message", text)) : answer(value);
    }
    return extension.containsKey("postpone") ? new Result("postpone", more) : withFailure();
  }

  /** Returns a result that sends the exception of causedBy(), if there is one. */
  Result withFailure() {
    if (!extension.containsKey("failure")) {
      return this;
    }
    var all = new HashMap<String, Object>(more);
    all.putAll(extension);
    return new Result(what, all);
  }

  boolean hasFailure() {
    return more.containsKey("failure");
  }

  /** Returns how long a journal consumer waits before its next batch. */
  Duration journalBackoff() {
    return more.get("pause_ms") instanceof Duration backoff ? backoff
        : Duration.ofSeconds(is("done") ? 0 : 1);
  }

  /** Returns a modifiable map of this result's fields in the session protocol. */
  Map<String, Object> sessionFields(Object ticket) {
    var all = new HashMap<String, Object>(more);
    all.keySet().retainAll(Set.of("message", "message_hex", "pause_ms", "failure"));
    all.put("ticket", ticket);
    all.put("what", what);
    return all;
  }

  Request request(String ticket) {
    var all = new HashMap<String, Object>(more);
    all.put("ticket", ticket);
    all.put("what", what);
    all.remove("failed");
    // A node takes a ticket once.
    return new Request("POST", "results").json(all).repeatable().in(Lane.RELEASE);
  }

  private Result extendedBy(String field, Object content) {
    return new Result(what, more, value, Map.of(field, content));
  }

  private static Duration checked(Duration pause) {
    if (pause.isNegative() || pause.toDays() > 3650) {
      throw new IllegalArgumentException("the backoff must be 0 to 10 years, but is " + pause);
    }
    return pause;
  }

  /** No text of an exception may keep a result from its node. */
  static String shortened(String text) {
    var out = new StringBuilder();
    String.valueOf(text).codePoints().limit(MOST_CHARACTERS)
        .forEach(c -> out.appendCodePoint(Character.getType(c) == Character.SURROGATE ? '?' : c));
    return out.toString();
  }
}
