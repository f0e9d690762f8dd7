package coterie;

import coterie.internal.Loop;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/** The client's own storage for a cache, with least-recently-used eviction and expiry. */
final class LruEntries<V> implements CacheEntries<V> {
  private static final long MIN_SWEEP_INTERVAL = TimeUnit.MILLISECONDS.toNanos(100);

  private final Loop loop;
  private final int most;
  private final long afterAccess;
  private final long afterWrite;
  private final long refreshAfter;
  private final CacheCounters counters;
  private final Map<String, Entry<V>> kept = new LinkedHashMap<>(16, 0.75f, true);
  private boolean sweeping;

  private static final class Entry<V> {
    /** This is null unless the value is a copy that has not been decoded yet. */
    private volatile Supplier<V> decoder;
    private volatile V value;
    private final long began;
    private long refreshed;
    private long used = System.nanoTime();

    Entry(V value, long began) {
      this.value = value;
      this.began = began;
      refreshed = began;
    }
  }

  LruEntries(Loop loop, CacheSettings settings, CacheCounters counters) {
    this.loop = loop;
    most = settings.most();
    afterAccess = settings.afterAccess();
    afterWrite = settings.afterWrite();
    refreshAfter = settings.refreshAfter();
    this.counters = counters;
  }

  @Override
  public V get(String key) {
    var entry = find(key);
    if (entry == null) {
      return null;
    }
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
    var entry = new Entry<V>(null, System.nanoTime());
    entry.decoder = decoder;
    store(key, entry);
  }

  @Override
  public synchronized boolean claimRefresh(String key) {
    var entry = kept.get(key);
    long now = System.nanoTime();
    boolean isDue = entry != null && now - entry.refreshed >= refreshAfter;
    if (isDue) {
      entry.refreshed = now;
    }
    return isDue;
  }

  private synchronized Entry<V> find(String key) {
    var entry = kept.get(key);
    long now = System.nanoTime();
    if (entry == null || isExpired(entry, now)) {
      kept.remove(key);
      return null;
    }
    entry.used = now;
    return entry;
  }

  @Override
  public synchronized void put(String key, V value, long began, BooleanSupplier isCurrent) {
    if (isCurrent.getAsBoolean()) {
      store(key, new Entry<>(value, began));
    }
  }

  @Override
  public synchronized void evict(String key) {
    if (key == null) {
      kept.clear();
    } else {
      kept.remove(key);
    }
  }

  private void store(String key, Entry<V> entry) {
    kept.put(key, entry);
    scheduleSweep();
    if (kept.size() > most) {
      kept.remove(kept.keySet().iterator().next());
      counters.count(CacheCounters.Event.EVICTION);
    }
  }

  private boolean isExpired(Entry<V> entry, long now) {
    return now - entry.used >= afterAccess || now - entry.began >= afterWrite;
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
    long now = System.nanoTime();
    kept.values().removeIf(entry -> isExpired(entry, now));
    sweeping = false;
    scheduleSweep();
  }
}
