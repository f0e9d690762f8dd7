// Signals, pauses and deadlines, on the monotonic clock.
import { setMaxListeners } from "node:events";

import { List } from "./list.js";

const LONGEST_TIMER_MS = 2 ** 31 - 1;

export function now(): number {
  return performance.now();
}

export function later(ms: number, action: () => void): NodeJS.Timeout {
  return setTimeout(action, Math.min(Math.max(Math.ceil(ms), 0), LONGEST_TIMER_MS));
}

/** Resolves after the event loop has handled the I/O that is ready now. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

export type Signal = AbortSignal | Scope;

export interface Listening {
  remove(): void;
}

/** Calls `listener` when the signal aborts, unless it has aborted already. */
export function onAbort(signal: Signal, listener: () => void): Listening {
  if (signal instanceof Scope) return signal.listeners.push(listener);
  signal.addEventListener("abort", listener);
  return { remove: () => { signal.removeEventListener("abort", listener); } };
}

/** `CallOptions` whose signal may be a `Scope`. */
export interface CallLimits {
  signal?: Signal | undefined;
  timeoutMs?: number | undefined;
}

/** The default reason is shared, because capturing a stack trace is slow. */
const ABORTED = Object.assign(new Error("the operation was aborted"), { name: "AbortError" });

/**
 * An abort controller that follows other signals until `leave()`. It is itself a `Signal`, because
 * creating an `AbortSignal` for each step of a call is slow.
 */
export class Scope {
  aborted = false;
  reason: unknown;
  readonly listeners = new List<() => void>();
  readonly #following: (Listening | undefined)[];
  #controller: AbortController | undefined;

  constructor(...parents: (Signal | undefined)[]) {
    this.#following = parents.map((parent) => {
      if (parent?.aborted) this.abort(parent.reason);
      return parent && onAbort(parent, () => { this.abort(parent.reason); });
    });
  }

  /** The equivalent `AbortSignal`, which is created on first use. */
  get signal(): AbortSignal {
    if (!this.#controller) {
      this.#controller = new AbortController();
      setMaxListeners(0, this.#controller.signal);
      if (this.aborted) this.#controller.abort(this.reason);
    }
    return this.#controller.signal;
  }

  abort(reason: unknown = ABORTED): void {
    if (this.aborted) return;
    this.aborted = true;
    this.reason = reason;
    this.#controller?.abort(reason);
    for (let listener; (listener = this.listeners.shift()); ) listener();
  }

  throwIfAborted(): void {
    if (this.aborted) throw this.reason;
  }

  leave(): void {
    for (const following of this.#following) following?.remove();
  }
}

export class Silence extends Error {
  constructor(ms: number) {
    super(`timed out after ${Math.round(ms)} ms`);
  }
}

export interface Priority {
  /** If true, the timers and sockets of this operation do not keep the process alive. */
  background?: boolean | undefined;
}

/**
 * Calls `onFailure` once, with the signal's reason or with `Silence` after `ms`, unless the
 * returned function is called first.
 */
export function watchdog(
  ms: number,
  signal: Signal | undefined,
  onFailure: (error: Error) => void,
  priority?: Priority,
): () => void {
  let expiry: NodeJS.Immediate | undefined;
  const stop = (): void => {
    clearTimeout(timer);
    clearImmediate(expiry);
    listening?.remove();
  };
  const fail = (): void => {
    stop();
    onFailure(signal?.aborted ? signal.reason as Error : new Silence(ms));
  };
  // After a blocked event loop timers come first: what has arrived meanwhile gets its turn.
  const expire = (): void => { expiry = setImmediate(fail); };
  const timer = ms === Infinity ? setInterval(() => {}, LONGEST_TIMER_MS) : later(ms, expire);
  if (priority?.background) timer.unref();
  const listening = signal && onAbort(signal, fail);
  if (signal?.aborted) fail();
  return stop;
}

interface Observer<T> {
  onValue(value: T): void;
  onError(error: unknown): void;
}

const observers = new WeakMap<Promise<unknown>, List<Observer<unknown>>>();

/**
 * Like `promise.then`, but the observer can be removed. Use it if the promise may outlast the
 * caller, because a pending promise keeps each `then` callback and its asynchronous context.
 */
export function observe<T>(promise: Promise<T>, observer: Observer<T>): Listening {
  return (observers.get(promise) ?? beginObserving(promise)).push(observer);
}

function beginObserving(promise: Promise<unknown>): List<Observer<unknown>> {
  const list = new List<Observer<unknown>>();
  const notify = (method: keyof Observer<unknown>) => (outcome: unknown): void => {
    observers.delete(promise);
    for (let observer; (observer = list.shift()); ) observer[method](outcome);
  };
  observers.set(promise, list);
  promise.then(notify("onValue"), notify("onError"));
  return list;
}

/** The promise's outcome, unless the signal or `Silence` comes first. The promise goes on. */
export function within<T>(
  promise: Promise<T>,
  ms: number,
  signal?: Signal,
  priority?: Priority,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const observing = observe(promise, {
      onValue(value) {
        stop();
        resolve(value);
      },
      onError(error: Error) {
        stop();
        reject(error);
      },
    });
    const stop = watchdog(ms, signal, (error) => {
      observing.remove();
      reject(error);
    }, priority);
  });
}

export async function pause(ms: number, signal: Signal, priority?: Priority): Promise<void> {
  try {
    await within(new Promise(() => {}), ms, signal, priority);
  } catch {
    signal.throwIfAborted();
  }
}

/** A random pause that grows with the number of failures, to 2 s at most. */
export function backoffMs(failures: number): number {
  return Math.min(20 * 2 ** failures, 2_000) * (0.5 + Math.random() / 2);
}

/** A retry just before the deadline could miss its response, and leave its outcome unknown. */
export function hasTimeToRetry(deadline: number, timeoutMs: number): boolean {
  return now() + Math.min(timeoutMs / 4, 500) < deadline;
}

/** A condition variable: its owner calls `notify` after each change that others may wait for. */
export class Condition {
  readonly #listeners = new Set<() => void>();

  notify(): void {
    for (const listener of this.#listeners) listener();
  }

  /** Calls `listener` after each change, until the returned function is called. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Returns true once `isMet` does, or false after `ms`. Throws the signal's reason. */
  async until(isMet: () => boolean, ms = Infinity, signal?: Signal): Promise<boolean> {
    if (isMet()) return true;
    let unsubscribe!: () => void;
    const met = new Promise<boolean>((resolve) => {
      unsubscribe = this.subscribe(() => {
        if (isMet()) resolve(true);
      });
    });
    try {
      return await within(met, ms, signal);
    } catch {
      signal?.throwIfAborted();
      return false;
    } finally {
      unsubscribe();
    }
  }
}
