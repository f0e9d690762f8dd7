// Drains the client when it closes or its session becomes inactive, and resumes it on activation.
import { inCurrentContext } from "../common/context.js";
import { CoterieError, ignore, messageOf } from "../common/errors.js";
import { nameOf, type Handler } from "../common/handlers.js";
import type { InstanceState } from "../common/types.js";
import { Condition, now, pause, Scope, Silence, within, type Signal } from "../common/waiting.js";
import type { Transport } from "../transport/transport.js";
import type { Session } from "./session.js";

export const DRAIN_MS = 30_000;
/** How long a transition waits for the listeners of one event. */
const LISTENER_MS = 5_000;
/** How long a passivation waits for the handlers that it has asked to stop. */
export const STOP_MS = 2_000;
/** A handler is named in a warning once it has ignored its stop request for `afterMs`. */
const WARNING = { afterMs: 1_000, intervalMs: 30_000, maxNames: 10 };

type Listener = (state: InstanceState) => unknown;

/** A lock, worker or cache that takes part in the transitions. */
export interface Participant {
  /** Announces a passivation or the closing, and waits up to `drainMs` for running work. */
  drain?(why: Error, drainMs: number): Promise<unknown>;
  /** Gives up whatever is left after the drain of a passivation. */
  surrender?(why: Error): Promise<unknown>;
  activate?(): void;
}

type Filter = (handler: Handler) => boolean;

const isAny: Filter = () => true;

/** A passive instance still processes journals and answers requests. */
function needsActive({ source }: Handler): boolean {
  return source.journal === undefined && source.channel === undefined;
}

function warnAbout(overdue: Handler[], waiter: string, session: Session | undefined): void {
  const names = overdue.slice(0, WARNING.maxNames).map(({ source }) => nameOf(source)).join(", ");
  const rest = overdue.length - WARNING.maxNames;
  const remedy = session?.isValid()
    ? `. To free the session's work and locks anyway, run \`coterie instance revoke ${session.id}\``
    : "";
  process.emitWarning(`${waiter} is waiting for handlers that were asked to stop: ${names}` +
    (rest > 0 ? ` and ${rest} more` : "") + remedy, "CoterieDrain");
}

export class Lifecycle {
  readonly participants = new Set<Participant>();
  readonly changed = new Condition();
  state: InstanceState = "active";
  /** False while `state` is only an assumption, because no session has reported it yet. */
  isKnown = false;
  isChanging = false;
  drainMs = DRAIN_MS;
  /** It stays 0 until the application reports its health, because nobody would notice the delay. */
  drainDelayMs = 0;
  readonly #transport: Transport;
  readonly #preview: { readonly isInService: boolean | undefined };
  readonly #listeners = new Set<Listener>();
  #session: Session | undefined;
  #isWatchingHandlers = false;
  #wantsActive = true;
  #hasStoppedHandlers = false;
  /** The number of calls of `leave` in progress, and the end of the drain delay that they share. */
  #leaving = 0;
  #delayEnd = 0;
  /** An activation aborts it, to end the drain delay of the current passivation. */
  #passivation: Scope | undefined;

  constructor(transport: Transport, preview: { readonly isInService: boolean | undefined }) {
    this.#transport = transport;
    this.#preview = preview;
  }

  /** Whether the instance is known to be active. This remains true during the drain delay. */
  get isActive(): boolean {
    return this.isKnown && this.state === "active";
  }

  /** Like `isActive`, but it also uses the preview, which starts no work. */
  get isAccepting(): boolean {
    return (this.#preview.isInService ?? this.isKnown) && this.state === "active";
  }

  /** Whether a passivation or the closing of the client is in progress. */
  get isLeaving(): boolean {
    return this.#leaving > 0;
  }

  /** Calls `action` after the drain delay, or synchronously if none applies. */
  async leave(action: () => Promise<void>, signal: Signal = new Scope()): Promise<void> {
    if (this.#leaving++ === 0) this.#delayEnd = this.isAccepting ? now() + this.drainDelayMs : 0;
    try {
      while (now() < this.#delayEnd) await pause(this.#delayEnd - now(), signal);
      await action();
    } finally {
      --this.#leaving;
      this.changed.notify();
    }
  }

  /** Closes the client. Without `drainMs`, each worker's own grace period applies. */
  close(drainMs: number | undefined): Promise<void> {
    const transport = this.#transport;
    const close = (): Promise<void> => {
      // A repeated call must not shorten the drain time of the first.
      const graceMs = drainMs === undefined && !transport.closing.aborted ? undefined : Infinity;
      return transport.close(async (why) => {
        const ended = Promise.allSettled([...transport.workers].map((end) => end(graceMs)));
        if (drainMs !== undefined) await this.#drain(why, drainMs, isAny);
        void this.#watchHandlers();
        await Promise.all([ended, this.#awaitHandlers(isAny, Infinity)]);
      });
    };
    return transport.closing.aborted ? close() : this.leave(close);
  }

  /** Adds a listener, and returns a function that removes it. */
  listen(listener: Listener): () => void {
    const own = inCurrentContext(listener);
    this.#listeners.add(own);
    return () => {
      this.#listeners.delete(own);
    };
  }

  attach(session: Session): void {
    const update = (): void => {
      if (session.ended.aborted) return;
      this.#wantsActive = session.state.active;
      if (this.#wantsActive) this.#passivation?.abort();
      if (!this.isChanging && !this.#isSettled()) void this.#transition();
    };
    this.#session = session;
    session.changed.subscribe(update);
    update();
    this.markKnown();
  }

  markKnown(): void {
    this.isKnown = true;
    this.changed.notify();
  }

  #isSettled(): boolean {
    return this.#wantsActive === (this.state === "active");
  }

  async #transition(): Promise<void> {
    this.isChanging = true;
    while (!this.#isSettled()) {
      this.#passivation = new Scope();
      await (this.#wantsActive
        ? this.#activate()
        : this.leave(() => this.#passivate(), this.#passivation).catch(ignore));
    }
    this.isChanging = false;
    this.changed.notify();
  }

  async #activate(): Promise<void> {
    this.#hasStoppedHandlers = false;
    await this.#enter("activating");
    for (const one of this.participants) one.activate?.();
    await this.#enter("active");
  }

  async #passivate(): Promise<void> {
    // The instance may have been activated again during the drain delay.
    if (this.#wantsActive) return;
    const why = new CoterieError("passive", "this instance is becoming passive");
    const { drainMs, participants } = this;
    await this.#enter("passivating");
    await this.#drain(why, drainMs, needsActive);
    this.#hasStoppedHandlers = true;
    void this.#watchHandlers();
    await Promise.allSettled([
      this.#awaitHandlers(needsActive, STOP_MS),
      ...[...participants].map(async (one) => one.surrender?.(why)),
    ]);
    await this.#enter("passive");
  }

  /**
   * Gives handlers and participants, including those that join meanwhile, `drainMs` to finish. It
   * then asks the remaining handlers to stop.
   */
  async #drain(why: Error, drainMs: number, isAffected: Filter): Promise<void> {
    const deadline = now() + drainMs;
    const asked = new Set<Participant>();
    const unasked = (): Participant[] => [...this.participants].filter((one) => !asked.has(one));
    do {
      await Promise.allSettled([
        this.#awaitHandlers(isAffected, deadline - now()),
        ...unasked().map(async (one) => {
          asked.add(one);
          await one.drain?.(why, deadline - now());
        }),
      ]);
    } while (now() < deadline && unasked().length > 0);
    for (const { stop } of this.#handlers(isAffected)) stop.abort(why);
  }

  #handlers(isAffected: Filter): Handler[] {
    return [...this.#transport.handlers.running].filter(isAffected);
  }

  #awaitHandlers(isAffected: Filter, ms: number): Promise<boolean> {
    const { changed } = this.#transport.handlers;
    return changed.until(() => this.#handlers(isAffected).length === 0, ms);
  }

  /** Warns about handlers that ignore the stop request of a passivation or of the closing. */
  async #watchHandlers(): Promise<void> {
    if (this.#isWatchingHandlers) return;
    this.#isWatchingHandlers = true;
    const { closing, closed, handlers } = this.#transport;
    const isAwaited: Filter = (one) =>
      closing.aborted || (this.#hasStoppedHandlers && needsActive(one));
    for (let nextWarning = 0; !closed.aborted && this.#handlers(isAwaited).length > 0; ) {
      const stopped = this.#handlers(isAwaited).filter(({ stop }) => stop.aborted);
      await pause(WARNING.afterMs, closed, { background: true }).catch(ignore);
      const overdue = stopped.filter((one) => handlers.running.has(one) && isAwaited(one));
      if (overdue.length === 0 || now() < nextWarning) continue;
      nextWarning = now() + WARNING.intervalMs;
      warnAbout(overdue, closing.aborted ? "close()" : "the drain", this.#session);
    }
    this.#isWatchingHandlers = false;
  }

  async #enter(state: InstanceState): Promise<void> {
    this.state = state;
    const calls = [...this.#listeners].map(async (listener) => {
      try {
        await within(Promise.resolve(listener(state)), LISTENER_MS);
      } catch (error) {
        if (!(error instanceof Silence)) process.emitWarning(messageOf(error), "CoterieListener");
      }
    });
    this.changed.notify();
    await Promise.all(calls);
  }
}
