// Keeps the asynchronous context (AsyncLocalStorage) of a registration for its callbacks.
import { AsyncResource } from "node:async_hooks";

/**
 * Returns a function that runs `callback` in the current context, whoever calls it. Each call gets
 * a copy of that context, so that `enterWith` in one call does not affect the next.
 */
export function inCurrentContext<A extends unknown[], R>(
  callback: (...args: A) => R,
): (...args: A) => R {
  const registration = new AsyncResource("coterie");
  return (...args) => registration.runInAsyncScope(() =>
    new AsyncResource("coterie").runInAsyncScope(callback, undefined, ...args));
}
