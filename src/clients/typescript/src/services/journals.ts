// A journal: entries in one order, which every reader gets.
import { randomUUID } from "node:crypto";

import type { Codec, Decoded } from "../common/codec.js";
import { inCurrentContext } from "../common/context.js";
import { CoterieError, isOutage, messageOf, namingKey } from "../common/errors.js";
import { checkName } from "../common/names.js";
import {
  CALL, checkInteger, FEED, GUARDED, numberOf, rejectUnknown, WORKER,
} from "../common/options.js";
import { Retry } from "../common/outcomes.js";
import type { CallOptions, FeedOptions } from "../common/types.js";
import { now, type CallLimits } from "../common/waiting.js";
import { Watermarks } from "../common/watermarks.js";
import { guardQuery, headerOf, toJson, type Request } from "../common/wire.js";
import { BRIEF_STATUS } from "../transport/addresses.js";
import { Feed, type Cut } from "../transport/feed.js";
import type { Sessions } from "../session/sessions.js";
import {
  Cursor, cursorQuery, CursorWorker, pageAfter, positions, visibleIds, type BatchTrade,
} from "./cursor.js";
import { IndexFeed, type Index, type IndexFeedOptions } from "./index-feed.js";
import { decodeEntry, encodeEntry } from "./journal-codec.js";
import type {
  AppendOptions, BatchContext, ConsumerInfo, Gap, JournalEntry, JournalEvent, JournalPage,
  NewJournalEntry, Position, ProcessOptions,
} from "./journal-types.js";
import { NamedService } from "./named-service.js";
import { streamConnector, Worker } from "./worker.js";

/** How long `peek` and `count` first wait for a quorum, before they ask whether there is one. */
const QUORUM_WAIT_MS = 2_000;

type JournalLine =
  | { type: "entry"; after: number; entry: JournalEntry }
  | { type: "beat"; after?: number }
  | ({ type: "gap" } & Gap);

/** The last id of a reported gap that the cursor may not have passed yet, by "JOURNAL/CONSUMER". */
const reportedGaps = new Watermarks();

/** Stops the reader with the error. Its work stays unprocessed, and is not reported as failed. */
function stopWith(reader: Worker | IndexFeed, error: unknown): never {
  reader.fail(error as Error);
  throw new Retry(messageOf(error));
}

/**
 * A journal with a codec, which must produce text. You append values, and a received entry has its
 * decoded message as `value`.
 *
 * No entry is skipped. One that cannot be decoded fails a read with `bad_answer`, and stops a feed
 * or a worker with that error, before its batch. To get past such entries, make `decode` return a
 * placeholder for them.
 */
export type TypedJournal<T> = Journal<T, Decoded<T>>;

/**
 * A durable, append-only log. Every reader receives every entry in the same order. `In` is what you
 * append, and `Out` is what a codec adds to each received entry.
 */
export class Journal<In = string | NewJournalEntry, Out = unknown> extends NamedService {
  readonly #codec: Codec<unknown> | undefined;

  /** @internal */
  constructor(sessions: Sessions, name: string, codec?: Codec<unknown>) {
    super(sessions, name);
    this.#codec = codec;
  }

  /** Appends an entry and resolves to its id once it is durable. */
  async append(entry: In, options: AppendOptions = {}): Promise<number> {
    const [id] = await this.appendAll([entry], options);
    if (id === undefined) throw new CoterieError("bad_answer", "the response has no entry id");
    return id;
  }

  /** Appends the entries atomically and resolves to their ids once they are durable. */
  async appendAll(all: In[], options: AppendOptions = {}): Promise<number[]> {
    rejectUnknown("journal.append", options, [...GUARDED, "type", "idempotencyKey"]);
    if (all.length === 0) return [];
    const entries = all.map((one) => encodeEntry(this.#codec, one, options.type));
    const key = options.idempotencyKey ?? randomUUID();
    const { ids } = await namingKey(key, this.sessions.json<{ ids: number[] }>({
      method: "POST",
      path: "journal-batches",
      name: this.name,
      query: guardQuery(options.guard),
      headers: { "Idempotency-Key": headerOf(key) },
      hasAutomaticKey: key !== options.idempotencyKey,
      body: toJson({ entries }),
      returns: ["ids"],
    }, options));
    return ids;
  }

  /** Returns a page of up to `limit` (default: 100) entries with ids greater than `after`. */
  async read(options: CallOptions & Position & { limit?: number } = {}): Promise<JournalPage<Out>> {
    rejectUnknown("journal.read", options, [...CALL, "after", "limit"]);
    const { after, limit } = options;
    const page = await pageAfter(this.transport, this.name, { after, limit }, options);
    return { ...page, items: page.items.map(this.#decode) };
  }

  /**
   * Waits until `read` returns every entry that anyone has appended before this call. Returns
   * false if `timeoutMs` passes without a quorum. The guarantee survives a failover, for the
   * 10,000 journals that the client has used most recently.
   */
  async waitVisible(options: CallOptions = {}): Promise<boolean> {
    rejectUnknown("journal.waitVisible", options, CALL);
    try {
      // The read of a cursor is linearizable, so the node must catch up first.
      const request = { path: "cursors", name: this.name, returns: ["count"] };
      const { last } = await this.transport.read<{ last: number }>(request, options);
      visibleIds.raise(this.transport, this.name, last);
      return true;
    } catch (error) {
      options.signal?.throwIfAborted();
      if (isOutage(error)) return false;
      throw error;
    }
  }

  /**
   * Returns a feed that yields each entry once, in order. A `gap` event reports entries that were
   * deleted before they could be read.
   */
  follow(options: FeedOptions & Position = {}): Feed<JournalEvent<Out>> {
    rejectUnknown("journal.follow", options, [...FEED, "after"]);
    let { after } = options;
    const decode = this.#decode;
    return Feed.open(this.transport, options, {
      isReplicated: true,
      request: () => ({ path: "journals", name: this.name, query: { watch: true, after } }),
      *hear(line: JournalLine | Cut): Iterable<JournalEvent<Out>> {
        if (line.type === "entry" || line.type === "beat") after = line.after ?? after;
        if (line.type === "entry") yield { type: "entry", entry: decode(line.entry) };
        if (line.type === "gap") yield { type: "gap", first: line.first, last: line.last };
      },
    });
  }

  /**
   * Starts a worker that passes batches of entries to `handler`. When the handler returns, the read
   * position is saved under the consumer's name. If the handler throws, the batch is redelivered.
   *
   * A named instance has its own replicated position, and processes every entry through any node.
   * Other clients share a position on the first node in their address list, and do not fail over.
   * If such a client has a TCP address, this throws `bad_argument`, unless sessions are turned off.
   */
  async process(
    consumer: string,
    handler: (entries: (JournalEntry & Out)[], context: BatchContext) => unknown,
    options: ProcessOptions = {},
  ): Promise<Worker> {
    checkName("a consumer's name", consumer);
    rejectUnknown("journal.process", options, [...WORKER, "limit", "onGap"]);
    const limit = numberOf(options.limit);
    checkInteger("limit", limit, 1, 10_000);
    const { transport, sessions: { identity } } = this;
    const isRemote = transport.endpoints.some((endpoint) => endpoint.isTcp);
    if (isRemote && identity.usesSessions && !identity.fields.named) {
      throw new CoterieError("bad_argument",
        `cannot process journal '${this.name}' over TCP without an instance name: set ` +
        "COTERIE_INSTANCE or the option instance, and give the same name to clients that should " +
        "share the entries");
    }
    const query = { consumer, limit, client: identity.clientId };
    const headers = { "Coterie-Gaps": "acknowledge" };
    const { handleGap, forgetGap } = this.#gapHandling(consumer, options.onGap);
    const consume = inCurrentContext((entries: JournalEntry[], context: BatchContext) =>
      handler(this.#decodeFor(worker, entries), context));
    const trade: BatchTrade = {
      request: { path: "work/journals", name: this.name, query, headers },
      stays: true,
      sourceOf: () => ({ journal: this.name, consumer }),
      async perform(work, { signal }, result) {
        if (!("entries" in work)) {
          result.upto = await handleGap(work, worker);
          return;
        }
        forgetGap(); // A batch shows that the cursor has passed the gap.
        const { entries } = work;
        const ids = new Set(entries.map((entry) => entry.id));
        const doneUpTo = (id: number): void => {
          if (!ids.has(id)) throw new CoterieError("bad_argument", `the batch has no id ${id}`);
          result.upto = id;
        };
        await consume(entries, { signal, doneUpTo });
        delete result.upto;
      },
    };
    const connectToNode = streamConnector(transport, trade);
    // No handler starts before the next turn of the event loop, so `consume` finds the worker.
    const worker: Worker = await Worker.start(transport, options, (course, report, slots) =>
      this.#withCursor(consumer, course, async (cursor, left) => {
        if (!cursor) return connectToNode({ ...course, ...left }, report, slots);
        // The read reports an invalid name or a missing permission to the caller.
        await cursor.read(left);
        return new CursorWorker(cursor, trade, limit, report);
      }), 1);
    return worker;
  }

  /**
   * Starts to keep a local index up to date. The index stores its own position, so the feed uses no
   * cursor. It calls `index.rebuild` if there is no index, or if entries after its position have
   * expired or were lost in a restore. Always change your own data before you append its entry.
   */
  indexFeed(index: Index<Out>, options: IndexFeedOptions = {}): IndexFeed {
    rejectUnknown("journal.indexFeed", options, ["limit"]);
    checkInteger("limit", options.limit, 1, 10_000);
    if ((["position", "add", "rebuild"] as const).some((one) => typeof index[one] !== "function")) {
      throw new CoterieError("bad_argument", "the index lacks position, add or rebuild");
    }
    const feed: IndexFeed = new IndexFeed(this.transport, this.name, {
      position: () => index.position(),
      add: (entries) => index.add(this.#decodeFor(feed, entries)),
      rebuild: (rebuild) => index.rebuild(rebuild),
    }, options.limit);
    return feed;
  }

  /**
   * Returns the consumer's next `limit` (default: 100) entries, without moving its cursor. Without
   * a quorum, this call and `count` read a named instance's cursor from the node's own replica.
   */
  async peek(
    consumer: string,
    options: CallOptions & { limit?: number } = {},
  ): Promise<(JournalEntry & Out)[]> {
    checkName("a consumer's name", consumer);
    rejectUnknown("journal.peek", options, [...CALL, "limit"]);
    const { limit } = options;
    const { items } = await this.#withPosition(consumer, options, (after, left) =>
      after === undefined
        ? this.#readAtNode<{ items: JournalEntry[] }>("pending", { consumer, limit }, left)
        : pageAfter(this.transport, this.name, { after, limit }, left));
    return items.map(this.#decode);
  }

  /** Returns the number of entries that the consumer has not processed yet. */
  async count(consumer: string, options: CallOptions = {}): Promise<number> {
    checkName("a consumer's name", consumer);
    rejectUnknown("journal.count", options, CALL);
    return this.#withPosition(consumer, options, async (after, left) => {
      if (after === undefined) {
        return (await this.#readAtNode<{ count: number }>("cursors", { consumer }, left)).count;
      }
      const page = await pageAfter(this.transport, this.name, { after, limit: 1 }, left);
      return page.items.length + page.behind;
    });
  }

  /** Moves the consumer's cursor past all existing entries. A running batch finishes first. */
  async reset(consumer: string, options: CallOptions = {}): Promise<void> {
    checkName("a consumer's name", consumer);
    rejectUnknown("journal.reset", options, CALL);
    await this.#withCursor(consumer, options, (cursor, left) =>
      cursor ? cursor.reset(left) : this.#writeAtNode("POST", "cursors", consumer, left));
  }

  /** Returns the consumers on the first node. The cursors of named instances are not included. */
  async consumers(options: CallOptions = {}): Promise<ConsumerInfo[]> {
    rejectUnknown("journal.consumers", options, CALL);
    return (await this.#readAtNode<{ items: ConsumerInfo[] }>("consumers", {}, options)).items;
  }

  /** Deletes a consumer's cursor on the first node. The consumer must not be running. */
  async removeConsumer(consumer: string, options: CallOptions = {}): Promise<void> {
    checkName("a consumer's name", consumer);
    rejectUnknown("journal.removeConsumer", options, CALL);
    await this.#writeAtNode("DELETE", "consumers", consumer, options);
  }

  /** Sets how long the journal keeps its entries. The minimum is one second. */
  async setRetention(retentionMs: number, options: CallOptions = {}): Promise<void> {
    rejectUnknown("journal.setRetention", options, CALL);
    await this.#patch({ retentionMs }, options);
  }

  /** Sets the maximum length of a message, from 2,047 to 1,048,576 characters. */
  async setMaxMessageLength(maxMessageLength: number, options: CallOptions = {}): Promise<void> {
    rejectUnknown("journal.setMaxMessageLength", options, CALL);
    await this.#patch({ maxMessageLength }, options);
  }

  readonly #decode = (entry: JournalEntry): JournalEntry & Out =>
    (this.#codec ? decodeEntry(this.#codec, entry) : entry) as JournalEntry & Out;

  /** Stops the reader if an entry is invalid, because it would receive that entry again forever. */
  #decodeFor(reader: Worker | IndexFeed, entries: JournalEntry[]): (JournalEntry & Out)[] {
    try {
      return entries.map(this.#decode);
    } catch (error) {
      return stopWith(reader, error);
    }
  }

  /**
   * Returns the functions that track the gaps of one call of `process`. `handleGap` returns an id
   * if the cursor may pass the gap only up to there. It throws after it has stopped the worker.
   */
  #gapHandling(consumer: string, onGap: ProcessOptions["onGap"]): {
    handleGap: (gap: Gap, worker: Worker) => Promise<number | undefined>;
    forgetGap: () => void;
  } {
    const [transport, key] = [this.transport, `${this.name}/${consumer}`];
    // This call passes only a gap that was reported before it, or for which its `onGap` returned.
    let handled = reportedGaps.raise(transport, key);
    const forgetGap = (): void => {
      handled = 0;
      reportedGaps.forget(transport, key);
    };
    return {
      forgetGap,
      handleGap: inCurrentContext(async ({ first, last }, worker) => {
        if (handled >= first) return Math.min(handled, last);
        forgetGap();
        if (!onGap) {
          reportedGaps.raise(transport, key, last);
          stopWith(worker, new CoterieError("retention_gap", `journal entries ${first} to ` +
            `${last} may have been deleted unprocessed: handle this in onGap`));
        }
        try {
          await onGap({ first, last });
        } catch (error) {
          stopWith(worker, error);
        }
        handled = last;
        reportedGaps.raise(transport, key, last);
        return undefined;
      }),
    };
  }

  #patch(change: object, options: CallOptions): Promise<unknown> {
    const [name, body] = [this.name, toJson(change)];
    return this.sessions.write({ method: "PATCH", path: "journals", name, body }, options);
  }

  /** Calls `action` with the instance's cursor, or without one if the node's cursor applies. */
  #withCursor<T>(
    consumer: string,
    options: CallLimits,
    action: (cursor: Cursor | undefined, remaining: CallLimits) => Promise<T>,
  ): Promise<T> {
    if (!this.sessions.identity.fields.named) return action(undefined, options);
    const undecoded = new Journal(this.sessions, this.name);
    return this.sessions.use(options, (session, remaining) =>
      action(session && new Cursor(session, undecoded, consumer), remaining));
  }

  /** Like `#withCursor`, but passes only the cursor's position, which needs no quorum. */
  async #withPosition<T>(
    consumer: string,
    options: CallLimits,
    action: (position: number | undefined, remaining: CallLimits) => Promise<T>,
  ): Promise<T> {
    const deadline = now() + this.transport.timeoutOf(options);
    const left = (maxMs = Infinity): CallLimits =>
      ({ signal: options.signal, timeoutMs: Math.min(Math.max(deadline - now(), 1), maxMs) });
    let position: number | undefined;
    for (let waitMs = Math.min(QUORUM_WAIT_MS, (deadline - now()) / 2); ; waitMs *= 2) {
      const isLast = now() + waitMs >= deadline;
      try {
        position = await this.#withCursor(consumer, left(Math.max(waitMs, 1)),
          async (cursor, limits) => (await cursor?.read(limits))?.position);
        break;
      } catch (error) {
        if (isLast || !isOutage(error)) throw error;
      }
      position = await this.#positionWithoutQuorum(consumer, left());
      if (position !== undefined) break;
    }
    return action(position, left());
  }

  /** Returns `undefined` if the node has a quorum. */
  async #positionWithoutQuorum(consumer: string, limits: CallLimits): Promise<number | undefined> {
    const { name, transport, sessions: { identity: { fields } } } = this;
    if ((await transport.status(limits, BRIEF_STATUS)).quorum) return undefined;
    const instance = `${fields.application}/${fields.instance}`;
    const query = { instance, ...cursorQuery(transport, name, consumer) };
    const request = { path: "instance-cursors", name, query, returns: ["position"] };
    const { position } = await transport.read<{ position: number }>(request, limits);
    return positions.raise(transport, `${name}/${consumer}`, position);
  }

  #readAtNode<T>(path: string, query: Request["query"], options: CallLimits): Promise<T> {
    const returns = [path === "cursors" ? "count" : "items"];
    const request = { method: "GET", path, name: this.name, query, returns } as const;
    return this.transport.json(request, { ...options, endpoint: this.transport.first });
  }

  async #writeAtNode(
    method: Request["method"],
    path: string,
    consumer: string,
    options: CallLimits,
  ): Promise<void> {
    // A reset waits for the consumer's running batch.
    const request = { method, path, name: this.name, query: { consumer }, hasOwnConnection: true };
    await this.transport.send(request, { ...options, endpoint: this.transport.first });
  }
}
