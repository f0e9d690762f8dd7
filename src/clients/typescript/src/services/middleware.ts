// The client's middleware, which surrounds each add of a queue entry and each queue handler.
import { types } from "node:util";

import { CoterieError, ignore } from "../common/errors.js";
import type { Data } from "../common/types.js";
import { withBytes } from "./queue-codec.js";
import type { NewQueueEntry, QueueHandler, ReceivedEntry } from "./queue-types.js";

type NewEntry = NewQueueEntry<Data>;

/** Hooks for tracing, metrics or context propagation. The first in the list is the outermost. */
export interface Middleware {
  /**
   * Runs in the caller's context for each entry of `add`, `addAll` and `transact`. It must call
   * `next` exactly once or throw, and may change or replace the entry first. `next` resolves to the
   * entry's id, or throws the call's error.
   *
   * The entries of a batch are sent once all of them have reached `next`, so do not make one wait
   * for another. If the hook throws before that, nothing is added.
   */
  add?(queue: string, entry: NewEntry, next: (entry?: NewEntry) => Promise<number>): unknown;
  /**
   * Runs in the handler's context for each delivery. `next` calls the handler, with a replacement
   * for the entry if one is given, and passes on its return value or error. The hook's own return
   * or error decides the entry's outcome, as that of a handler does.
   */
  handle?(entry: ReceivedEntry, next: (entry?: ReceivedEntry) => Promise<unknown>): unknown;
}

function isMiddleware(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  const { add, handle } = value as Record<string, unknown>;
  const hooks = [add, handle].filter((hook) => hook !== undefined);
  return hooks.length > 0 && hooks.every((hook) => typeof hook === "function");
}

function misuse(): CoterieError {
  return new CoterieError("bad_argument", "a middleware's add must call next exactly once");
}

/** @internal Copies an argument that is encoded after the hooks, since the caller may reuse it. */
export function copyOf<T>(value: T): T {
  if (typeof value !== "object" || value === null || types.isDate(value)) return value;
  if (types.isUint8Array(value)) return Buffer.from(value) as T;
  if (Array.isArray(value)) return value.map(copyOf) as T;
  return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, copyOf(one)])) as T;
}

/** @internal */
export class Chain {
  readonly #adding: Middleware[];
  readonly #handling: Middleware[];

  /** Throws `bad_argument` if the option is invalid. */
  constructor(middleware: readonly Middleware[] = []) {
    const given: unknown = middleware;
    if (!Array.isArray(given) || !given.every(isMiddleware)) {
      throw new CoterieError("bad_argument",
        "middleware must be an array of objects that have the method add or handle");
    }
    this.#adding = middleware.filter((one) => one.add !== undefined);
    this.#handling = middleware.filter((one) => one.handle !== undefined);
  }

  get interceptsAdds(): boolean {
    return this.#adding.length > 0;
  }

  /**
   * Passes each entry through the hooks, and then all of them to one call of `send`. It returns
   * that call's result once the hooks have ended. A hook cannot hide an error of `send`.
   */
  async add<R>(
    all: readonly (readonly [queue: string, entry: NewEntry])[],
    send: (entries: NewEntry[]) => Promise<R>,
    idsOf: (result: R) => readonly number[] | undefined,
  ): Promise<R> {
    const ends: Promise<unknown>[] = [];
    const arrivals = all.map(([queue, entry], i) => new Promise<NewEntry>((arrive, fail) => {
      const end = this.#through(0, queue, copyOf(entry), async (changed) => {
        arrive(changed);
        // A synchronous chain gets here before `sent` is assigned.
        await Promise.resolve();
        return idsOf(await sent)?.[i] ?? NaN;
      });
      ends.push(end);
      end.catch(fail);
    }));
    const sent: Promise<R> = Promise.all(arrivals).then(send);
    await Promise.allSettled([sent, ...ends]);
    await Promise.all(ends);
    return sent;
  }

  /** Returns the handler inside the hooks, or the handler itself if there are none. */
  around(handler: QueueHandler): QueueHandler {
    return this.#handling.reduceRight<QueueHandler>((inner, hook) => async (entry, context) => {
      const running = new Set<Promise<unknown>>();
      try {
        return await hook.handle?.(entry, (changed = entry) => {
          // A copy of the entry lacks `bytes`, which is not enumerable.
          const whole = Object.hasOwn(changed, "bytes") ? changed : withBytes(changed);
          const call = (async () => await inner(whole, context))();
          const forget = (): boolean => running.delete(call);
          running.add(call);
          call.then(forget, forget);
          return call;
        });
      } finally {
        // The entry must not be released while its handler runs, even if the hook has not waited.
        await Promise.all(running);
      }
    }, handler);
  }

  async #through(
    index: number,
    queue: string,
    given: NewEntry,
    last: (entry: NewEntry) => Promise<number>,
  ): Promise<number> {
    const [hook, entry] = [this.#adding[index], { ...given }];
    if (!hook) return last(entry);
    let id: Promise<number> | undefined;
    await hook.add?.(queue, entry, (changed = entry) => {
      if (id) throw misuse();
      id = this.#through(index + 1, queue, changed, last);
      id.catch(ignore);
      return id;
    });
    if (!id) throw misuse();
    return id;
  }
}
