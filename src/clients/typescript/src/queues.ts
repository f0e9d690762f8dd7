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
  /** An entry with a key that the queue knows is not added again, and gets the first one's id. */
  key?: string;
  /** Entries of one group are done one after the other. */
  group?: string;
  /** 0 to 9, the highest first [4]. */
  priority?: number;
  /** It is due after so long. */
  delayMs?: number;
  /** It is dropped when it was not begun within so long. */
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
  attempt: number;
  /** Larger for each taking; null while it is not taken. */
  fence: string | null;
  error: string | null;
}

export interface QueueSettings {
  attempts: number;
  pauseMs: number;
  longestPauseMs: number;
  keyWindowMs: number;
  mostEntries: number;
  mostBytes: number;
  warnLength: number;
  warnAgeMs: number;
}

export interface QueueInfo {
  name: string;
  /** `due`, `behind` another of their group, and `later`. */
  length: number;
  due: number;
  behind: number;
  later: number;
  taken: number;
  aside: number;
  bytes: number;
  places: number;
  oldestMs: number;
  donePerS: number;
  totals: { added: number; done: number; failed: number; expired: number };
  warning: string | null;
  options: QueueSettings;
}

export interface QueueWorkerOptions extends WorkerOptions {
  /** So many entries are worked on at once [1]. */
  concurrency?: number | undefined;
  /** Alias of `concurrency`. */
  atATime?: number | undefined;
}

export class Queue {
  readonly name: string;
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport, name: string) {
    this.name = name;
    this.#transport = transport;
  }

  /** Gives the entry's id. The entry is durable then. */
  async add(entry: string | NewQueueEntry, options: CallOptions = {}): Promise<number> {
    const [id] = await this.addAll([entry], options);
    if (id === undefined) throw new CoterieError("bad_answer", "the answer has no id");
    return id;
  }

  /** Adds all or none. */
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
   * An entry is done when the handler returns. When it throws, the entry comes again; after
   * `Reject` or the last attempt it is put aside. A throw after the signal counts as no attempt.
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

  info(options: CallOptions = {}): Promise<QueueInfo> {
    return this.#transport.json({ method: "GET", path: "queues", name: this.name }, options);
  }

  /** Sets all settings: those that are not given get their defaults. */
  async configure(
    settings: Partial<QueueSettings>,
    options: CallOptions = {},
  ): Promise<QueueSettings> {
    const body = toJson(settings);
    return this.#transport.json({ method: "PUT", path: "queues", name: this.name, body }, options);
  }

  /** The entries that were put aside. */
  deadLetters(options: CallOptions = {}): AsyncIterableIterator<QueueEntry> {
    return this.#transport.list({ path: "aside", name: this.name }, options);
  }

  /** Alias of `deadLetters`. */
  aside(options: CallOptions = {}): AsyncIterableIterator<QueueEntry> {
    return this.deadLetters(options);
  }

  /** Tries an entry again that was put aside. Gives whether there was one. */
  retry(id: number, options: CallOptions = {}): Promise<boolean> {
    return this.#order("POST", id, options);
  }

  /** Removes an entry that is not taken. Gives whether there was one. */
  remove(id: number, options: CallOptions = {}): Promise<boolean> {
    return this.#order("DELETE", id, options);
  }

  /** Removes the queue with its entries. It must have no workers. */
  async drop(options: CallOptions = {}): Promise<void> {
    await this.#transport.send({ method: "DELETE", path: "queues", name: this.name }, options);
  }

  async #order(method: "POST" | "DELETE", id: number, options: CallOptions): Promise<boolean> {
    const request = { method, path: "aside", name: this.name, query: { id } };
    return (await this.#transport.json<{ count: number }>(request, options)).count > 0;
  }
}
