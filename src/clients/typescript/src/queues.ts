// A queue: each entry is done by one worker at a time, until it is done.
import { randomUUID } from "node:crypto";

import { CoterieError, namingKey } from "./errors.js";
import { CALL, checkInteger, numberOf, warnUnknown, WORKER } from "./options.js";
import { sessionConnector } from "./session-worker.js";
import type { Sessions } from "./sessions.js";
import type { Trade } from "./shift.js";
import type { Transport } from "./transport.js";
import type { CallOptions } from "./types.js";
import { headerOf, toJson } from "./wire.js";
import { Worker, type WorkContext, type WorkerOptions } from "./worker.js";

export interface NewQueueEntry {
  message: string;
  type?: string;
  /**
   * An idempotency key. Within the queue's deduplication window, adding an entry with the same key
   * adds nothing and returns the original id. An empty key is the same as no key.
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

/** The options of `Queue.add`. Fields that the entry itself specifies take precedence. */
export interface AddOptions extends CallOptions, Omit<NewQueueEntry, "message"> {}

export interface AddAllOptions extends CallOptions {
  /**
   * An idempotency key for the batch. Each entry without a key of its own gets this key, followed
   * by a slash and its index. If it is empty or omitted, the client generates a key.
   */
  key?: string | undefined;
}

const ENTRY_FIELDS = ["type", "key", "group", "priority", "delayMs", "expiresMs"] as const;

function entryOf(entry: string | NewQueueEntry): NewQueueEntry {
  if (typeof entry === "string") return { message: entry };
  // An empty key would replace the key of the request, so a retry would add the entry again.
  return entry.key === "" ? { ...entry, key: undefined } : entry;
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
  readonly #sessions: Sessions;
  readonly #transport: Transport;

  /** @internal */
  constructor(sessions: Sessions, name: string) {
    this.name = name;
    this.#sessions = sessions;
    this.#transport = sessions.transport;
  }

  /**
   * Adds an entry and returns its id once it is durable. Throws a `CoterieError` with the code
   * `limit` if the queue is full.
   */
  async add(entry: string | NewQueueEntry, options: AddOptions = {}): Promise<number> {
    warnUnknown("queue.add", options, [...CALL, ...ENTRY_FIELDS]);
    const own = entryOf(entry);
    const fields = ENTRY_FIELDS.map((field) => [field, own[field] ?? options[field]] as const);
    const merged = entryOf({ ...own, ...Object.fromEntries(fields) });
    const key = randomUUID();
    const [id] = await namingKey(merged.key ?? `${key}/0`, this.#add([merged], key, true, options));
    if (id === undefined) throw new CoterieError("bad_answer", "the response has no entry id");
    return id;
  }

  /**
   * Adds the entries atomically and returns their ids. Throws a `CoterieError` with the code
   * `limit` if the entries would exceed the queue's size limits.
   */
  async addAll(all: (string | NewQueueEntry)[], options: AddAllOptions = {}): Promise<number[]> {
    warnUnknown("queue.addAll", options, [...CALL, "key"]);
    const key = options.key || randomUUID();
    return namingKey(key, this.#add(all.map(entryOf), key, !options.key, options));
  }

  /**
   * Starts a worker that calls `handler` for each entry, and resolves once it is registered.
   *
   * If the handler returns, the entry is complete. If it throws, the entry is retried after a
   * backoff, and dead-lettered after its last attempt. Throw `Reject` to dead-letter it
   * immediately. Once the handler's `signal` is aborted, errors other than `Reject` requeue the
   * entry without counting a failed attempt.
   */
  async work(
    handler: (entry: QueueEntry, context: WorkContext) => unknown,
    options: QueueWorkerOptions = {},
  ): Promise<Worker> {
    warnUnknown("queue.work", options, [...WORKER, "concurrency", "atATime"]);
    const atATime = numberOf(options.concurrency ?? options.atATime);
    checkInteger("concurrency", atATime, 1);
    const { name } = this;
    const trade: Trade<{ entry: QueueEntry }> = {
      request: { path: "work/queues", name, query: { atATime } },
      async perform({ entry }, { signal }) {
        await handler(entry, { signal });
      },
    };
    const subscription = { kind: "queues", name, concurrency: atATime ?? 1, trade } as const;
    return Worker.start(this.#transport, options, sessionConnector(this.#sessions, subscription));
  }

  /**
   * Returns the queue's statistics and settings. Throws a `CoterieError` with the code `not_found`
   * if it does not exist.
   */
  info(options: CallOptions = {}): Promise<QueueInfo> {
    warnUnknown("queue.info", options, CALL);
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
    warnUnknown("queue.configure", options, CALL);
    const body = toJson(settings);
    return this.#sessions.json({ method: "PUT", path: "queues", name: this.name, body }, options);
  }

  /**
   * Iterates over the queue's dead letters: entries that a worker rejected or that failed too many
   * times.
   */
  deadLetters(options: CallOptions = {}): AsyncIterableIterator<QueueEntry> {
    warnUnknown("queue.deadLetters", options, CALL);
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
    warnUnknown("queue.retry", options, CALL);
    return this.#order("POST", id, options);
  }

  /**
   * Removes a waiting or dead-lettered entry, and returns whether it existed. Throws a
   * `CoterieError` with the code `held` if a worker is processing the entry.
   */
  remove(id: number, options: CallOptions = {}): Promise<boolean> {
    warnUnknown("queue.remove", options, CALL);
    return this.#order("DELETE", id, options);
  }

  /** Deletes the queue and all its entries. Fails if the queue still has workers. */
  async drop(options: CallOptions = {}): Promise<void> {
    warnUnknown("queue.drop", options, CALL);
    await this.#sessions.write({ method: "DELETE", path: "queues", name: this.name }, options);
  }

  async #add(
    entries: NewQueueEntry[],
    key: string,
    isGenerated: boolean,
    options: CallOptions,
  ): Promise<number[]> {
    const { ids } = await this.#sessions.json<{ ids: number[] }>({
      method: "POST",
      path: "queues",
      name: this.name,
      query: { batch: true },
      headers: { "Idempotency-Key": headerOf(key) },
      hasAutomaticKey: isGenerated && entries.every((entry) => !entry.key),
      body: toJson({ entries }),
    }, options);
    return ids;
  }

  async #order(method: "POST" | "DELETE", id: number, options: CallOptions): Promise<boolean> {
    const request = { method, path: "aside", name: this.name, query: { id } };
    return (await this.#transport.json<{ count: number }>(request, options)).count > 0;
  }
}
