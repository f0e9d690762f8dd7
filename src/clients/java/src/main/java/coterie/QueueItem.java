package coterie;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/** An entry to add to a queue. */
public final class QueueItem {
  private final Map<String, Object> members = new HashMap<>();

  public QueueItem(String message) {
    members.put("message", message);
  }

  public QueueItem type(String type) {
    return with("type", type);
  }

  /** A second entry with this key adds nothing, and gets the first one's id. */
  public QueueItem key(String key) {
    return with("key", key);
  }

  /** Entries of one group are done one after the other. */
  public QueueItem group(String group) {
    return with("group", group);
  }

  /** 0 to 9, the highest first; else 4. */
  public QueueItem priority(int priority) {
    return with("priority", priority);
  }

  /** It is due after so long. */
  public QueueItem delay(Duration span) {
    return with("delay_ms", span);
  }

  /** It is dropped when it was not begun within so long. */
  public QueueItem expires(Duration span) {
    return with("expires_ms", span);
  }

  Map<String, Object> members() {
    // An empty key would be none, and a repeated request would add the entry twice.
    members.remove("key", "");
    return members;
  }

  private QueueItem with(String name, Object value) {
    members.put(name, value);
    return this;
  }
}
