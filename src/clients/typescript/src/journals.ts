// A journal: entries in one order, which every reader gets.
import { randomUUID } from "node:crypto";

import { CoterieError } from "./errors.js";
import { Feed, type Cut } from "./feed.js";
import type { Transport } from "./transport.js";
import type { CallOptions, FeedOptions, GuardedOptions } from "./types.js";
import { guardQuery, toJson } from "./wire.js";
import { Worker, type WorkContext, type WorkerOptions } from "./worker.js";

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
  /**
   * An idempotency key: a retry with the same key appends nothing and returns the original ids.
   * Defaults to a random key.
   */
  key?: string | undefined;
}

export interface JournalPage {
  items: JournalEntry[];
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

export type JournalEvent = { type: "entry"; entry: JournalEntry } | ({ type: "gap" } & Gap);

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
   * Called once for each range of entries that were deleted before they were processed. Without
   * this callback, such a gap stops the worker with the error `retention_gap`.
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

type JournalLine =
  | { type: "entry"; after: number; entry: JournalEntry }
  | { type: "beat"; after?: number }
  | ({ type: "gap" } & Gap);

/** Node.js writes headers as Latin-1, and HTTP drops spaces at their ends. */
function headerOf(key: string): string {
  if (/^$|^ | $|\p{Cc}/u.test(key)) {
    throw new CoterieError("bad_argument",
      `invalid idempotency key ${JSON.stringify(key)}: use a non-empty string without ` +
      "control characters or leading or trailing spaces");
  }
  return Buffer.from(key).toString("latin1");
}

function refuseGap({ first, last }: Gap): never {
  throw new CoterieError("retention_gap",
    `journal entries ${first} to ${last} may have been deleted unprocessed: handle this in onGap`);
}

/** A durable, append-only log. Every reader receives every entry in the same order. */
export class Journal {
  readonly name: string;
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport, name: string) {
    this.name = name;
    this.#transport = transport;
  }

  /** Appends an entry and resolves to its id once it is durable. */
  async append(entry: string | NewJournalEntry, options: AppendOptions = {}): Promise<number> {
    const [id] = await this.appendAll([entry], options);
    if (id === undefined) throw new CoterieError("bad_answer", "the response has no entry id");
    return id;
  }

  /** Appends the entries atomically and resolves to their ids once they are durable. */
  async appendAll(
    all: (string | NewJournalEntry)[],
    options: AppendOptions = {},
  ): Promise<number[]> {
    const entries = all.map((one) => (typeof one === "string" ? { message: one } : one));
    const { ids } = await this.#transport.json<{ ids: number[] }>({
      method: "POST",
      path: "journals",
      name: this.name,
      query: { batch: true, ...guardQuery(options.guard) },
      headers: { "Idempotency-Key": headerOf(options.key ?? randomUUID()) },
      body: toJson({ entries }),
    }, options);
    return ids;
  }

  /** Returns a page of up to `limit` (default: 100) entries with ids greater than `after`. */
  read(options: CallOptions & Position & { limit?: number } = {}): Promise<JournalPage> {
    const { name } = this;
    const query = { after: options.after, limit: options.limit };
    return this.#transport.json({ method: "GET", path: "journals", name, query }, options);
  }

  /**
   * Returns a feed that yields each entry once, in order. A `gap` event reports entries that were
   * deleted before they could be read.
   */
  follow(options: FeedOptions & Position = {}): Feed<JournalEvent> {
    let { after } = options;
    return Feed.open(this.#transport, options, {
      request: () => ({ path: "journals", name: this.name, query: { watch: true, after } }),
      *hear(line: JournalLine | Cut): Iterable<JournalEvent> {
        if (line.type === "entry" || line.type === "beat") after = line.after ?? after;
        if (line.type === "entry") yield { type: "entry", entry: line.entry };
        if (line.type === "gap") yield { type: "gap", first: line.first, last: line.last };
      },
    });
  }

  /**
   * Starts a worker that passes batches of entries to `handler`. When the handler returns, the read
   * position is saved under the consumer's name. If the handler throws, the batch is redelivered.
   *
   * The position is stored only on the first node in the client's address list, so the worker does
   * not fail over to other nodes.
   */
  process(
    consumer: string,
    handler: (entries: JournalEntry[], context: BatchContext) => unknown,
    options: ProcessOptions = {},
  ): Promise<Worker> {
    const query = { consumer, limit: options.limit };
    return Worker.start<{ entries: JournalEntry[] }>(this.#transport, options, {
      request: { path: "work/journals", name: this.name, query },
      stays: true,
      onGap: options.onGap ?? refuseGap,
      async perform({ entries }, { signal }, result) {
        const ids = new Set(entries.map((entry) => entry.id));
        const doneUpTo = (id: number): void => {
          if (!ids.has(id)) throw new CoterieError("bad_argument", `the batch has no id ${id}`);
          result.upto = id;
        };
        await handler(entries, { signal, doneUpTo });
        delete result.upto;
      },
    });
  }
}
