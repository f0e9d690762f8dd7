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
  public QueueOptions pauses(Duration first, Duration longest) {
    return with("pause_ms", first).with("longest_pause_ms", longest);
  }

  /** For how long a key is remembered. */
  public QueueOptions keyWindow(Duration span) {
    return with("key_window_ms", span);
  }

  public QueueOptions mostEntries(long count) {
    return with("most_entries", count);
  }

  public QueueOptions mostBytes(long count) {
    return with("most_bytes", count);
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
