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

export interface JournalEntry {
  id: number;
  journal: string;
  created: string;
  type: string;
  message: string;
}

export interface AppendOptions extends GuardedOptions {
  /** A repetition with the same key appends nothing, and gets the same ids [a random one]. */
  key?: string | undefined;
}

export interface JournalPage {
  items: JournalEntry[];
  /** Null when no more entries are there now. */
  next: number | null;
  /** Where to go on, now or later. */
  after: number;
  /** Some entries before these are gone. */
  gap: boolean;
}

/** Entries between these ids, both included, may be lost. */
export interface Gap {
  first: number;
  last: number;
}

export type JournalEvent = { type: "entry"; entry: JournalEntry } | ({ type: "gap" } & Gap);

export interface Position {
  /** Begins behind this id, or behind the newest entry [with the oldest]. */
  after?: number | "now" | undefined;
}

export interface ProcessOptions extends WorkerOptions {
  /** At most so many entries in a batch [100]. */
  limit?: number | undefined;
  /** Hears once of entries that are gone. Without it the worker ends with `retention_gap`. */
  onGap?: ((gap: Gap) => unknown) | undefined;
}

export interface BatchContext extends WorkContext {
  /** Says that the batch is done up to this id: these don't come again when the handler throws. */
  readonly doneUpTo: (id: number) => void;
}

type JournalLine =
  | { type: "entry"; after: number; entry: JournalEntry }
  | { type: "beat"; after?: number }
  | ({ type: "gap" } & Gap);

/** Node.js writes headers as Latin-1, and HTTP drops spaces at their ends. */
function headerOf(key: string): string {
  if (/^$|^ | $|\p{Cc}/u.test(key)) {
    throw new CoterieError("bad_argument", "a key is printable, and has no space at its ends");
  }
  return Buffer.from(key).toString("latin1");
}

function refuseGap({ first, last }: Gap): never {
  throw new CoterieError("retention_gap", `the entries ${first} to ${last} may be lost`);
}

export class Journal {
  readonly name: string;
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport, name: string) {
    this.name = name;
    this.#transport = transport;
  }

  /** Gives the entry's id. The entry is durable then. */
  async append(entry: string | NewJournalEntry, options: AppendOptions = {}): Promise<number> {
    const [id] = await this.appendAll([entry], options);
    if (id === undefined) throw new CoterieError("bad_answer", "the answer has no id");
    return id;
  }

  /** Appends all or none. */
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

  /** One page, of at most `limit` entries [100]. */
  read(options: CallOptions & Position & { limit?: number } = {}): Promise<JournalPage> {
    const { name } = this;
    const query = { after: options.after, limit: options.limit };
    return this.#transport.json({ method: "GET", path: "journals", name, query }, options);
  }

  /** Each entry once and in order, or a gap in its place. */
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
   * The consumer's position moves when the handler returns; when it throws, the batch comes again.
   * Each node has positions of its own, so this always uses the first of the cluster's addresses.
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
          if (!ids.has(id)) throw new CoterieError("bad_argument", `${id} is not in the batch`);
          result.upto = id;
        };
        await handler(entries, { signal, doneUpTo });
        delete result.upto;
      },
    });
  }
}
