// Runs the handlers of one queue worker or job runner for the lifetime of one session.
import { CoterieError, hasCode, ignore, messageOf, unavailable } from "../common/errors.js";
import { nameOf, turnToStart } from "../common/handlers.js";
import { Condition, now, Scope, Silence, within, type CallLimits } from "../common/waiting.js";
import type { Report, WorkLoop } from "../common/work-loop.js";
import { STOP_MS, type Lifecycle, type Participant } from "../session/lifecycle.js";
import {
  registrationOf, type Outcome, type Receiver, type Registration, type WorkKind,
} from "../session/registration.js";
import type { Delivery, Session } from "../session/session.js";
import type { Sessions } from "../session/sessions.js";
import { MAX_PAUSE_MS, perform, type Trade } from "./shift.js";
import type { RunSlots, Slots } from "./slots.js";
import { streamConnector, WARNING, type Connector } from "./worker.js";

export interface Subscription<W> {
  kind: WorkKind;
  name: string;
  trade: Trade<W>;
  runSlots?: RunSlots;
  /** Adds to the work that the session delivers. */
  extend?: (loop: WorkLoop, session: Session, report: Report) => WorkLoop;
}

interface Task {
  delivery: Delivery;
  stop: Scope;
  startedAt: number;
  hasTimedOut?: true;
}

class SessionWorker<W> implements WorkLoop, Receiver, Participant {
  readonly #slots: Slots;
  readonly #runSlots: RunSlots | undefined;
  readonly #session: Session;
  readonly #lifecycle: Lifecycle;
  readonly #trade: Trade<W>;
  readonly #registration: Registration;
  readonly #report: Report;
  /** The deliveries whose handlers have not returned. */
  readonly #tasks = new Set<Task>();
  readonly #changed = new Condition();
  /** The deliveries whose results are not committed. */
  readonly #unsettled = new Set<Task>();
  /** The number of those deliveries that wait for a slot, or for the worker or instance. */
  #deferred = 0;
  /** Deliveries can arrive before the registration is confirmed. They wait for `run`. */
  #isRunning = false;
  /** The numbers of the latest update of the registration. */
  #offered = { concurrency: 0, hung: 0 };
  #failure: Error | undefined;
  #leaving: Promise<void> | undefined;

  constructor(
    session: Session,
    lifecycle: Lifecycle,
    of: Subscription<W>,
    report: Report,
    slots: Slots,
  ) {
    this.#slots = slots;
    this.#runSlots = of.runSlots;
    this.#session = session;
    this.#lifecycle = lifecycle;
    this.#trade = of.trade;
    this.#registration = registrationOf(session, of.kind, of.name);
    this.#report = report;
  }

  get concurrency(): number {
    return this.#runSlots ? Infinity : this.#slots.free(this);
  }

  get hung(): number {
    return this.#runSlots?.hung ?? 0;
  }

  get occupied(): number {
    return this.#isOver ? this.load : Infinity;
  }

  get load(): number {
    return this.#tasks.size;
  }

  /**
   * Registers the worker. If all nodes are passive, it returns and keeps trying in the background.
   * After a failure, the registration is undone.
   */
  async register({ signal, timeoutMs = Infinity }: CallLimits): Promise<void> {
    this.#registration.receivers.add(this);
    const registered = new Promise((resolve, reject) => {
      this.#offer(resolve).then(resolve, reject);
    });
    try {
      await within(registered, timeoutMs, signal);
    } catch (error) {
      this.finish();
      if (!(error instanceof Silence)) throw error;
      const cause = this.#registration.lastError ?? error;
      throw unavailable(`cannot register the worker: ${cause.message}`, cause);
    }
  }

  async run(): Promise<void> {
    const session = this.#session;
    const cleanups = [
      session.watch(),
      (this.#runSlots ?? this.#slots).changed.subscribe(() => { this.#applySlots(); }),
      session.changed.subscribe(() => { this.#applyState(); }),
      this.#lifecycle.changed.subscribe(() => { this.#changed.notify(); }),
      () => this.#lifecycle.participants.delete(this),
    ];
    this.#lifecycle.participants.add(this);
    this.#isRunning = true;
    this.#applySlots();
    await this.#changed.until(() => this.#isOver);
    this.#slots.changed.notify();
    await this.#changed.until(() => session.ended.aborted || this.#unsettled.size === 0);
    if (session.ended.aborted) this.#report(lostWork(session));
    await this.#changed.until(() => this.#unsettled.size === 0);
    await this.#leaving;
    for (const cleanup of cleanups) cleanup();
    if (this.#failure && !session.ended.aborted) throw this.#failure;
  }

  finish(): void {
    this.#leaving ??= this.#leave();
    this.#changed.notify();
  }

  stopAll(why: Error): void {
    for (const task of this.#tasks) task.stop.abort(why);
    this.#changed.notify();
  }

  receive(delivery: Delivery): void {
    void this.#handle({ delivery, stop: new Scope(), startedAt: now() });
  }

  drain(_: Error, drainMs: number): Promise<unknown> {
    return this.#changed.until(() => this.#unsettled.size === this.#deferred, drainMs);
  }

  surrender(why: Error): Promise<unknown> {
    return this.drain(why, STOP_MS);
  }

  get #isOver(): boolean {
    return this.#leaving !== undefined || this.#session.ended.aborted;
  }

  async #offer(onRefusal?: (error: Error) => void): Promise<void> {
    this.#offered = { concurrency: this.concurrency, hung: this.hung };
    try {
      await this.#registration.update(onRefusal);
    } catch (error) {
      this.#failure = error as Error;
      this.finish();
      throw error;
    }
  }

  #applySlots(): void {
    const { concurrency, hung } = this.#offered;
    const isOutdated = concurrency !== this.concurrency || hung !== this.hung;
    if (isOutdated && !this.#isOver) this.#offer().catch(ignore);
    this.#changed.notify();
  }

  #applyState(): void {
    const { ended, state } = this.#session;
    if (ended.aborted) this.stopAll(lostWork(this.#session));
    // A handler that has blocked the event loop returns before its timeout is noticed.
    for (const task of state.timedOut.size > 0 ? this.#unsettled : []) this.#noteTimeout(task);
    for (const task of state.stop.size > 0 ? this.#tasks : []) {
      const { delivery, stop, hasTimedOut } = task;
      if (!state.stop.has(delivery.ticket)) continue;
      const why = hasTimedOut ? "the handler timed out" : "the cluster asked this handler to stop";
      stop.abort(new CoterieError("closed", why));
    }
    this.#applySlots();
  }

  #noteTimeout(task: Task): void {
    const { ticket, entry } = task.delivery;
    if (!entry || task.hasTimedOut || !this.#session.state.timedOut.has(ticket)) return;
    task.hasTimedOut = true;
    process.emitWarning(`the handler for ${nameOf(entry)} timed out, so its attempt has failed: ` +
      "raise handlerTimeoutMs if it needs more time", WARNING);
  }

  /** Unregisters the worker, and polls until no delivery for it can be on its way. */
  async #leave(): Promise<void> {
    const session = this.#session;
    this.#registration.receivers.delete(this);
    const updated = this.#registration.update();
    // The remaining workers keep polling, and take over late deliveries.
    if (this.#registration.receivers.size > 0) {
      await within(updated, STOP_MS).catch(ignore);
      return;
    }
    const left = updated.then((index) => session.drainTo(index)).catch((error: unknown) => {
      session.lapse(`a worker could not unregister: ${messageOf(error)}`, error);
    });
    // While the cluster is unavailable, this continues in the background.
    const hasLeft = (): Promise<boolean> => within(left, STOP_MS).then(() => true, () => false);
    while (!await hasLeft()) if (this.#registration.lastError) break;
  }

  async #handle(task: Task): Promise<void> {
    this.#unsettled.add(task);
    this.#tasks.add(task);
    this.#noteTimeout(task);
    const outcome = await this.#execute(task);
    this.#tasks.delete(task);
    this.#runSlots?.release(task.delivery);
    if (this.#isOver) this.#slots.changed.notify();
    await this.#settle(task, outcome);
    this.#unsettled.delete(task);
    this.#changed.notify();
  }

  async #execute(task: Task): Promise<Outcome> {
    const { delivery, stop } = task;
    const session = this.#session;
    const isCancelled = (): boolean => session.state.stop.has(delivery.ticket);
    const isRefused = (): boolean => this.#isOver || !session.state.active ||
      stop.aborted || isCancelled() || (this.#runSlots?.areAllHung ?? this.concurrency === 0);
    // After an activation, work waits until the listeners have run and the caches are cleared.
    const mayContinue = (): boolean => isRefused() ||
      (this.#isRunning && this.#lifecycle.state === "active" && !this.#runSlots?.isFull);
    ++this.#deferred;
    do await this.#changed.until(mayContinue);
    while (!mayContinue());
    --this.#deferred;
    if (!isRefused()) {
      this.#runSlots?.occupy(delivery, session);
      await turnToStart();
    }
    // A cancelled run is not requeued, because another runner would then start it.
    if (delivery.run && isCancelled()) return { what: "reject", stopped: true };
    if (!session.isValid() || isRefused()) return { what: "requeue" };

    session.started.add(delivery.ticket);
    task.startedAt = now();
    const { handlers } = session.transport;
    const { lockRefusals } = handlers;
    const result = await perform(session.transport, this.#trade, delivery as W, stop, this.#report);
    const stopped = isCancelled();
    let { what } = result;
    if (what === "requeue" && this.#trade.startsOnce) what = stopped ? "reject" : "lost";
    // After a timeout, the cluster ignores the outcome, but uses a retry's failure and backoff.
    if (what === "requeue" && stopped && (result.failure || task.hasTimedOut)) what = "retry";
    const failure = what === "requeue" ? undefined : result.failure;
    // One invalid field would make the node refuse the results of other handlers in the same batch.
    let { message } = result;
    if (typeof message === "string") message = Buffer.from(message).toString();
    const pauseMs = what === "requeue" ? NaN : Math.min(result.pauseMs ?? NaN, MAX_PAUSE_MS);
    const hasFailed = what === "retry" || what === "reject";
    const draining = hasFailed && handlers.lockRefusals > lockRefusals;
    return {
      what, message, failure, stopped, draining, pauseMs: pauseMs >= 0 ? pauseMs : undefined,
    };
  }

  async #settle(task: Task, outcome: Outcome): Promise<void> {
    const tookMs = Math.round(now() - task.startedAt);
    try {
      await this.#registration.report(task.delivery, { tookMs, ...outcome });
    } catch (error) {
      const isLate = task.stop.aborted && hasCode(error, "not_found");
      if (isLate) this.#session.started.delete(task.delivery.ticket);
      else if (!hasCode(error, "session_ended", "indeterminate")) this.#report(error);
    }
  }
}

/** Returns the error for the handlers of a session that has ended. */
export function lostWork({ ended }: Session): CoterieError {
  const message = `the worker lost its work items because ${messageOf(ended.reason)}`;
  return new CoterieError("lock_lost", message, { cause: ended.reason });
}

/** Registers a worker with the client's session, or opens a stream if sessions are turned off. */
export function sessionConnector<W>(sessions: Sessions, subscription: Subscription<W>): Connector {
  const openStream = streamConnector(sessions.transport, subscription.trade);
  return (course, report, slots) => sessions.use(course, async (session, remaining) => {
    if (!session) return openStream({ ...course, ...remaining }, report, slots);
    const loop = new SessionWorker(session, sessions.lifecycle, subscription, report, slots);
    await loop.register(remaining);
    return subscription.extend?.(loop, session, report) ?? loop;
  });
}
