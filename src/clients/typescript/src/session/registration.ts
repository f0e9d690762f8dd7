// The queue workers and job runners of one session: their registrations, deliveries and results.
import { hasCode, ignore, mayBeApplied } from "../common/errors.js";
import type { Failure } from "../common/failure.js";
import type { Data } from "../common/types.js";
import { nextTurn, pause } from "../common/waiting.js";
import { hexOf, MAX_BATCH_BYTES, toJson, type Request } from "../common/wire.js";
import type { Answer } from "../transport/reply.js";
import { ESSENTIAL, type Delivery, type Session } from "./session.js";

const MAX_BATCH = 128;
const MAX_BATCHES_IN_FLIGHT = 4;
const REFUSED_PAUSE_MS = 1_000;

export type WorkKind = "queues" | "runners";

export interface Outcome {
  what: "done" | "retry" | "reject" | "requeue" | "lost" | "postpone";
  message?: Data | undefined;
  failure?: Failure | undefined;
  pauseMs?: number | undefined;
  tookMs?: number;
  stopped?: boolean;
  /** Whether the handler has failed after a drain had refused the client a lock. */
  draining?: boolean;
}

export interface Receiver {
  readonly concurrency: number;
  /** The hung runs to register. All runners of a client share their slots, and so this number. */
  readonly hung: number;
  /** The number of deliveries that it is handling. */
  readonly load: number;
  receive(delivery: Delivery): void;
}

/** The session's registration for one queue or runner, which all its workers share. */
export class Registration {
  readonly receivers = new Set<Receiver>();
  /** The error of the latest attempt, while a change is being retried. */
  lastError: Error | undefined;
  readonly #session: Session;
  readonly #kind: WorkKind;
  readonly #name: string;
  /** The last confirmed change. `concurrency` is undefined after one with an unknown outcome. */
  #confirmed: { concurrency?: number; hung: number; index: number } =
    { concurrency: 0, hung: 0, index: 0 };
  #updates: Promise<unknown> = Promise.resolve();
  /** The latest batches of results. A new batch waits for the oldest of them. */
  readonly #reports: Promise<unknown>[] = [];
  #batch: { results: string[]; bytes: number; sent: Promise<unknown> } | undefined;
  readonly #onUnused: () => void;
  /** For each pending update, the function to call when passive nodes refuse a change. */
  readonly #pendingUpdates: ((error: Error) => void)[] = [];

  constructor(session: Session, kind: WorkKind, name: string, onUnused: () => void) {
    this.#session = session;
    this.#kind = kind;
    this.#name = name;
    this.#onUnused = onUnused;
  }

  /** Sends the combined concurrency of `receivers`, and returns the index of that change. */
  update(onRefusal: (error: Error) => void = ignore): Promise<number> {
    this.#pendingUpdates.push(onRefusal);
    const update = this.#updates.then(() => this.#update()).finally(() => {
      this.lastError = undefined;
      this.#pendingUpdates.shift();
      if (this.#pendingUpdates.length === 0 && this.receivers.size === 0) this.#onUnused();
    });
    this.#updates = update.catch(ignore);
    return update;
  }

  /** Passes a delivery to the least loaded worker with a free slot, or requeues it. */
  deliver(delivery: Delivery): void {
    const [receiver] = [...this.receivers].filter((one) => one.load < one.concurrency)
      .sort((a, b) => a.load - b.load);
    if (receiver) receiver.receive(delivery);
    else this.report(delivery, { what: "requeue" }).catch(ignore);
  }

  /** Reports an outcome, and resolves once it is committed. */
  async report({ ticket, run }: Delivery, outcome: Outcome): Promise<void> {
    const { what, message, failure, pauseMs, tookMs = 0, stopped } = outcome;
    const content = typeof message === "object" ? { messageHex: hexOf(message) } : { message };
    if (run) {
      const draining = outcome.draining || undefined;
      const { job } = run;
      const body = toJson({ ticket, job, what, ...content, tookMs, stopped, draining, failure });
      await this.#session.settle({ method: "POST", path: "session/runs", body, isRelease: true });
    } else {
      await this.#addToBatch(toJson({ ticket, what, ...content, pauseMs, failure }));
    }
    this.#session.started.delete(ticket);
  }

  /** A batch collects results for one turn of the event loop, and until it can be sent. */
  #addToBatch(result: string): Promise<unknown> {
    const bytes = Buffer.byteLength(result);
    if (!this.#batch || this.#batch.results.length >= MAX_BATCH ||
      this.#batch.bytes + bytes > MAX_BATCH_BYTES) {
      const results: string[] = [];
      const oldest = this.#reports.length < MAX_BATCHES_IN_FLIGHT ? null : this.#reports.shift();
      const sent = Promise.all([oldest, nextTurn()]).then(() => {
        if (this.#batch?.results === results) this.#batch = undefined;
        return this.#sendResults(results);
      });
      this.#batch = { results, bytes: 0, sent };
      this.#reports.push(sent.catch(ignore));
    }
    this.#batch.results.push(result);
    this.#batch.bytes += bytes;
    return this.#batch.sent;
  }

  #sendResults(results: string[]): Promise<Answer> {
    const [name, body] = [this.#name, `{"results":[${results.join()}]}`];
    const sendParts = async (): Promise<Answer> =>
      (await Promise.all(results.map((result) => this.#sendResults([result]))))[0] as Answer;
    return this.#session.settle(
      { method: "POST", path: "session/entries", name, body, isRelease: true },
      results.length > 1 ? sendParts : undefined);
  }

  async #update(): Promise<number> {
    const { transport, ended } = this.#session;
    for (;;) {
      const concurrency = [...this.receivers].reduce((sum, one) => sum + one.concurrency, 0);
      const [hung, confirmed] = [[...this.receivers][0]?.hung ?? 0, this.#confirmed];
      if (concurrency === confirmed.concurrency && hung === confirmed.hung) return confirmed.index;
      // Nodes can stay passive for hours, and an unresolved write would block the session's window.
      let refusals = 0;
      const givesUp = (error: Error): boolean =>
        hasCode(error, "passive") && ++refusals >= transport.endpoints.length;
      const onError = (error: Error): void => { this.lastError = error; };
      try {
        const options = { ...ESSENTIAL, givesUp, onError };
        const answer = await this.#session.write(this.#requestFor(concurrency, hung), options);
        this.#confirmed = { concurrency, hung, index: answer.index };
        return this.#confirmed.index;
      } catch (error) {
        if (mayBeApplied(error)) delete this.#confirmed.concurrency;
        ended.throwIfAborted();
        if (!hasCode(error, "passive")) throw error;
        for (const onRefusal of this.#pendingUpdates) onRefusal(error);
        await pause(REFUSED_PAUSE_MS, ended);
      }
    }
  }

  #requestFor(concurrency: number, hung: number): Request {
    const target = { path: `session/${this.#kind}`, name: this.#name, returns: ["Coterie-Index"] };
    if (this.#kind === "queues") return { ...target, method: "PUT", query: { concurrency } };
    if (concurrency === 0) return { ...target, method: "DELETE" };
    return { ...target, method: "PUT", query: { hung: hung || undefined } };
  }
}

const registrations = new WeakMap<Session, Map<string, Registration>>();

/** Returns the session's registration for a queue or runner, and routes its deliveries there. */
export function registrationOf(session: Session, kind: WorkKind, name: string): Registration {
  const all = registrations.getOrInsertComputed(session, () => new Map());
  session.onDelivery = (delivery) => {
    const from = delivery.entry ? "queues" : "runners";
    const source = delivery.entry?.queue ?? delivery.runner ?? "";
    // A registration without workers requeues the delivery.
    const target = all.get(`${from}/${source}`) ?? new Registration(session, from, source, ignore);
    target.deliver(delivery);
  };
  const key = `${kind}/${name}`;
  return all.getOrInsertComputed(key,
    () => new Registration(session, kind, name, () => all.delete(key)));
}
