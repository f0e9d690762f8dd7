package coterie;

import coterie.internal.Request;
import coterie.internal.Transport;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;

/** Caches by name. Only "forget this" travels, so values can be of any class. */
public final class Caches {
  private final Client client;
  private final Map<String, Made> made = new ConcurrentHashMap<>();

  private record Made(Cache<?> cache, CompletableFuture<Void> started) { }

  Caches(Client client) {
    this.client = client;
  }

  public <V> Cache<V> getCache(String name, Function<String, ? extends V> loader) {
    return getCache(name, loader, new CacheSettings());
  }

  /** The first call for a name makes the cache; later ones get it, with its loader and settings. */
  @SuppressWarnings("unchecked")
  public <V> Cache<V> getCache(String name, Function<String, ? extends V> loader,
      CacheSettings settings) {
    var one = made.computeIfAbsent(name, any -> {
      var cache = new Cache<V>(this, name, loader, settings);
      return new Made(cache, cache.follow(client.transport()));
    });
    try {
      Transport.await(one.started());
    } catch (CoterieException e) {
      made.remove(name, one);
      throw e;
    }
    return (Cache<V>) one.cache();
  }

  /** This client has forgotten it on return, and others do a moment later. */
  public void invalidate(String cache, String key) {
    tell(cache, Objects.requireNonNull(key, "key"), null, false);
  }

  /** Returns when all living nodes have it. Their clients may still have to read it. */
  public void invalidateAndWait(String cache, String key) {
    tell(cache, Objects.requireNonNull(key, "key"), null, true);
  }

  /** A {@link Cache} has no marks, and forgets everything. */
  public void invalidateTagged(String cache, String tag) {
    tell(cache, null, Objects.requireNonNull(tag, "tag"), false);
  }

  /** Alias of {@link #invalidateTagged}. */
  public void invalidateMarked(String cache, String tag) {
    invalidateTagged(cache, tag);
  }

  public void invalidateAll(String cache) {
    tell(cache, null, null, false);
  }

  /** For a cache of the caller's own. */
  public Watch<Invalidation> watch(String cache) {
    return new Watch<>(client, () -> new InvalidationSource(cache));
  }

  private void tell(String cache, String key, String mark, boolean wait) {
    var here = made.get(cache);
    if (here != null) {
      here.cache().forget(key);
    }
    client.transport().call(new Request("DELETE", "caches", cache).option("key", key)
        .option("mark", mark).option("wait", wait).repeatable());
  }
}
