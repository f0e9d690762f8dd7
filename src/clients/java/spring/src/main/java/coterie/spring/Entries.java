package coterie.spring;

import coterie.Cache;
import coterie.CacheSettings;
import coterie.Caches;
import coterie.Coterie;
import coterie.CoterieException;
import coterie.IndeterminateException;
import coterie.Value;
import coterie.Values;
import java.util.function.Supplier;

/**
 * Reads one cache's entries, through its near cache if it has one, and invalidates the near caches
 * of all instances after a change. A near cache holds bytes, so callers never share an object.
 */
final class Entries {
  private final Values values;
  private final Caches caches;
  private final String prefix;
  private final Cache<byte[]> near;

  /** Without settings, there is no near cache. */
  Entries(Coterie cluster, String prefix, CacheSettings settings) {
    values = cluster.values();
    caches = cluster.caches();
    this.prefix = prefix;
    // A token that may use the keys may also use a cache that is named after their prefix.
    near = settings == null ? null : caches.getCache(prefix, this::readFromCluster, settings);
  }

  Values values() {
    return values;
  }

  /** Returns the stored bytes, or null. */
  byte[] read(String key) {
    return near == null ? readFromCluster(key) : near.get(key);
  }

  byte[] readFromCluster(String key) {
    return values.get(key).map(Value::bytes).orElse(null);
  }

  /** Changes the key, or all keys if it is null, and waits until no near cache is outdated. */
  <T> T change(String key, Supplier<T> write) {
    if (near == null) {
      return write.get();
    }
    T result;
    try {
      result = write.get();
    } catch (CoterieException e) {
      // Clearing a large cache takes several writes, of which some may have succeeded.
      if (e instanceof IndeterminateException || e.code().equals("internal_error") || key == null) {
        invalidateAfter(e, key);
      }
      throw e;
    }
    if (key == null) {
      caches.invalidateAllAndWait(prefix);
    } else {
      caches.invalidateAndWait(prefix, key);
    }
    return result;
  }

  // Waiting would need a quorum, which has probably just been lost.
  private void invalidateAfter(CoterieException error, String key) {
    try {
      if (key == null) {
        near.removeAll();
      } else {
        near.remove(key);
      }
    } catch (CoterieException e) {
      error.addSuppressed(e);
    }
  }
}
