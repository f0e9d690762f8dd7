// A lock that is owned, or a term as leader: from the line that grants it to its release.
import { CoterieError, hasCode, ignore, messageOf } from "./errors.js";
import type { Opened, Transport } from "./transport.js";
import type { Guard } from "./types.js";
import { Validity, type Timed } from "./validity.js";
import { pause, Scope, within } from "./waiting.js";

/** Closing frees the lock at once. So the owner of a lost hold gets this long to stop. */
const GRACE_MS = 1_000;

/** @internal */
export type HoldLine = Timed &
  ({ type: "held" | "leading"; fence: string } | { type: "beat" | "ending" });

/**
 * A handle for a lock, semaphore permit or election leadership that you have acquired. Free it with
 * `release` or `await using`.
 */
export class Hold implements Guard, AsyncDisposable {
  readonly name: string;
  /**
   * The fencing token, a decimal integer that increases with each new holder. It may exceed 2^53,
   * so compare it as a `BigInt`.
   */
  readonly fence: string;
  /**
   * A signal that is aborted when the lock is lost, but not when you release it. If the lock's
   * lease expires, the signal is aborted before the lock is granted to anyone else, provided that
   * the event loop is not blocked.
   */
  readonly lost: AbortSignal;
  /**
   * A signal that asks you to finish your work and release the lock. It is aborted when the node
   * that granted the lock is shutting down or being drained for maintenance. It is also aborted
   * when the lock is lost.
   */
  readonly ending: AbortSignal;

  readonly #transport: Transport;
  readonly #opened: Opened<HoldLine>;
  readonly #validity: Validity;
  readonly #lost = new Scope();
  readonly #ending = new Scope(this.#lost.signal);
  /** Aborts when the stream has failed or is closed. */
  readonly #broken = new Scope();
  readonly #reading: Promise<void>;
  #releasing: Promise<void> | undefined;
  #closing: Promise<void> | undefined;

  /** @internal */
  constructor(transport: Transport, opened: Opened<HoldLine>, { name, fence }: Guard) {
    this.name = name;
    this.fence = fence;
    this.lost = this.#lost.signal;
    this.ending = this.#ending.signal;
    this.#transport = transport;
    this.#opened = opened;
    this.#validity = new Validity(opened.stream.sentAt, () => {
      transport.avoid(opened.door);
      this.#lose("its lease was not renewed in time");
    });
    this.#validity.hear(opened.first);
    transport.holds.add(this.#abandon);
    this.#reading = this.#read();
  }

  /**
   * Whether the lock is still held. This becomes false as soon as the lock's lease expires, even if
   * a blocked event loop has delayed the `lost` signal.
   */
  get valid(): boolean {
    this.#validity.check();
    return !this.lost.aborted && !this.#releasing;
  }

  /**
   * Releases the lock and resolves once it is free. Throws a `CoterieError` with the code
   * `lock_lost` if it had already been lost. Any other error means that the node did not confirm
   * the release; the lock is then freed automatically.
   */
  release(): Promise<void> {
    this.#validity.check();
    return (this.#releasing ??= this.#release());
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

  async #release(): Promise<void> {
    const { name, fence } = this;
    try {
      this.lost.throwIfAborted();
      await this.#transport.send(
        { method: "DELETE", path: "locks", name, query: { fence } },
        { door: this.#opened.door, signal: this.#broken.signal, tidies: true },
      );
      await within(this.#reading, GRACE_MS).catch(ignore);
    } finally {
      this.#close();
    }
  }

  async #read(): Promise<void> {
    const { stream, door } = this.#opened;
    const { signal } = this.#broken;
    try {
      for (let line; (line = await stream.next(signal)); ) {
        this.#validity.hear(line);
        if (line.type !== "ending") continue;
        this.#transport.avoid(door);
        const message = `the node that granted lock ${this.name} is stopping or becoming passive`;
        this.#ending.abort(new CoterieError("closed", message));
      }
      this.#lose("another caller released it");
    } catch (error) {
      if (signal.aborted) return;
      if (hasCode(error, "unavailable")) this.#transport.avoid(door);
      this.#lose(messageOf(error), error);
      if (this.#releasing) this.#broken.abort(error);
    } finally {
      this.#validity.stop();
    }
  }

  #lose(why: string, cause?: unknown): void {
    if (this.#releasing || this.lost.aborted) return;
    this.#closing = pause(GRACE_MS, this.#broken.signal).then(() => { this.#close(); }, ignore);
    this.#lost.abort(new CoterieError("lock_lost", `lost lock ${this.name}: ${why}`, { cause }));
  }

  readonly #abandon = async (): Promise<void> => {
    this.#lose("the client is closed");
    await (this.#closing ?? this.#releasing);
  };

  #close(): void {
    this.#validity.stop();
    this.#broken.abort();
    this.#opened.stream.close();
    this.#transport.holds.delete(this.#abandon);
  }
}
