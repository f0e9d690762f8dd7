package coterie;

import java.util.function.BooleanSupplier;

/** The values of a Cache. Implementations are thread-safe. */
interface CacheEntries<V> {
  /** Returns the value, or null. */
  V get(String key);

  /**
   * Stores a value whose load began at this System.nanoTime(), if it is still current. No
   * concurrent evict() can come between that check and the store.
   */
  void put(String key, V value, long began, BooleanSupplier isCurrent);

  /** Makes the key miss, or all keys if it is null. The loop calls this, so it must not block. */
  void evict(String key);
}
