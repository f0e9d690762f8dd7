// A queue: each entry is done by one worker at a time, until it is done.
import { randomUUID } from "node:crypto";

import { CoterieError } from "./errors.js";
import type { Transport } from "./transport.js";
import type { CallOptions } from "./types.js";
import { toJson } from "./wire.js";
import { Worker, type WorkContext, type WorkerOptions } from "./worker.js";

export interface NewQueueEntry {
  message: string;
  type?: string;
  /**
   * An idempotency key. Within the queue's deduplication window, adding an entry with the same key
   * adds nothing and returns the original id.
   */
  key?: string;
  /** The name of the entry's group. Entries in the same group are processed one at a time. */
  group?: string;
  /** The priority, from 0 to 9. Higher priorities are delivered first. Defaults to 4. */
  priority?: number;
  /** How long to wait before the entry becomes ready for delivery. */
  delayMs?: number;
  /**
   * Sets the entry's time to live, measured from when it is added. The entry is discarded if no
   * worker has started processing it by then.
   */
  expiresMs?: number;
}

export interface QueueEntry {
  id: number;
  queue: string;
  created: string;
  type: string;
  message: string;
  key: string | null;
  group: string | null;
  priority: number;
  /** The attempt number, which starts at 1 and increases after each failure. */
  attempt: number;
  /** A fencing token that increases with each delivery, or null while no worker has the entry. */
  fence: string | null;
  /** The reason for the last failure, if any. */
  error: string | null;
}

export interface QueueSettings {
  /** The number of failed attempts after which an entry is dead-lettered. Defaults to 10. */
  attempts: number;
  /** The backoff before the first retry; it doubles each time. Defaults to 10 seconds. */
  pauseMs: number;
  /** The maximum retry backoff. Defaults to one hour. */
  longestPauseMs: number;
  /** The deduplication window: how long idempotency keys are kept. Defaults to 10 minutes. */
  keyWindowMs: number;
  /** The maximum number of entries, including dead letters. Defaults to 1,000,000. */
  mostEntries: number;
  /** The maximum total size of the entries, including dead letters. Defaults to 1 GiB. */
  mostBytes: number;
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

export interface QueueInfo {
  name: string;
  /**
   * The total number of waiting entries, whether they are ready (`due`), blocked by another entry
   * of their group (`behind`), or delayed (`later`).
   */
  length: number;
  /** The number of entries that are ready for delivery. */
  due: number;
  /** The number of entries that are waiting for another entry with the same `group` to finish. */
  behind: number;
  /** The number of delayed entries. */
  later: number;
  /** The number of entries that workers are processing. */
  taken: number;
  /** The number of dead letters. */
  aside: number;
  bytes: number;
  /** The number of entries that all of the queue's workers together can process at once. */
  places: number;
  /** The age of the oldest entry that is ready for delivery. */
  oldestMs: number;
  donePerS: number;
  totals: { added: number; done: number; failed: number; expired: number };
  warning: string | null;
  options: QueueSettings;
}

export interface QueueWorkerOptions extends WorkerOptions {
  /** The maximum number of entries that the worker processes at once. Defaults to 1. */
  concurrency?: number | undefined;
  /** Alias of `concurrency`. */
  atATime?: number | undefined;
}

/** A durable work queue. Each entry is delivered at least once, to one worker at a time. */
export class Queue {
  readonly name: string;
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport, name: string) {
    this.name = name;
    this.#transport = transport;
  }

  /**
   * Adds an entry and returns its id once it is durable. Throws a `CoterieError` with the code
   * `limit` if the queue is full.
   */
  async add(entry: string | NewQueueEntry, options: CallOptions = {}): Promise<number> {
    const [id] = await this.addAll([entry], options);
    if (id === undefined) throw new CoterieError("bad_answer", "the response has no entry id");
    return id;
  }

  /**
   * Adds the entries atomically and returns their ids. Throws a `CoterieError` with the code
   * `limit` if the entries would exceed the queue's size limits.
   */
  async addAll(all: (string | NewQueueEntry)[], options: CallOptions = {}): Promise<number[]> {
    const entries = all.map((one) => (typeof one === "string" ? { message: one } : one));
    const { ids } = await this.#transport.json<{ ids: number[] }>({
      method: "POST",
      path: "queues",
      name: this.name,
      query: { batch: true },
      headers: { "Idempotency-Key": randomUUID() },
      body: toJson({ entries }),
    }, options);
    return ids;
  }

  /**
   * Starts a worker that calls `handler` for each entry, and resolves once it is registered.
   *
   * If the handler returns, the entry is complete. If it throws, the entry is retried after a
   * backoff, and dead-lettered after its last attempt. Throw `Reject` to dead-letter it
   * immediately. Once the handler's `signal` is aborted, errors other than `Reject` requeue the
   * entry without counting a failed attempt.
   */
  work(
    handler: (entry: QueueEntry, context: WorkContext) => unknown,
    options: QueueWorkerOptions = {},
  ): Promise<Worker> {
    const atATime = options.concurrency ?? options.atATime;
    return Worker.start<{ entry: QueueEntry }>(this.#transport, options, {
      request: { path: "work/queues", name: this.name, query: { atATime } },
      async perform({ entry }, { signal }) {
        await handler(entry, { signal });
      },
    });
  }

  /**
   * Returns the queue's statistics and settings. Throws a `CoterieError` with the code `not_found`
   * if it does not exist.
   */
  info(options: CallOptions = {}): Promise<QueueInfo> {
    return this.#transport.json({ method: "GET", path: "queues", name: this.name }, options);
  }

  /**
   * Replaces the queue's settings cluster-wide and returns them. Omitted settings are reset to
   * their defaults.
   */
  async configure(
    settings: Partial<QueueSettings>,
    options: CallOptions = {},
  ): Promise<QueueSettings> {
    const body = toJson(settings);
    return this.#transport.json({ method: "PUT", path: "queues", name: this.name, body }, options);
  }

  /**
   * Iterates over the queue's dead letters: entries that a worker rejected or that failed too many
   * times.
   */
  deadLetters(options: CallOptions = {}): AsyncIterableIterator<QueueEntry> {
    return this.#transport.list({ path: "aside", name: this.name }, options);
  }

  /** Alias of `deadLetters`. */
  aside(options: CallOptions = {}): AsyncIterableIterator<QueueEntry> {
    return this.deadLetters(options);
  }

  /**
   * Moves a dead letter back into the queue and resets its attempt count. Returns false if there is
   * no dead letter with this id.
   */
  retry(id: number, options: CallOptions = {}): Promise<boolean> {
    return this.#order("POST", id, options);
  }

  /**
   * Removes a waiting or dead-lettered entry, and returns whether it existed. Throws a
   * `CoterieError` with the code `held` if a worker is processing the entry.
   */
  remove(id: number, options: CallOptions = {}): Promise<boolean> {
    return this.#order("DELETE", id, options);
  }

  /** Deletes the queue and all its entries. Fails if the queue still has workers. */
  async drop(options: CallOptions = {}): Promise<void> {
    await this.#transport.send({ method: "DELETE", path: "queues", name: this.name }, options);
  }

  async #order(method: "POST" | "DELETE", id: number, options: CallOptions): Promise<boolean> {
    const request = { method, path: "aside", name: this.name, query: { id } };
    return (await this.#transport.json<{ count: number }>(request, options)).count > 0;
  }
}
