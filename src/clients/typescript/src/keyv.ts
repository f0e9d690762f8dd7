// The entry point coterie/keyv: a storage adapter for Keyv. It does not import Keyv.
/// <reference lib="esnext.disposable" preserve="true" />
import { EventEmitter } from "node:events";

import { CoterieError } from "./common/errors.js";
import { rejectUnknown } from "./common/options.js";
import { KeySpace } from "./stores/key-space.js";
import { StoreConnection, type StoreOptions } from "./stores/store-connection.js";

export type { StoreOptions };

/** The number of requests that an operation on many keys sends at once. */
const CONCURRENCY = 32;

async function mapInBatches<T, R>(items: T[], call: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (let start = 0; start < items.length; start += CONCURRENCY) {
    results.push(...await Promise.all(items.slice(start, start + CONCURRENCY).map(call)));
  }
  return results;
}

/** Checks the absolute expiry time that Keyv's default serializer puts at the end of a value. */
function hasExpired(text: string): boolean {
  const expires = /[{,]"expires":([\d.]+)\}$/.exec(text.slice(-40))?.[1];
  return /^\{"(value|expires)":/.test(text) && Number(expires) <= Date.now();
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

  constructor(options: StoreOptions = {}) {
    super();
    rejectUnknown("KeyvCoterie", options, ["cluster", "prefix"]);
    this.#connection = new StoreConnection(options.cluster);
    this.#root = KeySpace.at(this.#connection, options.prefix ?? "keyv/");
  }

  get #keys(): KeySpace {
    return this.#root.namespace(this.namespace ?? "");
  }

  // Keyv 6 delegates namespaces only to a store whose methods are all declared `async`.

  async get<Value = string>(key: string): Promise<Value | undefined> {
    return await this.#keys.get(key) as Value | undefined;
  }

  async getMany<Value = string>(keys: string[]): Promise<(Value | undefined)[]> {
    return mapInBatches(keys, (key) => this.get<Value>(key));
  }

  async has(key: string): Promise<boolean> {
    // TTLs pause while the cluster is down, and Keyv 4 and 5 check the time only when they read.
    const text = await this.get(key);
    return text !== undefined && !hasExpired(text);
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    return mapInBatches(keys, (key) => this.has(key));
  }

  /** Sets the key. As in Keyv, a TTL of 0 means no expiry. A negative TTL removes the key. */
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
    await mapInBatches([...latest.values()], ({ key, value, ttl }) => this.set(key, value, ttl));
    return entries.map(() => true);
  }

  /** Removes the key and returns whether it existed. */
  async delete(key: string): Promise<boolean> {
    return this.#keys.remove(key);
  }

  /** Removes the keys and returns whether all of them existed. */
  async deleteMany(keys: string[]): Promise<boolean> {
    return (await mapInBatches(keys, (key) => this.delete(key))).every(Boolean);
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
    await this.#connection.close();
  }
}
