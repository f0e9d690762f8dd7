package coterie;

import coterie.internal.Promise;
import coterie.internal.transport.Request;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Creates and invalidates named caches. By default, only invalidations are sent over the network,
 * so values need not be serializable. This class is thread-safe.
 *
 * <p>Invalidating a key clears the whole cache if the key cannot be sent, because it has an
 * unpaired surrogate or needs more than 14 KiB in a URL.
 *
 * <p>If a plugin is reloaded and opens its caches again, it gets new and empty ones. The client
 * recognizes that by a loader or value type whose class has the same name but another class loader.
 */
public final class Caches {
  private static final int MAX_COPY_BYTES = 64 << 10;

  private final Client client;
  private final Map<String, Made> made = new ConcurrentHashMap<>();

  private record Made(Origin origin, Cache<?> cache, Promise<Void> started) { }

  /**
   * Describes the code that has opened a cache.
   *
   * @param kind the class of the handle that it received
   * @param code the top-level class that defines its loader
   * @param valueType the declared class of its values, or null
   */
  private record Origin(Class<?> kind, Class<?> code, Class<?> valueType) {
    boolean isReloadOf(Origin other) {
      return isReload(code, other.code) || isReload(valueType, other.valueType);
    }

    private static boolean isReload(Class<?> one, Class<?> other) {
      return one != other && one != null && other != null && one.getName().equals(other.getName());
    }

    @Override
    public String toString() {
      return kind.getSimpleName() + (valueType == null ? "" : " of " + valueType.getName());
    }
  }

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
    return getCache(name, loader, settings.<V>untyped());
  }

  /**
   * Returns the named cache, with a declared value type or with copies.
   *
   * @throws IllegalArgumentException if this client has opened the name with another value type
   */
  public <V> Cache<V> getCache(String name, Function<String, ? extends V> loader,
      CacheSettings.Typed<V> settings) {
    return open(originOf(Cache.class, loader, settings), name, loader, settings, null);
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
    return getCache(name, encoder, loader, settings.<V>untyped());
  }

  /** Returns the named cache with keys of any type, and a declared value type or copies. */
  public <K, V> KeyedCache<K, V> getCache(String name, Function<? super K, String> encoder,
      Function<? super K, ? extends V> loader, CacheSettings.Typed<V> settings) {
    var origin = originOf(KeyedCache.class, loader, settings);
    // A KeyedCache passes its own loader with each call.
    return new KeyedCache<>(open(origin, name, key -> null, settings, null), encoder, loader);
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
    return getCachedReference(name, loader, settings.<V>untyped());
  }

  /** Returns the named reference, with a declared value type. */
  public <V> CachedReference<V> getCachedReference(String name, Supplier<? extends V> loader,
      CacheSettings.Typed<V> settings) {
    var origin = originOf(CachedReference.class, loader, settings);
    return new CachedReference<>(open(origin, name, key -> loader.get(), settings, null));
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
    var typed = settings.<V>untyped();
    return open(originOf(CacheStore.class, store, typed), name, key -> null, typed, store);
  }

  /** Clears this client's flushable caches. Other clients are not affected. */
  public void flushAll() {
    made.values().stream().map(Made::cache).filter(Cache::isFlushable)
        .forEach(cache -> cache.forget(null));
  }

  private static Origin originOf(Class<?> kind, Object loader, CacheSettings.Typed<?> settings) {
    return new Origin(kind, Objects.requireNonNull(loader, "loader").getClass().getNestHost(),
        settings.valueType());
  }

  /** Without a store, the cache keeps its values itself. */
  @SuppressWarnings("unchecked")
  private <V> Cache<V> open(Origin origin, String name, Function<String, ? extends V> loader,
      CacheSettings.Typed<V> settings, CacheStore<V> store) {
    var previous = made.get(name);
    if (previous != null && origin.isReloadOf(previous.origin())) {
      previous.cache().close();
    }
    var one = made.compute(name, (any, existing) -> {
      if (existing != null && store != null) {
        throw new IllegalArgumentException("cache " + name + " is already open: close it first");
      } else if (existing != null) {
        return existing;
      }
      var cache = new Cache<>(this, client, name, loader, settings, store);
      return new Made(origin, cache, cache.follow());
    });
    if (one.origin().kind() != origin.kind() || one.origin().valueType() != origin.valueType()) {
      throw new IllegalArgumentException("cache " + name + " is already a " + one.origin()
          + ", not a " + origin + ": use another name");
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
      } else if (one.origin().kind() == CacheStore.class) {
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
   * the invalidation. Watches, and clients that have sessions disabled or use a gossip-only node,
   * may apply it slightly later.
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
    Objects.requireNonNull(cache, "cache");
    return new Watch<>(client, () -> new InvalidationSource(cache));
  }

  void onClosed(String name, Cache<?> cache) {
    made.computeIfPresent(name, (any, one) -> one.cache() == cache ? null : one);
  }

  void clearLocally() {
    made.values().forEach(one -> one.cache().forget(null));
  }

  void tell(String cache, String key, String mark, boolean wait) {
    var here = Optional.ofNullable(made.get(cache)).map(Made::cache);
    here.ifPresent(open -> open.forget(key));
    if (here.map(Cache::isLocal).orElse(client.settings().localCachesOnly())) {
      return;
    }
    here.ifPresent(open -> open.counters().count(CacheCounters.Event.SENT));
    sendInvalidation(cache, key, mark, here.map(Cache::schemaVersion).orElse(null), wait);
  }

  /** Sends a value to the other caches, or invalidates its key if they cannot receive it. */
  void sendCopy(String cache, String key, int schemaVersion, byte[] value, boolean wait) {
    if (value.length > MAX_COPY_BYTES || !Request.fitsInQuery(key)) {
      sendInvalidation(cache, key, null, schemaVersion, wait);
    } else {
      client.calls()
          .call(request("PUT", cache, key, wait).option("schema", schemaVersion).body(value));
    }
  }

  /** A schema version orders the invalidation with the cache's copies. It may be null. */
  private void sendInvalidation(String cache, String key, String mark, Integer schemaVersion,
      boolean wait) {
    var sentKey = key != null && Request.fitsInQuery(key) ? key : null;
    client.calls().call(request("DELETE", cache, sentKey, wait).option("mark", mark)
        .option("schema", schemaVersion));
  }

  private Request request(String method, String cache, String key, boolean wait) {
    var request = new Request(method, "caches", cache).option("key", key).option("wait", wait)
        .requiringQuorum(wait).followingMajority(!wait).repeatable()
        .within(client.transport().timeout());
    return wait ? request.taking(Duration.ofSeconds(5)) : request;
  }
}
