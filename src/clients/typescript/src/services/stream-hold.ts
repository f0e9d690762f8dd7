// A lock or leadership without a session, which is held while its request stays open.
import { CoterieError, hasCode, ignore, messageOf } from "../common/errors.js";
import type { Guard } from "../common/types.js";
import { pause, Scope, within } from "../common/waiting.js";
import type { Opened, Transport } from "../transport/transport.js";
import type { Lifecycle, Participant } from "../session/lifecycle.js";
import type { Sessions } from "../session/sessions.js";
import { Hold } from "./hold.js";
import { Validity, type Timed } from "./validity.js";

/** Closing frees the lock at once. So the owner of a lost hold gets this long to stop. */
const GRACE_MS = 1_000;

export type HoldLine = Timed &
  ({ type: "held" | "leading"; fence: string } | { type: "beat" | "ending" });

export class StreamHold extends Hold {
  readonly #transport: Transport;
  readonly #lifecycle: Lifecycle;
  readonly #opened: Opened<HoldLine>;
  readonly #validity: Validity;
  /** Aborts when the stream has failed or is closed. */
  readonly #broken = new Scope();
  readonly #reading: Promise<void>;
  readonly #participant: Participant = {
    drain: (why, drainMs) => {
      this.announceEnd(why);
      return pause(drainMs, this.#broken);
    },
  };
  #closing: Promise<void> | undefined;

  constructor({ transport, lifecycle }: Sessions, opened: Opened<HoldLine>, guard: Guard) {
    super(guard);
    this.#transport = transport;
    this.#lifecycle = lifecycle;
    this.#opened = opened;
    this.#validity = new Validity(opened.stream.sentAt, () => {
      transport.avoid(opened.endpoint);
      this.#lose("its lease was not renewed in time");
    });
    this.#validity.hear(opened.first);
    transport.holds.add(this.#abandon);
    lifecycle.participants.add(this.#participant);
    this.#reading = this.#read();
  }

  protected override check(): void {
    this.#validity.check();
  }

  protected override leaseLeftMs(): number {
    return this.#validity.leftMs;
  }

  protected override async free(): Promise<void> {
    const { name, fence } = this;
    try {
      this.lost.throwIfAborted();
      await this.#transport.send(
        { method: "DELETE", path: "locks", name, query: { fence }, isRelease: true },
        { endpoint: this.#opened.endpoint, signal: this.#broken.signal, tidies: true },
      );
      await within(this.#reading, GRACE_MS).catch(ignore);
    } finally {
      this.#close();
    }
  }

  async #read(): Promise<void> {
    const { stream, endpoint } = this.#opened;
    const { signal } = this.#broken;
    try {
      for (let line; (line = await stream.next(signal)); ) {
        this.#validity.hear(line);
        if (line.type !== "ending") continue;
        this.#transport.avoid(endpoint);
        const message = `the node that granted lock ${this.name} is stopping or becoming passive`;
        this.announceEnd(new CoterieError("closed", message));
      }
      this.#lose("another caller released it");
    } catch (error) {
      if (signal.aborted) return;
      if (hasCode(error, "unavailable")) this.#transport.avoid(endpoint);
      this.#lose(messageOf(error), error);
      if (this.releasing) this.#broken.abort(error);
    } finally {
      this.#validity.stop();
    }
  }

  #lose(why: string, cause?: unknown): void {
    if (this.releasing || this.lost.aborted) return;
    this.#closing = pause(GRACE_MS, this.#broken.signal).then(() => { this.#close(); }, ignore);
    this.markLost(why, cause);
  }

  readonly #abandon = async (): Promise<void> => {
    this.#lose("the client is closed");
    await (this.#closing ?? this.releasing);
  };

  #close(): void {
    this.#validity.stop();
    this.#broken.abort();
    this.#opened.stream.close();
    this.#transport.holds.delete(this.#abandon);
    this.#lifecycle.participants.delete(this.#participant);
  }
}
