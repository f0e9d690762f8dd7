// Sends the adds to each queue in call order, and combines concurrent calls of `add` into batches.
import { randomUUID } from "node:crypto";

import {
  CoterieError, hasCode, indeterminate, namingKey, unavailable, withCallerStack,
} from "../common/errors.js";
import { List, type Link } from "../common/list.js";
import type { CallOptions } from "../common/types.js";
import { nextTurn, now, Scope, Silence, watchdog } from "../common/waiting.js";
import {
  headerOf, MAX_BATCH_BYTES, toJson, type JsonRequest, type Request,
} from "../common/wire.js";
import type { Answer } from "../transport/reply.js";
import type { Session } from "../session/session.js";
import { resent, type Sessions } from "../session/sessions.js";
import { jsonFormOf, suitsPlainBody, type EncodedEntry } from "./queue-codec.js";
import type { AddedEntry } from "./queue-types.js";

const MAX_BATCH = 1_000;
/** The cluster forgets generated keys early only if their request has no other keys. */
const MAX_MIXED_BATCH = 16;

/** Returns an atomic add. The node gives the key `KEY/POSITION` to each entry that has none. */
export function addRequest(
  name: string,
  entries: EncodedEntry[],
  options: { key: string; isGenerated: boolean; traceparent?: string | undefined },
  json?: string,
): JsonRequest {
  const { traceparent } = options;
  const headersOf = (key: string): Request["headers"] =>
    ({ "Idempotency-Key": headerOf(key), ...(traceparent && { Traceparent: traceparent }) });
  const headers = headersOf(options.key);
  const hasAutomaticKey = options.isGenerated && entries.every((entry) => !entry.key);
  const request = { method: "POST", name, returns: ["ids"], headers, hasAutomaticKey } as const;
  const only = entries.length === 1 ? entries[0] : undefined;
  if (!only || !suitsPlainBody(only)) {
    const body = json ?? toJson({ entries: entries.map(jsonFormOf) });
    return { ...request, path: "queue-batches", body };
  }
  const { message, key = `${options.key}/0`, ...fields } = only;
  const query = { ...fields, binary: typeof message !== "string" || undefined };
  return { ...request, path: "queues", query, headers: headersOf(key), body: message };
}

function idsOf({ json }: Answer, count?: number): number[] {
  const { ids } = json as { ids?: number[] };
  if (ids && ids.length === (count ?? ids.length)) return ids;
  throw new CoterieError("bad_answer", "the response does not have one id for each entry");
}

/** One call that has no outcome yet. */
interface Pending {
  started: number;
  deadline: number;
  signal: AbortSignal | undefined;
  /** The entry's idempotency key, while a batch may have added the entry. */
  uncertainKey?: string | undefined;
  /** The highest log index seen before the first batch whose outcome stayed unknown. */
  resentAfter?: number;
  link?: Link<unknown>;
  /** Stops watching the deadline and the signal. */
  unwatch(): void;
  resolve(ids: number[]): void;
  reject(error: unknown): void;
}

/** The entry of an `add`, or a request that is never part of a batch, as that of an `addAll`. */
interface Single { entry: EncodedEntry; json: string }
interface Whole { request: JsonRequest; key: string }
type Call = Pending & Single;

/** The batch in flight, with the calls that still wait for it. */
interface Flight {
  calls: Set<Pending>;
  scope: Scope;
}

function requestFor(name: string, { traceparent, ...entry }: EncodedEntry): Whole {
  const key = randomUUID();
  const request = addRequest(name, [entry], { key, isGenerated: true, traceparent });
  return { request, key: entry.key ?? `${key}/0` };
}

function unconfirmed(key: string | undefined, cause: unknown): CoterieError {
  const message = "the add was not confirmed, so the entry may have been added";
  return indeterminate(message, cause, { key });
}

/**
 * The pending adds to one queue. One request is in flight at a time, which keeps the entries in
 * call order. A failed batch fails no call: it is split until each error belongs to one entry.
 */
class Batcher {
  readonly #sessions: Sessions;
  readonly #name: string;
  /** The calls that wait or are in the current batch, in call order. */
  readonly #calls = new List<Pending & (Single | Whole)>();
  #current: Flight | undefined;
  #maxSize = MAX_BATCH;
  /** The latest temporary limit, such as a full queue, and when it was reported. */
  #limit: { error: CoterieError; seen: number } | undefined;

  constructor(sessions: Sessions, name: string) {
    this.#sessions = sessions;
    this.#name = name;
  }

  add(content: Single | Whole, options: CallOptions): Promise<number[]> {
    return new Promise((resolve, reject) => {
      const { signal } = options;
      const timeoutMs = this.#sessions.transport.timeoutOf(options);
      const started = now();
      const deadline = started + timeoutMs;
      signal?.throwIfAborted();
      const unwatch = watchdog(timeoutMs, signal, (error) => { this.#abandon(call, error); });
      const call: Pending & typeof content =
        { started, deadline, signal, unwatch, resolve, reject, ...content };
      call.link = this.#calls.push(call);
    });
  }

  /** Sends requests until no call is pending, and then calls `onIdle`. */
  async run(onIdle: () => void): Promise<void> {
    for (;;) {
      await nextTurn();
      const batch = this.#nextBatch();
      const { first } = this.#calls;
      if (!first) break;
      const session = this.#sessions.current;
      if (session && batch.length > 1) {
        await this.#sendBatch(session, batch);
      } else if (!this.#sessions.identity.usesSessions) {
        for (let call; (call = this.#calls.shift()); ) void this.#sendAlone(call);
      } else {
        // An entry that waits for room in the queue must not block entries that fit.
        await new Promise<void>((proceed) => void this.#sendAlone(first, proceed).then(proceed));
      }
    }
    onIdle();
  }

  #nextBatch(): Call[] {
    const batch: Call[] = [];
    let [bytes, isMixed] = [0, false];
    for (const call of this.#calls) {
      if ("request" in call) break;
      const [first = call] = batch;
      bytes += Buffer.byteLength(call.json);
      isMixed ||= !call.entry.key !== !first.entry.key;
      // The entries of an ambiguous batch are resent apart from the others, with their own index.
      const fits = call.resentAfter === first.resentAfter &&
        !(isMixed && batch.length >= MAX_MIXED_BATCH);
      if (call !== first && (bytes > MAX_BATCH_BYTES || !fits)) break;
      if (batch.push(call) >= this.#maxSize) break;
    }
    return batch;
  }

  /** Sends an ordinary write, which opens a session and retries until the call's deadline. */
  async #sendAlone(call: Pending & (Single | Whole), proceed?: () => void): Promise<void> {
    this.#remove(call);
    const { signal, uncertainKey, resentAfter } = call;
    const onLimit = (error: unknown): void => {
      this.#noteLimit(error);
      proceed?.();
    };
    try {
      const { request, key } = "request" in call ? call : requestFor(this.#name, call.entry);
      const timeoutMs = Math.max(call.deadline - now(), 1);
      const written = this.#sessions.write(request, { signal, timeoutMs, onLimit }, resentAfter);
      call.resolve(idsOf(await namingKey(key, written), "request" in call ? undefined : 1));
      this.#grow();
    } catch (error) {
      this.#noteLimit(error);
      call.reject(uncertainKey && !signal?.aborted ? unconfirmed(uncertainKey, error) : error);
    }
  }

  async #sendBatch(session: Session, batch: Call[]): Promise<void> {
    const key = randomUUID();
    const earlierKeys = batch.map((call) => call.uncertainKey);
    batch.forEach((call, i) => (call.uncertainKey = call.entry.key ?? `${key}/${i}`));
    const { seenIndex } = session;
    const current = { calls: new Set(batch), scope: new Scope(session.transport.closed) };
    this.#current = current;
    let answer: Answer | undefined;
    try {
      answer = await this.#write(session, batch, key, current);
      idsOf(answer, batch.length).forEach((id, i) => batch[i]?.resolve([id]));
      this.#grow();
    } catch (error) {
      this.#noteLimit(error);
      // Halving finds an invalid entry. If the cluster is unavailable, one call waits for it.
      const isRefused = error instanceof CoterieError && (error.status ?? 500) < 500;
      this.#maxSize = isRefused ? Math.ceil(batch.length / 2) : 1;
      const mayResend = await session.allowsResend(error, Infinity, current.scope);
      batch.forEach((call, i) => {
        if (answer) {
          call.reject(error);
        } else if (hasCode(error, "internal_error")) {
          this.#remove(call);
          call.reject(error);
        } else if (mayResend) {
          call.resentAfter ??= seenIndex;
          call.entry.key = call.uncertainKey;
          call.json = toJson(jsonFormOf(call.entry));
        } else if (hasCode(error, "indeterminate")) {
          this.#remove(call);
          call.reject(unconfirmed(call.uncertainKey, error));
        } else {
          call.uncertainKey = earlierKeys[i];
        }
      });
    }
    this.#current = undefined;
    current.scope.leave();
    if (answer) for (const call of batch) this.#remove(call);
  }

  /** Retries an ambiguous batch for as long as a caller waits, and a refused one only once. */
  #write(session: Session, batch: Call[], key: string, { calls, scope }: Flight): Promise<Answer> {
    const entries = batch.map((call) => call.entry);
    const body = `{"entries":[${batch.map((call) => call.json).join()}]}`;
    const request = addRequest(this.#name, entries, { key, isGenerated: true }, body);
    let refusals = 0;
    return session.write(resent(request, batch[0]?.resentAfter), {
      signal: scope,
      timeoutMs: Infinity,
      givesUp: () => ++refusals > 1,
      isAbandoned: () => calls.size < batch.length,
    });
  }

  /** Fails a call that has timed out or was cancelled. Its batch continues for the others. */
  #abandon(call: Pending, error: Error): void {
    this.#remove(call);
    const current = this.#current;
    if (current?.calls.delete(call) && current.calls.size === 0) current.scope.abort();
    const message = "the add timed out because no node confirmed the earlier adds to this queue";
    if (!(error instanceof Silence)) call.reject(error);
    else if (call.uncertainKey) call.reject(unconfirmed(call.uncertainKey, error));
    else if (this.#limit && this.#limit.seen >= call.started) call.reject(this.#limit.error);
    else call.reject(unavailable(message));
  }

  #noteLimit(error: unknown): void {
    if (hasCode(error, "limit") && error.retryAfterMs !== undefined) {
      this.#limit = { error, seen: now() };
    }
  }

  #remove(call: Pending): void {
    call.unwatch();
    call.link?.remove();
  }

  #grow(): void {
    this.#maxSize = Math.min(2 * this.#maxSize, MAX_BATCH);
  }
}

/** The pending adds of one client, which all its handles for a queue share. */
export class QueueAdds {
  readonly #sessions: Sessions;
  readonly #batchers = new Map<string, Batcher>();

  constructor(sessions: Sessions) {
    this.#sessions = sessions;
  }

  /** Adds one entry, and returns its id. */
  async add(name: string, entry: EncodedEntry, options: CallOptions): Promise<number> {
    const { message } = entry;
    // A message whose hexadecimal digits would fill a batch does not need to be encoded.
    const travelsAlone = Buffer.isBuffer(message) && 2 * message.length > MAX_BATCH_BYTES;
    const content =
      travelsAlone ? requestFor(name, entry) : { entry, json: toJson(jsonFormOf(entry)) };
    return (await this.send(name, content, options))[0] as number;
  }

  /** Adds one entry in a request of its own, and returns whether its key was in use. */
  async addIfAbsent(name: string, entry: EncodedEntry, options: CallOptions): Promise<AddedEntry> {
    const { request, key } = requestFor(name, entry);
    const answer = await namingKey(key, this.#sessions.write(request, options));
    return { id: idsOf(answer, 1)[0] as number, duplicate: "duplicates" in answer.json };
  }

  async send(name: string, content: Single | Whole, options: CallOptions): Promise<number[]> {
    let batcher = this.#batchers.get(name);
    if (!batcher) {
      this.#batchers.set(name, (batcher = new Batcher(this.#sessions, name)));
      void batcher.run(() => this.#batchers.delete(name));
    }
    try {
      return await batcher.add(content, options);
    } catch (error) {
      throw withCallerStack(error);
    }
  }
}
