package coterie;

import coterie.internal.Loop;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * The client's own storage for a cache, with least-recently-used eviction and expiry. Changes take
 * this object's monitor, and hits do not.
 */
final class LruEntries<V> implements CacheEntries<V> {
  private static final long MIN_SWEEP_INTERVAL = TimeUnit.MILLISECONDS.toNanos(100);

  private final Loop loop;
  private final int most;
  private final long afterAccess;
  private final long afterWrite;
  private final long refreshAfter;
  private final CacheCounters counters;
  private final LongSupplier nanoTime;
  /** A clear replaces the map, so that readers lose all entries at the same moment. */
  private volatile Map<String, Entry<V>> kept = new ConcurrentHashMap<>();
  private AccessOrder order = new AccessOrder();
  private boolean sweeping;

  private static final class Entry<V> extends AccessOrder.Item {
    /** This is null unless the value is a copy that has not been decoded yet. */
    private volatile Supplier<V> decoder;
    private volatile V value;
    private final long began;
    private volatile long refreshed;

    Entry(String key, V value, long began, long now) {
      super(key, now);
      this.value = value;
      this.began = began;
      refreshed = began;
    }
  }

  LruEntries(Loop loop, CacheSettings settings, CacheCounters counters, LongSupplier nanoTime) {
    this.loop = loop;
    most = settings.most();
    afterAccess = settings.afterAccess();
    afterWrite = settings.afterWrite();
    refreshAfter = settings.refreshAfter();
    this.counters = counters;
    this.nanoTime = nanoTime;
  }

  @Override
  public V get(String key, long now) {
    var entry = kept.get(key);
    if (entry == null) {
      return null;
    }
    if (isExpired(entry, now)) {
      remove(entry);
      return null;
    }
    entry.touch(now);
    // The application's codec must not run under the lock that the loop takes.
    var decoder = entry.decoder;
    if (decoder != null) {
      entry.value = decoder.get();
      entry.decoder = null;
    }
    return entry.value;
  }

  @Override
  public synchronized void putEncoded(String key, Supplier<V> decoder) {
    long now = nanoTime.getAsLong();
    var entry = new Entry<V>(key, null, now, now);
    entry.decoder = decoder;
    store(entry);
  }

  @Override
  public boolean isRefreshDue(String key) {
    var entry = kept.get(key);
    return entry != null && entry.used() - entry.refreshed >= refreshAfter;
  }

  @Override
  public synchronized boolean claimRefresh(String key) {
    boolean isDue = isRefreshDue(key);
    if (isDue) {
      kept.get(key).refreshed = nanoTime.getAsLong();
    }
    return isDue;
  }

  @Override
  public synchronized void put(String key, V value, long began, BooleanSupplier isCurrent) {
    if (isCurrent.getAsBoolean()) {
      store(new Entry<>(key, value, began, nanoTime.getAsLong()));
    }
  }

  @Override
  public synchronized void evict(String key) {
    if (key == null) {
      kept = new ConcurrentHashMap<>();
      order = new AccessOrder();
    } else {
      var entry = kept.remove(key);
      if (entry != null) {
        order.remove(entry);
      }
    }
  }

  /** Removes the entry, unless it has already been removed or replaced. */
  private synchronized void remove(AccessOrder.Item entry) {
    if (kept.remove(entry.key(), entry)) {
      order.remove(entry);
    }
  }

  private void store(Entry<V> entry) {
    var replaced = kept.put(entry.key(), entry);
    if (replaced != null) {
      order.remove(replaced);
    } else if (kept.size() > most) {
      remove(order.oldest());
      counters.count(CacheCounters.Event.EVICTION);
    }
    order.add(entry);
    scheduleSweep();
  }

  private boolean isExpired(Entry<V> entry, long now) {
    return now - entry.used() >= afterAccess || now - entry.began >= afterWrite;
  }

  /** Ensures that expired values are freed even if the cache is not used again. */
  private void scheduleSweep() {
    long expiry = Math.min(afterAccess, afterWrite);
    if (!sweeping && expiry != Long.MAX_VALUE && !kept.isEmpty()) {
      sweeping = true;
      var timer = loop.timer(this::sweep);
      loop.post(() -> timer.setIn(Math.max(MIN_SWEEP_INTERVAL, expiry / 4)));
    }
  }

  private synchronized void sweep() {
    long now = nanoTime.getAsLong();
    kept.values().stream().filter(entry -> isExpired(entry, now)).forEach(this::remove);
    sweeping = false;
    scheduleSweep();
  }
}
