package coterie;

import java.util.HashMap;
import java.util.Map;
import java.util.function.Predicate;
import java.util.function.Supplier;

/** Subscriptions that their owner ends by a key. */
final class Registry<K> {
  /** Null while it is being started. */
  private final Map<K, Subscription> all = new HashMap<>();

  Subscription add(K key, Supplier<Subscription> start) {
    synchronized (this) {
      if (all.containsKey(key) && (all.get(key) == null || !all.get(key).ended().isSet())) {
        throw Errors.of("exists", key + " is already registered: unregister it first");
      }
      all.put(key, null);
    }
    Subscription made = null;
    try {
      made = start.get();
    } finally {
      replace(key, null, made);
    }
    var added = made;
    added.ended().onSet(() -> replace(key, added, null));
    return added;
  }

  synchronized boolean hasAny(Predicate<K> matches) {
    return all.keySet().stream().anyMatch(matches);
  }

  void close(K key) {
    Subscription found;
    synchronized (this) {
      found = all.get(key);
    }
    if (found != null) {
      found.close();
    }
  }

  private synchronized void replace(K key, Subscription old, Subscription next) {
    if (all.remove(key, old) && next != null) {
      all.put(key, next);
    }
  }
}
