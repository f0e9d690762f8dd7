// Caches that load their own values and apply the cluster's invalidations.
import { CoterieError, ignore } from "../common/errors.js";
import { CALL, checkInteger, rejectUnknown } from "../common/options.js";
import type { CallOptions } from "../common/types.js";
import type { Sessions } from "../session/sessions.js";
import { CacheStore } from "./cache-store.js";
import type { CacheTrusts, Trust } from "./cache-trust.js";
import { Cache } from "./caches.js";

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

export interface LoadingCacheOptions<K, V> extends ExpiryOptions {
  /** Above this many entries, the least recently used one is evicted. Defaults to 10,000. */
  maxEntries?: number | undefined;
  /**
   * Converts a key to the string that identifies it across the cluster. Strings, integers and
   * booleans need no encoder, and are encoded as in the other languages.
   */
  encodeKey?: ((key: K) => string) | undefined;
  /** Returns the cache tags of a loaded value, for `invalidateTag`. */
  tags?: ((key: K, value: V) => readonly string[]) | undefined;
}

export interface EvictOptions extends CallOptions {
  /**
   * If true, the call resolves only after all live nodes and loading caches have applied it. It
   * fails with the code `no_quorum` if it cannot reach a node that has a quorum in time.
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

/** @internal */
export const EXPIRY = ["expireAfterWriteMs", "expireAfterAccessMs", "maxStalenessMs"];

function encodePrimitive(key: unknown): string {
  const isExact = ["string", "bigint", "boolean"].includes(typeof key) || Number.isSafeInteger(key);
  if (isExact) return String(key);
  throw new CoterieError("bad_argument",
    "a cache key must be a string, an integer or a boolean, unless the cache has encodeKey");
}

/**
 * An in-process cache that calls your loader for missing values and applies invalidations from the
 * whole cluster. It caches nothing while it may be missing invalidations, or after it is closed.
 */
export class LoadingCache<K, V> implements AsyncDisposable {
  readonly name: string;
  readonly #cache: Cache;
  readonly #loader: (key: K) => V | Promise<V>;
  readonly #encode: (key: K) => string;
  readonly #tags: LoadingCacheOptions<K, V>["tags"];
  readonly #store: CacheStore<V>;
  /** An invalidation removes a load from here, so that its value is neither stored nor shared. */
  readonly #loads = new Map<string, Promise<V>>();
  readonly #counts = { hits: 0, misses: 0, loads: 0, loadFailures: 0 };
  readonly #trust: Trust;

  private constructor(
    sessions: Sessions,
    trusts: CacheTrusts,
    name: string,
    loader: (key: K) => V | Promise<V>,
    options: LoadingCacheOptions<K, V>,
  ) {
    const { maxEntries = 10_000, expireAfterWriteMs = Infinity } = options;
    const { expireAfterAccessMs = Infinity, maxStalenessMs = 2_000 } = options;
    this.name = name;
    this.#cache = new Cache(sessions.transport, name);
    this.#loader = loader;
    this.#encode = options.encodeKey ?? encodePrimitive;
    this.#tags = options.tags;
    this.#store = new CacheStore({ maxEntries, expireAfterWriteMs, expireAfterAccessMs });
    this.#trust = trusts.open(name, this.#evict.bind(this), { maxStalenessMs });
    const participant = { activate: (): void => { this.#evict(); } };
    sessions.lifecycle.participants.add(participant);
    void this.#trust.done.then(() => sessions.lifecycle.participants.delete(participant));
  }

  /** @internal */
  static async open<K, V>(
    sessions: Sessions,
    trusts: CacheTrusts,
    name: string,
    loader: (key: K) => V | Promise<V>,
    options: LoadingCacheOptions<K, V>,
  ): Promise<LoadingCache<K, V>> {
    rejectUnknown("loadingCache", options, [...EXPIRY, "maxEntries", "encodeKey", "tags"]);
    for (const limit of ["maxEntries", "expireAfterWriteMs", "expireAfterAccessMs"] as const) {
      checkInteger(limit, options[limit], 1);
    }
    checkInteger("maxStalenessMs", options.maxStalenessMs, 500);
    const cache = new LoadingCache(sessions, trusts, name, loader, options);
    await cache.#trust.ready;
    return cache;
  }

  /**
   * Returns the key's value, and loads it if it is not cached. Concurrent calls for one key share a
   * load. If the loader throws, they all throw that error and nothing is cached.
   */
  async get(key: K): Promise<V> {
    const encoded = this.#encode(key);
    const isValid = this.#trust.isValid();
    const cached = isValid ? this.#store.get(encoded) : undefined;
    ++this.#counts[cached ? "hits" : "misses"];
    // Without a lease, a load that began before this call may have missed an invalidation.
    if (!isValid) await this.#loads.get(encoded)?.catch(ignore);
    return cached ? cached.value : (this.#loads.get(encoded) ?? this.#load(key, encoded));
  }

  /** Returns the key's cached value, or `undefined` if there is none. Never calls the loader. */
  peek(key: K): V | undefined {
    return this.#trust.isValid() ? this.#store.get(this.#encode(key))?.value : undefined;
  }

  /** Evicts the key from this cache immediately, and then from all caches with the same name. */
  async invalidate(key: K, options: EvictOptions = {}): Promise<void> {
    await this.#invalidate({ key: this.#encode(key) }, options);
  }

  /** Evicts the entries that have this cache tag, cluster-wide. */
  invalidateTag(tag: string, options: EvictOptions = {}): Promise<void> {
    return this.#invalidate({ mark: tag }, options);
  }

  /** Evicts all entries, cluster-wide. */
  invalidateAll(options: EvictOptions = {}): Promise<void> {
    return this.#invalidate({}, options);
  }

  /** Returns the statistics of this object since it was created. */
  stats(): CacheStats {
    return { size: this.#store.size, ...this.#counts };
  }

  /** Frees the values and stops receiving invalidations. Closing the client does the same. */
  async close(): Promise<void> {
    await this.#trust.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #load(key: K, encoded: string): Promise<V> {
    const isCurrent = (): boolean => this.#loads.get(encoded) === load;
    const load: Promise<V> = Promise.resolve().then(async () => {
      ++this.#counts.loads;
      try {
        const value = await this.#loader(key);
        const tags = this.#tags?.(key, value) ?? [];
        if (isCurrent() && this.#trust.isValid()) this.#store.set(encoded, value, tags);
        return value;
      } catch (error) {
        ++this.#counts.loadFailures;
        throw error;
      } finally {
        if (isCurrent()) this.#loads.delete(encoded);
      }
    });
    this.#loads.set(encoded, load);
    return load;
  }

  async #invalidate(what: { key?: string; mark?: string }, options: EvictOptions): Promise<void> {
    rejectUnknown("an invalidation", options, [...CALL, "wait"]);
    this.#evict(what);
    await this.#cache.invalidate({ ...options, ...what });
  }

  #evict({ key, mark }: { key?: string; mark?: string } = {}): void {
    if (key !== undefined) {
      this.#loads.delete(key);
      this.#store.delete(key);
      return;
    }
    // The tags of a value are unknown until its load has finished.
    this.#loads.clear();
    if (mark === undefined) this.#store.clear();
    else this.#store.deleteTagged(mark);
  }
}

/** A single cached value that is loaded on demand and can be reset from anywhere in the cluster. */
export class CachedReference<V> implements AsyncDisposable {
  readonly name: string;
  readonly #cache: LoadingCache<string, V>;

  /** @internal */
  constructor(cache: LoadingCache<string, V>) {
    this.name = cache.name;
    this.#cache = cache;
  }

  /** Returns the value, and loads it if it is not cached. */
  get(): Promise<V> {
    return this.#cache.get("");
  }

  /** Returns the cached value, or `undefined` if there is none. Never calls the loader. */
  peek(): V | undefined {
    return this.#cache.peek("");
  }

  /** Evicts the value here immediately, and then from all references with the same name. */
  reset(options: EvictOptions = {}): Promise<void> {
    return this.#cache.invalidateAll(options);
  }

  /** Frees the value and stops receiving invalidations. Closing the client does the same. */
  close(): Promise<void> {
    return this.#cache.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
