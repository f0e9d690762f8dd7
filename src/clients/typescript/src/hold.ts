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

export class Hold implements Guard, AsyncDisposable {
  readonly name: string;
  /** A decimal number that is larger for each new owner. It may exceed 2^53: use `BigInt`. */
  readonly fence: string;
  /** Aborts when the hold is no longer sure, before another can get it. Not upon release. */
  readonly lost: AbortSignal;
  /** Aborts when the node asks the owner to finish and release; at the latest with `lost`. */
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
      this.#lose("it was not renewed in time");
    });
    this.#validity.hear(opened.first);
    transport.holds.add(this.#abandon);
    this.#reading = this.#read();
  }

  /** Whether the hold is sure now. It looks at the clock, so it is right in blocking code, too. */
  get valid(): boolean {
    this.#validity.check();
    return !this.lost.aborted && !this.#releasing;
  }

  /**
   * The lock is free when this returns. It throws `lock_lost` when the hold was lost before. After
   * another error the node has not confirmed the release, and the lock becomes free by itself.
   */
  release(): Promise<void> {
    this.#validity.check();
    return (this.#releasing ??= this.#release());
  }

  /** Releases, unless that was done. It throws only when the hold was lost. */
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
        const message = `the node that gave ${this.name} stops or becomes passive`;
        this.#ending.abort(new CoterieError("closed", message));
      }
      this.#lose("somebody else has released it");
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
    this.#lost.abort(new CoterieError("lock_lost", `${this.name} is lost: ${why}`, { cause }));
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
