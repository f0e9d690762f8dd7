package coterie;

import coterie.internal.Promise;
import coterie.internal.transport.Lane;
import coterie.internal.transport.Request;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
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

  private record Made(Class<?> type, Cache<?> cache, Promise<Void> started) { }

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
    return open(Cache.class, name, loader, settings, null);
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
    return new KeyedCache<>(open(KeyedCache.class, name, key -> null, settings, null), encoder,
        loader);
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
    return new CachedReference<>(
        open(CachedReference.class, name, key -> loader.get(), settings, null));
  }

  /**
   * Returns a cache that keeps its values in your own store, and evicts them when they are
   * invalidated. Read only through {@link Cache#get(String, Function)}, which bypasses the store
   * while invalidations may be missing. The store is cleared first. It manages its own size and
   * expiry, so those {@code settings} do not apply.
   *
   * @throws IllegalArgumentException if this client already has a cache with this name
   */
  public <V> Cache<V> attach(String name, CacheStore<V> store, CacheSettings settings) {
    return open(CacheStore.class, name, key -> null, settings, Objects.requireNonNull(store));
  }

  /** Without a store, the cache keeps its values itself. */
  @SuppressWarnings("unchecked")
  private <V> Cache<V> open(Class<?> type, String name, Function<String, ? extends V> loader,
      CacheSettings settings, CacheStore<V> store) {
    var loop = client.transport().loop();
    var one = made.compute(name, (any, existing) -> {
      if (existing != null && store != null) {
        throw new IllegalArgumentException("cache " + name + " is already open: close it first");
      } else if (existing != null) {
        return existing;
      }
      var cache = new Cache<>(this, client, name, loader, settings, store == null
          ? new LruEntries<V>(loop, settings) : new AttachedEntries<>(store, loop.threads()));
      return new Made(type, cache, cache.follow());
    });
    if (one.type() != type) {
      throw new IllegalArgumentException(
          "cache " + name + " is already a " + one.type().getSimpleName() + ": use another name");
    }
    if (!one.started().hasSucceeded()) {
      awaitStart(name, one);
    }
    return (Cache<V>) one.cache();
  }

  // Each caller has its own promise, so that an interrupt does not fail the others.
  private void awaitStart(String name, Made one) {
    try {
      client.calls().await(client.calls().<Void>start(mine -> one.started().then(mine::settle)));
    } catch (CoterieException e) {
      if (!e.code().equals("interrupted")) {
        made.remove(name, one);
      } else if (one.type() == CacheStore.class) {
        one.cache().close();
      } else {
        one.started().then((none, error) -> {
          if (error != null) {
            made.remove(name, one);
          }
        });
      }
      throw e;
    }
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

  /** Invalidates all entries of the named cache, and blocks like {@link #invalidateAndWait}. */
  public void invalidateAllAndWait(String cache) {
    tell(cache, null, null, true);
  }
  /**
   * Returns a {@link Watch} that delivers the cache's invalidations, for use with your own cache
   * implementation.
   */
  public Watch<Invalidation> watch(String cache) {
    return new Watch<>(client, () -> new InvalidationSource(cache));
  }

  void onClosed(String name, Cache<?> cache) {
    made.computeIfPresent(name, (any, one) -> one.cache() == cache ? null : one);
  }

  void clearLocally() {
    made.values().forEach(one -> one.cache().forget(null));
  }

  private void tell(String cache, String key, String mark, boolean wait) {
    var here = made.get(cache);
    if (here != null) {
      here.cache().forget(key);
    }
    client.calls().call(new Request("DELETE", "caches", cache).option("key", key)
        .option("mark", mark).option("wait", wait).requiringQuorum(wait).repeatable()
        .taking(Duration.ofSeconds(wait ? 5 : 0)).in(wait ? Lane.ALONE : null));
  }
}
