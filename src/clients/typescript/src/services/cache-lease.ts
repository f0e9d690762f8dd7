// The leases of one cache, which say until when it may be used. It performs no I/O.
import { leaseTime } from "../common/clock.js";
import { CoterieError } from "../common/errors.js";
import { contentOf } from "../common/wire.js";

const MAX_LEASES = 64;

/** Evicts a key, the entries that have a tag, or everything. */
export type Evict = (what?: { key?: string; mark?: string }) => void;

export interface Poll {
  leases: { lease: string; position: number }[];
  maxStalenessMs: number;
  release?: true;
}

export interface Renewal {
  lease: string | null;
  position: number;
  validMs: number;
  reset: boolean;
  invalidated: { key?: string; keyHex?: string; mark?: string; markHex?: string }[];
}

export function noLease(): CoterieError {
  return new CoterieError("unavailable", "the node cannot grant a lease", { repeat: "safe" });
}

export class CacheLease {
  readonly name: string;
  readonly maxStalenessMs: number;
  readonly #evict: Evict;
  readonly #leases = new Map<string, { position: number; until: number }>();
  #validUntil = 0;

  constructor(name: string, maxStalenessMs: number, evict: Evict) {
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
    for (const { key, keyHex, mark, markHex } of invalidated) {
      if ((key ?? keyHex) === undefined) this.#evict({ mark: contentOf(mark, markHex).text });
      else this.#evict({ key: contentOf(key, keyHex).text });
    }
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
