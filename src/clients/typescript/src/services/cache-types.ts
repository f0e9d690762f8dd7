// The public types of loading caches.
import type { Codec } from "../common/codec.js";
import type { CallOptions } from "../common/types.js";

export interface ExpiryOptions {
  /**
   * How long the cache may be used without confirmation that it has every invalidation. The minimum
   * is 500. The default is 2,000, and larger values have the same effect.
   */
  maxStalenessMs?: number | undefined;
  /** A value expires this long after it was loaded. By default, it does not. */
  expireAfterWriteMs?: number | undefined;
  /** A value expires this long after it was last read. By default, it does not. */
  expireAfterAccessMs?: number | undefined;
}

/** The settings that a loading cache and a cached reference share. */
export interface CacheSettings extends ExpiryOptions {
  /** If true, the cache neither sends nor receives invalidations, and needs no node. */
  local?: boolean | undefined;
  /**
   * A read that finds a value older than this returns it, and reloads it in the background. If that
   * fails, the client's `onError` receives the error, and the value stays for another such period.
   */
  refreshAfterWriteMs?: number | undefined;
  /** If true, puts and invalidations default to `wait: true`. */
  synchronous?: boolean | undefined;
  /** If false, `Cluster.flushAll` skips this cache. */
  flushable?: boolean | undefined;
}

export interface LoadingCacheOptions<K, V> extends CacheSettings {
  /** Above this many entries, the least recently used one is evicted. Defaults to 10,000. */
  maxEntries?: number | undefined;
  /**
   * Converts a key to the string that identifies it across the cluster. Strings, integers and
   * booleans need no encoder, and are encoded as in the other languages.
   */
  encodeKey?: ((key: K) => string) | undefined;
  /** Returns the cache tags of a loaded value, for `invalidateTag`. */
  tags?: ((key: K, value: V) => readonly string[]) | undefined;
  /**
   * If true, `put` sends the value to all caches with this name and `schemaVersion`. Loaded values
   * are never sent. Such a cache tracks no tags, so `invalidateTag` clears it.
   */
  byCopy?: boolean | undefined;
  /** Encodes the values of a by-copy cache. Defaults to JSON. */
  codec?: Codec<V> | undefined;
  /** The version of that encoding. A copy with another one only evicts its key. Defaults to 1. */
  schemaVersion?: number | undefined;
  /** If false, `stats` returns zeros. */
  statistics?: boolean | undefined;
}

export interface EvictOptions extends CallOptions {
  /**
   * If true, the call resolves only after all live nodes and loading caches have applied it. It
   * fails with the code `no_quorum` if it cannot reach a node that has a quorum in time.
   * Defaults to the cache's setting `synchronous`.
   */
  wait?: boolean | undefined;
}

export interface CacheStats {
  /** The number of values in memory. */
  size: number;
  hits: number;
  misses: number;
  loads: number;
  loadFailures: number;
}
