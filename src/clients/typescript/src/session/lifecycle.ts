// Follows whether the client's session is active, and drains or resumes the client accordingly.
import { inCurrentContext } from "../common/context.js";
import { CoterieError, messageOf } from "../common/errors.js";
import type { InstanceState } from "../common/types.js";
import { Condition, now, pause, Scope, Silence, within, type Signal } from "../common/waiting.js";
import type { Session } from "./session.js";

export const DRAIN_MS = 30_000;
/** How long a transition waits for the listeners of one event. */
const LISTENER_MS = 5_000;

type Listener = (state: InstanceState) => unknown;

/** A lock, worker or cache that takes part in the transitions. */
export interface Participant {
  /** Announces the passivation, and waits up to `drainMs` for running work. */
  drain?(why: Error, drainMs: number): Promise<unknown>;
  /** Gives up whatever is left after the drain. */
  surrender?(why: Error): Promise<unknown>;
  activate?(): void;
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
  readonly #listeners = new Set<Listener>();
  #wantsActive = true;
  #hasStoppedHandlers = false;
  /** The number of calls of `leave` in progress, and the end of the drain delay that they share. */
  #leaving = 0;
  #delayEnd = 0;

  /** Whether the instance is known to be active. This remains true during the drain delay. */
  get isActive(): boolean {
    return this.isKnown && this.state === "active";
  }

  /** Whether a passivation or the closing of the client is in progress. */
  get isLeaving(): boolean {
    return this.#leaving > 0;
  }

  /** Calls `action` after the drain delay, or synchronously if none applies. */
  async leave(action: () => Promise<void>, signal: Signal = new Scope()): Promise<void> {
    if (this.#leaving++ === 0) this.#delayEnd = this.isActive ? now() + this.drainDelayMs : 0;
    try {
      while (now() < this.#delayEnd) await pause(this.#delayEnd - now(), signal);
      await action();
    } finally {
      --this.#leaving;
      this.changed.notify();
    }
  }

  /** Drains all participants, including those that join meanwhile, until the deadline. */
  async drainUntil(deadline: number, why: Error): Promise<void> {
    for (const asked = new Set<Participant>(); now() < deadline; ) {
      const others = [...this.participants].filter((one) => !asked.has(one) && asked.add(one));
      if (others.length === 0) break;
      await Promise.allSettled(others.map(async (one) => one.drain?.(why, deadline - now())));
    }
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
      if (!this.isChanging && !this.#isSettled()) void this.#transition();
    };
    session.hasStoppedHandlers = () => this.#hasStoppedHandlers;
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
      await (this.#wantsActive ? this.#activate() : this.leave(() => this.#passivate()));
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
    await Promise.allSettled([...participants].map(async (one) => one.drain?.(why, drainMs)));
    this.#hasStoppedHandlers = true;
    await Promise.allSettled([...participants].map(async (one) => one.surrender?.(why)));
    await this.#enter("passive");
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
