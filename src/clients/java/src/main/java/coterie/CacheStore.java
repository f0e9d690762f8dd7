package coterie;

/**
 * The storage of a cache that the application supplies, such as a Caffeine cache. See
 * {@link Caches#attach}. An implementation must be thread-safe, and may evict entries at any time,
 * but must not load or refresh them. The client never calls it on its I/O thread.
 *
 * @param <V> the type of the cached values
 */
public interface CacheStore<V> {
  /** Returns the key's value, or null. */
  V get(String key);

  /** Stores a value, which is never null. */
  void put(String key, V value);

  /** Evicts the key. */
  void remove(String key);

  /** Evicts all keys. */
  void clear();
}
