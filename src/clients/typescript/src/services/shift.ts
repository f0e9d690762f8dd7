// One stream of work at one node: its tickets, their handlers and their results.
import { CoterieError, hasCode, messageOf } from "../common/errors.js";
import { failureOf, isPassiveRefusal, type Failure } from "../common/failure.js";
import { turnToStart } from "../common/handlers.js";
import { Postpone, Reject, Retry } from "../common/outcomes.js";
import type { Data } from "../common/types.js";
import { Condition, onAbort, pause, Scope, type Signal } from "../common/waiting.js";
import { hexOf, toJson, type Request } from "../common/wire.js";
import type { Report, WorkSource } from "../common/work-loop.js";
import type { Outcome } from "../session/registration.js";
import { isFinal, type Opened, type Transport } from "../transport/transport.js";
import { Validity, type Timed } from "./validity.js";

const MAX_RESULT_TRIES = 30;
/** The longest duration that a node accepts, which is about ten years. */
export const MAX_PAUSE_MS = 316_224_000_000;

export type WorkLine<W> = Timed & (
  | { type: "ready"; ticket: string }
  | { type: "stop"; ticket: string }
  | ({ type: "work" | "gap"; ticket: string } & W)
  | { type: "gap"; ticket?: undefined; first: number; last: number }
  | { type: "beat" }
);

export interface Result {
  what: Outcome["what"];
  message?: Data | undefined;
  pauseMs?: number | undefined;
  upto?: number | undefined;
  failure?: Failure | undefined;
}

/** A kind of work. `W` is what its `work` and `gap` lines have. */
export interface Trade<W> {
  request: Omit<Request, "method">;
  /** The first node keeps something for the worker, so no other will do. */
  stays?: boolean;
  /** The work comes only from replicated state, so the worker must leave an isolated node. */
  isReplicated?: true;
  /** Work that has started is never handed back, because another node would start it again. */
  startsOnce?: boolean;
  /** While so many are under way no line is read. Only for work without validity. */
  most?: number;
  /** Calls the handler, and notes in `result` what the node is told beside the outcome. */
  perform(work: W, stop: Scope, result: Omit<Result, "what">): Promise<void>;
  /** Identifies the work in errors and warnings. */
  sourceOf(work: W): WorkSource;
}

/** The slots that a stream has offered to its node, and the condition for freeing them. */
interface Offer {
  slots: number;
  changed: Condition;
}

interface Piece {
  stop: Scope;
  isTimed: boolean;
  isStoppedByNode?: boolean;
}

/** Calls the handler, and converts its return or its error into a result. */
export async function perform<W>(
  { handlers }: Transport,
  trade: Trade<W>,
  work: W,
  stop: Scope,
  report: Report,
): Promise<Result> {
  const result: Omit<Result, "what"> = {};
  const source = trade.sourceOf(work);
  const isEntry = source.queue !== undefined;
  const { lockRefusals } = handlers;
  try {
    await handlers.run({ source, stop }, () => trade.perform(work, stop, result));
    return { what: "done", ...result };
  } catch (error) {
    result.message = messageOf(error).slice(0, 1_000);
    if (error instanceof Postpone) {
      const delayed = { ...result, message: error.message && result.message };
      const pauseMs = Math.min(error.delayMs, MAX_PAUSE_MS);
      if (isEntry) return { ...delayed, what: "postpone", pauseMs };
      if (!stop.aborted) return { ...delayed, what: "retry", pauseMs };
    }
    const isFailure = !(error instanceof Retry) && (!stop.aborted || error !== stop.reason);
    if (isFailure && (isEntry || source.job !== undefined)) result.failure = failureOf(error);
    if (error instanceof Reject) return { ...result, what: "reject" };
    if (error instanceof Retry) result.pauseMs = error.backoffMs;
    // Another client's refusal is a failure, because this worker would get the entry again at once.
    const isDrained = isEntry && handlers.lockRefusals > lockRefusals;
    const isInterrupted = stop.aborted || (isDrained && isPassiveRefusal(error));
    if (isInterrupted) return { ...result, what: "requeue" };
    if (!(error instanceof Retry)) report(error, source);
    return { ...result, what: "retry" };
  }
}

export class Shift<W> {
  readonly #offer: Offer;
  readonly #transport: Transport;
  readonly #opened: Opened<WorkLine<W>>;
  readonly #trade: Trade<W>;
  readonly #report: (error: unknown) => void;
  readonly #fallback: Signal | undefined;
  readonly #validity: Validity;
  readonly #pieces = new Map<string, Piece>();
  /** Handlers, and results on their way. None rejects. */
  readonly #busy = new Set<Promise<void>>();
  readonly #lessBusy = new Condition();
  /** Aborts when results can't be given any more. */
  readonly #broken = new Scope();
  #ticket: string | undefined;
  #load = 0;
  #hasEnough = false;
  /** Results wait for it: one that overtook it would bring more work. */
  #enoughTold: Promise<void> | undefined;

  /** The shift finishes when the fallback that it relies on ends. */
  constructor(
    transport: Transport,
    opened: Opened<WorkLine<W>>,
    trade: Trade<W>,
    report: (error: unknown) => void,
    fallback: Signal | undefined,
    offer: Offer,
  ) {
    this.#offer = offer;
    this.#transport = transport;
    this.#opened = opened;
    this.#trade = trade;
    this.#report = report;
    this.#fallback = fallback;
    this.#validity = new Validity(opened.stream.sentAt, () => {
      const why = new CoterieError("lock_lost", "the worker's lease was not renewed in time");
      for (const piece of this.#pieces.values()) if (piece.isTimed) piece.stop.abort(why);
    });
  }

  /** A stream keeps its node's cursor until it has closed. */
  get occupied(): number {
    return this.#hasEnough && !this.#trade.stays ? this.#load : this.#offer.slots;
  }

  /** Closing gives the work to others at once, so it waits until all handlers have returned. */
  async run(): Promise<void> {
    const { stream, first } = this.#opened;
    const outdated = new Scope(this.#fallback);
    onAbort(outdated, () => { this.finish(); });
    if (outdated.aborted) this.finish();
    try {
      let line: WorkLine<W> | undefined = first;
      for (; line; line = await stream.next(this.#broken.signal)) await this.#hear(line);
      this.stopAll(new CoterieError("lock_lost", "the node closed the worker's stream"));
    } catch (cause) {
      this.#broken.abort(cause);
      if (!isFinal(cause)) this.#transport.avoid(this.#opened.endpoint, cause);
      const message = `the worker lost its connection and its work items: ${messageOf(cause)}`;
      this.stopAll(new CoterieError("lock_lost", message, { cause }));
      throw cause;
    } finally {
      outdated.leave();
      this.#ticket = undefined;
      this.finish();
      this.#validity.stop();
      await Promise.all(this.#busy);
      stream.close();
    }
  }

  /** Asks for no more work. The stream ends after the last result. */
  finish(): void {
    this.#hasEnough = true;
    this.#offer.changed.notify();
    if (this.#ticket === undefined) return;
    this.#enoughTold = this.#tell(this.#ticket, { what: "done" });
    this.#track(this.#enoughTold);
    this.#ticket = undefined;
  }

  stopAll(why: Error): void {
    for (const piece of this.#pieces.values()) piece.stop.abort(why);
  }

  async #hear(line: WorkLine<W>): Promise<void> {
    this.#validity.hear(line);
    switch (line.type) {
      case "ready":
        this.#ticket = line.ticket;
        if (this.#hasEnough) this.finish();
        break;
      case "stop": {
        const piece = this.#pieces.get(line.ticket);
        if (!piece) break;
        piece.isStoppedByNode = true;
        piece.stop.abort(new CoterieError("closed", "the node asked this handler to stop"));
        break;
      }
      case "gap":
      case "work":
        if (line.ticket === undefined) {
          throw new CoterieError("retention_gap", `journal entries ${line.first} to ${line.last} ` +
            "may have been deleted unprocessed, and the cursor has passed them: let your proxy " +
            "forward the header Coterie-Gaps");
        }
        this.#track(this.#work(line));
        await this.#lessBusy.until(() => this.#busy.size < (this.#trade.most ?? Infinity));
    }
  }

  #track(task: Promise<void>): void {
    const tracked = task.finally(() => {
      this.#busy.delete(tracked);
      this.#lessBusy.notify();
    });
    this.#busy.add(tracked);
  }

  async #work(line: W & Timed & { ticket: string }): Promise<void> {
    const stop = new Scope();
    const piece: Piece = { stop, isTimed: line.validMs !== undefined };
    ++this.#load;
    this.#pieces.set(line.ticket, piece);
    await turnToStart();
    this.#validity.check();
    const begins = !this.#hasEnough && !stop.aborted;
    const result: Result = begins
      ? await perform(this.#transport, this.#trade, line, stop, this.#report)
      : { what: "requeue" };
    if ((begins || piece.isStoppedByNode) && result.what === "requeue" && this.#trade.startsOnce) {
      result.what = piece.isStoppedByNode ? "reject" : "lost";
    }
    if (result.what === "requeue") result.failure = result.pauseMs = undefined;
    this.#pieces.delete(line.ticket);
    await this.#enoughTold;
    await this.#tell(line.ticket, result);
    --this.#load;
    this.#offer.changed.notify();
  }

  /** Only the stream's node knows the ticket, but a load balancer may choose another node. */
  async #sendResult(request: Request): Promise<void> {
    const { endpoint } = this.#opened;
    const { signal } = this.#broken;
    for (let tries = 1; ; ++tries) {
      try {
        await this.#transport.send(request, { endpoint, signal });
        return;
      } catch (error) {
        const mayBeMisrouted = hasCode(error, "lock_lost") && endpoint.isTcp;
        if (!mayBeMisrouted || tries === MAX_RESULT_TRIES) throw error;
      }
      await pause(1, signal);
      endpoint.dropIdle();
    }
  }

  async #tell(ticket: string, { message, ...result }: Result): Promise<void> {
    const { signal } = this.#broken;
    try {
      const messageHex = message === undefined ? undefined : hexOf(message);
      const body = toJson({ ticket, messageHex, ...result });
      await this.#sendResult({ method: "POST", path: "results", body, isRelease: true });
    } catch (error) {
      if (signal.aborted) return;
      // The node may still count the work as out: only the end of the stream gives it back then.
      const why = `cannot report the outcome of a work item: ${messageOf(error)}`;
      if (hasCode(error, "lock_lost", "not_found", "not_owner")) this.#report(error);
      else this.#broken.abort(new CoterieError("unavailable", why, { cause: error }));
    }
  }
}
