// Checks the names and keys that the application passes. The node decides which strings are valid.
import { inspect } from "node:util";

import { CoterieError } from "./errors.js";

/** It also recognizes the objects of another realm. One that converts itself is not plain. */
function isPlainObject(value: object): boolean {
  if (Object.hasOwn(value, "toString") || Object.hasOwn(value, Symbol.toPrimitive)) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/**
 * Throws `bad_argument` for an array, a plain object, null or undefined, which would turn into a
 * name such as "a,b". Other values, such as numbers and database ids, have a meaningful string.
 */
export function checkName(what: string, name: unknown): void {
  if (typeof name === "string") return;
  const isWrong = name === undefined || name === null ||
    (typeof name === "object" && (Array.isArray(name) || isPlainObject(name)));
  if (!isWrong) return;
  const shown = inspect(name, { depth: 0, breakLength: Infinity }).slice(0, 100);
  throw new CoterieError("bad_argument", `${what} must be a string, but is ${shown}`);
}
