package coterie.spring;

import coterie.CoterieException;
import coterie.OtherRevisionException;
import coterie.Values;
import coterie.WriteOptions;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import org.springframework.cache.support.AbstractValueAdaptingCache;
import org.springframework.core.serializer.support.SerializationFailedException;

/**
 * A cache of a {@link CoterieCacheManager}. A write is visible to all instances of the application
 * when it returns. Null values are cached. This class is thread-safe.
 *
 * <p>Calls throw {@link CoterieException} if the cluster fails or rejects them,
 * {@code SerializationFailedException} if a value cannot be converted, and
 * {@link IllegalArgumentException} if a key has no stable string form.
 */
// Methods that Spring added to Cache after 4.3 have no @Override, so that every version compiles.
public final class CoterieCache extends AbstractValueAdaptingCache {
  private static final int MAX_TRANSACTION_SIZE = 1000;

  private final Map<String, Load> loads = new ConcurrentHashMap<>();
  private final String name;
  private final Values values;
  private final Entries entries;
  private final CacheKeys keys;
  private final ValueCodec codec;
  private final Duration ttl;
  private final int maxValueSize;
  private final Executor executor;
  private final Outages outages;
  /** A load in progress. The thread is null if the load is asynchronous. */
  private record Load(Thread thread, CompletableFuture<Void> finished) { }

  /** What all caches of a manager have in common. */
  record Shared(ValueCodec codec, int maxValueSize, Executor executor, Outages outages) { }

  CoterieCache(String name, Entries entries, CacheKeys keys, Duration ttl, Shared shared) {
    super(true);
    this.name = name;
    this.entries = entries;
    this.keys = keys;
    this.ttl = ttl;
    values = entries.values();
    codec = shared.codec();
    maxValueSize = shared.maxValueSize();
    executor = shared.executor();
    outages = shared.outages();
  }

  @Override
  public String getName() {
    return name;
  }

  /** Returns the cluster's key-value store. */
  @Override
  public Values getNativeCache() {
    return values;
  }

  @Override
  protected Object lookup(Object key) {
    return read(keys.of(key));
  }

  /**
   * Returns the cached value, or calls the loader on this thread and caches its result. Other
   * callers of this object wait for that load, but other application instances do not. A value that
   * is stored during the load takes precedence over the loader's result.
   *
   * @throws IllegalStateException if a loader requests the key that it is loading
   */
  @Override
  public <T> T get(Object key, Callable<T> loader) {
    var storeKey = keys.of(key);
    var stored = read(storeKey);
    while (stored == null) {
      var load = new Load(Thread.currentThread(), new CompletableFuture<>());
      var running = loads.putIfAbsent(storeKey, load);
      if (running == null) {
        try {
          // Another load may have finished since the last read.
          stored = read(storeKey);
          return stored != null ? unwrap(stored) : storeLoaded(storeKey, call(key, loader));
        } finally {
          finish(storeKey, load);
        }
      }
      if (running.thread() == Thread.currentThread()) {
        throw new IllegalStateException(
            "the loader of cache " + name + " recursively requested the key that it is loading");
      }
      running.finished().join();
      stored = read(storeKey);
    }
    return unwrap(stored);
  }

  /** Reads the key in the background. The result is a {@code ValueWrapper}, or null if absent. */
  public CompletableFuture<?> retrieve(Object key) {
    return readAsync(keys.of(key)).thenApply(this::toValueWrapper);
  }

  /**
   * Performs {@link #get(Object, Callable)} in the background. Cancelling the returned future does
   * not cancel a load, because other callers may be waiting for it.
   */
  public <T> CompletableFuture<T> retrieve(Object key, Supplier<CompletableFuture<T>> loader) {
    var storeKey = keys.of(key);
    return readOrElse(storeKey, () -> loadAsync(storeKey, loader));
  }

  /**
   * Stores the value. If it exceeds a limit or cannot be serialized, this method evicts the
   * outdated value before it throws. It only evicts if the value exceeds the manager's
   * {@code maxValueSize}.
   */
  @Override
  public void put(Object key, Object value) {
    var storeKey = keys.of(key);
    try {
      var bytes = codec.encode(storeKey, value);
      outages.unlessDown(() -> bytes.length > maxValueSize ? remove(storeKey)
          : entries.change(storeKey, () -> values.put(storeKey, bytes, expiry())));
    } catch (CoterieException | SerializationFailedException e) {
      if (e instanceof SerializationFailedException || isLimit(e)) {
        remove(storeKey);
      }
      throw e;
    }
  }

  /** Atomically stores the value and returns null, or returns the existing value. */
  @Override
  public ValueWrapper putIfAbsent(Object key, Object value) {
    return toValueWrapper(insert(keys.of(key), value));
  }

  @Override
  public void evict(Object key) {
    evictIfPresent(key);
  }

  /** Removes the entry, and returns whether it existed. */
  public boolean evictIfPresent(Object key) {
    return remove(keys.of(key));
  }

  @Override
  public void clear() {
    invalidate();
  }

  /** Removes all entries, atomically for up to 10,000, and returns whether there were any. */
  public boolean invalidate() {
    return entries.change(null, this::removeAll);
  }

  private boolean remove(String storeKey) {
    return entries.change(storeKey, () -> values.remove(storeKey));
  }

  private boolean removeAll() {
    try {
      return values.transaction().removePrefix(keys.prefix()).commit().result() > 0;
    } catch (CoterieException e) {
      if (!isLimit(e)) {
        throw e;
      }
    }
    var remaining = values.keys(keys.prefix()).iterator();
    boolean hadEntries = remaining.hasNext();
    while (remaining.hasNext()) {
      var batch = values.transaction();
      for (int size = 0; size < MAX_TRANSACTION_SIZE && remaining.hasNext(); size++) {
        batch.remove(remaining.next());
      }
      batch.commit();
    }
    return hadEntries;
  }

  /** Returns the value, Spring's NullValue for a cached null, or null if the key is absent. */
  private Object read(String storeKey) {
    return decode(storeKey, outages.unlessDown(() -> entries.read(storeKey)));
  }

  private Object decode(String storeKey, byte[] bytes) {
    return bytes == null ? null : toStoreValue(codec.decode(storeKey, bytes));
  }

  /** Stores the value and returns null, or returns the existing value in the form of read(). */
  private Object insert(String storeKey, Object value) {
    var bytes = codec.encode(storeKey, value);
    if (bytes.length > maxValueSize) {
      return decode(storeKey, entries.readFromCluster(storeKey));
    }
    Object existing = null;
    // The existing value can be removed between the failed write and the read.
    while (existing == null) {
      try {
        entries.change(storeKey, () -> values.put(storeKey, bytes, expiry().ifRevision(0)));
        return null;
      } catch (OtherRevisionException e) {
        existing = decode(storeKey, entries.readFromCluster(storeKey));
      }
    }
    return existing;
  }

  private <T> T storeLoaded(String storeKey, T value) {
    var existing = outages.unlessDown(() -> insert(storeKey, value));
    return existing == null ? value : unwrap(existing);
  }

  private CompletableFuture<Object> readAsync(String storeKey) {
    return CompletableFuture.supplyAsync(() -> read(storeKey), executor);
  }

  private <T> CompletableFuture<T> readOrElse(String storeKey,
      Supplier<CompletableFuture<T>> onMiss) {
    return readAsync(storeKey).thenCompose(stored ->
        stored == null ? onMiss.get() : CompletableFuture.completedFuture(unwrap(stored)));
  }

  private <T> CompletableFuture<T> loadAsync(String storeKey,
      Supplier<CompletableFuture<T>> loader) {
    var load = new Load(null, new CompletableFuture<>());
    var running = loads.putIfAbsent(storeKey, load);
    if (running != null) {
      return running.finished()
          .thenCompose(finished -> readOrElse(storeKey, () -> loadAsync(storeKey, loader)));
    }
    return readOrElse(storeKey,
        () -> loader.get().thenApplyAsync(value -> storeLoaded(storeKey, value), executor))
        .whenComplete((value, error) -> finish(storeKey, load));
  }

  private void finish(String storeKey, Load load) {
    loads.remove(storeKey);
    load.finished().complete(null);
  }

  private WriteOptions expiry() {
    return ttl.isZero() ? new WriteOptions() : new WriteOptions().ttl(ttl);
  }

  @SuppressWarnings("unchecked")
  private <T> T unwrap(Object stored) {
    return (T) fromStoreValue(stored);
  }

  private static <T> T call(Object key, Callable<T> loader) {
    try {
      return loader.call();
    } catch (Exception e) {
      if (e instanceof InterruptedException) {
        Thread.currentThread().interrupt();
      }
      throw new ValueRetrievalException(key, loader, e);
    }
  }

  private static boolean isLimit(RuntimeException error) {
    return error instanceof CoterieException refusal && refusal.code().equals("limit");
  }
}
