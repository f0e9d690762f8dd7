// A queue: each entry is done by one worker at a time, until it is done.
import { randomUUID } from "node:crypto";

import { encodeValue, type Codec, type Decoded } from "../common/codec.js";
import { inCurrentContext } from "../common/context.js";
import { CoterieError, indeterminate, isOutage, unless } from "../common/errors.js";
import { checkName } from "../common/names.js";
import { CALL, checkInteger, numberOf, rejectUnknown, WORKER } from "../common/options.js";
import type { CallOptions, Data } from "../common/types.js";
import { now } from "../common/waiting.js";
import { toJson, type Request } from "../common/wire.js";
import { preferQuorum } from "../transport/quorum.js";
import type { Transport } from "../transport/transport.js";
import type { Sessions } from "../session/sessions.js";
import type { Chain } from "./middleware.js";
import { addRequest, type QueueAdds } from "./queue-adds.js";
import {
  decodeEntry, decodeInfo, decodeSettings, decodeStatus, encodeEntry, encodeFilter, encodeSettings,
  entryOf, validTraceparent, valueOf, type EncodedStatus, type NodeEntry,
} from "./queue-codec.js";
import { adaptHandler, decoding, sourceOf } from "./queue-handler.js";
import type {
  AddAllOptions, AddedEntry, AddOptions, EntryFilter, EntryState, EntryStatus, NewQueueEntry,
  PurgeOptions, QueueConfiguration, QueueControls, QueueDetails, QueueHandler,
  QueueWorkerOptions, ReceivedEntry,
} from "./queue-types.js";
import { sessionConnector } from "./session-worker.js";
import type { Trade } from "./shift.js";
import { reporterOf, Worker } from "./worker.js";

const ENTRY_FIELDS = [
  "type", "idempotencyKey", "group", "priority", "delayMs", "notBefore", "expiresMs",
  "handlerTimeoutMs", "traceparent", "attempts",
] as const;
const ADD = [...CALL, ...ENTRY_FIELDS];
const CONTROLS = [
  "maxConcurrency", "rateLimit", "ratePeriodMs", "handlerTimeoutMs", "resultTtlMs", "onFailure",
];
const ENTRY = { method: "GET", path: "entry", returns: ["state"] } as const;
const COUNTED = { returns: ["count"] };
const FINAL_STATES: EntryState[] = ["dead", "completed", "cancelled", "expired"];

/** The longest single poll of `wait`, which bounds the time that a frozen node can cost. */
const POLL_MS = 5_000;
/** How long after the deadline of `wait` a node may respond to the last poll, or the only one. */
const [LAST_POLL_MS, ONLY_POLL_MS] = [250, 2_000];

interface Counted {
  count: number;
}

/** Refuses BullMQ's `add(name, data, options)`, whose data would be lost. */
function checkAdd(options: unknown, third: unknown): void {
  // `messages.map(queue.add, queue)` passes an index and the array.
  if (typeof options === "number" && Array.isArray(third)) return;
  rejectUnknown("queue.add", options, ADD);
  if (third === undefined) return;
  throw new CoterieError("bad_argument",
    "queue.add has no third argument: to pass data, call queue(name, 'json').add(data, options)");
}

/** Returns the entry with the fields that only the options specify. */
function mergedEntry(own: NewQueueEntry<Data>, options: AddOptions): NewQueueEntry<Data> {
  const fields = ENTRY_FIELDS.map((field) => [field, own[field] ?? options[field]] as const)
    .filter(([, value]) => value !== undefined);
  return fields.length > 0 ? entryOf({ ...own, ...Object.fromEntries(fields) }) : own;
}

/**
 * A queue with a codec. You add values, and pass an entry's other fields as options. A received
 * entry has its decoded message as `value`.
 *
 * A worker dead-letters an entry that it cannot decode, without calling the handler. The calls that
 * inspect entries still return it, and reading its `value` throws `bad_answer`.
 */
export type TypedQueue<T> = Queue<T, Decoded<T>>;

/**
 * A durable work queue. Each entry is delivered at least once, to one worker at a time. `In` is
 * what you add, and `Out` is what a codec adds to each received entry.
 */
export class Queue<In = Data | NewQueueEntry<Data>, Out = unknown> {
  readonly name: string;
  readonly #adds: QueueAdds;
  readonly #chain: Chain;
  readonly #codec: Codec<unknown> | undefined;
  readonly #sessions: Sessions;
  readonly #transport: Transport;

  /** @internal */
  constructor(
    sessions: Sessions,
    adds: QueueAdds,
    chain: Chain,
    name: string,
    codec: Codec<unknown> | undefined,
  ) {
    this.name = name;
    this.#adds = adds;
    this.#chain = chain;
    this.#codec = codec;
    this.#sessions = sessions;
    this.#transport = sessions.transport;
  }

  /**
   * Adds an entry and returns its id once it is durable. Throws a `CoterieError` with the code
   * `limit` if the queue is full.
   *
   * With a session, concurrent calls share requests, but each succeeds or fails by itself. Unless
   * the queue is full, they take effect in call order, together with those of `addAll`.
   */
  async add(entry: In, options: AddOptions = {}): Promise<number> {
    // eslint-disable-next-line prefer-rest-params -- A rest parameter would change the type.
    checkAdd(options, arguments[2]);
    const merged = mergedEntry(this.#entryOf(entry), options);
    if (!this.#chain.interceptsAdds) return this.#adds.add(this.name, encodeEntry(merged), options);
    const send = ([changed = merged]: NewQueueEntry<Data>[]): Promise<number> =>
      this.#adds.add(this.name, encodeEntry(entryOf(changed)), options);
    return this.#chain.add([[this.name, merged]], send, (id) => [id]);
  }

  /**
   * Adds an entry that has an `idempotencyKey`, as `add` does, and also returns whether that key
   * was in use. The call is not ordered with concurrent adds.
   */
  async addIfAbsent(entry: In, options: AddOptions = {}): Promise<AddedEntry> {
    rejectUnknown("queue.addIfAbsent", options, ADD);
    const merged = mergedEntry(this.#entryOf(entry), options);
    if (!merged.idempotencyKey) {
      throw new CoterieError("bad_argument", "addIfAbsent needs an idempotencyKey");
    }
    const send = ([changed = merged]: NewQueueEntry<Data>[]): Promise<AddedEntry> =>
      this.#adds.addIfAbsent(this.name, encodeEntry(entryOf(changed)), options);
    return this.#chain.add([[this.name, merged]], send, ({ id }) => [id]);
  }

  /**
   * Adds the entries atomically and returns their ids. Throws a `CoterieError` with the code
   * `limit` if the entries would exceed the queue's size limits.
   */
  async addAll(all: In[], options: AddAllOptions = {}): Promise<number[]> {
    rejectUnknown("queue.addAll", options, [...CALL, "idempotencyKey", "traceparent"]);
    if (all.length === 0) return [];
    const givenKey = options.idempotencyKey;
    const key = givenKey || randomUUID();
    const traceparent = validTraceparent(options.traceparent);
    const given = all.map((entry) => this.#entryOf(entry));
    const send = async (entries: typeof given): Promise<number[]> => {
      const encoded = entries.map(entryOf).map(encodeEntry);
      const terms = { key, isGenerated: !givenKey, traceparent };
      const request = addRequest(this.name, encoded, terms);
      return this.#adds.send(this.name, { request, key }, options);
    };
    if (!this.#chain.interceptsAdds) return send(given);
    const traced = given.map((entry) =>
      [this.name, { ...entry, traceparent: entry.traceparent ?? traceparent }] as const);
    return this.#chain.add(traced, send, (ids) => ids);
  }

  /**
   * Starts a worker that calls `handler` for each entry, and resolves once it is registered.
   *
   * If the handler returns, the entry is complete. If it throws, the entry is retried after a
   * backoff, and dead-lettered after its last attempt. Throw `Reject` to dead-letter it
   * immediately, or `Postpone` to delay it without using an attempt. Once the handler's `signal` is
   * aborted, other errors requeue the entry without counting a failed attempt. So does the error
   * with which a drain of this client refuses a lock. If the entry was cancelled, has timed out or
   * was completed by a transaction, the handler's outcome is ignored.
   */
  async work(handler: QueueHandler<Out>, options: QueueWorkerOptions = {}): Promise<Worker> {
    rejectUnknown("queue.work", options, [...WORKER, "concurrency"]);
    const concurrency = numberOf(options.concurrency);
    checkInteger("concurrency", concurrency, 1);
    const { name } = this;
    const given = handler as QueueHandler;
    // Middleware sees the encoded message in both directions, so it may transform it.
    const inner = this.#codec ? decoding(this.#codec, given) : given;
    const handle = inCurrentContext(this.#chain.around(inner));
    const trade: Trade<{ entry: NodeEntry }> = {
      request: { path: "work/queues", name, query: { atATime: concurrency } },
      isReplicated: true,
      perform: adaptHandler(this.#transport, handle, reporterOf(options)),
      sourceOf,
    };
    const connect = sessionConnector(this.#sessions, { kind: "queues", name, trade });
    return Worker.start(this.#transport, options, connect, concurrency ?? 1);
  }

  /**
   * Returns the queue's statistics and settings. Throws a `CoterieError` with the code `not_found`
   * if it does not exist.
   */
  async info(options: CallOptions = {}): Promise<QueueDetails> {
    rejectUnknown("queue.info", options, CALL);
    const request = { method: "GET", path: "queues", name: this.name, returns: ["due"] } as const;
    return decodeInfo(await this.#transport.json(request, options));
  }

  /**
   * Replaces the queue's settings cluster-wide and returns them. Omitted settings are reset to
   * their defaults. Rate limits, timeouts and the other controls do not change: use `setControls`
   * for those. If `lazyConnect` defers the call, the result has only the settings that you passed.
   */
  async configure(
    settings: Partial<QueueConfiguration>,
    options: CallOptions = {},
  ): Promise<QueueConfiguration> {
    rejectUnknown("queue.configure", options, CALL);
    const sent = encodeSettings(settings);
    const request = { method: "PUT", path: "queues", name: this.name, body: toJson(sent) } as const;
    const answer = await this.#sessions.startup
      .declare({ ...request, returns: ["attempts"] }, options);
    return decodeSettings(answer ? answer.json : sent);
  }

  /** Stops deliveries cluster-wide. Running handlers continue, and entries can still be added. */
  pause(options: CallOptions = {}): Promise<void> {
    return this.#control("queue.pause", { paused: true }, options);
  }

  /** Resumes deliveries after `pause`. */
  resume(options: CallOptions = {}): Promise<void> {
    return this.#control("queue.resume", { paused: false }, options);
  }

  /** Changes the given controls cluster-wide. Omitted controls keep their values. */
  async setControls(controls: Partial<QueueControls>, options: CallOptions = {}): Promise<void> {
    rejectUnknown("queue.setControls", controls, CONTROLS);
    const request = this.#controlRequest("queue.setControls", controls, options);
    await this.#sessions.startup.declare(request, options);
  }

  /**
   * Iterates in id order over the entries that match. They are fetched in pages, so they are not a
   * consistent snapshot, and `timeoutMs` applies to each page.
   */
  async *entries(
    filter: EntryFilter = {},
    options: CallOptions = {},
  ): AsyncIterableIterator<EntryStatus & Out> {
    rejectUnknown("queue.entries", options, CALL);
    const query = { ...encodeFilter(filter, "all"), newestFirst: filter.newestFirst };
    const request = { path: "entries", name: this.name, query };
    const all = this.#transport.list<EncodedStatus>(request, options);
    for await (const status of all) yield this.#withValue(decodeStatus(status));
  }

  /**
   * Returns an entry's status, or `undefined` if there is no such entry. A finished entry is kept
   * only for the queue's result TTL.
   */
  async entry(id: number, options: CallOptions = {}): Promise<(EntryStatus & Out) | undefined> {
    rejectUnknown("queue.entry", options, CALL);
    const request = { ...ENTRY, name: this.name, query: { id } };
    const status = await unless("not_found", this.#transport.read<EncodedStatus>(request, options));
    return status && this.#withValue(decodeStatus(status));
  }

  /**
   * Waits until an entry is completed, dead, cancelled or expired, and returns its status. Throws a
   * `CoterieError` with the code `timeout` after `timeoutMs`, which may be 0 or `Infinity` and
   * defaults to the client's. The code is `not_found` if there is no such entry, `bad_argument`
   * without a result TTL, and `limit` if the entry has completed, but its result exceeded 64 KiB.
   */
  async wait(id: number, options: CallOptions = {}): Promise<EntryStatus & Out> {
    rejectUnknown("queue.wait", options, CALL);
    const timeoutMs = options.timeoutMs === 0 ? 0 : this.#transport.timeoutOf(options);
    const deadline = now() + timeoutMs;
    const marginMs = timeoutMs === 0 ? ONLY_POLL_MS : LAST_POLL_MS;
    let cause: unknown;
    do {
      try {
        const status = await this.#poll(id, deadline, marginMs, options.signal);
        if (FINAL_STATES.includes(status.state)) return this.#withValue(decodeStatus(status));
      } catch (error) {
        options.signal?.throwIfAborted();
        if (!isOutage(error)) throw error;
        cause = error;
      }
    } while (now() < deadline);
    const message = `timed out after ${timeoutMs} ms waiting for entry ${id} of '${this.name}'`;
    throw new CoterieError("timeout", message, { repeat: "safe", cause });
  }

  /** Makes a delayed or dead-lettered entry ready. Returns false if there is no such entry. */
  async retryNow(id: number, options: CallOptions = {}): Promise<boolean> {
    return (await this.#change("queue.retryNow", { action: "retry", id }, options)) > 0;
  }

  /**
   * Cancels a waiting or active entry. Returns false if there is no such entry. An active entry's
   * handler is asked to stop, and its group stays blocked until it returns or its session ends.
   */
  async cancel(id: number, options: CallOptions = {}): Promise<boolean> {
    return (await this.#change("queue.cancel", { action: "cancel", id }, options)) > 0;
  }

  /**
   * Retries the dead letters that match, and returns their number. Set `states` to include delayed
   * entries. Each page is one commit with its own `timeoutMs`, and an error does not undo it.
   */
  async retryAll(filter: EntryFilter = {}, options: CallOptions = {}): Promise<number> {
    const query = { ...encodeFilter(filter, "dead"), action: "retry" };
    return this.#change("queue.retryAll", query, options);
  }

  /**
   * Cancels the waiting and active entries that match, and returns their number. It works in pages,
   * like `retryAll`.
   */
  async cancelAll(filter: EntryFilter = {}, options: CallOptions = {}): Promise<number> {
    const query = { ...encodeFilter(filter, "all"), action: "cancel" };
    return this.#change("queue.cancelAll", query, options);
  }

  /**
   * Deletes the entries that match (by default, all entries), and returns their number. Active
   * entries are cancelled instead. It works in pages, like `retryAll`.
   */
  async purge(filter: EntryFilter = {}, options: PurgeOptions = {}): Promise<number> {
    rejectUnknown("queue.purge", options, [...CALL, "releaseKeys"]);
    const { releaseKeys, ...call } = options;
    const query = { ...encodeFilter(filter, "all"), action: "purge", releaseKeys };
    return this.#change("queue.purge", query, call);
  }

  /** Releases an idempotency key, so that it can add an entry again. Returns whether it existed. */
  async releaseKey(key: string, options: CallOptions = {}): Promise<boolean> {
    checkName("an idempotency key", key);
    rejectUnknown("queue.releaseKey", options, CALL);
    const request = { path: "queue-keys", name: this.name, query: { key }, ...COUNTED };
    const { count } = await this.#sessions.json<Counted>({ ...request, method: "DELETE" }, options);
    return count > 0;
  }

  /**
   * Iterates over the queue's dead letters: entries that a worker rejected or that failed too many
   * times.
   */
  async *deadLetters(options: CallOptions = {}): AsyncIterableIterator<ReceivedEntry & Out> {
    rejectUnknown("queue.deadLetters", options, CALL);
    const all = this.#transport.list<NodeEntry>({ path: "aside", name: this.name }, options);
    for await (const entry of all) yield this.#withValue(decodeEntry(entry));
  }

  /**
   * Moves a dead letter back into the queue and resets its attempt count. Returns false if there is
   * no dead letter with this id.
   */
  async retry(id: number, options: CallOptions = {}): Promise<boolean> {
    rejectUnknown("queue.retry", options, CALL);
    return this.#order("POST", id, options);
  }

  /**
   * Removes a waiting or dead-lettered entry, and returns whether it existed. Throws a
   * `CoterieError` with the code `held` if a worker is processing the entry.
   */
  async remove(id: number, options: CallOptions = {}): Promise<boolean> {
    rejectUnknown("queue.remove", options, CALL);
    return this.#order("DELETE", id, options);
  }

  /** Deletes the queue and its entries. Fails if it has workers, or is a queue's `onFailure`. */
  async drop(options: CallOptions = {}): Promise<void> {
    rejectUnknown("queue.drop", options, CALL);
    await this.#sessions.write({ method: "DELETE", path: "queues", name: this.name }, options);
  }

  #entryOf(entry: In): NewQueueEntry<Data> {
    return entryOf(this.#codec ? encodeValue(this.#codec, entry) : entry as NewQueueEntry<Data>);
  }

  /** Decodes on access, so that one invalid dead letter does not hide the others. */
  #withValue<E extends ReceivedEntry>(entry: E): E & Out {
    const codec = this.#codec;
    if (codec) Object.defineProperty(entry, "value", { get: () => valueOf(codec, entry) });
    return entry as E & Out;
  }

  async #control(call: string, controls: object, options: CallOptions): Promise<void> {
    await this.#sessions.write(this.#controlRequest(call, controls, options), options);
  }

  #controlRequest(call: string, controls: object, options: CallOptions): Request {
    rejectUnknown(call, options, CALL);
    return { method: "PATCH", path: "queues", name: this.name, body: toJson(controls) };
  }

  /** Returns an entry's status once it is final, or after one long poll. */
  async #poll(id: number, deadline: number, marginMs: number, signal?: AbortSignal):
    Promise<EncodedStatus> {
    const leftMs = (): number => Math.max(deadline - now(), 0);
    const course = { signal, timeoutMs: leftMs() + marginMs };
    const read = { ...ENTRY, name: this.name };
    const { result } = await preferQuorum(this.#transport, read, course, (request, turn) => {
      const waitMs = Math.min(leftMs(), POLL_MS, turn.leftMs / 2);
      return turn.endpoint.call({ ...request, query: { id, waitMs }, waitMs }, turn);
    });
    return result.json as EncodedStatus;
  }

  /** Applies an action to every page of the selection, and returns the number of changes. */
  async #change(call: string, query: Request["query"], options: CallOptions): Promise<number> {
    rejectUnknown(call, options, CALL);
    const request = { method: "POST", path: "entries", name: this.name } as const;
    let count = 0;
    try {
      for (let after: string | null | undefined; after !== null; ) {
        const next = { ...request, ...COUNTED, query: { ...query, after } };
        const page: Counted & { next: string | null } = await this.#transport.json(next, options);
        count += page.count;
        after = page.next;
      }
    } catch (error) {
      if (count === 0 || !(error instanceof CoterieError)) throw error;
      throw indeterminate(`${count} entries were changed before an error: ${error.message}`, error);
    }
    return count;
  }

  async #order(method: "POST" | "DELETE", id: number, options: CallOptions): Promise<boolean> {
    const request = { method, path: "aside", name: this.name, query: { id }, ...COUNTED };
    return (await this.#transport.json<Counted>(request, options)).count > 0;
  }
}
