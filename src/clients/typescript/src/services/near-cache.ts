// Keeps the results of key-value reads in the process, for a framework's store.
import { mayBeApplied } from "../common/errors.js";
import { now } from "../common/waiting.js";
import type { Transport } from "../transport/transport.js";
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
  readonly #transport: Transport;
  readonly #values: Values;
  readonly #name: string;
  readonly #store: CacheStore<StoredText | undefined>;
  /** An invalidation removes a read from here, so that its result is not stored. */
  readonly #reads = new Map<string, object>();
  readonly #trust: Trust;

  constructor(
    transport: Transport,
    trusts: CacheTrusts,
    values: Values,
    prefix: string,
    { maxEntries, maxAgeMs }: NearCacheLimits,
  ) {
    this.#transport = transport;
    this.#values = values;
    this.#name = prefix;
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
   * caches that cannot follow commits get an invalidation, whose failure does not fail the write.
   */
  async invalidateAfter<T>(write: Promise<T>, key: string | undefined): Promise<T> {
    try {
      const result = await write;
      await this.#invalidate(key, false);
      return result;
    } catch (error) {
      // The caller has already waited for one timeout, so it does not wait for this too.
      if (key === undefined || mayBeApplied(error)) void this.#invalidate(key, true);
      throw error;
    }
  }

  close(): Promise<void> {
    return this.#trust.close();
  }

  async #read(key: string): Promise<StoredText | undefined> {
    const read = { startedAt: now() };
    if (!this.#reads.has(key)) this.#reads.set(key, read);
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

  async #invalidate(key: string | undefined, background: boolean): Promise<void> {
    this.#evict(key);
    const [name, query] = [this.#name, { key }];
    const request = {
      method: "DELETE", path: "caches", name, query, isIdempotent: true, followsMajority: true,
    } as const;
    await this.#transport.send(request, { background }).catch((error: unknown) => {
      if (!this.#transport.closed.aborted) this.#transport.errors.report(error);
    });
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
