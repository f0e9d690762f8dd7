package coterie;

import coterie.internal.Context;
import coterie.internal.Log;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;

/**
 * Keeps a cache's values in the application's store. That store may block, so a callback thread
 * applies the evictions, and their keys miss until it has done so.
 */
final class AttachedEntries<V> implements CacheEntries<V> {
  /** Beyond this many pending evictions, the whole store is cleared. */
  private static final int MAX_PENDING = 1024;

  private final CacheStore<V> store;
  private final Executor executor;
  private final Context context = Context.current();
  private final Set<String> pending = ConcurrentHashMap.newKeySet();
  private final AtomicBoolean scheduled = new AtomicBoolean();
  /** Orders all changes of the store. The loop never takes this lock. */
  private final Object changes = new Object();
  private volatile boolean clearPending;

  AttachedEntries(CacheStore<V> store, Executor executor) {
    this.store = store;
    this.executor = executor;
  }

  @Override
  public V get(String key, long now) {
    return pending.contains(key) || clearPending ? null : store.get(key);
  }

  @Override
  public void put(String key, V value, long began, BooleanSupplier isCurrent) {
    synchronized (changes) {
      if (applyEvictions() && isCurrent.getAsBoolean()) {
        store.put(key, value);
      }
    }
  }

  @Override
  public void evict(String key) {
    if (key == null || pending.size() >= MAX_PENDING) {
      clearPending = true;
    } else {
      pending.add(key);
    }
    if (!scheduled.getAndSet(true)) {
      executor.execute(context.bind(() -> {
        synchronized (changes) {
          scheduled.set(false);
          applyEvictions();
        }
      }));
    }
  }

  /**
   * Returns whether the store has accepted the evictions. Nothing is stored meanwhile, so each of
   * them also covers a later eviction of the same key.
   */
  private boolean applyEvictions() {
    try {
      if (clearPending) {
        store.clear();
        pending.clear();
        clearPending = false;
      }
      for (var key : pending) {
        store.remove(key);
        pending.remove(key);
      }
      return true;
    } catch (RuntimeException e) {
      clearPending = true;
      Log.warn("a cache's store cannot evict a key, so all of its entries are dropped", e);
      return false;
    }
  }
}
