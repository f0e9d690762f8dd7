// Detects unknown and invalid options, which plain JavaScript would silently ignore.
import { CoterieError } from "./errors.js";

export const CALL = ["signal", "timeoutMs"];
export const FEED = ["signal"];
export const READ = [...CALL, "stale", "maxAgeMs"];
export const GUARDED = [...CALL, "guard"];
export const WAIT = [...CALL, "waitMs", "label"];
export const WORKER = [...CALL, "graceMs", "onError"];

/** Throws `bad_argument` unless `options` is an object that has only known options. */
export function rejectUnknown(call: string, options: unknown, known: string[]): void {
  if (typeof options !== "object" || options === null) {
    const type = options === null ? "null" : `a ${typeof options}`;
    throw new CoterieError("bad_argument",
      `the options of ${call} are ${type}: pass an object with any of ${known.join(", ")}`);
  }
  const unknown = Object.keys(options).find((key) => !known.includes(key));
  if (unknown === undefined) return;
  throw new CoterieError("bad_argument",
    `${call} has no option '${unknown}': expected one of ${known.join(", ")}`);
}

/** Throws `bad_argument` unless the option is omitted or is an integer in the range. */
export function checkInteger(
  name: string,
  value: number | undefined,
  min: number,
  max = Infinity,
): void {
  if (value === undefined || (Number.isInteger(value) && value >= min && value <= max)) return;
  const range = max === Infinity ? `of at least ${min}` : `from ${min} to ${max}`;
  throw new CoterieError("bad_argument", `${name} must be an integer ${range}, but is ${value}`);
}

/** Converts a numeric string, e.g. from the environment. */
export function numberOf(value: number | string | undefined): number | undefined {
  return typeof value === "string" ? Number(value) : value;
}
