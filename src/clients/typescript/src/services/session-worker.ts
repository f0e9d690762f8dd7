// Runs the handlers of one queue worker or job runner for the lifetime of one session.
import { CoterieError, hasCode, ignore, messageOf, unavailable } from "../common/errors.js";
import { Condition, now, Scope, Silence, within, type CallLimits } from "../common/waiting.js";
import type { Report, WorkLoop } from "../common/work-loop.js";
import { Handover } from "../compat/handover.js";
import type { Lifecycle, Participant } from "../session/lifecycle.js";
import {
  registrationOf, type Outcome, type Receiver, type Registration, type WorkKind,
} from "../session/registration.js";
import type { Delivery, Session } from "../session/session.js";
import type { Sessions } from "../session/sessions.js";
import { MAX_PAUSE_MS, perform, type Shift, type Trade } from "./shift.js";
import { streamConnector, type ConnectLimits, type Connector } from "./worker.js";

/** How long a passivation waits for the handlers that it has asked to stop. */
export const STOP_MS = 2_000;

const OUTCOMES = {
  done: "done", again: "retry", failed: "reject", back: "requeue", lost: "lost",
  postpone: "postpone",
} as const;

export interface Subscription<W> {
  kind: WorkKind;
  name: string;
  concurrency: number;
  trade: Trade<W>;
  /** Adds to the work that the session delivers. */
  extend?: (loop: WorkLoop, report: Report) => WorkLoop;
}

interface Task {
  delivery: Delivery;
  stop: Scope;
  startedAt: number;
  isReported: boolean;
}

class SessionWorker<W> implements WorkLoop, Receiver, Participant {
  readonly #concurrency: number;
  /** The work stream that this worker replaces. Its remaining handlers occupy slots. */
  readonly #predecessor: Shift<W> | undefined;
  readonly #session: Session;
  readonly #lifecycle: Lifecycle;
  readonly #trade: Trade<W>;
  readonly #registration: Registration;
  readonly #report: Report;
  /** The deliveries whose handlers have not returned. */
  readonly #tasks = new Set<Task>();
  /** Those of them that the cluster has requeued. It no longer counts their slots as occupied. */
  readonly #overdue = new Set<Task>();
  readonly #changed = new Condition();
  /** The number of deliveries whose results are not committed. */
  #unsettled = 0;
  /** The number of those deliveries that wait to be started. */
  #deferred = 0;
  /** Deliveries can arrive before the registration is confirmed. They wait for `run`. */
  #isRunning = false;
  #failure: Error | undefined;
  #leaving: Promise<void> | undefined;

  constructor(
    session: Session,
    lifecycle: Lifecycle,
    of: Subscription<W>,
    report: Report,
    predecessor?: Shift<W>,
  ) {
    this.#concurrency = of.concurrency;
    this.#predecessor = predecessor;
    this.#session = session;
    this.#lifecycle = lifecycle;
    this.#trade = of.trade;
    this.#registration = registrationOf(session, of.kind, of.name);
    this.#report = report;
  }

  get concurrency(): number {
    return Math.max(this.#concurrency - (this.#predecessor?.load ?? 0) - this.#overdue.size, 0);
  }

  get load(): number {
    return this.#tasks.size - this.#overdue.size;
  }

  /**
   * Registers the worker. If all nodes are passive, it returns and keeps trying in the background.
   * After a failure, the registration is undone.
   */
  async register({ signal, timeoutMs = Infinity }: CallLimits): Promise<void> {
    this.#registration.receivers.add(this);
    this.#predecessor?.changed.subscribe(() => {
      this.#updateConcurrency();
      this.#changed.notify();
    });
    const registered = new Promise((resolve, reject) => {
      this.#registration.update(resolve).then(resolve, (error: unknown) => {
        this.#failure = error as Error;
        this.finish();
        reject(this.#failure);
      });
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
      session.changed.subscribe(() => { this.#applyState(); }),
      this.#lifecycle.changed.subscribe(() => { this.#changed.notify(); }),
      () => this.#lifecycle.participants.delete(this),
    ];
    this.#lifecycle.participants.add(this);
    this.#isRunning = true;
    this.#changed.notify();
    await this.#changed.until(() => this.#isOver && this.#unsettled === 0);
    await this.#leaving;
    for (const cleanup of cleanups) cleanup();
    if (session.ended.aborted) throw lostWork(session);
    if (this.#failure) throw this.#failure;
  }

  finish(): void {
    this.#leaving ??= this.#leave();
    this.#changed.notify();
  }

  stopAll(why: Error): void {
    for (const task of this.#tasks) task.stop.abort(why);
    this.#predecessor?.stopAll(why);
    this.#changed.notify();
  }

  receive(delivery: Delivery): void {
    void this.#handle({ delivery, stop: new Scope(), startedAt: now(), isReported: false });
  }

  drain(_: Error, drainMs: number): Promise<unknown> {
    const isIdle = (): boolean => this.#unsettled === this.#deferred && !this.#predecessor?.load;
    return this.#changed.until(isIdle, drainMs);
  }

  async surrender(why: Error): Promise<void> {
    this.stopAll(why);
    await this.drain(why, STOP_MS);
    if (this.#session.endsOverdueWork) return;
    // A node before 0.6.0 leaves it to the client to free the jobs of the remaining runs.
    const runs = [...this.#tasks]
      .filter(({ delivery }) => delivery.run && this.#session.started.has(delivery.ticket));
    const outcome = { what: "reject", stopped: true, message: why.message } as const;
    await Promise.all(runs.map((task) => this.#settle(task, outcome)));
  }

  get #isOver(): boolean {
    return this.#leaving !== undefined || this.#session.ended.aborted;
  }

  #updateConcurrency(): void {
    if (!this.#isOver) this.#registration.update().catch(ignore);
  }

  #applyState(): void {
    const { ended, state } = this.#session;
    if (ended.aborted) this.stopAll(lostWork(this.#session));
    for (const { delivery, stop } of state.stop.size > 0 ? this.#tasks : []) {
      if (!state.stop.has(delivery.ticket)) continue;
      stop.abort(new CoterieError("closed", "the cluster asked this handler to stop"));
    }
    for (const task of this.#session.endsOverdueWork ? this.#tasks : []) {
      const { delivery, stop } = task;
      if (!delivery.entry || !stop.aborted || this.#overdue.has(task)) continue;
      if (this.#session.awaitsResult(delivery)) continue;
      this.#overdue.add(task);
      this.#updateConcurrency();
    }
    this.#changed.notify();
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
    ++this.#unsettled;
    this.#tasks.add(task);
    const outcome = await this.#execute(task);
    this.#tasks.delete(task);
    if (this.#overdue.delete(task)) this.#updateConcurrency();
    await this.#settle(task, outcome);
    --this.#unsettled;
    this.#changed.notify();
  }

  async #execute({ delivery, stop }: Task): Promise<Outcome> {
    const session = this.#session;
    const isCancelled = (): boolean => session.state.stop.has(delivery.ticket);
    const isRefused = (): boolean => this.#isOver || !session.state.active ||
      stop.aborted || isCancelled();
    // After an activation, work waits until the listeners have run and the caches are cleared.
    ++this.#deferred;
    await this.#changed.until(() =>
      isRefused() || (this.#isRunning && this.#lifecycle.state === "active"));
    --this.#deferred;
    // A cancelled run is not requeued, because another runner would then start it.
    if (delivery.run && isCancelled()) return { what: "reject", stopped: true };
    if (!session.isValid() || isRefused()) return { what: "requeue" };

    session.started.add(delivery.ticket);
    const result = await perform(this.#trade, delivery as W, stop, this.#report);
    const stopped = isCancelled();
    let what: Outcome["what"] = OUTCOMES[result.what];
    if (what === "requeue" && this.#trade.startsOnce) what = stopped ? "reject" : "lost";
    // After a timeout, the cluster ignores the outcome, but keeps the failure of a retry.
    if (what === "requeue" && stopped && result.failure) what = "retry";
    const failure = what === "requeue" ? undefined : result.failure;
    // One invalid field would make the node refuse the results of other handlers in the same batch.
    let { message } = result;
    if (typeof message === "string") message = Buffer.from(message).toString();
    const pauseMs = Math.min(result.pauseMs ?? NaN, MAX_PAUSE_MS);
    return { what, message, failure, stopped, pauseMs: pauseMs >= 0 ? pauseMs : undefined };
  }

  async #settle(task: Task, outcome: Outcome): Promise<void> {
    if (task.isReported) return;
    task.isReported = true;
    const tookMs = Math.round(now() - task.startedAt);
    try {
      await this.#registration.report(task.delivery, { tookMs, ...outcome });
    } catch (error) {
      const isLate = task.stop.aborted && hasCode(error, "not_found");
      if (!isLate && !hasCode(error, "session_ended", "indeterminate")) this.#report(error);
    }
  }
}

/** Returns the error for the handlers of a session that has ended. */
export function lostWork({ ended }: Session): CoterieError {
  const message = `the worker lost its work items because ${messageOf(ended.reason)}`;
  return new CoterieError("lock_lost", message, { cause: ended.reason });
}

/** Registers a worker with the client's session, or opens a work stream if there is no session. */
export function sessionConnector<W>(sessions: Sessions, subscription: Subscription<W>): Connector {
  const openStream = streamConnector(sessions.transport, subscription.trade);
  const connect = (course: ConnectLimits, report: Report, previous?: Shift<W>): Promise<WorkLoop> =>
    sessions.use(course, async (session, remaining) => {
      if (session) {
        const loop = new SessionWorker(session, sessions.lifecycle, subscription, report, previous);
        await loop.register(remaining);
        return subscription.extend?.(loop, report) ?? loop;
      }
      const { fallback } = sessions;
      const shift = await openStream({ ...course, ...remaining }, report, fallback);
      return new Handover(shift, fallback,
        (signal) => connect({ signal, timeoutMs: Infinity }, report, shift), report);
    });
  return connect;
}
