// Describes a thrown value with its stack and causes, for the cluster and for the log.
import { hasCode, messageOf } from "./errors.js";

const MAX_CAUSES = 8;
/** These limits keep a whole failure within 16 KiB. */
const TYPE_BYTES = 100;
const ERROR_BYTES = { message: 1_000, stack: 4_000 };
const CAUSE_BYTES = { message: 400, stack: 900 };

/** One exception. Long strings are truncated. */
export interface FailureCause {
  type: string;
  message: string;
  /** The stack frames, in the format of the worker's language. */
  stack: string;
}

/** The exception with which a queue handler has failed. */
export interface Failure extends FailureCause {
  /** The exceptions that caused it, outermost first. */
  causes: FailureCause[];
}

/** Returns a property of any value, or `undefined` if reading it throws. */
function propertyOf(value: unknown, name: string): unknown {
  try {
    return (value as Record<string, unknown>)[name];
  } catch {
    return undefined;
  }
}

function textOf(value: unknown, name: string): string {
  const text = propertyOf(value, name);
  return typeof text === "string" ? text : "";
}

/** Keeps whole characters, and replaces unpaired surrogates, which a node would refuse. */
function truncate(text: string, maxBytes: number): string {
  const bytes = Buffer.allocUnsafe(maxBytes);
  return bytes.toString("utf8", 0, bytes.write(text));
}

/** V8 starts a stack with the message, which could crowd out the frames. */
function framesOf(error: unknown): string {
  const [stack, message] = [textOf(error, "stack"), textOf(error, "message")];
  const header = stack.indexOf(`: ${message}\n`);
  const start = stack.indexOf("\n    at ", header < 0 ? 0 : header + message.length);
  return start < 0 ? "" : stack.slice(start + 1);
}

function describe(error: unknown, limits: typeof ERROR_BYTES): FailureCause {
  const name = textOf(error, "name");
  // A subclass inherits the name "Error" unless it sets its own.
  const type = name && name !== "Error" ? name : textOf(propertyOf(error, "constructor"), "name");
  return {
    type: truncate(type || typeof error, TYPE_BYTES),
    message: truncate(messageOf(error), limits.message),
    stack: truncate(framesOf(error), limits.stack),
  };
}

/** Returns the error and its causes, which include the members of an `AggregateError`. */
function chainOf(error: unknown): unknown[] {
  const seen = new Set([error]);
  // A set's iterator also visits the items that are added during the loop.
  for (const one of seen) {
    const errors = propertyOf(one, "errors");
    const members: unknown[] = Array.isArray(errors) ? errors.slice(0, MAX_CAUSES) : [];
    for (const cause of [propertyOf(one, "cause"), ...members]) {
      if (cause !== undefined && cause !== null && seen.size <= MAX_CAUSES) seen.add(cause);
    }
  }
  return [...seen];
}

/** @internal Returns whether the error or one of its causes has the code `passive`. */
export function isPassiveRefusal(error: unknown): boolean {
  return chainOf(error).some((one) => hasCode(one, "passive"));
}

/** @internal */
export function failureOf(error: unknown): Failure {
  const causes = chainOf(error).slice(1).map((cause) => describe(cause, CAUSE_BYTES));
  return { ...describe(error, ERROR_BYTES), causes };
}

/** Escapes control characters, so that a message can neither forge a line nor drive a terminal. */
function printable(line: string): string {
  return line.replace(/\p{Cc}/gu, (one) => `\\x${one.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

/** @internal Emits a process warning with the error's stack and causes. */
export function warnWithStack(subject: string, error: unknown, type: string): void {
  const failure = failureOf(error);
  const [first = "", ...rest] = [failure, ...failure.causes].flatMap((one) => [
    `${one === failure ? subject : "Caused by"}: ${one.type}: ${one.message}`,
    ...(one.stack ? one.stack.split("\n") : []),
  ]).map(printable);
  process.emitWarning(first, { type, detail: rest.join("\n") });
}
