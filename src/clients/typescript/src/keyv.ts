// The entry point coterie/keyv: a storage adapter for Keyv. It does not import Keyv.
/// <reference lib="esnext.disposable" preserve="true" />
import { EventEmitter } from "node:events";

import { mapConcurrently } from "./common/concurrency.js";
import { CoterieError } from "./common/errors.js";
import { checkInteger, rejectUnknown } from "./common/options.js";
import type { NearCacheLimits } from "./services/near-cache.js";
import { KeySpace } from "./stores/key-space.js";
import { StoreConnection, type StoreOptions } from "./stores/store-connection.js";

export type { StoreOptions };

export interface NearCacheOptions {
  /** Above this many entries, the least recently used one is evicted. Defaults to 10,000. */
  maxEntries?: number | undefined;
  /** How long a value is served from memory. Defaults to 10 seconds. */
  maxAgeMs?: number | undefined;
}

export interface KeyvStoreOptions extends StoreOptions {
  /**
   * Keeps the results of reads in this process. A key is evicted when anyone changes it, and when
   * it expires. It is off by default.
   */
  nearCache?: NearCacheOptions | boolean | undefined;
}

function limitsOf(options: KeyvStoreOptions["nearCache"]): NearCacheLimits | undefined {
  if (!options) return undefined;
  if (options !== true && typeof options !== "object") {
    throw new CoterieError("bad_argument", "nearCache must be a boolean or an object with options");
  }
  const given = options === true ? {} : options;
  rejectUnknown("nearCache", given, ["maxEntries", "maxAgeMs"]);
  const { maxEntries = 10_000, maxAgeMs = 10_000 } = given;
  checkInteger("maxEntries", maxEntries, 1);
  checkInteger("maxAgeMs", maxAgeMs, 1);
  return { maxEntries, maxAgeMs };
}

/**
 * Stores the entries of one `Keyv` in the cluster: `new Keyv({ store: new KeyvCoterie() })`.
 * Failed calls throw a `CoterieError`. Operations on several keys are not atomic.
 */
export class KeyvCoterie extends EventEmitter {
  /** Keyv 4 and 5 enable `iterator()` only for a fixed list of dialects, so this names one. */
  readonly opts = { dialect: "redis" };
  /** Keyv sets this to its own namespace, so each `Keyv` needs a separate store. */
  namespace: string | undefined;
  readonly #connection: StoreConnection;
  readonly #root: KeySpace;
  readonly #nearLimits: NearCacheLimits | undefined;
  #current: { namespace: string; keys: KeySpace } | undefined;

  constructor(options: KeyvStoreOptions = {}) {
    super();
    rejectUnknown("KeyvCoterie", options, ["cluster", "prefix", "nearCache"]);
    this.#nearLimits = limitsOf(options.nearCache);
    this.#connection = new StoreConnection(options.cluster);
    this.#root = KeySpace.at(this.#connection, options.prefix ?? "keyv/");
  }

  get #keys(): KeySpace {
    const namespace = this.namespace ?? "";
    if (this.#current?.namespace !== namespace) {
      void this.#current?.keys.close();
      this.#current = { namespace, keys: this.#root.namespace(namespace, this.#nearLimits) };
    }
    return this.#current.keys;
  }

  // Keyv 6 delegates namespaces only to a store whose methods are all declared `async`.

  async get<Value = string>(key: string): Promise<Value | undefined> {
    return await this.#keys.get(key) as Value | undefined;
  }

  async getMany<Value = string>(keys: string[]): Promise<(Value | undefined)[]> {
    return await this.#keys.getMany(keys) as (Value | undefined)[];
  }

  async has(key: string): Promise<boolean> {
    return await this.get(key) !== undefined;
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    return (await this.getMany(keys)).map((text) => text !== undefined);
  }

  /** Sets the key. As in Keyv 5, a TTL of 0 means no expiry. A negative TTL removes the key. */
  async set(key: string, value: unknown, ttlMs?: number): Promise<boolean> {
    if (typeof value !== "string") {
      throw new CoterieError("bad_argument",
        `cannot store this ${typeof value}: use a Keyv serializer that returns strings`);
    }
    await this.#keys.set(key, value, ttlMs || undefined);
    return true;
  }

  /** Sets the keys and returns `true` for each entry. The last entry for a key wins. */
  // eslint-disable-next-line @typescript-eslint/no-explicit-any -- Keyv 5 declares it as void.
  async setMany(entries: { key: string; value: unknown; ttl?: number }[]): Promise<any> {
    const latest = new Map(entries.map((entry) => [entry.key, entry]));
    await mapConcurrently([...latest.values()], ({ key, value, ttl }) => this.set(key, value, ttl));
    return entries.map(() => true);
  }

  /** Removes the key and returns whether it existed. */
  async delete(key: string): Promise<boolean> {
    return this.#keys.remove(key);
  }

  /** Removes the keys and returns whether all of them existed. */
  async deleteMany(keys: string[]): Promise<boolean> {
    return (await mapConcurrently(keys, (key) => this.delete(key))).every(Boolean);
  }

  /** Removes the keys of this namespace. */
  async clear(): Promise<void> {
    await this.#keys.clear();
  }

  /** Iterates over the keys and values of this namespace. They are not a consistent snapshot. */
  async *iterator(): AsyncGenerator<[string, string], void> {
    yield* this.#keys.entries();
  }

  /** Closes the store, and its client unless that is shared. */
  async disconnect(): Promise<void> {
    await this.#current?.keys.flush();
    await Promise.all([this.#connection.close(), this.#current?.keys.close()]);
  }
}
