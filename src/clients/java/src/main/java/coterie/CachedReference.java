package coterie;

/**
 * One lazily loaded value with cluster-wide invalidation. This class is thread-safe.
 *
 * @param <V> the type of the value
 */
public final class CachedReference<V> implements AutoCloseable {
  private final Cache<V> cache;

  CachedReference(Cache<V> cache) {
    this.cache = cache;
  }

  /** Returns the cached value, or loads it. See {@link Cache#get(String)}. */
  public V get() {
    return cache.get("");
  }

  /** Evicts the value locally and invalidates it cluster-wide. */
  public void reset() {
    cache.removeAll();
  }

  /** Returns the statistics. See {@link Cache#stats}. */
  public CacheStats stats() {
    return cache.stats();
  }

  /** Closes the cache. See {@link Cache#close()}. */
  @Override
  public void close() {
    cache.close();
  }
}
