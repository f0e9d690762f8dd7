// Reads the entries that a queue adds to its `onFailure` queue.
import { CoterieError } from "../common/errors.js";
import { fromJson } from "../common/wire.js";
import type { QueueEntry } from "./queue-types.js";

const TYPE = "coterie.failure";
const FIELDS = {
  queue: "string", id: "number", cause: "string", attempt: "number", group: "string",
  error: "string",
} as const;

/** Describes an entry that was dead-lettered or has expired. */
export interface FailureNotice {
  /** The name of the failed entry's queue. */
  queue: string;
  /**
   * The failed entry's id. `Queue.entry` returns its type and message, but an expired entry is kept
   * only if its queue has a result TTL.
   */
  id: number;
  cause: "failed" | "rejected" | "timed_out" | "lost" | "expired";
  /** The number of the entry's last attempt. */
  attempt: number;
  /** The entry's group, or an empty string. */
  group: string;
  /** The reason for the last failure, or an empty string. */
  error: string;
}

/**
 * Parses an entry of a queue that another queue names as `onFailure`. Throws a `CoterieError` with
 * the code `bad_argument` if the entry is not a failure notice.
 */
export function failureNotice(entry: Pick<QueueEntry, "type" | "message">): FailureNotice {
  if (entry.type !== TYPE) {
    throw new CoterieError("bad_argument",
      `the entry is not a failure notice: its type is '${entry.type}' instead of '${TYPE}'`);
  }
  const notice = (fromJson(Buffer.from(entry.message)) ?? {}) as Record<string, unknown>;
  return Object.fromEntries(Object.entries(FIELDS).map(([name, type]) => {
    if (typeof notice[name] === type) return [name, notice[name]];
    throw new CoterieError("bad_argument",
      `the entry is not a failure notice: its message must be JSON with the ${type} '${name}'`);
  })) as unknown as FailureNotice;
}
