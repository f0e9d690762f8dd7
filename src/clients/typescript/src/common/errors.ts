// The errors that the client throws, and the functions that classify them.
import { inspect } from "node:util";

import { brand } from "./brand.js";

/**
 * A stable code that identifies an error. Newer nodes may return additional codes. The codes
 * `bad_answer` (invalid response, or content that a codec cannot decode) and `bad_certificate` (TLS
 * verification failed) come from the client library, never from a node.
 */
export type ErrorCode =
  | "bad_answer" | "bad_argument" | "bad_certificate" | "bad_cron" | "bad_name" | "closed"
  | "exists" | "held" | "indeterminate" | "internal_error" | "limit" | "lock_lost" | "no_quorum"
  | "no_runner" | "no_token" | "not_allowed" | "not_found" | "not_owner" | "other_revision"
  | "passive" | "retention_gap" | "session_ended" | "timeout" | "unavailable" | (string & {});

/**
 * Whether a failed call can be retried. `safe` means that it had no effect. `same_key` means that
 * it may have been applied, so retry only with the same idempotency key. `no` means that a retry
 * would fail again.
 */
export type Repeat = "safe" | "same_key" | "no";

interface Details {
  repeat?: Repeat;
  status?: number | undefined;
  remedy?: string | undefined;
  key?: string | undefined;
  revision?: number;
  position?: number;
  id?: number;
  ids?: number[];
  retryAfterMs?: number | undefined;
  cause?: unknown;
}

/** The error thrown by a failed call. Check `code` rather than the message. */
export class CoterieError extends Error {
  static { brand(this, "CoterieError"); }
  override readonly name = "CoterieError";
  readonly code: ErrorCode;
  readonly repeat: Repeat;
  /** The HTTP status, if a response was received. */
  declare readonly status?: number;
  /** The node's suggestion for fixing the error. */
  declare readonly remedy?: string;
  /**
   * The key that failed a conditional write's revision check. It is set if `code` is
   * "other_revision". After an "indeterminate" queue add or journal append, it is the key to
   * pass as `idempotencyKey` when you retry the call.
   */
  declare readonly key?: string;
  /**
   * The current revision of the key that failed a conditional write's revision check, or 0 if the
   * key does not exist. It is set if `code` is "other_revision".
   */
  declare readonly revision?: number;
  /** The position of the error in an invalid cron expression. It is set if `code` is "bad_cron". */
  declare readonly position?: number;
  /**
   * The id of the first entry that is already stored under an idempotency key. It is set if a
   * transaction or a journal append fails with the code "exists".
   */
  declare readonly id?: number;
  /**
   * The ids of all journal entries that are already stored under an idempotency key. It is set if
   * an append fails with the code "exists", because it has another number of entries.
   */
  declare readonly ids?: number[];
  /**
   * How long to wait before retrying. It is set if `code` is "limit" and the condition is
   * temporary.
   */
  declare readonly retryAfterMs?: number;

  constructor(code: ErrorCode, message: string, { repeat = "no", cause, ...more }: Details = {}) {
    super(message, cause === undefined ? {} : { cause });
    this.code = code;
    this.repeat = repeat;
    const given = Object.entries<unknown>(more).filter(([, value]) => value !== undefined);
    Object.assign(this, Object.fromEntries(given));
  }
}

/** @internal The cluster's feature level is too low for the call, or its node is gossip-only. */
export class Unsupported extends CoterieError {
  constructor(message: string, cause?: CoterieError) {
    super("unavailable", message, { status: cause?.status, remedy: cause?.remedy, cause });
  }
}

/** @internal Problem details, as a node sends them. */
export interface Problem extends Details {
  code: string;
  title: string;
  detail?: string;
  /**
   * The number of seconds to wait before retrying. This field replaces the Retry-After header when
   * an error occurs after a streamed response has started.
   */
  retryAfter?: number;
  requiredLevel?: number;
}

/** @internal */
export function errorOf(problem: Problem, retryAfterMs?: number): CoterieError {
  const { code, title, detail, repeat, status, remedy, key, revision, position, id, ids } = problem;
  if (problem.retryAfter !== undefined) retryAfterMs ??= 1_000 * problem.retryAfter;
  const details = { repeat, status, remedy, key, revision, position, id, ids, retryAfterMs };
  return new CoterieError(code, detail || title, details);
}

/** @internal Returns the error for a write that may have been applied. */
export function indeterminate(message: string, cause?: unknown, more?: Details): CoterieError {
  return new CoterieError("indeterminate", message, { repeat: "same_key", cause, ...more });
}

/** @internal Returns the error for a call that has had no effect, and can be retried. */
export function unavailable(message: string, cause?: unknown, more?: Details): CoterieError {
  return new CoterieError("unavailable", message, { repeat: "safe", cause, ...more });
}

/** @internal */
export function hasCode(error: unknown, ...codes: ErrorCode[]): error is CoterieError {
  return error instanceof CoterieError && codes.includes(error.code);
}

/** @internal Returns whether a write that has failed may have been applied. */
export function mayBeApplied(error: unknown): boolean {
  return hasCode(error, "indeterminate", "internal_error");
}

/** @internal Returns whether a call without effects has failed because no quorum has responded. */
export function isOutage(error: unknown): boolean {
  return hasCode(error, "unavailable", "no_quorum", "timeout") && !(error instanceof Unsupported);
}

const committed = new WeakSet<CoterieError>();

/** @internal Marks an error as the final outcome of a session's write, not of one attempt. */
export function markCommitted(error: CoterieError): void {
  committed.add(error);
}

/** @internal */
export function isCommitted(error: unknown): error is CoterieError & { status: number } {
  return error instanceof CoterieError && committed.has(error);
}

/**
 * @internal Replaces the stack of an error from a socket or a timer with the functions that await
 * the failed call. Call it in an `async` function that the application awaits.
 */
export function withCallerStack(error: unknown): unknown {
  if (error instanceof CoterieError) Error.captureStackTrace(error, withCallerStack);
  return error;
}

/** @internal Adds the idempotency key to the error of a write whose outcome is unknown. */
export async function namingKey<T>(key: string, write: Promise<T>): Promise<T> {
  try {
    return await write;
  } catch (error) {
    throw hasCode(error, "indeterminate") ? Object.assign(error, { key }) : error;
  }
}

/** @internal Returns `undefined` in place of an error that has the code. */
export async function unless<T>(expected: ErrorCode, call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (hasCode(error, expected)) return undefined;
    throw error;
  }
}

/** @internal Returns a string for any thrown value. */
export function messageOf(error: unknown): string {
  try {
    // eslint-disable-next-line no-restricted-syntax -- An error may only inherit the prototype.
    const isError = Error.isError(error) || error instanceof Error;
    const value: unknown = isError ? error.message || error.name : error;
    const text = String(value);
    if (typeof value !== "object" || !text.includes("[object ")) return text;
    const { message } = value as { message?: unknown };
    if (typeof message === "string" && message) return message;
    return inspect(value, { depth: 1, breakLength: Infinity, maxStringLength: 200 });
  } catch {
    return "the thrown value cannot be converted to a string";
  }
}

/** @internal */
export function ignore(): void {}
