package coterie;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/** How a queue repeats, and what it holds at most. What is not said gets its default. */
public final class QueueOptions {
  private final Map<String, Object> members = new HashMap<>();

  /** After so many failures an entry is put aside. */
  public QueueOptions attempts(int count) {
    return with("attempts", count);
  }

  /** Pauses between attempts double from the one to the other. */
  public QueueOptions backoff(Duration first, Duration longest) {
    return with("pause_ms", first).with("longest_pause_ms", longest);
  }

  /** Alias of {@link #backoff}. */
  public QueueOptions pauses(Duration first, Duration longest) {
    return backoff(first, longest);
  }

  /** For how long a key is remembered. */
  public QueueOptions dedupWindow(Duration span) {
    return with("key_window_ms", span);
  }

  /** Alias of {@link #dedupWindow}. */
  public QueueOptions keyWindow(Duration span) {
    return dedupWindow(span);
  }

  public QueueOptions maxEntries(long count) {
    return with("most_entries", count);
  }

  /** Alias of {@link #maxEntries}. */
  public QueueOptions mostEntries(long count) {
    return maxEntries(count);
  }

  public QueueOptions maxBytes(long count) {
    return with("most_bytes", count);
  }

  /** Alias of {@link #maxBytes}. */
  public QueueOptions mostBytes(long count) {
    return maxBytes(count);
  }

  /** A longer queue, or an entry that is due for longer, is a warning of the cluster. */
  public QueueOptions warnBeyond(long length, Duration age) {
    return with("warn_length", length).with("warn_age_ms", age);
  }

  Map<String, Object> members() {
    return members;
  }

  private QueueOptions with(String name, Object value) {
    members.put(name, value);
    return this;
  }
}
