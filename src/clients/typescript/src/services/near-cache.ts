// Keeps the results of key-value reads in the process, for a framework's store.
import { now } from "../common/waiting.js";
import { CacheStore } from "./cache-store.js";
import type { CacheTrusts, Trust } from "./cache-trust.js";
import type { Values } from "./values.js";

export interface NearCacheLimits {
  maxEntries: number;
  maxAgeMs: number;
}

export interface StoredText {
  key: string;
  text: string;
}

/**
 * Follows the commits under a prefix, which is also the cache's name. It also remembers that a key
 * is missing. Without a valid lease, every read goes to a node.
 */
export class NearCache {
  readonly #values: Values;
  readonly #store: CacheStore<StoredText | undefined>;
  /** An invalidation removes a read from here, so that its result is not stored. */
  readonly #reads = new Map<string, object>();
  readonly #trust: Trust;

  constructor(
    trusts: CacheTrusts,
    values: Values,
    prefix: string,
    { maxEntries, maxAgeMs }: NearCacheLimits,
  ) {
    this.#values = values;
    this.#store =
      new CacheStore({ maxEntries, expireAfterWriteMs: maxAgeMs, expireAfterAccessMs: Infinity });
    this.#trust =
      trusts.open(prefix, (what) => { this.#evict(what?.key); }, { prefix, background: true });
  }

  /** A hit returns its result without a promise. */
  get(key: string): StoredText | undefined | Promise<StoredText | undefined> {
    const cached = this.#trust.isValid() ? this.#store.get(key) : undefined;
    return cached ? cached.value : this.#read(key);
  }

  /**
   * Returns the outcome of a write, after evicting its key, or all keys if there is none. The
   * writer thus reads its own write before the node's invalidation arrives.
   */
  invalidateAfter<T>(write: Promise<T>, key: string | undefined): Promise<T> {
    return write.finally(() => { this.#evict(key); });
  }

  close(): Promise<void> {
    return this.#trust.close();
  }

  async #read(key: string): Promise<StoredText | undefined> {
    const read = { startedAt: now() };
    this.#reads.getOrInsert(key, read);
    try {
      const value = await this.#values.get(key);
      const found = value && { key, text: value.text };
      const mayStore = this.#reads.get(key) === read && this.#trust.isValid();
      if (mayStore) this.#store.set(key, found, [], read.startedAt);
      return found;
    } finally {
      if (this.#reads.get(key) === read) this.#reads.delete(key);
    }
  }

  #evict(key: string | undefined): void {
    if (key === undefined) {
      this.#reads.clear();
      this.#store.clear();
    } else {
      this.#reads.delete(key);
      this.#store.delete(key);
    }
  }
}
