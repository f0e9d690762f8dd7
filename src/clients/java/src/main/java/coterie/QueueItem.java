package coterie;

import coterie.internal.Json;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Pattern;

/** An entry to add to a queue. This builder is not thread-safe. */
public final class QueueItem {
  private static final Pattern TRACEPARENT = Pattern.compile("(?!ff|00.{53}-)[0-9a-f]{2}"
      + "(-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-)([0-9a-f]{2})(-[^,]*)?");
  private static final Instant LATEST = Instant.parse("9999-12-31T23:59:59Z");

  private final Map<String, Object> members = new HashMap<>();
  private boolean skipsIfDuplicate;

  public QueueItem(String message) {
    members.put("message", message);
  }

  /**
   * Returns an entry whose message consists of arbitrary bytes. Workers get them from
   * {@link WorkQueue.Work#bytes}.
   */
  public static QueueItem ofBytes(byte[] message) {
    try {
      var text = StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(message));
      return new QueueItem(text.toString());
    } catch (CharacterCodingException e) {
      return new QueueItem("").with("message", new Json.Hex(message.clone())).with("binary", true);
    }
  }

  /** Returns the message, or its hexadecimal digits if it is not UTF-8. */
  public String message() {
    return Objects.toString(members.get("message"), null);
  }

  /** Replaces the message, and keeps the entry's options. */
  public QueueItem message(String message) {
    members.remove("binary");
    return with("message", message);
  }

  /** Returns the type, or an empty string. */
  public String type() {
    return (String) members.getOrDefault("type", "");
  }

  /** Returns the W3C trace context that the entry carries. */
  public Optional<String> traceparent() {
    return Optional.ofNullable((String) members.get("traceparent"));
  }

  /** Sets an application-defined type, which workers receive with the message. */
  public QueueItem type(String type) {
    return with("type", type);
  }

  /**
   * Sets an idempotency key. Within the queue's deduplication window, adding an entry with the same
   * key adds nothing and returns the original id. A {@link Transaction} fails instead.
   */
  public QueueItem idempotencyKey(String key) {
    return with("key", key);
  }

  /**
   * If true, a transaction in which this entry's idempotency key is in use applies its other
   * operations and returns the original id, instead of throwing {@link DuplicateEntryException}.
   */
  public QueueItem skipIfDuplicate(boolean skips) {
    skipsIfDuplicate = skips;
    return this;
  }

  /** Sets the entry's group. Entries with the same group are processed one at a time. */
  public QueueItem group(String group) {
    return with("group", group);
  }

  /** Sets the priority, from 0 to 9. Higher priorities are delivered first. The default is 4. */
  public QueueItem priority(int priority) {
    return with("priority", priority);
  }

  /**
   * Sets how long to wait before the entry becomes ready for delivery. Time in which the cluster is
   * down does not count. This replaces {@link #notBefore}.
   */
  public QueueItem delay(Duration span) {
    members.remove("not_before");
    return with("delay_ms", span);
  }

  /**
   * Sets the time at which the entry becomes ready for delivery, however long the cluster is down
   * meanwhile. A time in the past means now. This replaces {@link #delay}.
   *
   * @throws IllegalArgumentException if the time is after the year 9999
   */
  public QueueItem notBefore(Instant time) {
    if (time.isAfter(LATEST)) {
      throw new IllegalArgumentException("notBefore must be at most " + LATEST + ": " + time);
    }
    members.remove("delay_ms");
    // The cluster counts milliseconds, and rounding down would deliver the entry early.
    return with("not_before", time.isBefore(Instant.EPOCH) ? Instant.EPOCH
        : time.plusNanos(999_999).truncatedTo(ChronoUnit.MILLIS));
  }

  /**
   * Sets the entry's time to live, measured from when it is added. The entry is discarded if no
   * worker has started processing it by then.
   */
  public QueueItem expires(Duration span) {
    return with("expires_ms", span);
  }

  /** Overrides the queue's {@link QueueOptions#attempts} for this entry, from 1 to 1,000,000. */
  public QueueItem attempts(int count) {
    return with("attempts", count);
  }

  /** Overrides the queue's {@link QueueControls#handlerTimeout} for this entry. */
  public QueueItem handlerTimeout(Duration timeout) {
    return with("handler_timeout_ms", timeout);
  }

  /**
   * Sets the W3C trace context that the entry carries to its worker. If the value is null or
   * invalid, the entry carries none. A later version with additional fields becomes version 00.
   */
  public QueueItem traceparent(String traceparent) {
    var match = TRACEPARENT.matcher(traceparent == null ? "" : traceparent);
    if (match.matches()) {
      int sampled = Integer.parseInt(match.group(2), 16) & 1;
      return with("traceparent",
          match.group(3) == null ? traceparent : "00" + match.group(1) + "0" + sampled);
    }
    members.remove("traceparent");
    return this;
  }

  QueueItem copy() {
    var copy = new QueueItem("");
    copy.members.putAll(members);
    return copy.skipIfDuplicate(skipsIfDuplicate);
  }

  boolean skipsIfDuplicate() {
    return skipsIfDuplicate;
  }

  /** Returns a modifiable copy of the entry's fields. */
  Map<String, Object> members() {
    var copy = new HashMap<>(members);
    // An empty key would be none, and a repeated request would add the entry twice.
    copy.remove("key", "");
    return copy;
  }

  /** Returns the number of characters in the entry's strings, as they are in JSON. */
  long length() {
    long total = 0;
    for (var value : members.values()) {
      total += value instanceof String text ? text.length()
          : value instanceof Json.Hex hex ? 2L * hex.bytes().length : 0;
    }
    return total;
  }

  private QueueItem with(String name, Object value) {
    members.put(name, value);
    return this;
  }
}
