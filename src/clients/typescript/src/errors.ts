// What the client throws, and what handlers throw to say how their work has ended.

/** `bad_answer` and `bad_certificate` are the client's own. Later nodes may add codes. */
export type ErrorCode =
  | "bad_answer" | "bad_argument" | "bad_certificate" | "bad_cron" | "bad_name" | "closed"
  | "exists" | "held" | "indeterminate" | "limit" | "lock_lost" | "no_quorum" | "no_runner"
  | "no_token" | "not_allowed" | "not_found" | "not_owner" | "other_revision" | "passive"
  | "retention_gap" | "timeout" | "unavailable" | (string & {});

/** `safe`: nothing was done. `same_key`: it may have been done. `no`: it would fail again. */
export type Repeat = "safe" | "same_key" | "no";

interface Details {
  repeat?: Repeat;
  status?: number;
  remedy?: string;
  key?: string;
  revision?: number;
  position?: number;
  retryAfterMs?: number | undefined;
  cause?: unknown;
}

export class CoterieError extends Error {
  override readonly name = "CoterieError";
  readonly code: ErrorCode;
  readonly repeat: Repeat;
  /** Of HTTP, when a node has answered. */
  declare readonly status?: number;
  declare readonly remedy?: string;
  /** With `other_revision`: the key, and the revision that it has; 0 when it is not there. */
  declare readonly key?: string;
  declare readonly revision?: number;
  /** With `bad_cron`: where the expression is wrong. */
  declare readonly position?: number;
  /** With a `limit` that passes. */
  declare readonly retryAfterMs?: number;

  constructor(code: ErrorCode, message: string, { repeat = "no", cause, ...more }: Details = {}) {
    super(message, cause === undefined ? {} : { cause });
    this.code = code;
    this.repeat = repeat;
    const given = Object.entries<unknown>(more).filter(([, value]) => value !== undefined);
    Object.assign(this, Object.fromEntries(given));
  }
}

/** Thrown by a handler: the entry or batch comes again after this pause. */
export class Retry extends Error {
  override readonly name = "Retry";
  readonly pauseMs: number | undefined;

  constructor(message: string, options: { pauseMs?: number } = {}) {
    super(message);
    this.pauseMs = options.pauseMs && Math.ceil(options.pauseMs);
  }
}

/** Thrown by the handler of a queue: the entry is put aside at once. */
export class Reject extends Error {
  override readonly name = "Reject";
}

/** @internal Problem details, as a node sends them. */
export interface Problem extends Details {
  code: string;
  title: string;
  detail?: string;
  /** Seconds. The last line of a stream has this in place of the header Retry-After. */
  retryAfter?: number;
}

/** @internal */
export function errorOf(problem: Problem, retryAfterMs?: number): CoterieError {
  const { code, title, detail, repeat, status, remedy, key, revision, position } = problem;
  if (problem.retryAfter !== undefined) retryAfterMs ??= 1_000 * problem.retryAfter;
  const details = { repeat, status, remedy, key, revision, position, retryAfterMs };
  return new CoterieError(code, detail || title, details);
}

/** @internal */
export function hasCode(error: unknown, ...codes: ErrorCode[]): error is CoterieError {
  return error instanceof CoterieError && codes.includes(error.code);
}

/** @internal Gives `undefined` in place of the error with that code. */
export async function unless<T>(code: ErrorCode, call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (hasCode(error, code)) return undefined;
    throw error;
  }
}

/** @internal */
export function messageOf(error: unknown): string {
  try {
    return error instanceof Error ? error.message || error.name : String(error);
  } catch {
    return "something that has no text was thrown";
  }
}

/** @internal */
export function ignore(): void {}
