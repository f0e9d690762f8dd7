// The values of a loading cache, bounded by count and by age. It knows nothing of the cluster.
import { Link, List } from "../common/list.js";
import { later, now } from "../common/waiting.js";

/** Without writes, expired values are freed in sweeps that are at least this far apart. */
const SWEEP_MS = 100;
const NO_TAGS: readonly string[] = [];

export interface Limits {
  maxEntries: number;
  expireAfterWriteMs: number;
  expireAfterAccessMs: number;
}

/** An entry is its own link in the order of use. The link's item is the key. */
export class Entry<V> extends Link<string> {
  readonly value: V;
  readonly tags: readonly string[];
  readonly writtenAt: number;
  usedAt = now();
  /** When the value was written, or its latest refresh began. */
  refreshedAt: number;
  /** Its link in the order of writes, if entries expire after a write. */
  written: Link<string> | undefined = undefined;

  constructor(key: string, value: V, tags: readonly string[], writtenAt: number) {
    super(key);
    this.value = value;
    // The application may change its array, which would leave the key in the index of tags.
    this.tags = tags.length > 0 ? NO_TAGS.concat(tags) : NO_TAGS;
    this.writtenAt = this.refreshedAt = writtenAt;
  }
}

/** The keys of each tag. Many tags have only one key, for which a `Set` would be too large. */
class TagIndex {
  readonly #keys = new Map<string, string | Set<string>>();

  keysOf(tag: string): Iterable<string> {
    const keys = this.#keys.get(tag) ?? [];
    return typeof keys === "string" ? [keys] : keys;
  }

  add(tag: string, key: string): void {
    const keys = this.#keys.get(tag);
    if (typeof keys === "object") keys.add(key);
    else this.#keys.set(tag, keys === undefined ? key : new Set([keys, key]));
  }

  delete(tag: string, key: string): void {
    const keys = this.#keys.get(tag);
    const wasLast = typeof keys === "object" ? keys.delete(key) && keys.size === 0 : keys === key;
    if (wasLast) this.#keys.delete(tag);
  }
}

export class CacheStore<V> {
  readonly #limits: Limits;
  /** Do not iterate over the map, because V8 first walks past the slots of all deleted entries. */
  readonly #entries = new Map<string, Entry<V>>();
  /** Both lists have the oldest key first. The next to expire is first in one of them. */
  #byWrite = new List<string>();
  #byUse = new List<string>();
  #byTag = new TagIndex();
  #timer: NodeJS.Timeout | undefined;

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  get size(): number {
    return this.#entries.size;
  }

  get(key: string): Entry<V> | undefined {
    const [entry, time] = [this.#entries.get(key), now()];
    if (!entry || this.#expiryOf(entry) <= time) return undefined;
    entry.usedAt = time;
    this.#byUse.moveToEnd(entry);
    return entry;
  }

  /** The value's age counts from `writtenAt`. */
  set(key: string, value: V, tags: readonly string[], writtenAt = now()): void {
    const entry = new Entry(key, value, tags, writtenAt);
    this.delete(key);
    this.#entries.set(key, entry);
    this.#byUse.moveToEnd(entry);
    if (this.#limits.expireAfterWriteMs < Infinity) entry.written = this.#byWrite.push(key);
    for (const tag of entry.tags) this.#byTag.add(tag, key);
    this.#sweep(entry.usedAt);
    if (this.size > this.#limits.maxEntries) this.delete(this.#byUse.first ?? key);
  }

  delete(key: string): void {
    const entry = this.#entries.get(key);
    if (!entry) return;
    this.#entries.delete(key);
    entry.remove();
    entry.written?.remove();
    for (const tag of entry.tags) this.#byTag.delete(tag, key);
  }

  deleteTagged(tag: string): void {
    for (const key of this.#byTag.keysOf(tag)) this.delete(key);
  }

  clear(): void {
    this.#entries.clear();
    this.#byWrite = new List();
    this.#byUse = new List();
    this.#byTag = new TagIndex();
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #expiryOf({ writtenAt, usedAt }: Entry<V>): number {
    const { expireAfterWriteMs, expireAfterAccessMs } = this.#limits;
    return Math.min(writtenAt + expireAfterWriteMs, usedAt + expireAfterAccessMs);
  }

  #sweep(time: number): void {
    const next =
      Math.min(this.#deleteExpired(this.#byWrite, time), this.#deleteExpired(this.#byUse, time));
    if (next === Infinity) return;
    this.#timer ??= later(Math.max(next - time, SWEEP_MS), () => {
      this.#timer = undefined;
      this.#sweep(now());
    }).unref();
  }

  /** Deletes the first entries of a list until one has not expired, and returns its expiry. */
  #deleteExpired(keys: List<string>, time: number): number {
    for (let key; (key = keys.first) !== undefined; ) {
      const expiry = this.#expiryOf(this.#entries.get(key) as Entry<V>);
      if (expiry > time) return expiry;
      this.delete(key);
    }
    return Infinity;
  }
}
