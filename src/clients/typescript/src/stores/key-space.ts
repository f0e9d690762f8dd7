// A map of strings under one prefix of the key-value store, which accepts any string as a key.
//
// A key that the cluster would refuse is stored under "#" and its digest. Its value then starts
// with a line that contains the original key as JSON, so that iteration can return that key.
import { createHash } from "node:crypto";

import { mapConcurrently } from "../common/concurrency.js";
import { CoterieError, unless } from "../common/errors.js";
import type { Cluster } from "../services/cluster.js";
import type { NearCache, NearCacheLimits, StoredText } from "../services/near-cache.js";
import type { Change } from "../services/transaction-types.js";
import type { Values } from "../services/values.js";
import { KeyOrder } from "./key-order.js";
import type { StoreConnection } from "./store-connection.js";

const MAX_KEY_BYTES = 255;
/** A prefix and a namespace of these lengths leave room for a digest. */
const MAX_PREFIX_BYTES = 128;
const MAX_NAMESPACE_BYTES = 64;
const MAX_TTL_MS = 10 * 365 * 86_400_000;
const MAX_CHANGES = 1_000;
const HASHED = "#";

function fits(text: string, maxBytes: number): boolean {
  return Buffer.byteLength(text) <= maxBytes && !/[\p{Cc}\p{Cs}]/u.test(text);
}

function isPlain(text: string, maxBytes: number): boolean {
  return !text.startsWith(HASHED) && fits(text, maxBytes);
}

/** Hashes UTF-16, because UTF-8 does not distinguish unpaired surrogates. */
function digestOf(text: string): string {
  return HASHED + createHash("sha256").update(text, "utf16le").digest("base64url");
}

function limitTtl(ttlMs: number): number {
  return Math.min(Math.ceil(ttlMs), MAX_TTL_MS);
}

/** @internal */
export class KeySpace {
  readonly #connection: StoreConnection;
  readonly #prefix: string;
  readonly #maxKeyBytes: number;
  readonly #nearLimits: NearCacheLimits | undefined;
  readonly #order = new KeyOrder();
  #near: NearCache | undefined;

  private constructor(connection: StoreConnection, prefix: string, near?: NearCacheLimits) {
    this.#connection = connection;
    this.#prefix = prefix;
    this.#maxKeyBytes = MAX_KEY_BYTES - Buffer.byteLength(prefix);
    this.#nearLimits = near;
  }

  /** Throws `bad_argument` if the prefix is invalid. */
  static at(connection: StoreConnection, prefix: string): KeySpace {
    if (prefix !== "" && fits(prefix, MAX_PREFIX_BYTES)) return new KeySpace(connection, prefix);
    throw new CoterieError("bad_argument", `invalid prefix ${JSON.stringify(prefix)}: ` +
      `use 1 to ${MAX_PREFIX_BYTES} bytes of printable UTF-8`);
  }

  /** Returns a part of this key space that overlaps no other, with an optional near cache. */
  namespace(name: string, near?: NearCacheLimits): KeySpace {
    const part = isPlain(name, MAX_NAMESPACE_BYTES) && !name.includes("/") ? name : digestOf(name);
    return new KeySpace(this.#connection, `${this.#prefix}${part}/`, near);
  }

  async get(key: string): Promise<string | undefined> {
    const writing = this.#order.beforeRead(key);
    if (writing) await writing;
    const cluster = this.#connection.current ?? await this.#connection.cluster();
    const found = await (this.#nearCacheIn(cluster) ?? cluster.values).get(this.#storedKey(key));
    return found && this.#decode(found)[1];
  }

  async getMany(keys: string[]): Promise<(string | undefined)[]> {
    if (this.#nearLimits) return mapConcurrently(keys, (key) => this.get(key));
    await Promise.all(keys.flatMap((key) => this.#order.beforeRead(key) ?? []));
    const stored = keys.map((key) => this.#storedKey(key));
    const all = await (await this.#connection.values()).getMany(stored);
    return stored.map((key) => all.get(key)).map((found) => found && this.#decode(found)[1]);
  }

  /** Sets the key, or removes it if the TTL is zero or negative. */
  async set(key: string, text: string, ttlMs?: number, ifRevision?: number): Promise<void> {
    const stored = this.#storedKey(key);
    const value = this.#isHashed(stored) ? `${JSON.stringify(key)}\n${text}` : text;
    const write = (): Promise<unknown> => this.#write<unknown>(stored, (values) => {
      if (ttlMs === undefined) return values.put(stored, value, { ifRevision });
      if (ttlMs <= 0) return values.remove(stored, { ifRevision });
      return values.put(stored, value, { ifRevision, ttlMs: limitTtl(ttlMs) });
    });
    // A conditional write cannot undo another, so it needs no place in the order.
    await (ifRevision === undefined ? this.#order.write(key, true, write) : write());
  }

  /**
   * Replaces the value with the result of `change`, and sets its TTL. It does nothing if the key is
   * missing, `change` returns `undefined`, or another writer changes the key in the meantime.
   */
  async update(
    key: string,
    ttlMs: number,
    change: (text: string) => Promise<string | undefined>,
  ): Promise<void> {
    await this.#order.beforeRead(key);
    const values = await this.#connection.values();
    const found = await values.get(this.#storedKey(key));
    const text = found && await change(this.#decode(found)[1]);
    if (text === undefined) return;
    await unless("other_revision", this.set(key, text, ttlMs, found?.revision));
  }

  remove(key: string): Promise<boolean> {
    const stored = this.#storedKey(key);
    return this.#order.write(key, false, () => this.#write(stored, (all) => all.remove(stored)));
  }

  /** Removes the keys in batches, because `remove_prefix` fails for more than 10,000 keys. */
  clear(): Promise<void> {
    return this.#write(undefined, async (values) => {
      const batch: Change[] = [];
      for await (const key of values.keys(this.#prefix)) {
        batch.push({ op: "remove", key });
        if (batch.length === MAX_CHANGES) await values.transact({ then: batch.splice(0) });
      }
      if (batch.length > 0) await values.transact({ then: batch });
    });
  }

  async *entries(): AsyncGenerator<[string, string], void> {
    const values = await this.#connection.values();
    for await (const value of values.list(this.#prefix)) yield this.#decode(value);
  }

  /** Waits for the writes that closing the connection would drop. */
  flush(): Promise<void> {
    return this.#order.flush();
  }

  /** Closes the near cache. */
  async close(): Promise<void> {
    await this.#near?.close();
  }

  /** The cache is named after the prefix, so a token that covers the keys also covers the cache. */
  #nearCacheIn(cluster: Cluster): NearCache | undefined {
    return this.#nearLimits && (this.#near ??= cluster.nearCache(this.#prefix, this.#nearLimits));
  }

  /** Changes one stored key, or any of them if `key` is undefined. */
  async #write<T>(key: string | undefined, change: (values: Values) => Promise<T>): Promise<T> {
    const cluster = this.#connection.current ?? await this.#connection.cluster();
    const written = change(cluster.values);
    return this.#nearCacheIn(cluster)?.invalidateAfter(written, key) ?? written;
  }

  #storedKey(key: string): string {
    return this.#prefix + (isPlain(key, this.#maxKeyBytes) ? key : digestOf(key));
  }

  #isHashed(storedKey: string): boolean {
    return storedKey.startsWith(HASHED, this.#prefix.length);
  }

  #decode({ key, text }: StoredText): [string, string] {
    if (!this.#isHashed(key)) return [key.slice(this.#prefix.length), text];
    const end = text.indexOf("\n");
    return [JSON.parse(text.slice(0, end)) as string, text.slice(end + 1)];
  }
}
