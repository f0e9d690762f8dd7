// The values of a loading cache, bounded by count and by age. It knows nothing of the cluster.
import { types } from "node:util";

import { Link, List } from "../common/list.js";
import { later, now } from "../common/waiting.js";

/** Without writes, expired values are freed in sweeps that are at least this far apart. */
const SWEEP_MS = 100;
/** A tag with more keys has a `Set`, because each change copies an array. */
const MAX_ARRAY_LENGTH = 16;
const NONE: readonly string[] = [];

/** A list in a compact form. An array costs 48 bytes before its items, and a `Set` 150. */
type Strings = string | readonly string[] | Set<string>;

/** Never returns the given array, which may change or have spare capacity. */
function pack(items: readonly string[]): Strings {
  return items.length > 1 ? items.slice() : items[0] ?? NONE;
}

function unpack(items: Strings): readonly string[] | Set<string> {
  return Array.isArray(items) || types.isSet(items) ? items : [items as string];
}

export interface Limits {
  maxEntries: number;
  expireAfterWriteMs: number;
  expireAfterAccessMs: number;
}

/** An entry is its own link in the order of use. The link's item is the key. */
export class Entry<V> extends Link<string> {
  readonly value: V;
  readonly tags: Strings;
  readonly writtenAt: number;
  usedAt = now();
  /** When the value was written, or its latest refresh began. */
  refreshedAt: number;
  /** Its link in the order of writes, if entries expire after a write. */
  written: Link<string> | undefined = undefined;

  constructor(key: string, value: V, tags: readonly string[], writtenAt: number) {
    super(key);
    this.value = value;
    this.tags = tags.length > 0 ? pack(NONE.concat(tags)) : NONE;
    this.writtenAt = this.refreshedAt = writtenAt;
  }
}

/** The keys of each tag. */
class TagIndex {
  readonly #keys = new Map<string, Strings>();

  keysOf(tag: string): readonly string[] | Set<string> {
    return unpack(this.#keys.get(tag) ?? NONE);
  }

  add(tag: string, key: string): void {
    const keys = this.keysOf(tag);
    if (types.isSet(keys)) keys.add(key);
    else if (keys.length >= MAX_ARRAY_LENGTH) this.#keys.set(tag, new Set(keys).add(key));
    else this.#keys.set(tag, pack([...keys, key]));
  }

  delete(tag: string, key: string): void {
    const keys = this.keysOf(tag);
    if (types.isSet(keys) && keys.size > MAX_ARRAY_LENGTH) {
      keys.delete(key);
      return;
    }
    const rest = [...keys].filter((other) => other !== key);
    if (rest.length > 0) this.#keys.set(tag, pack(rest));
    else this.#keys.delete(tag);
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
    for (const tag of unpack(entry.tags)) this.#byTag.add(tag, key);
    this.#sweep(entry.usedAt);
    if (this.size > this.#limits.maxEntries) this.delete(this.#byUse.first ?? key);
  }

  delete(key: string): void {
    const entry = this.#entries.get(key);
    if (!entry) return;
    this.#entries.delete(key);
    entry.remove();
    entry.written?.remove();
    for (const tag of unpack(entry.tags)) this.#byTag.delete(tag, key);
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
