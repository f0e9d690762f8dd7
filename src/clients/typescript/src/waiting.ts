// Signals, pauses and deadlines, on the monotonic clock.
import { setMaxListeners } from "node:events";

const LONGEST_TIMER_MS = 2 ** 31 - 1;

export function now(): number {
  return performance.now();
}

export function later(ms: number, action: () => void): NodeJS.Timeout {
  return setTimeout(action, Math.min(Math.max(Math.ceil(ms), 0), LONGEST_TIMER_MS));
}

/** An `AbortController` that follows other signals until `leave()`. */
export class Scope extends AbortController {
  readonly #parents: AbortSignal[];
  readonly #follow = (): void => {
    const parent = this.#parents.find((one) => one.aborted);
    if (parent) this.abort(parent.reason);
  };

  constructor(...parents: (AbortSignal | undefined)[]) {
    super();
    setMaxListeners(0, this.signal);
    this.#parents = parents.filter((one) => one !== undefined);
    for (const parent of this.#parents) parent.addEventListener("abort", this.#follow);
    this.#follow();
  }

  leave(): void {
    for (const parent of this.#parents) parent.removeEventListener("abort", this.#follow);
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

/** The promise's outcome, unless the signal or `Silence` comes first. The promise goes on. */
export function within<T>(
  promise: Promise<T>,
  ms: number,
  signal?: AbortSignal,
  { background }: Priority = {},
): Promise<T> {
  return new Promise((resolve, reject) => {
    const leave = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
    };
    const fail = (error: Error): void => {
      leave();
      reject(error);
    };
    const abort = (): void => { fail(signal?.reason as Error); };
    // After a blocked event loop timers come first: what has arrived meanwhile gets its turn.
    const expire = (): unknown => setImmediate(() => { fail(new Silence(ms)); });
    const timer = ms === Infinity ? setInterval(() => {}, LONGEST_TIMER_MS) : later(ms, expire);
    if (background) timer.unref();
    signal?.addEventListener("abort", abort);
    if (signal?.aborted) abort();
    promise.then((value) => {
      leave();
      resolve(value);
    }, fail);
  });
}

export async function pause(ms: number, signal: AbortSignal, priority?: Priority): Promise<void> {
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
  async until(isMet: () => boolean, ms = Infinity, signal?: AbortSignal): Promise<boolean> {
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
