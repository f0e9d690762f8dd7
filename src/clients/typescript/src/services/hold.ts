// The application's handle for a lock or leadership. Subclasses know how it is kept and released.
import { CoterieError, hasCode } from "../common/errors.js";
import type { Guard } from "../common/types.js";
import { Scope } from "../common/waiting.js";

/**
 * A handle for a lock, semaphore permit or election leadership that you have acquired. Free it with
 * `release` or `await using`.
 */
export abstract class Hold implements Guard, AsyncDisposable {
  readonly name: string;
  /**
   * The fencing token, a decimal integer that increases with each new holder. It may exceed 2^53,
   * so compare it as a `BigInt`.
   */
  readonly fence: string;

  readonly #lost = new Scope();
  /** It is created with the signals on first use, because creating those is slow. */
  #ending: Scope | undefined;
  #releasing: Promise<void> | undefined;

  /** @internal */
  constructor({ name, fence }: Guard) {
    this.name = name;
    this.fence = fence;
  }

  /**
   * A signal that is aborted when the lock is lost, but not when you release it. If the lock's
   * lease expires, the signal is aborted before the lock is granted to anyone else, provided that
   * the event loop is not blocked.
   */
  get lost(): AbortSignal {
    // `ending` must have been aborted when the application's listeners run.
    this.#endingScope();
    return this.#lost.signal;
  }

  /**
   * A signal that asks you to finish your work and release the lock. It is aborted when this
   * instance is becoming passive or, without a session, when the node that granted the lock is
   * stopping or becoming passive. It is also aborted when `close` drains the client, and when the
   * lock is lost.
   */
  get ending(): AbortSignal {
    return this.#endingScope().signal;
  }

  /**
   * Whether the lock is still held. This becomes false as soon as the lock's lease expires, even if
   * a blocked event loop has delayed the `lost` signal.
   */
  get valid(): boolean {
    this.check();
    return !this.#lost.aborted && !this.#releasing;
  }

  /** The milliseconds left on the lock's lease, or 0 if the lock was lost or released. */
  get validForMs(): number {
    return this.valid ? Math.max(this.leaseLeftMs(), 0) : 0;
  }

  /**
   * Releases the lock and resolves once it is free. Throws a `CoterieError` with the code
   * `lock_lost` if it had already been lost. Any other error means that the node did not confirm
   * the release; the lock is then freed automatically.
   */
  release(): Promise<void> {
    this.check();
    return (this.#releasing ??= this.free());
  }

  /** Releases the lock unless `release` was already called. Throws only if the lock was lost. */
  async [Symbol.asyncDispose](): Promise<void> {
    const isFirst = !this.#releasing;
    try {
      await this.release();
    } catch (error) {
      if (isFirst && hasCode(error, "lock_lost")) throw error;
    }
  }

  /** @internal Reads the clock, and marks the lock as lost if its lease has expired. */
  protected abstract check(): void;

  /** @internal */
  protected abstract leaseLeftMs(): number;

  /** @internal Implements `release`, which calls it once. */
  protected abstract free(): Promise<void>;

  /** @internal The error that says why the lock was lost, if it was. */
  protected get loss(): Error | undefined {
    return this.#lost.reason as Error | undefined;
  }

  /** @internal */
  protected get releasing(): Promise<void> | undefined {
    return this.#releasing;
  }

  /** @internal */
  protected announceEnd(why: Error): void {
    this.#endingScope().abort(why);
  }

  /** @internal Has no effect once the application has begun to release the lock. */
  protected markLost(why: string, cause?: unknown): void {
    if (this.#releasing) return;
    this.#lost.abort(new CoterieError("lock_lost", `lost lock ${this.name}: ${why}`, { cause }));
  }

  #endingScope(): Scope {
    return (this.#ending ??= new Scope(this.#lost.signal));
  }
}
