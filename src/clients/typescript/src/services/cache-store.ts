// The values of a loading cache, bounded by count and by age. It knows nothing of the cluster.
import { later, now } from "../common/waiting.js";

/** Expired values are freed in sweeps that are at least this far apart. */
const SWEEP_MS = 100;

export interface Limits {
  maxEntries: number;
  expireAfterWriteMs: number;
  expireAfterAccessMs: number;
}

export interface Entry<V> {
  value: V;
  tags: readonly string[];
  writtenAt: number;
  usedAt: number;
  /** When the value was written, or its latest refresh began. */
  refreshedAt: number;
}

export class CacheStore<V> {
  readonly #limits: Limits;
  /** Both maps have the same entries, oldest first. The next to expire is first in one of them. */
  readonly #byWrite = new Map<string, Entry<V>>();
  readonly #byUse = new Map<string, Entry<V>>();
  #timer: NodeJS.Timeout | undefined;

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  get size(): number {
    return this.#byUse.size;
  }

  get(key: string): Entry<V> | undefined {
    const [entry, time] = [this.#byUse.get(key), now()];
    if (!entry || this.#expiryOf(entry) <= time) return undefined;
    entry.usedAt = time;
    this.#byUse.delete(key);
    this.#byUse.set(key, entry);
    return entry;
  }

  /** The value's age counts from `writtenAt`. */
  set(key: string, value: V, tags: readonly string[], writtenAt = now()): void {
    const entry = { value, tags, writtenAt, usedAt: now(), refreshedAt: writtenAt };
    this.delete(key);
    this.#byWrite.set(key, entry);
    this.#byUse.set(key, entry);
    this.#sweep();
    const [leastUsed = key] = this.#byUse.keys();
    if (this.size > this.#limits.maxEntries) this.delete(leastUsed);
  }

  delete(key: string): void {
    this.#byWrite.delete(key);
    this.#byUse.delete(key);
  }

  deleteTagged(tag: string): void {
    for (const [key, entry] of this.#byUse) if (entry.tags.includes(tag)) this.delete(key);
  }

  clear(): void {
    this.#byWrite.clear();
    this.#byUse.clear();
    clearTimeout(this.#timer);
  }

  #expiryOf({ writtenAt, usedAt }: Entry<V>): number {
    const { expireAfterWriteMs, expireAfterAccessMs } = this.#limits;
    return Math.min(writtenAt + expireAfterWriteMs, usedAt + expireAfterAccessMs);
  }

  #sweep(): void {
    let nextMs = Infinity;
    for (const entries of [this.#byWrite, this.#byUse]) {
      for (const [key, entry] of entries) {
        const leftMs = this.#expiryOf(entry) - now();
        if (leftMs > 0) {
          nextMs = Math.min(nextMs, leftMs);
          break;
        }
        this.delete(key);
      }
    }
    clearTimeout(this.#timer);
    if (nextMs === Infinity) return;
    this.#timer = later(Math.max(nextMs, SWEEP_MS), () => { this.#sweep(); }).unref();
  }
}
