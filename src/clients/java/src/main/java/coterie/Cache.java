package coterie;

import coterie.internal.Promise;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * An in-memory loading cache with cluster-wide invalidation. This class is thread-safe.
 *
 * <p>A value is not cached if its key is invalidated while it is loading. Whenever the client
 * cannot be sure of receiving invalidations, e.g. during a network partition, nothing is cached and
 * every {@code get} returns the result of a load that started after the call.
 *
 * @param <V> the type of the cached values
 */
public final class Cache<V> implements AutoCloseable {
  private final Caches caches;
  private final Calls calls;
  private final CacheCoherence coherence;
  private final String name;
  private final Function<String, ? extends V> loader;
  private final CacheEntries<V> entries;
  /**
   * An invalidation takes a load out of here: then it is neither joined nor kept. The loop takes
   * this map's lock, so no loader runs under it.
   */
  private final Map<String, Load> loading = new HashMap<>();
  private volatile long finishedLoads;

  private final class Load {
    private final CompletableFuture<Void> done = new CompletableFuture<>();
    private final long began = System.nanoTime();
    private final Thread thread = Thread.currentThread();
    private boolean cacheable;
    private V value;
    private Throwable error;
  }

  Cache(Caches caches, Client client, String name, Function<String, ? extends V> loader,
      CacheSettings settings, CacheEntries<V> entries) {
    this.caches = caches;
    this.name = name;
    this.loader = Objects.requireNonNull(loader, "loader");
    this.entries = entries;
    calls = client.calls();
    coherence = new CacheCoherence(client, name, settings, this::forget);
  }

  /**
   * Returns the cached value, or calls the loader on this thread if there is none. Concurrent
   * callers for the same key share the loader's result or exception. A null result is returned but
   * not cached.
   *
   * @throws IllegalStateException if the loader requests the key that it is loading
   */
  public V get(String key) {
    return get(key, loader);
  }

  /** Does the same as {@link #get(String)}, but calls this function instead of the loader. */
  public V get(String key, Function<String, ? extends V> function) {
    Objects.requireNonNull(key, "key");
    // Once this is true, any load in progress has started after the application's call.
    boolean hasWaited = false;
    while (true) {
      long finishedBefore = finishedLoads;
      boolean isSure = coherence.isTrusted();
      var value = isSure ? entries.get(key) : null;
      if (value != null) {
        return value;
      }
      var mine = new Load();
      mine.cacheable = isSure;
      Load other;
      synchronized (loading) {
        // A load that has just finished may have stored the value.
        if (isSure && finishedLoads != finishedBefore) {
          continue;
        }
        other = loading.putIfAbsent(key, mine);
      }
      if (other == null) {
        return run(key, mine, function);
      }
      if (other.thread == Thread.currentThread()) {
        throw new IllegalStateException(
            "the loader of cache " + name + " recursively requested the key that it is loading");
      }
      calls.awaitOther(other.done);
      // A load that may have missed an invalidation is not shared, but the next one is. Neither is
      // the error of a load whose own thread was interrupted.
      if ((hasWaited || isSure && other.cacheable) && !isInterruption(other.error)) {
        if (other.error != null) {
          throw Errors.<RuntimeException>rethrow(other.error);
        }
        return other.value;
      }
      hasWaited = true;
    }
  }

  /**
   * Evicts the key locally and invalidates it cluster-wide. Call this after committing the change
   * to the underlying data.
   */
  public void remove(String key) {
    caches.invalidate(name, key);
  }

  /** Clears this cache locally and invalidates all its entries cluster-wide. */
  public void removeAll() {
    caches.invalidateAll(name);
  }

  /**
   * Drops the values, stops receiving invalidations, and frees the name for another cache of this
   * client. Afterwards, every {@code get} calls the loader. Closing the client closes its caches.
   */
  @Override
  public void close() {
    caches.onClosed(name, this);
    coherence.beginToEnd();
    coherence.end();
  }

  /** Null is all keys. */
  void forget(String key) {
    synchronized (loading) {
      if (key == null) {
        loading.clear();
      } else {
        loading.remove(key);
      }
    }
    entries.evict(key);
  }

  Promise<Void> follow() {
    return coherence.start();
  }

  private V run(String key, Load load, Function<String, ? extends V> function) {
    try {
      load.value = function.apply(key);
      if (load.cacheable && load.value != null) {
        entries.put(key, load.value, load.began, () -> isCurrent(key, load));
      }
      return load.value;
    } catch (Throwable e) {
      load.error = e;
      throw e;
    } finally {
      synchronized (loading) {
        loading.remove(key, load);
        finishedLoads++;
      }
      load.done.complete(null);
    }
  }

  private boolean isCurrent(String key, Load load) {
    synchronized (loading) {
      return loading.get(key) == load;
    }
  }

  private static boolean isInterruption(Throwable error) {
    return error instanceof CoterieException e && e.code().equals("interrupted");
  }
}
