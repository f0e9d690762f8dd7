package coterie.caffeine;

import com.github.benmanes.caffeine.cache.Cache;
import coterie.CacheSettings;
import coterie.CacheStore;
import coterie.Caches;
import coterie.Coterie;
import java.util.Objects;
import java.util.function.Function;

/**
 * Keeps an application's Caffeine cache coherent with the caches of the same name in a cluster.
 * Caffeine decides about size, expiry and statistics. This class is thread-safe, has the guarantees
 * of {@link coterie.Cache}, and works with Caffeine 2.6 and later.
 *
 * <p>Read and load only through this object. A direct read from Caffeine can return an invalidated
 * value, and a direct write can store one.
 *
 * <p>Do not use {@code weakKeys()}. Caffeine then compares keys by identity, so this class finds no
 * cached value unless the decoder always returns the same instance for a key.
 *
 * @param <K> the type of the keys
 * @param <V> the type of the cached values
 */
public final class CoherentCache<K, V> implements AutoCloseable {
  private final Caches caches;
  private final String name;
  private final Function<? super K, String> encoder;
  private final coterie.Cache<V> coherent;

  private record Store<K, V>(Cache<K, V> cache, Function<String, ? extends K> decoder)
      implements CacheStore<V> {
    @Override
    public V get(String key) {
      return cache.getIfPresent(decoder.apply(key));
    }

    @Override
    public void put(String key, V value) {
      // With weak keys, the caller's own string would be found by reads but not by invalidations.
      cache.put(decoder.apply(new String(key)), value);
    }

    @Override
    public void remove(String key) {
      cache.invalidate(decoder.apply(key));
    }

    @Override
    public void clear() {
      cache.invalidateAll();
    }
  }

  private CoherentCache(Caches caches, String name, Function<? super K, String> encoder,
      coterie.Cache<V> coherent) {
    this.caches = caches;
    this.name = name;
    this.encoder = encoder;
    this.coherent = coherent;
  }

  /** Attaches a cache whose keys are strings, with the default settings. */
  public static <V> CoherentCache<String, V> attach(Coterie cluster, String name,
      Cache<String, V> cache) {
    return attach(cluster, name, cache, key -> key, key -> key, new CacheSettings());
  }

  /**
   * Clears the cache and starts to receive the invalidations for this name.
   *
   * @param encoder converts a key to the string that identifies it in all clients
   * @param decoder reverses the encoder; if it throws for an invalidated key, the cache is cleared
   * @param settings only {@code maxStaleness} and {@code startInBackground} apply
   * @throws IllegalArgumentException if the client already has a cache with this name, or if
   *     Caffeine refreshes entries, which could store a value that predates an invalidation
   */
  public static <K, V> CoherentCache<K, V> attach(Coterie cluster, String name, Cache<K, V> cache,
      Function<? super K, String> encoder, Function<String, ? extends K> decoder,
      CacheSettings settings) {
    if (cache.policy().refreshAfterWrite().isPresent()) {
      throw new IllegalArgumentException("cache " + name + " uses refreshAfterWrite, which can"
          + " store outdated values: use expireAfterWrite instead");
    }
    var store = new Store<K, V>(cache, Objects.requireNonNull(decoder, "decoder"));
    return new CoherentCache<>(cluster.caches(), name, Objects.requireNonNull(encoder, "encoder"),
        cluster.caches().attach(name, store, settings));
  }

  /** Returns the cached value, or loads it. See {@link coterie.Cache#get(String)}. */
  public V get(K key, Function<? super K, ? extends V> loader) {
    return coherent.get(encode(key), encoded -> loader.apply(key));
  }

  /** Evicts the key locally and invalidates it cluster-wide. */
  public void invalidate(K key) {
    caches.invalidate(name, encode(key));
  }

  /** Invalidates the key and waits for all other caches. See {@link Caches#invalidateAndWait}. */
  public void invalidateAndWait(K key) {
    caches.invalidateAndWait(name, encode(key));
  }

  /** Clears this cache locally and invalidates all its entries cluster-wide. */
  public void invalidateAll() {
    caches.invalidateAll(name);
  }

  /** Stops receiving invalidations. Afterwards, every {@code get} calls its loader. */
  @Override
  public void close() {
    coherent.close();
  }

  private String encode(K key) {
    return encoder.apply(Objects.requireNonNull(key, "key"));
  }
}
