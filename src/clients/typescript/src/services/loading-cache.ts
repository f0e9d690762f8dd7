// Caches that load their own values and apply the cluster's invalidations.
import { jsonCodec, type Codec } from "../common/codec.js";
import { CoterieError, hasCode, ignore } from "../common/errors.js";
import { checkName } from "../common/names.js";
import { CALL, checkInteger, rejectUnknown } from "../common/options.js";
import { observe, Silence, within } from "../common/waiting.js";
import type { Transport } from "../transport/transport.js";
import type { Sessions } from "../session/sessions.js";
import { ATTEMPT_MS } from "../session/startup.js";
import type { Invalidation } from "./cache-lease.js";
import { CacheStore, type Entry } from "./cache-store.js";
import type { CacheTrusts, Trust } from "./cache-trust.js";
import type { CacheStats, EvictOptions, LoadingCacheOptions } from "./cache-types.js";
import { broadcast } from "./caches.js";
import { MAX_PAUSE_MS } from "./shift.js";

/** @internal */
export const CACHE_SETTINGS = [
  "expireAfterWriteMs", "expireAfterAccessMs", "maxStalenessMs", "refreshAfterWriteMs", "local",
  "synchronous", "flushable",
];
const OPTIONS = [
  ...CACHE_SETTINGS, "maxEntries", "encodeKey", "tags", "byCopy", "codec", "schemaVersion",
  "statistics",
];
const LIMITS =
  ["maxEntries", "expireAfterWriteMs", "expireAfterAccessMs", "refreshAfterWriteMs"] as const;
const MAX_COPY_BYTES = 64 << 10;
const NO_STATS = { size: 0, hits: 0, misses: 0, loads: 0, loadFailures: 0 };

/**
 * Returns the settings that the cluster compares between the caches of one name. They are kept
 * within what a node accepts, because a refusal would fail the poll of all caches.
 */
function comparedSettings<K, V>(options: LoadingCacheOptions<K, V>): object {
  const limits = LIMITS.map((name) =>
    [name, options[name] && Math.min(options[name], MAX_PAUSE_MS)]);
  const [synchronous, byCopy] =
    [options.synchronous, options.byCopy].map((flag) => flag ? true : undefined);
  return { ...Object.fromEntries(limits) as object, synchronous, byCopy };
}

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
  readonly #transport: Transport;
  readonly #options: LoadingCacheOptions<K, V>;
  readonly #isLocal: boolean;
  /** It is set for a by-copy cache. */
  readonly #copies: { codec: Codec<V>; schema: number } | undefined;
  readonly #loader: (key: K) => V | Promise<V>;
  readonly #encode: (key: K) => string;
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
    this.#transport = sessions.transport;
    this.#options = { ...options };
    this.#isLocal = trusts.isLocalOnly || (options.local ?? false);
    if (options.byCopy && !this.#isLocal) {
      this.#copies = { codec: options.codec ?? jsonCodec(), schema: options.schemaVersion ?? 1 };
    }
    this.#loader = loader;
    this.#encode = options.encodeKey ?? encodePrimitive;
    this.#store = new CacheStore({ maxEntries, expireAfterWriteMs, expireAfterAccessMs });
    const terms = this.#isLocal ? "local" : { maxStalenessMs, settings: comparedSettings(options) };
    this.#trust = trusts.open(name, this.#evict.bind(this), terms);
    const participant = { activate: (): void => { this.#evict(); } };
    sessions.lifecycle.participants.add(participant);
    if (options.flushable ?? true) trusts.flushable.add(participant.activate);
    void this.#trust.done.then(() => {
      sessions.lifecycle.participants.delete(participant);
      trusts.flushable.delete(participant.activate);
    });
  }

  /** @internal */
  static async open<K, V>(
    sessions: Sessions,
    trusts: CacheTrusts,
    name: string,
    loader: (key: K) => V | Promise<V>,
    options: LoadingCacheOptions<K, V>,
  ): Promise<LoadingCache<K, V>> {
    rejectUnknown("loadingCache", options, OPTIONS);
    for (const limit of LIMITS) checkInteger(limit, options[limit], 1);
    checkInteger("schemaVersion", options.schemaVersion, 0, 2 ** 32 - 1);
    checkInteger("maxStalenessMs", options.maxStalenessMs, 500);
    const cache = new LoadingCache(sessions, trusts, name, loader, options);
    const { ready, done } = cache.#trust;
    const { isLazy, errors, closed } = sessions.transport;
    if (!isLazy) await ready;
    else {
      await within(ready, ATTEMPT_MS).catch((error: unknown) => {
        if (!(error instanceof Silence)) throw error;
        // The cache is bypassed until a node responds.
        const onError = (later: unknown): void => {
          if (!closed.aborted && !hasCode(later, "closed")) errors.report(later);
        };
        const observing = observe(ready, { onValue: ignore, onError });
        void done.then(() => { observing.remove(); });
      });
    }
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
    if (cached && this.#options.refreshAfterWriteMs) this.#refreshIfOld(key, encoded, cached);
    // Without a lease, a load that began before this call may have missed an invalidation.
    if (!isValid) await this.#loads.get(encoded)?.catch(ignore);
    return cached ? cached.value : (this.#loads.get(encoded) ?? this.#load(key, encoded));
  }

  /** Returns the key's cached value, or `undefined` if there is none. Never calls the loader. */
  peek(key: K): V | undefined {
    return this.#trust.isValid() ? this.#store.get(this.#encode(key))?.value : undefined;
  }

  /**
   * Stores a value in a local or by-copy cache, and throws a `CoterieError` with the code
   * `bad_argument` in any other. A by-copy cache also sends the value to all caches with the same
   * name. If it exceeds 64 KiB, they all evict the key instead.
   */
  async put(key: K, value: V, options: EvictOptions = {}): Promise<void> {
    const [encoded, limits] = [this.#encode(key), this.#limitsOf("cache.put", options)];
    if (!this.#isLocal && !this.#copies) {
      throw new CoterieError("bad_argument",
        `cannot put a value into cache ${this.name}: it needs the option local or byCopy`);
    }
    const body = this.#copies?.codec.encode(value);
    this.#evict({ key: encoded });
    if (body !== undefined && Buffer.byteLength(body) > MAX_COPY_BYTES) {
      return this.#invalidate({ key: encoded }, options);
    }
    // The sender also receives its own copy, which settles the order of concurrent puts.
    this.#keep(key, encoded, value);
    if (body === undefined) return;
    const [name, query] = [this.name, { key: encoded, schema: this.#copies?.schema }];
    try {
      await broadcast(this.#transport, { method: "PUT", name, query, body }, limits);
    } catch (error) {
      this.#evict({ key: encoded });
      throw error;
    }
  }

  /** Evicts the key from this cache immediately, and then from all caches with the same name. */
  async invalidate(key: K, options: EvictOptions = {}): Promise<void> {
    await this.#invalidate({ key: this.#encode(key) }, options);
  }

  /** Evicts the entries that have this cache tag, cluster-wide. */
  async invalidateTag(tag: string, options: EvictOptions = {}): Promise<void> {
    checkName("a cache tag", tag);
    return this.#invalidate({ tag }, options);
  }

  /** Evicts all entries, cluster-wide. */
  invalidateAll(options: EvictOptions = {}): Promise<void> {
    return this.#invalidate({}, options);
  }

  /** Returns the statistics of this object since it was created. */
  stats(): CacheStats {
    if (this.#options.statistics === false) return { ...NO_STATS };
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
        if (isCurrent()) this.#keep(key, encoded, value);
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

  #keep(key: K, encoded: string, value: V): void {
    const tags = this.#options.tags?.(key, value) ?? [];
    if (this.#trust.isValid()) this.#store.set(encoded, value, tags);
  }

  #refreshIfOld(key: K, encoded: string, entry: Entry<V>): void {
    const ageMs = entry.usedAt - entry.refreshedAt;
    if (ageMs < (this.#options.refreshAfterWriteMs ?? Infinity) || this.#loads.has(encoded)) return;
    entry.refreshedAt = entry.usedAt;
    this.#load(key, encoded).catch((error: unknown) => { this.#transport.errors.report(error); });
  }

  #limitsOf(call: string, options: EvictOptions): EvictOptions {
    rejectUnknown(call, options, [...CALL, "wait"]);
    return { ...options, wait: options.wait ?? this.#options.synchronous };
  }

  async #invalidate({ key, tag }: Invalidation, options: EvictOptions): Promise<void> {
    const limits = this.#limitsOf("an invalidation", options);
    this.#evict({ key, tag });
    if (this.#isLocal) return;
    const [name, query] = [this.name, { key, mark: tag, schema: this.#copies?.schema }];
    await broadcast(this.#transport, { method: "DELETE", name, query }, limits);
  }

  #evict({ key, tag, copy }: Invalidation = {}): void {
    if (key !== undefined) {
      this.#loads.delete(key);
      this.#store.delete(key);
      if (!copy || copy.schema !== this.#copies?.schema) return;
      try {
        this.#store.set(key, this.#copies.codec.decode(copy), []);
      } catch {
        // A copy that cannot be decoded is a miss.
      }
      return;
    }
    // The tags of a value are unknown until its load has finished, and those of a copy always are.
    this.#loads.clear();
    if (tag === undefined || this.#copies) this.#store.clear();
    else this.#store.deleteTagged(tag);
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
