// The public types of journals.
import type { GuardedOptions } from "../common/types.js";
import type { WorkContext, WorkerOptions } from "./worker.js";

export interface NewJournalEntry {
  message: string;
  type?: string;
}

/** An entry of a journal. Ids increase, but are not consecutive. */
export interface JournalEntry {
  id: number;
  journal: string;
  created: string;
  type: string;
  message: string;
}

export interface AppendOptions extends GuardedOptions {
  /** The type of each entry that has none of its own. */
  type?: string | undefined;
  /**
   * An idempotency key: a retry with the same key appends nothing and returns the original ids.
   * It fails with `exists` if it has another number of entries. Defaults to a random key.
   */
  idempotencyKey?: string | undefined;
}

export interface JournalPage<Out = unknown> {
  items: (JournalEntry & Out)[];
  /**
   * The value to pass as `after` to read the journal's next page, or null if there are currently no
   * more entries.
   */
  next: number | null;
  /**
   * The journal position at which this page ends. Pass it as the `after` option of `Journal.read`
   * to continue reading. Unlike `next`, it is set even if there are no more entries yet.
   */
  after: number;
  /** True if some entries before this page were deleted before you read them. */
  gap: boolean;
}

/**
 * Reports that journal entries may have been deleted before you read them. The affected ids range
 * from `first` to `last`, inclusive.
 */
export interface Gap {
  first: number;
  last: number;
}

export type JournalEvent<Out = unknown> =
  | { type: "entry"; entry: JournalEntry & Out }
  | ({ type: "gap" } & Gap);

export interface Position {
  /**
   * Reads only the journal entries with ids greater than this one. Pass "now" to skip all existing
   * entries. By default, reading starts at the oldest entry.
   */
  after?: number | "now" | undefined;
}

export interface ProcessOptions extends WorkerOptions {
  /** The maximum number of entries in a batch. Defaults to 100. */
  limit?: number | undefined;
  /**
   * Called for each range of entries that were deleted before they were processed. The cursor
   * passes the gap when the callback has returned. If it throws, the worker stops with that error,
   * and the next worker receives the gap again.
   *
   * Without this callback, a gap stops the worker with the error `retention_gap`. If the same
   * client then calls `process` again, it continues after that gap. Other clients receive it again.
   */
  onGap?: ((gap: Gap) => unknown) | undefined;
}

export interface BatchContext extends WorkContext {
  /**
   * Marks the entries up to and including `id` as processed, so that they are not redelivered if
   * the handler throws later. Throws a `CoterieError` with the code `bad_argument` if `id` is not
   * in the batch.
   */
  readonly doneUpTo: (id: number) => void;
}

/** A journal consumer whose cursor is stored on a node. */
export interface ConsumerInfo {
  name: string;
  /** The id of the last processed entry, or 0. */
  cursor: number;
  /** The number of entries after the cursor. */
  count: number;
}
