package coterie;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/** An entry to add to a queue. This builder is not thread-safe. */
public final class QueueItem {
  private final Map<String, Object> members = new HashMap<>();

  public QueueItem(String message) {
    members.put("message", message);
  }

  /** Sets an application-defined type, which workers receive with the message. */
  public QueueItem type(String type) {
    return with("type", type);
  }

  /**
   * Sets an idempotency key. Within the queue's deduplication window, adding an entry with the same
   * key adds nothing and returns the original id.
   */
  public QueueItem key(String key) {
    return with("key", key);
  }

  /** Sets the entry's group. Entries with the same group are processed one at a time. */
  public QueueItem group(String group) {
    return with("group", group);
  }

  /** Sets the priority, from 0 to 9. Higher priorities are delivered first. The default is 4. */
  public QueueItem priority(int priority) {
    return with("priority", priority);
  }

  /** Sets how long to wait before the entry becomes ready for delivery. */
  public QueueItem delay(Duration span) {
    return with("delay_ms", span);
  }

  /**
   * Sets the entry's time to live, measured from when it is added. The entry is discarded if no
   * worker has started processing it by then.
   */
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
