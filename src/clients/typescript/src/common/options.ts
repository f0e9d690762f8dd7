// Detects unknown and invalid options, which plain JavaScript would silently ignore.
import { CoterieError } from "./errors.js";
import { warnOnce } from "./warnings.js";

export const CALL = ["signal", "timeoutMs"];
export const FEED = ["signal"];
export const READ = [...CALL, "stale", "maxAgeMs"];
export const GUARDED = [...CALL, "guard"];
export const WAIT = [...CALL, "waitMs", "label"];
export const WORKER = [...CALL, "graceMs", "onError"];

function describeUnknown(call: string, options: object, known: string[]): string[] {
  return Object.keys(options).filter((key) => !known.includes(key))
    .map((key) => `${call} has no option '${key}': expected one of ${known.join(", ")}`);
}

/** Warns once about each unknown option. Calls that version 0.3.0 has must not fail for one. */
export function warnUnknown(call: string, options: object, known: string[]): void {
  if (Object.keys(options).every((key) => known.includes(key))) return;
  for (const message of describeUnknown(call, options, known)) warnOnce(message, "CoterieOption");
}

/** Throws `bad_argument` if there is an unknown option. */
export function rejectUnknown(call: string, options: object, known: string[]): void {
  const [message] = describeUnknown(call, options, known);
  if (message) throw new CoterieError("bad_argument", message);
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
