package coterie;

import coterie.internal.Transport;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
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
public final class Cache<V> {
  private static final long MIN_SWEEP_INTERVAL = TimeUnit.MILLISECONDS.toNanos(100);

  private final Caches caches;
  private final Transport transport;
  private final CacheCoherence coherence;
  private final String name;
  private final Function<String, ? extends V> loader;
  private final int most;
  private final long afterAccess;
  private final long afterWrite;
  /** Guards all that follows. No loader runs under it, for the loop takes it. */
  private final Object lock = new Object();
  private final Map<String, Load> kept = new LinkedHashMap<>(16, 0.75f, true);
  /** An invalidation takes a load out of here: then it is neither joined nor kept. */
  private final Map<String, Load> loading = new HashMap<>();
  private boolean sweeping;

  private final class Load {
    private final CompletableFuture<Void> done = new CompletableFuture<>();
    private final long began = System.nanoTime();
    private boolean cacheable;
    private long used;
    private Thread thread = Thread.currentThread();
    private V value;
    private Throwable error;
  }

  Cache(Caches caches, Client client, String name, Function<String, ? extends V> loader,
      CacheSettings settings) {
    this.caches = caches;
    transport = client.transport();
    this.name = name;
    this.loader = Objects.requireNonNull(loader, "loader");
    most = settings.most();
    afterAccess = settings.afterAccess();
    afterWrite = settings.afterWrite();
    coherence = new CacheCoherence(client, name, settings.staleness(), this::forget);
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

  V get(String key, Function<String, ? extends V> function) {
    return get(Objects.requireNonNull(key, "key"), function, false);
  }

  /** `hasWaited` means that any load in progress started after the application's call. */
  private V get(String key, Function<String, ? extends V> function, boolean hasWaited) {
    Load load;
    boolean isMine;
    boolean isSure;
    synchronized (lock) {
      long now = System.nanoTime();
      isSure = coherence.isTrusted();
      load = isSure ? kept.get(key) : null;
      if (load != null && !isExpired(load, now)) {
        load.used = now;
        return load.value;
      }
      kept.remove(key);
      load = loading.get(key);
      isMine = load == null;
      if (isMine) {
        load = new Load();
        load.cacheable = isSure;
        loading.put(key, load);
      } else if (load.thread == Thread.currentThread()) {
        throw new IllegalStateException(
            "the loader of cache " + name + " recursively requested the key that it is loading");
      }
    }
    if (isMine) {
      return run(key, load, function);
    }
    if (hasWaited || isSure && load.cacheable) {
      return join(load);
    }
    // This load may have missed an invalidation, so its waiters share the next one.
    load.done.join();
    return get(key, function, true);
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

  /** Null is all keys. */
  void forget(String key) {
    synchronized (lock) {
      if (key == null) {
        kept.clear();
        loading.clear();
      } else {
        kept.remove(key);
        loading.remove(key);
      }
    }
  }

  CompletableFuture<Void> follow() {
    return coherence.start();
  }

  private V run(String key, Load load, Function<String, ? extends V> function) {
    try {
      load.value = function.apply(key);
      return load.value;
    } catch (RuntimeException | Error e) {
      load.error = e;
      throw e;
    } finally {
      synchronized (lock) {
        load.thread = null;
        load.used = System.nanoTime();
        if (loading.remove(key, load) && load.cacheable && load.value != null) {
          kept.put(key, load);
          scheduleSweep();
          if (kept.size() > most) {
            kept.remove(kept.keySet().iterator().next());
          }
        }
      }
      load.done.complete(null);
    }
  }

  private boolean isExpired(Load load, long now) {
    return now - load.used >= afterAccess || now - load.began >= afterWrite;
  }

  /** Ensures that expired values are freed even if the cache is not used again. */
  private void scheduleSweep() {
    long expiry = Math.min(afterAccess, afterWrite);
    if (!sweeping && expiry != Long.MAX_VALUE && !kept.isEmpty()) {
      sweeping = true;
      var timer = transport.loop().timer(this::sweep);
      transport.loop().post(() -> timer.setIn(Math.max(MIN_SWEEP_INTERVAL, expiry / 4)));
    }
  }

  private void sweep() {
    synchronized (lock) {
      long now = System.nanoTime();
      kept.values().removeIf(load -> isExpired(load, now));
      sweeping = false;
      scheduleSweep();
    }
  }

  private V join(Load load) {
    load.done.join();
    if (load.error instanceof Error e) {
      throw e;
    }
    if (load.error instanceof RuntimeException e) {
      throw e;
    }
    return load.value;
  }
}
