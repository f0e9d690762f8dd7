// The leases of one cache, which say until when it may be used. It performs no I/O.
import { leaseTime } from "../common/clock.js";
import { unavailable, type CoterieError } from "../common/errors.js";
import type { Content } from "../common/types.js";
import { contentOf } from "../common/wire.js";

const MAX_LEASES = 64;

/** Selects a key, the entries that have a tag, or everything. A key may come with a new value. */
export interface Invalidation {
  key?: string;
  tag?: string;
  copy?: Content & { schema: number };
}

export type Evict = (what?: Invalidation) => void;

export interface Poll {
  leases: { lease: string; position: number }[];
  maxStalenessMs: number;
  release?: true;
}

/** The constant fields of a cache's element in a shared poll. */
export interface PollFields {
  /** The settings that the cluster compares with those of other caches of this name. */
  settings?: object | undefined;
  /** The prefix of the key-value store whose changes invalidate the cache. */
  prefix?: string | undefined;
}

export interface Renewal {
  lease: string | null;
  position: number;
  validMs: number;
  reset: boolean;
  invalidated: Item[];
}

type Item = { schema?: number } &
  Partial<Record<"key" | "keyHex" | "mark" | "markHex" | "value" | "valueHex", string>>;

function invalidationOf(item: Item, acceptsCopy: boolean): Invalidation {
  const { key, keyHex, mark, markHex, value, valueHex, schema = 0 } = item;
  if ((key ?? keyHex) === undefined) return { tag: contentOf(mark, markHex).text };
  const hasCopy = acceptsCopy && (value ?? valueHex) !== undefined;
  const copy = hasCopy ? { ...contentOf(value, valueHex), schema } : undefined;
  return { key: contentOf(key, keyHex).text, copy };
}

export function noLease(): CoterieError {
  return unavailable("the node cannot grant a lease");
}

export class CacheLease {
  readonly name: string;
  readonly maxStalenessMs: number;
  readonly fields: PollFields;
  readonly #evict: Evict;
  readonly #leases = new Map<string, { position: number; until: number }>();
  #validUntil = 0;

  constructor(name: string, maxStalenessMs: number, evict: Evict, fields: PollFields) {
    this.fields = fields;
    this.name = name;
    this.maxStalenessMs = maxStalenessMs;
    this.#evict = evict;
  }

  get isValid(): boolean {
    return leaseTime() < this.#validUntil;
  }

  /** Returns the fields of the next poll, which acknowledge the applied invalidations. */
  poll(maxLeases = MAX_LEASES): Poll {
    const limit = Math.min(maxLeases, MAX_LEASES);
    for (const [lease, { until }] of this.#leases) {
      if (until <= leaseTime() || this.#leases.size > limit) this.#leases.delete(lease);
    }
    const leases = [...this.#leases].map(([lease, { position }]) => ({ lease, position }));
    return { leases, maxStalenessMs: this.maxStalenessMs };
  }

  /** Applies the response to a poll that was sent at `sentAt`. Returns false if it has no lease. */
  apply({ lease, position, validMs, reset, invalidated }: Renewal, sentAt: number): boolean {
    if (lease === null) return false;
    const before = this.#leases.get(lease)?.until ?? 0;
    if (reset || before <= leaseTime()) this.#evict();
    // Each node orders only its own copies, so one from a second node could replace a newer value.
    const isOnlyLease = (): boolean =>
      [...this.#leases].every(([other, { until }]) => other === lease || until <= leaseTime());
    const acceptsCopies = invalidated.length > 0 && isOnlyLease();
    for (const item of invalidated) this.#evict(invalidationOf(item, acceptsCopies));
    const until = Math.max(before, sentAt + validMs);
    this.#leases.set(lease, { position, until });
    this.#validUntil = Math.max(this.#validUntil, until);
    return true;
  }

  /** Forgets all leases, and returns the poll that ends them at their nodes. */
  drop(): Poll {
    const poll = this.poll();
    this.#leases.clear();
    this.#validUntil = 0;
    return { ...poll, release: true };
  }
}
