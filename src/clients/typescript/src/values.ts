// Values by key: single ones, lists, transactions and watches.
import { CoterieError, unless } from "./errors.js";
import { Feed, type Cut } from "./feed.js";
import type { Transport } from "./transport.js";
import type { Content, Data, FeedOptions, GuardedOptions, ReadOptions } from "./types.js";
import { contentOf, guardQuery, hexOf, MOST_BYTES, toJson, type Request } from "./wire.js";

export interface Value extends Content {
  readonly key: string;
  readonly revision: number;
}

export interface RemoveOptions extends GuardedOptions {
  /** Throws `other_revision` unless the key has this revision; 0: unless it is not there. */
  ifRevision?: number | undefined;
}

export interface PutOptions extends RemoveOptions {
  /** The value ends after so long. */
  ttlMs?: number | undefined;
}

/** `add` counts a decimal number up, by 1 without an amount. `touch` gives a value a new end. */
export type Change =
  | { op: "put"; key: string; value: Data; ttlMs?: number }
  | { op: "remove" | "remove_prefix"; key: string }
  | { op: "add"; key: string; amount?: number; ttlMs?: number }
  | { op: "touch"; key: string; ttlMs?: number };

export interface Transaction {
  /** Each key has that revision; 0: it is not there. */
  if?: { key: string; revision: number }[];
  then: Change[];
}

export interface WatchOptions extends FeedOptions {
  /** Only the changes after this revision, or after the feed is `ready`, without the values. */
  after?: number | "now" | undefined;
}

/**
 * `reset`: forget all; a `value` for each key follows, and then `listed`. Of the changes of one
 * revision the last has `after`, from which a later watch can go on.
 */
export type ValueEvent =
  | { type: "reset" }
  | ({ type: "value" } & Value)
  | { type: "listed"; after: number }
  | ({ type: "put"; after?: number } & Value)
  | { type: "removed"; key: string; revision: number; ended: boolean; after?: number };

interface Listed {
  key: string;
  revision: number;
  value?: string;
  valueHex?: string;
}

type ChangeLine = Listed & { type: "put" | "removed"; ended?: boolean; after?: number };
type ValueLine =
  | { type: "reset" }
  | { type: "beat"; after?: number }
  | { type: "listed"; after: number }
  | (Listed & { type: "value" })
  | ChangeLine;

function valueOf({ key, revision, value, valueHex }: Listed): Value {
  return { key, revision, ...contentOf(value, valueHex) };
}

function changeOf(line: ChangeLine): ValueEvent {
  const { type, key, revision, ended = false } = line;
  const last = line.after === undefined ? {} : { after: line.after };
  if (type === "put") return { type, ...valueOf(line), ...last };
  return { type, key, revision, ended, ...last };
}

function condition({ ifRevision }: RemoveOptions): Request["headers"] {
  if (ifRevision === undefined) return {};
  return ifRevision === 0 ? { "If-None-Match": "*" } : { "If-Match": `"${ifRevision}"` };
}

export class Values {
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport) {
    this.#transport = transport;
  }

  async get(key: string, options: ReadOptions = {}): Promise<Value | undefined> {
    const query = { stale: options.stale, maxAgeMs: options.maxAgeMs };
    const request = { method: "GET", path: "values", name: key, query } as const;
    const answer = await unless("not_found", this.#transport.send(request, options));
    if (!answer) return undefined;
    const revision = Number(/\d+/.exec(answer.etag ?? "")?.[0]);
    if (!revision) throw new CoterieError("bad_answer", "a value came without its ETag");
    return { key, revision, bytes: answer.body, text: answer.body.toString() };
  }

  /** Gives the key's new revision. */
  async put(key: string, value: Data, options: PutOptions = {}): Promise<number> {
    const query = { ttlMs: options.ttlMs, ...guardQuery(options.guard) };
    const { revision } = await this.#transport.json<{ revision: number }>(
      { method: "PUT", path: "values", name: key, query, headers: condition(options), body: value },
      options,
    );
    return revision;
  }

  /** Gives the new revision, or `undefined` when the key has another than `revision`. */
  compareAndSet(
    key: string,
    revision: number,
    value: Data,
    options: Omit<PutOptions, "ifRevision"> = {},
  ): Promise<number | undefined> {
    return unless("other_revision", this.put(key, value, { ...options, ifRevision: revision }));
  }

  /** Gives whether the key was there. */
  async remove(key: string, options: RemoveOptions = {}): Promise<boolean> {
    const query = guardQuery(options.guard);
    const call = this.#transport.send(
      { method: "DELETE", path: "values", name: key, query, headers: condition(options) },
      options,
    );
    return (await unless("not_found", call)) !== undefined;
  }

  /** In the order of keys. Each page of 1 000 is read by itself, so later ones may be newer. */
  async *list(prefix = "", options: ReadOptions = {}): AsyncIterableIterator<Value> {
    const request = { path: "values", query: { prefix, limit: 1_000 } };
    for await (const one of this.#transport.list<Listed>(request, options)) yield valueOf(one);
  }

  /** As `list`, without the values. */
  async *keys(prefix = "", options: ReadOptions = {}): AsyncIterableIterator<string> {
    const request = { path: "values", query: { prefix, limit: 1_000, keysOnly: true } };
    for await (const one of this.#transport.list<Listed>(request, options)) yield one.key;
  }

  /**
   * Makes all changes under one revision, or throws `other_revision` and makes none. `result` is
   * what the last change gives: a sum, or how many keys it met.
   */
  async transact(
    transaction: Transaction,
    options: GuardedOptions = {},
  ): Promise<{ revision: number; result: number }> {
    const then = transaction.then.map((change) =>
      change.op === "put" && typeof change.value !== "string"
        ? { ...change, value: undefined, valueHex: hexOf(change.value) }
        : change,
    );
    const body = toJson({ ...transaction, then });
    const query = guardQuery(options.guard);
    return this.#transport.json({ method: "POST", path: "transactions", query, body }, options);
  }

  /** The values whose keys begin with `prefix`, and then each of their changes once. */
  watch(prefix = "", options: WatchOptions = {}): Feed<ValueEvent> {
    return this.#watch({ query: { prefix } }, options);
  }

  watchKey(key: string, options: WatchOptions = {}): Feed<ValueEvent> {
    return this.#watch({ name: key }, options);
  }

  #watch(what: Pick<Request, "name" | "query">, options: WatchOptions): Feed<ValueEvent> {
    let { after } = options;
    // The changes of a revision whose last has not come: the next stream would tell them again.
    let heldBack: ChangeLine[] = [];
    let size = 0;
    const take = (): ChangeLine[] => {
      const all = heldBack;
      [heldBack, size] = [[], 0];
      return all;
    };
    return Feed.open(this.#transport, options, {
      request: () => ({ ...what, path: "values", query: { ...what.query, watch: true, after } }),
      *hear(line: ValueLine | Cut): Iterable<ValueEvent> {
        switch (line.type) {
          case "cut here":
            take();
            break;
          case "reset":
            take();
            after = undefined;
            yield { type: "reset" };
            break;
          case "value":
            yield { type: "value", ...valueOf(line) };
            break;
          case "listed":
            after = line.after;
            yield { type: "listed", after: line.after };
            break;
          case "beat":
            after = line.after ?? after;
            break;
          case "put":
          case "removed":
            heldBack.push(line);
            size += 100 + line.key.length + (line.value ?? line.valueHex ?? "").length;
            if (size > MOST_BYTES) throw new CoterieError("bad_answer", "a revision has no end");
            if (line.after === undefined) break;
            after = line.after;
            yield* take().map(changeOf);
        }
      },
    });
  }
}
