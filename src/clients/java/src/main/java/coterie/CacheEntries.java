package coterie;

import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/** The values of a Cache. Implementations are thread-safe. */
interface CacheEntries<V> {
  /** Returns the value, or null. `now` is the System.nanoTime() of the access. */
  V get(String key, long now);

  /**
   * Stores a value whose load began at this System.nanoTime(), if it is still current. No
   * concurrent evict() can come between that check and the store.
   */
  void put(String key, V value, long began, BooleanSupplier isCurrent);

  /** Makes the key miss, or all keys if it is null. The loop calls this, so it must not block. */
  void evict(String key);

  /** Stores a value that the first get() decodes. The loop calls this, so it must not block. */
  default void putEncoded(String key, Supplier<V> decoder) { }

  /** Returns whether the key's value was due for a refresh when last read. It takes no lock. */
  default boolean isRefreshDue(String key) {
    return false;
  }

  /** Returns true at most once per refresh interval, if the key's value is due for a refresh. */
  default boolean claimRefresh(String key) {
    return false;
  }
}
