// The errors that a handler throws to choose the outcome of its work.
import { brand } from "./brand.js";
import { CoterieError } from "./errors.js";
import { rejectUnknown } from "./options.js";

/**
 * Throw this from a handler to have its queue entry or journal batch redelivered. `backoffMs`
 * overrides the default backoff. A queue entry with no attempts left is dead-lettered.
 */
export class Retry extends Error {
  static { brand(this, "Retry"); }
  override readonly name = "Retry";
  readonly backoffMs: number | undefined;

  constructor(message: string, options: { backoffMs?: number; cause?: unknown } = {}) {
    if (!(options instanceof Retry)) rejectUnknown("Retry", options, ["backoffMs", "cause"]);
    super(message, options);
    const { backoffMs } = options;
    this.backoffMs = backoffMs && Math.ceil(backoffMs);
  }
}

/** Throw this from a queue handler to dead-letter the entry without further attempts. */
export class Reject extends Error {
  static { brand(this, "Reject"); }
  override readonly name = "Reject";
}

/**
 * Throw this from a queue handler to delay the entry without using an attempt. The entry keeps its
 * place in its group. In other handlers, it acts like `Retry`.
 */
export class Postpone extends Error {
  static { brand(this, "Postpone"); }
  override readonly name = "Postpone";
  readonly delayMs: number;

  /** A negative delay counts as 0. `reason` becomes the entry's `error`. */
  constructor(delayMs: number, reason = "") {
    super(reason);
    if (!Number.isFinite(delayMs)) {
      throw new CoterieError("bad_argument", `delayMs must be a finite number, but is ${delayMs}`);
    }
    this.delayMs = Math.max(Math.ceil(delayMs), 0);
  }
}
