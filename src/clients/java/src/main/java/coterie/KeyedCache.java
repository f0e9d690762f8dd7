package coterie;

import java.util.Objects;
import java.util.function.Function;

/**
 * A {@link Cache} with keys of any type. Keys with the same string encoding are the same key. This
 * class is thread-safe.
 *
 * @param <K> the type of the keys
 * @param <V> the type of the cached values
 */
public final class KeyedCache<K, V> implements AutoCloseable {
  private final Cache<V> cache;
  private final Function<? super K, String> encoder;
  private final Function<? super K, ? extends V> loader;

  KeyedCache(Cache<V> cache, Function<? super K, String> encoder,
      Function<? super K, ? extends V> loader) {
    this.cache = cache;
    this.encoder = Objects.requireNonNull(encoder, "encoder");
    this.loader = Objects.requireNonNull(loader, "loader");
  }

  /** Returns the cached value, or loads it. See {@link Cache#get(String)}. */
  public V get(K key) {
    return cache.get(encode(key), encoded -> loader.apply(key));
  }

  /** Stores a value. See {@link Cache#put}. */
  public void put(K key, V value) {
    cache.put(encode(key), value);
  }

  /** Evicts the key locally and invalidates it cluster-wide. */
  public void remove(K key) {
    cache.remove(encode(key));
  }

  /** Clears this cache locally and invalidates all its entries cluster-wide. */
  public void removeAll() {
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

  private String encode(K key) {
    return encoder.apply(Objects.requireNonNull(key, "key"));
  }
}
