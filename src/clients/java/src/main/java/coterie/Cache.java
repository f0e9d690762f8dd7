package coterie;

import coterie.internal.Context;
import coterie.internal.Log;
import coterie.internal.Promise;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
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
  private static final int MAX_REFRESHES = 16;

  private final Caches caches;
  private final Calls calls;
  private final CacheCoherence coherence;
  private final String name;
  private final Function<String, ? extends V> loader;
  private final CacheEntries<V> entries;
  private final Executor threads;
  private final CacheCounters counters;
  /** This is null unless the cache copies its values. */
  private final Codec<V> codec;
  private final Integer schemaVersion;
  private final boolean synchronous;
  private final boolean flushable;
  /** Limits the concurrent refreshes. It is null if the cache does not refresh its values. */
  private final Semaphore refreshes;
  /**
   * An invalidation takes a load out of here: then it is neither joined nor kept. The loop takes
   * this map's lock, so no loader runs under it.
   */
  private final Map<String, Load> loading = new HashMap<>();
  /** Orders local puts with each other and with the start of a refresh. The loop never takes it. */
  private final Object puts = new Object();
  private volatile long finishedLoads;

  private final class Load {
    private final CompletableFuture<Void> done = new CompletableFuture<>();
    private final long began;
    private final Thread thread = Thread.currentThread();
    private boolean cacheable;
    private V value;
    private Throwable error;

    Load(long began) {
      this.began = began;
    }
  }

  /** Without a `store`, the cache keeps its values itself. */
  Cache(Caches caches, Client client, String name, Function<String, ? extends V> loader,
      CacheSettings.Typed<V> typed, CacheStore<V> store) {
    this.caches = caches;
    this.name = name;
    this.loader = Objects.requireNonNull(loader, "loader");
    var settings = typed.settings();
    var loop = client.transport().loop();
    threads = loop.threads();
    counters = new CacheCounters(settings.hasStatistics());
    entries = store == null ? new LruEntries<>(loop, settings, counters, System::nanoTime)
        : new AttachedEntries<>(store, threads);
    codec = typed.codec();
    schemaVersion = codec == null ? null : codec.schemaVersion();
    synchronous = settings.isSynchronous();
    flushable = settings.isFlushable();
    refreshes = settings.refreshAfter() == Long.MAX_VALUE ? null : new Semaphore(MAX_REFRESHES);
    calls = client.calls();
    coherence = new CacheCoherence(client, name, typed, this);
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
    boolean hasMissed = false;
    while (true) {
      long finishedBefore = finishedLoads;
      long now = System.nanoTime();
      boolean isSure = coherence.isTrusted(now);
      var value = isSure ? entries.get(key, now) : null;
      if (value != null) {
        if (!hasMissed) {
          counters.count(CacheCounters.Event.HIT);
        }
        refreshIfDue(key, value, function);
        return value;
      }
      if (!hasMissed) {
        hasMissed = true;
        counters.count(CacheCounters.Event.MISS);
      }
      var mine = new Load(now);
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
    caches.tell(name, Objects.requireNonNull(key, "key"), null, synchronous);
  }

  /** Clears this cache locally and invalidates all its entries cluster-wide. */
  public void removeAll() {
    caches.tell(name, null, null, synchronous);
  }

  /**
   * Stores a value in a local cache, or sends it to all instances of a cache that has
   * {@link CacheSettings#replicateViaCopy}. The last writer wins. This client receives its own copy
   * like the others, so unless the cache is synchronous, the next read may still call the loader.
   *
   * @throws CoterieException with the code {@code bad_argument} for any other cache, whose values
   *     come from its loader alone
   */
  public void put(String key, V value) {
    Objects.requireNonNull(key, "key");
    Objects.requireNonNull(value, "value");
    if (isLocal()) {
      putLocally(key, value);
    } else if (codec != null) {
      var bytes = codec.encode(value);
      forget(key);
      counters.count(CacheCounters.Event.SENT);
      caches.sendCopy(name, key, schemaVersion, bytes, synchronous);
    } else {
      throw Errors.of("bad_argument", "cache " + name + " is neither local nor replicated via"
          + " copy, so it has no put: change the data, and then remove the key");
    }
  }

  /** Returns the cache's statistics, which are all zero if they are turned off. */
  public CacheStats stats() {
    return counters.stats();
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

  CacheCounters counters() {
    return counters;
  }

  boolean isLocal() {
    return coherence.isLocal();
  }

  boolean isFlushable() {
    return flushable;
  }

  /** Returns null unless the cache copies its values. */
  Integer schemaVersion() {
    return schemaVersion;
  }

  void onCopy(String key, long version, byte[] bytes) {
    if (codec != null && version == schemaVersion) {
      entries.putEncoded(key, () -> {
        try {
          return codec.decode(bytes);
        } catch (Exception | LinkageError e) {
          return null;
        }
      });
    }
  }

  /** The put takes the place of the key's load, so that a concurrent miss starts no other. */
  private void putLocally(String key, V value) {
    var load = new Load(System.nanoTime());
    load.cacheable = coherence.isTrusted(load.began);
    load.value = value;
    synchronized (puts) {
      synchronized (loading) {
        loading.put(key, load);
      }
      try {
        entries.put(key, value, load.began, () -> load.cacheable && isCurrent(key, load));
      } finally {
        finish(key, load);
      }
    }
  }

  private void refreshIfDue(String key, V old, Function<String, ? extends V> function) {
    if (refreshes == null || !entries.isRefreshDue(key) || !refreshes.tryAcquire()) {
      return;
    }
    if (!entries.claimRefresh(key)) {
      refreshes.release();
      return;
    }
    threads.execute(Context.current().bind(() -> {
      try {
        refresh(key, old, function);
      } catch (Exception e) {
        Log.warn("cache " + name + " keeps an old value because its refresh has failed", e);
      } finally {
        refreshes.release();
      }
    }));
  }

  private void refresh(String key, V old, Function<String, ? extends V> function) {
    var load = new Load(System.nanoTime());
    load.cacheable = coherence.isTrusted(load.began);
    synchronized (puts) {
      // The value may have been replaced since the read that found it due.
      if (entries.get(key, load.began) != old) {
        return;
      }
      synchronized (loading) {
        if (loading.putIfAbsent(key, load) != null) {
          return;
        }
      }
    }
    if (run(key, load, function) == null) {
      entries.evict(key);
    }
  }

  private V run(String key, Load load, Function<String, ? extends V> function) {
    try {
      load.value = function.apply(key);
      counters.count(CacheCounters.Event.LOAD);
      if (load.cacheable && load.value != null) {
        entries.put(key, load.value, load.began, () -> isCurrent(key, load));
      }
      return load.value;
    } catch (Throwable e) {
      counters.count(CacheCounters.Event.LOAD_FAILURE);
      load.error = e;
      throw e;
    } finally {
      finish(key, load);
    }
  }

  private void finish(String key, Load load) {
    synchronized (loading) {
      loading.remove(key, load);
      finishedLoads++;
    }
    load.done.complete(null);
  }

  private boolean isCurrent(String key, Load load) {
    synchronized (loading) {
      if (loading.get(key) == load) {
        return true;
      }
    }
    counters.count(CacheCounters.Event.STALE_LOAD);
    return false;
  }

  private static boolean isInterruption(Throwable error) {
    return error instanceof CoterieException e && e.code().equals("interrupted");
  }
}
