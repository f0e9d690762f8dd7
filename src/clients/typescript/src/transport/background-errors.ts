// Passes errors to the application that no call will throw, because the client keeps retrying.
import { inCurrentContext } from "../common/context.js";
import { hasCode, messageOf, type CoterieError } from "../common/errors.js";
import { now } from "../common/waiting.js";

/** A failover or an election ends sooner, and is not reported. */
const MIN_FAILURES = 3;
const MIN_DURATION_MS = 5_000;
/** The minimum time between two reports of one activity, and between two default warnings. */
const INTERVAL_MS = 30_000;

export class BackgroundErrors {
  readonly #onError: ((error: unknown) => void) | undefined;
  #nextWarning = 0;

  constructor(onError?: (error: unknown) => void) {
    this.#onError = onError && inCurrentContext(onError);
  }

  /** Reports an error that may recur. Without a callback, the warnings are rate-limited. */
  report(error: unknown): void {
    if (!this.#onError && now() < this.#nextWarning) return;
    this.#nextWarning = now() + INTERVAL_MS;
    this.reportFinal(error, `a background request failed: ${messageOf(error)}`, "Coterie");
  }

  /** Reports an error that has ended an activity. Without a callback, it emits the warning. */
  reportFinal(error: unknown, warning: string, type: string): void {
    try {
      if (this.#onError) this.#onError(error);
      else process.emitWarning(warning, type);
    } catch (another) {
      process.emitWarning(messageOf(another), "CoterieListener");
    }
  }
}

/** The consecutive failures of one activity, such as renewing a session. */
export class FailureStreak {
  readonly #errors: BackgroundErrors;
  #failures = 0;
  #nextReport = 0;

  constructor(errors: BackgroundErrors) {
    this.#errors = errors;
  }

  add(error: CoterieError): void {
    // These refusals are normal for as long as another client has the work, or a node is passive.
    if (hasCode(error, "exists", "held", "passive")) return;
    if (++this.#failures === 1) this.#nextReport = now() + MIN_DURATION_MS;
    if (this.#failures < MIN_FAILURES || now() < this.#nextReport) return;
    this.#nextReport = now() + INTERVAL_MS;
    this.#errors.report(error);
  }

  end(): void {
    this.#failures = 0;
  }
}
