// The public types of work queues.
import type { Failure } from "../common/failure.js";
import type { CallOptions, Content, Data } from "../common/types.js";
import type { WorkContext, WorkerOptions } from "./worker.js";

export interface NewQueueEntry<Message extends Data = string> {
  message: Message;
  type?: string;
  /**
   * An idempotency key. Within the queue's deduplication window, adding an entry with the same key
   * adds nothing and returns the original id. An empty key is the same as no key.
   */
  idempotencyKey?: string;
  /** The name of the entry's group. Entries in the same group are processed one at a time. */
  group?: string;
  /** The priority, from 0 to 9. Higher priorities are delivered first. Defaults to 4. */
  priority?: number;
  /** How long to wait before the entry becomes ready. A negative delay counts as 0. */
  delayMs?: number;
  /**
   * The time at which the entry becomes ready. Unlike `delayMs`, which it excludes, an outage of
   * the cluster does not postpone it.
   */
  notBefore?: Date;
  /**
   * Sets the entry's time to live, measured from when it is added. The entry is discarded if no
   * worker has started processing it by then.
   */
  expiresMs?: number;
  /** The handler timeout for this entry, which overrides that of the queue. */
  handlerTimeoutMs?: number;
  /** The number of attempts for this entry, from 1 to 1,000,000. */
  attempts?: number | undefined;
  /** The W3C trace context to pass to the worker. An invalid value is ignored. */
  traceparent?: string | undefined;
}

/** The options of `Queue.add`. Fields that the entry itself specifies take precedence. */
export interface AddOptions extends CallOptions, Omit<NewQueueEntry, "message"> {}

/** The result of `Queue.addIfAbsent`. */
export interface AddedEntry {
  /** The id of the new entry, or of the one that first used the key. */
  id: number;
  /** True if the key was in use, so that nothing was added. */
  duplicate: boolean;
}

export interface AddAllOptions extends CallOptions {
  /**
   * An idempotency key for the batch. Each entry without a key of its own gets this key, followed
   * by a slash and its index. If it is empty or omitted, the client generates a key.
   */
  idempotencyKey?: string | undefined;
  /** The W3C trace context for each entry that has none of its own. */
  traceparent?: string | undefined;
}

export interface QueueEntry {
  id: number;
  queue: string;
  created: string;
  type: string;
  message: string;
  idempotencyKey: string | null;
  group: string | null;
  priority: number;
  /** The attempt number, which starts at 1 and increases after each failure. */
  attempt: number;
  /** A fencing token that increases with each delivery, or null while no worker has the entry. */
  fence: string | null;
  /** The reason for the last failure, if any. */
  error: string | null;
  /** If true, the message was added as binary data, and `message` has its hexadecimal digits. */
  binary?: boolean;
  /** The producer's W3C trace context. */
  traceparent?: string;
  /** The entry's own handler timeout. */
  handlerTimeoutMs?: number;
  /** The entry's own number of attempts. */
  attempts?: number;
  /** How often a handler has thrown `Postpone`. */
  postponements?: number;
}

export interface ReceivedEntry extends QueueEntry {
  /** The exact bytes of the message. This property is not enumerable, so copies omit it. */
  readonly bytes: Uint8Array;
}

/** Identifies one delivery of an entry. You can use the entry that a handler receives. */
export type QueueDelivery = Pick<QueueEntry, "queue" | "id" | "fence">;

/**
 * A `blocked` entry waits for another entry of its group, and a `dead` one is a dead letter. The
 * last three states exist only in a queue with a result TTL.
 */
export type EntryState =
  | "ready" | "blocked" | "delayed" | "active" | "dead" | "completed" | "cancelled" | "expired";

/** A delivery that has not completed its entry. */
export interface FailedAttempt {
  attempt: number;
  outcome: "failed" | "rejected" | "timed_out" | "lost";
  started: string | null;
  finished: string | null;
  worker: string | null;
  error: string | null;
  failure: Failure | null;
}

/** An entry in any state. `started`, `worker` and `progress` describe its last delivery. */
export interface EntryStatus extends ReceivedEntry {
  state: EntryState;
  /** Whether the entry is still active, but was cancelled or has timed out. */
  stopping: boolean;
  /** The number of deliveries whose workers crashed. */
  losses: number;
  /** The time at which the entry became or becomes ready. */
  due: string | null;
  started: string | null;
  finished: string | null;
  worker: string | null;
  progress: string | null;
  /** The result of a completed entry, which is empty if none was set. Otherwise, it is null. */
  result: Content | null;
  /**
   * The last ten unsuccessful deliveries, oldest first. Only `entry` and `wait` return this field
   * and `failure`.
   */
  history?: FailedAttempt[];
  /** The exception of the last unsuccessful delivery, if its worker has reported one. */
  failure?: Failure | null;
}

/**
 * Selects the entries that meet all of the given conditions. A condition that is `undefined` or
 * `null` fails with `bad_argument`, so that a missing value cannot select the whole queue.
 */
export interface EntryFilter {
  states?: readonly EntryState[];
  /** If true, selects only entries that have an error. */
  failed?: boolean;
  group?: string;
  type?: string;
  /** Text in the type, message, key, group, worker, error or its causes, ignoring ASCII case. */
  search?: string;
  /** If true, `entries` lists the highest ids first. It does not affect bulk changes. */
  newestFirst?: boolean | undefined;
}

export interface PurgeOptions extends CallOptions {
  /** If true, also releases the entries' idempotency keys, so that they can be added again. */
  releaseKeys?: boolean | undefined;
}

/** A queue's cluster-wide controls. A limit, timeout or TTL of 0 is off, which is the default. */
export interface QueueControls {
  /** The maximum number of active entries across all workers. */
  maxConcurrency: number;
  /** The maximum number of deliveries in any period of `ratePeriodMs`. */
  rateLimit: number;
  /** The period of the rate limit. Defaults to one second. */
  ratePeriodMs: number;
  /**
   * How long a handler may run before its signal aborts and the attempt fails. Five seconds after
   * its worker has learned of that, the entry is retried even if the handler is still running.
   */
  handlerTimeoutMs: number;
  /** How long finished entries and their results are kept. */
  resultTtlMs: number;
  /**
   * The name of the queue that gets a notice whenever an entry is dead-lettered or expires, or ""
   * for none. Read a notice with `failureNotice`.
   */
  onFailure?: string;
}

/** A node or client session that processes a queue's entries. */
export interface QueueWorkerInfo {
  name: string;
  concurrency: number;
  active: number;
  /** The number of handlers that were cancelled or have timed out, and have not returned. */
  stopping: number;
}

/** The settings that `Queue.configure` replaces. */
export interface QueueConfiguration {
  /** The number of failed attempts after which an entry is dead-lettered. Defaults to 10. */
  attempts: number;
  /** The backoff before the first retry; it doubles each time. Defaults to 10 seconds. */
  backoffMs: number;
  /** The maximum retry backoff. Defaults to one hour, or to `backoffMs` if that is longer. */
  maxBackoffMs: number;
  /** The deduplication window: how long idempotency keys are kept. Defaults to 10 minutes. */
  dedupWindowMs: number;
  /** The maximum number of entries, including dead letters. Defaults to 1,000,000. */
  maxEntries: number;
  /** The maximum total size of the entries, including dead letters. Defaults to 1 GiB. */
  maxBytes: number;
  /**
   * The cluster reports a warning if more than this many entries are waiting. Defaults to 100,000.
   */
  warnLength: number;
  /**
   * The cluster reports a warning if a ready entry waits longer than this duration. Defaults to 1
   * hour.
   */
  warnAgeMs: number;
}

/** The number of a queue's entries in each state. */
export type QueueCounts = Record<"ready" | "blocked" | "delayed" | "active" | "dead", number>;

/** A queue's statistics and controls. */
export interface QueueInfo {
  name: string;
  /** The total number of waiting entries, which are ready, blocked or delayed. */
  length: number;
  bytes: number;
  /** The number of entries that all of the queue's workers together can process at once. */
  places: number;
  /** The age of the oldest entry that is ready for delivery. */
  oldestMs: number;
  donePerS: number;
  totals: {
    added: number;
    done: number;
    failed: number;
    expired: number;
  };
  /** The number of entries that were cancelled since the queue was created. */
  cancelled?: number;
  /** The number of handler timeouts since the queue was created. */
  timedOut?: number;
  warning: string | null;
  /** The number of finished entries that are kept for the result TTL. */
  finished?: number;
  controls?: QueueControls & { paused: boolean };
  workers?: QueueWorkerInfo[];
}

/** The result of `Queue.info`. */
export interface QueueDetails extends QueueInfo, QueueCounts {
  /** The queue's settings. To change only some, pass a modified copy to `Queue.configure`. */
  settings: QueueConfiguration;
}

export interface QueueWorkerOptions extends WorkerOptions {
  /** The maximum number of entries that the worker processes at once. Defaults to 1. */
  concurrency?: number | undefined;
}

export interface QueueContext extends WorkContext {
  /**
   * Sets the entry's progress text, which is truncated to 255 bytes. It returns immediately, and
   * sends the latest text at most four times per second until the handler returns. Errors go to
   * the worker's `onError`.
   */
  readonly progress: (text: string) => void;
  /**
   * Sets the result that is stored if the handler returns and the queue has a result TTL. A result
   * above 64 KiB is discarded: the entry still completes, and its `error` says so.
   */
  readonly setResult: (result: Data) => void;
}

/** Processes one delivery of an entry. The return value is awaited and then ignored. */
export type QueueHandler<Out = unknown> =
  (entry: ReceivedEntry & Out, context: QueueContext) => unknown;
