// Values by key: single ones, lists, transactions and watches.
import { mapConcurrently } from "../common/concurrency.js";
import { CoterieError, hasCode, indeterminate, unless } from "../common/errors.js";
import { checkName } from "../common/names.js";
import { CALL, checkInteger, FEED, GUARDED, READ, rejectUnknown } from "../common/options.js";
import type {
  CallOptions, Content, Data, FeedOptions, GuardedOptions, ReadOptions,
} from "../common/types.js";
import { Scope, type Priority } from "../common/waiting.js";
import { contentOf, guardQuery, MOST_BYTES, withContent, type Request } from "../common/wire.js";
import { Feed, type Cut } from "../transport/feed.js";
import type { Transport } from "../transport/transport.js";
import type { Sessions } from "../session/sessions.js";
import { copyOf, type Chain } from "./middleware.js";
import { listSnapshot } from "./snapshot.js";
import { transactionRequest } from "./transaction-codec.js";
import type { Transaction, TransactionOutcome } from "./transaction-types.js";

const PUT = [...GUARDED, "ttlMs", "ephemeral"];
const WATCH = [...FEED, "after"];
const REVISION = ["revision"];

/** A key with its value and the revision at which it was last written. */
export interface Value extends Content {
  readonly key: string;
  readonly revision: number;
}

export interface RemoveOptions extends GuardedOptions {
  /**
   * Makes the write fail with the error code `other_revision` unless the key has this revision.
   * Pass 0 to require that the key does not exist.
   */
  ifRevision?: number | undefined;
}

export interface PutOptions extends RemoveOptions {
  /** The key's time to live. By default, the key does not expire. */
  ttlMs?: number | undefined;
  /**
   * If true, the key is deleted when the client's session ends. The client does not write it again
   * in its next session. The write fails if sessions are turned off or unsupported.
   */
  ephemeral?: boolean | undefined;
}

export interface CounterOptions extends RemoveOptions {
  /** The counter's time to live. It applies only if this call creates the key. */
  ttlMs?: number | undefined;
}

export interface WatchOptions extends FeedOptions {
  /**
   * Makes the watch yield only changes after this revision, instead of first listing the existing
   * keys. Pass "now" to receive only changes made after the watch has connected.
   */
  after?: number | "now" | undefined;
}

/**
 * An event of a key-value watch. A `reset` event tells you to discard your local copy of the keys.
 * It is followed by one `value` event per existing key, and a `listed` event that ends the listing.
 * After that, `put` and `removed` events report changes. In a `removed` event, `ended` is true if
 * the key expired.
 *
 * The last event of each revision has an `after` field. To resume from that point, pass it as the
 * `after` option of a new watch.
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
  return contentOf(value, valueHex, { key, revision });
}

function changeOf(line: ChangeLine): ValueEvent {
  const { type, key, revision, value, valueHex, ended = false } = line;
  const last = line.after === undefined ? {} : { after: line.after };
  if (type !== "put") return { type, key, revision, ended, ...last };
  return Object.assign(contentOf(value, valueHex, { type, key, revision }), last);
}

function checkRevision(revision: number | null | undefined): void {
  if (revision !== undefined && revision !== null) return;
  throw new CoterieError("bad_argument",
    `the revision is ${String(revision)}: pass the key's revision, or 0 if the key must not exist`);
}

function condition({ ifRevision }: RemoveOptions): Request["headers"] {
  if (ifRevision === undefined) return undefined;
  return ifRevision === 0 ? { "If-None-Match": "*" } : { "If-Match": `"${ifRevision}"` };
}

/** Makes one call for each item. The calls share one listener on the caller's signal. */
async function callEach<T, O extends CallOptions, R>(
  items: T[],
  options: O,
  call: (item: T, options: O) => Promise<R>,
): Promise<R[]> {
  const scope = options.signal && new Scope(options.signal);
  const own = { ...options, signal: scope?.signal };
  try {
    return await mapConcurrently(items, (item) => call(item, own));
  } finally {
    scope?.leave();
  }
}

/** The cluster's replicated key-value store. Reads are linearizable by default. */
export class Values {
  readonly #chain: Chain;
  readonly #sessions: Sessions;
  readonly #transport: Transport;

  /** @internal */
  constructor(sessions: Sessions, chain: Chain) {
    this.#chain = chain;
    this.#sessions = sessions;
    this.#transport = sessions.transport;
  }

  /** Returns the key's value and revision, or `undefined` if the key does not exist. */
  async get(key: string, options: ReadOptions = {}): Promise<Value | undefined> {
    checkName("a key", key);
    rejectUnknown("values.get", options, READ);
    const query = { stale: options.stale, maxAgeMs: options.maxAgeMs };
    const request = { method: "GET", path: "values", name: key, query, returns: "value" } as const;
    const { revision, body } = await this.#transport.send(request, options);
    return revision === 0 ? undefined : withContent({ key, revision }, body);
  }

  /**
   * Returns the values of those keys that exist, in the order of `keys`. The reads are not a
   * consistent snapshot, and `timeoutMs` applies to each of them.
   */
  async getMany(keys: Iterable<string>, options: ReadOptions = {}): Promise<Map<string, Value>> {
    rejectUnknown("values.getMany", options, READ);
    if (typeof keys === "string") {
      throw new CoterieError("bad_argument", "values.getMany takes a list of keys, not one string");
    }
    const found = await callEach([...new Set(keys)], options, (key, own) => this.get(key, own));
    return new Map(found.flatMap((value) => (value ? [[value.key, value] as const] : [])));
  }

  /**
   * Sets the key and returns its new revision. Throws a `CoterieError` with the code
   * `other_revision` if `ifRevision` does not match, and with `lock_lost` if the lock in `guard` is
   * no longer held.
   */
  async put(key: string, value: Data, options: PutOptions = {}): Promise<number> {
    checkName("a key", key);
    rejectUnknown("values.put", options, [...PUT, "ifRevision"]);
    const ephemeral = options.ephemeral || undefined;
    const query = { ttlMs: options.ttlMs, ephemeral, ...guardQuery(options.guard) };
    const headers = condition(options);
    const request: Request =
      { method: "PUT", path: "values", name: key, query, headers, body: value, returns: REVISION };
    const { json } = await (ephemeral
      ? this.#sessions.require("an ephemeral key", options, (own, left) => own.write(request, left))
      : this.#sessions.write(request, options));
    return (json as { revision: number }).revision;
  }

  /**
   * Sets the keys and returns their new revisions. The writes are not atomic: after `indeterminate`
   * or a permanent refusal, such as `bad_name`, any of them may have been applied. `unavailable`,
   * `no_quorum` and `timeout` mean that none was. If any key's outcome is unknown, the error is
   * always `indeterminate`. `timeoutMs` applies to each write.
   */
  async putMany(
    values: Iterable<readonly [string, Data]> | Readonly<Record<string, Data>>,
    options: Omit<PutOptions, "ifRevision"> = {},
  ): Promise<Map<string, number>> {
    rejectUnknown("values.putMany", options, PUT);
    const entries = [...new Map(Symbol.iterator in values ? values : Object.entries(values))];
    for (const [key] of entries) checkName("a key", key);
    const revisions = new Map<string, number>();
    let doubt: CoterieError | undefined;
    try {
      await callEach(entries, options, ([key, value], own) => this.put(key, value, own).then(
        (revision) => revisions.set(key, revision),
        (error: unknown) => { throw hasCode(error, "indeterminate") ? (doubt = error) : error; }));
    } catch (error) {
      options.signal?.throwIfAborted();
      if (!(error instanceof CoterieError) || (revisions.size === 0 && !doubt)) throw error;
      if (!doubt && error.repeat === "no" && !hasCode(error, "closed", "unavailable")) throw error;
      const count = `${revisions.size} of ${entries.length}`;
      throw indeterminate(`only ${count} keys are known to be set: ${error.message}`, error);
    }
    return new Map(entries.map(([key]) => [key, revisions.get(key) ?? 0]));
  }

  /**
   * Sets the key only if it has the given revision. Pass 0 to set the key only if it does not
   * exist. Returns the new revision, or `undefined` on a revision mismatch. Throws `bad_argument`
   * if `revision` is missing, so write `found?.revision ?? 0` for a key that may not exist.
   */
  async compareAndSet(
    key: string,
    revision: number,
    value: Data,
    options: Omit<PutOptions, "ifRevision"> = {},
  ): Promise<number | undefined> {
    rejectUnknown("values.compareAndSet", options, PUT);
    checkRevision(revision);
    return unless("other_revision", this.put(key, value, { ...options, ifRevision: revision }));
  }

  /**
   * Atomically adds `amount`, which may be negative, to a counter and returns the sum. A missing
   * key counts as 0. If a number cannot hold the sum exactly, the counter still changes, and the
   * call throws `bad_answer`.
   */
  async add(key: string, amount = 1, options: CounterOptions = {}): Promise<number> {
    checkName("a key", key);
    checkInteger("amount", amount, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
    rejectUnknown("values.add", options, [...GUARDED, "ifRevision", "ttlMs"]);
    const { ttlMs, ifRevision: revision } = options;
    // eslint-disable-next-line @typescript-eslint/no-unnecessary-type-conversion -- For numbers.
    const change = { op: "add", key: String(key), amount, ttlMs } as const;
    const conditions = revision === undefined ? undefined : [{ key: change.key, revision }];
    const { result } = await this.#commit({ if: conditions, then: [change] }, options);
    if (Number.isSafeInteger(result)) return result;
    throw new CoterieError("bad_answer", `the counter '${change.key}' was changed, but its sum ` +
      "exceeds Number.MAX_SAFE_INTEGER: read it with values.get, or use a smaller counter");
  }

  /** Removes the key and returns whether it existed. */
  async remove(key: string, options: RemoveOptions = {}): Promise<boolean> {
    checkName("a key", key);
    rejectUnknown("values.remove", options, [...GUARDED, "ifRevision"]);
    const query = guardQuery(options.guard);
    const headers = condition(options);
    const call = this.#sessions.write(
      { method: "DELETE", path: "values", name: key, query, headers, returns: REVISION },
      options,
    );
    return (await unless("not_found", call)) !== undefined;
  }

  /**
   * Iterates in key order over the values whose keys start with `prefix`. Results are fetched in
   * pages of 1,000, so they are not a consistent snapshot.
   */
  async *list(prefix = "", options: ReadOptions = {}): AsyncIterableIterator<Value> {
    checkName("a prefix", prefix);
    rejectUnknown("values.list", options, READ);
    const request = { path: "values", query: { prefix, limit: 1_000 } };
    for await (const one of this.#transport.list<Listed>(request, options)) yield valueOf(one);
  }

  /**
   * Like `list`, but all values are those of one revision. It stays at one node. It throws a
   * `CoterieError` with the code `retention_gap` if that node has restarted, or if a page of 1,000
   * values takes you more than a minute. Start again in that case.
   */
  async *snapshot(prefix = "", options: CallOptions = {}): AsyncIterableIterator<Value> {
    checkName("a prefix", prefix);
    rejectUnknown("values.snapshot", options, CALL);
    for await (const one of listSnapshot<Listed>(this.#transport, prefix, options)) {
      yield valueOf(one);
    }
  }

  /** Iterates in order over the keys that start with `prefix`, without fetching values. */
  async *keys(prefix = "", options: ReadOptions = {}): AsyncIterableIterator<string> {
    checkName("a prefix", prefix);
    rejectUnknown("values.keys", options, READ);
    const request = { path: "values", query: { prefix, limit: 1_000, keysOnly: true } };
    for await (const one of this.#transport.list<Listed>(request, options)) yield one.key;
  }

  /**
   * Commits a transaction atomically. If a condition fails, it throws a `CoterieError` with the
   * code `other_revision` and changes nothing. Returns the new revision and a `result`. If the last
   * operation was `add`, `result` is the counter's new value. Otherwise, it is the number of keys
   * that the last operation affected. If a counter is too large for a `number`, `result` is rounded
   * and `exactResult` contains its decimal digits. The changes to queues and journals are part of
   * the same commit.
   */
  async transact(
    transaction: Partial<Transaction>,
    options: GuardedOptions = {},
  ): Promise<TransactionOutcome> {
    rejectUnknown("values.transact", options, GUARDED);
    if (!this.#chain.interceptsAdds || !Array.isArray(transaction.enqueue)) {
      return this.#commit(transaction, options);
    }
    const { enqueue = [], ...rest } = copyOf(transaction);
    const parts = enqueue.map(({ queue, skipIfDuplicate, ...entry }) =>
      ({ entry, own: { queue, skipIfDuplicate } }));
    return this.#chain.add(parts.map(({ entry, own }) => [own.queue, entry]), (entries) => {
      const changed = parts.map(({ entry, own }, i) => ({ ...entries[i] ?? entry, ...own }));
      return this.#commit({ ...rest, enqueue: changed }, options);
    }, (outcome) => outcome.enqueued);
  }

  /**
   * Returns a feed that first yields all existing keys that start with `prefix`, and then every
   * change under the prefix. No change is reported twice.
   */
  watch(prefix = "", options: WatchOptions = {}): Feed<ValueEvent> {
    checkName("a prefix", prefix);
    rejectUnknown("values.watch", options, WATCH);
    return this.openWatch({ query: { prefix } }, options);
  }

  /**
   * Returns a feed that yields one key's current value, and then every change to that key. No
   * change is reported twice.
   */
  watchKey(key: string, options: WatchOptions = {}): Feed<ValueEvent> {
    checkName("a key", key);
    rejectUnknown("values.watchKey", options, WATCH);
    return this.openWatch({ name: key }, options);
  }

  async #commit(given: Partial<Transaction>, options: GuardedOptions): Promise<TransactionOutcome> {
    const request = { ...transactionRequest(given), query: guardQuery(options.guard) };
    const answer = await this.#sessions.write(request, options);
    const done = answer.json as TransactionOutcome;
    if (Number.isSafeInteger(done.result)) return done;
    return { ...done, exactResult: /"result":\s*(-?\d+)/.exec(answer.body.toString())?.[1] };
  }

  /** @internal */
  openWatch(
    what: Pick<Request, "name" | "query">,
    options: WatchOptions & Priority,
  ): Feed<ValueEvent> {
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
      isReplicated: true,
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
          case "value": {
            const { type, key, revision } = line;
            yield contentOf(line.value, line.valueHex, { type, key, revision });
            break;
          }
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
            if (size > MOST_BYTES) {
              throw new CoterieError("bad_answer", "the changes of one revision exceed 64 MiB");
            }
            if (line.after === undefined) break;
            after = line.after;
            yield* take().map(changeOf);
        }
      },
    });
  }
}
