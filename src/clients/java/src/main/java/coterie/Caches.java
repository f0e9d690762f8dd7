package coterie;

import coterie.internal.Request;
import coterie.internal.Transport;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Creates and invalidates named caches. Only invalidations are sent over the network, so values
 * need not be serializable. This class is thread-safe.
 */
public final class Caches {
  private final Client client;
  private final Map<String, Made> made = new ConcurrentHashMap<>();

  private record Made(Class<?> type, Cache<?> cache, CompletableFuture<Void> started) { }

  Caches(Client client) {
    this.client = client;
  }

  /** Returns the named cache, creating it with this loader and default settings on first use. */
  public <V> Cache<V> getCache(String name, Function<String, ? extends V> loader) {
    return getCache(name, loader, new CacheSettings());
  }

  /**
   * Returns the named cache, creating it on first use. Later calls with the same name ignore
   * {@code loader} and {@code settings}.
   */
  public <V> Cache<V> getCache(String name, Function<String, ? extends V> loader,
      CacheSettings settings) {
    return open(Cache.class, name, loader, settings);
  }

  /**
   * Returns the named cache with keys of any type. {@code encoder} converts a key to the string
   * that identifies it in invalidations, so all clients must encode keys in the same way. Later
   * calls with the same name share the entries and ignore {@code settings}.
   *
   * @throws IllegalArgumentException if this client uses the name for another type of cache
   */
  public <K, V> KeyedCache<K, V> getCache(String name, Function<? super K, String> encoder,
      Function<? super K, ? extends V> loader, CacheSettings settings) {
    // A KeyedCache passes its own loader with each call.
    return new KeyedCache<>(open(KeyedCache.class, name, key -> null, settings), encoder, loader);
  }

  /** Returns the named reference, creating it with this loader and no expiry on first use. */
  public <V> CachedReference<V> getCachedReference(String name, Supplier<? extends V> loader) {
    return getCachedReference(name, loader, new CacheSettings());
  }

  /**
   * Returns the named reference, creating it on first use. Later calls with the same name ignore
   * {@code loader} and {@code settings}.
   *
   * @throws IllegalArgumentException if this client uses the name for another type of cache
   */
  public <V> CachedReference<V> getCachedReference(String name, Supplier<? extends V> loader,
      CacheSettings settings) {
    Objects.requireNonNull(loader, "loader");
    return new CachedReference<>(open(CachedReference.class, name, key -> loader.get(), settings));
  }

  @SuppressWarnings("unchecked")
  private <V> Cache<V> open(Class<?> type, String name, Function<String, ? extends V> loader,
      CacheSettings settings) {
    var one = made.computeIfAbsent(name, any -> {
      var cache = new Cache<V>(this, client, name, loader, settings);
      return new Made(type, cache, cache.follow());
    });
    if (one.type() != type) {
      throw new IllegalArgumentException(
          "cache " + name + " is already a " + one.type().getSimpleName() + ": use another name");
    }
    try {
      Transport.await(one.started());
    } catch (CoterieException e) {
      made.remove(name, one);
      throw e;
    }
    return (Cache<V>) one.cache();
  }

  /**
   * Invalidates a key of the named cache. This client evicts the key immediately, and all other
   * clients evict it asynchronously.
   */
  public void invalidate(String cache, String key) {
    tell(cache, Objects.requireNonNull(key, "key"), null, false);
  }

  /**
   * Invalidates a key and blocks until all live nodes and the caches of their clients have applied
   * the invalidation. Watches, and clients that have sessions disabled or predate 0.4.0, may apply
   * it slightly later.
   *
   * @throws CoterieException with the code {@code no_quorum} if none of the client's nodes has a
   *     quorum before the timeout
   */
  public void invalidateAndWait(String cache, String key) {
    tell(cache, Objects.requireNonNull(key, "key"), null, true);
  }

  /**
   * Invalidates all entries of the named cache that are labelled with {@code tag}, cluster-wide.
   * The Java client's {@link Cache} does not support tags, so it evicts all of its entries.
   */
  public void invalidateTagged(String cache, String tag) {
    tell(cache, null, Objects.requireNonNull(tag, "tag"), false);
  }

  /** Alias of {@link #invalidateTagged}. */
  public void invalidateMarked(String cache, String tag) {
    invalidateTagged(cache, tag);
  }

  /** Invalidates all entries of the named cache, cluster-wide. */
  public void invalidateAll(String cache) {
    tell(cache, null, null, false);
  }

  /**
   * Returns a {@link Watch} that delivers the cache's invalidations, for use with your own cache
   * implementation.
   */
  public Watch<Invalidation> watch(String cache) {
    return new Watch<>(client, () -> new InvalidationSource(cache));
  }

  void clearLocally() {
    made.values().forEach(one -> one.cache().forget(null));
  }

  private void tell(String cache, String key, String mark, boolean wait) {
    var here = made.get(cache);
    if (here != null) {
      here.cache().forget(key);
    }
    client.transport().call(new Request("DELETE", "caches", cache).option("key", key)
        .option("mark", mark).option("wait", wait).requiringQuorum(wait).repeatable()
        .taking(Duration.ofSeconds(wait ? 5 : 0)));
  }
}
