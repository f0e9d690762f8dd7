// Keeps the latest state from a feed in memory, without keeping the process alive.
import { CoterieError, unavailable } from "../common/errors.js";
import { Condition, Scope, type CallLimits } from "../common/waiting.js";
import type { Transport } from "../transport/transport.js";

/** Yields each new state until the signal aborts or the client closes. */
type Follow<T> = (options: { signal: AbortSignal; background: true }) => AsyncIterable<T>;

export class Mirror<T extends object> {
  /** It is undefined until the first state arrives, and after the feed has ended. */
  current: T | undefined;
  readonly #transport: Transport;
  readonly #subject: string;
  readonly #follow: Follow<T>;
  readonly #changed = new Condition();
  readonly #closed = new Scope();
  /** The feed that is running. It has an error once it has ended. */
  #run: { error?: unknown } | undefined;

  /** `subject` names the state in error messages. */
  constructor(transport: Transport, subject: string, follow: Follow<T>) {
    this.#transport = transport;
    this.#subject = subject;
    this.#follow = follow;
  }

  /** Starts the feed unless it is running, and waits for a state. Throws the feed's error. */
  async load(options: CallLimits): Promise<T> {
    const timeoutMs = this.#transport.timeoutOf(options);
    this.throwIfClosed();
    const run = this.#run ?? {};
    if (!this.#run) void this.#transport.detach(() => this.#keepCurrent(this.#run = run));
    await this.#changed.until(() => !!this.current || "error" in run, timeoutMs, options.signal);
    if (this.current) return this.current;
    if ("error" in run) throw run.error;
    throw unavailable(`timed out after ${Math.round(timeoutMs)} ms waiting for ${this.#subject}`);
  }

  throwIfClosed(): void {
    this.#closed.throwIfAborted();
    this.#transport.closed.throwIfAborted();
  }

  close(): void {
    this.#closed.abort(new CoterieError("closed", `${this.#subject} is closed`));
    this.current = undefined;
  }

  async #keepCurrent(run: { error?: unknown }): Promise<void> {
    try {
      for await (const state of this.#follow({ signal: this.#closed.signal, background: true })) {
        this.throwIfClosed();
        this.current = state;
        this.#changed.notify();
      }
      run.error = this.#transport.closed.reason;
    } catch (error) {
      run.error = error;
    }
    // After a permanent error, such as a revoked token, the state would silently become outdated.
    this.current = this.#run = undefined;
    this.#changed.notify();
  }
}
