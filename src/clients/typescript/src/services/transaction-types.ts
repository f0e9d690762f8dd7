// The public types of transactions.
import type { Data } from "../common/types.js";
import type { NewJournalEntry } from "./journal-types.js";
import type { NewQueueEntry, QueueDelivery } from "./queue-types.js";

/**
 * One operation of a transaction. `add` adds `amount` (default: 1) to a counter stored as a decimal
 * integer. `touch` resets a key's TTL without changing its value.
 */
export type Change =
  | { op: "put"; key: string; value: Data; ttlMs?: number }
  | { op: "remove" | "remove_prefix"; key: string }
  | { op: "add"; key: string; amount?: number; ttlMs?: number }
  | { op: "touch"; key: string; ttlMs?: number };

export interface Transaction {
  /**
   * The revisions that keys must have for the transaction to commit. Use revision 0 to require that
   * a key does not exist.
   */
  if?: { key: string; revision: number }[];
  /**
   * The keys that must exist, with any revision. If one is missing, the transaction fails with the
   * code `other_revision` and the revision 0.
   */
  ifExists?: string | readonly string[] | undefined;
  /** The operations to apply, in order. */
  then: Change[];
  /**
   * The entries to add to queues. If an entry's idempotency key is in use, the transaction fails
   * with the code `exists`, and the error's `id` is that of the earlier entry. With
   * `skipIfDuplicate`, it instead applies its other operations, and returns the earlier id.
   */
  enqueue?: (NewQueueEntry<Data> & { queue: string; skipIfDuplicate?: boolean | undefined })[];
  /** The entries to append to journals. */
  append?: (NewJournalEntry & { journal: string })[];
  /**
   * Makes the transaction fail with the error code `lock_lost` if this delivery's entry has
   * finished or timed out, or was cancelled or requeued.
   */
  ifCurrent?: QueueDelivery;
  /** Completes a delivery's entry, with a result of at most 64 KiB. It implies `ifCurrent`. */
  complete?: { delivery: QueueDelivery; result?: Data | undefined };
}

export interface TransactionOutcome {
  revision: number;
  result: number;
  exactResult?: string;
  /** The ids of the entries in `enqueue`, in order. It is absent if there were none. */
  enqueued?: number[];
  /** The ids of the entries in `append`, in order. It is absent if there were none. */
  appended?: number[];
}
