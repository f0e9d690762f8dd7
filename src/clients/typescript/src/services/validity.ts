// For how long what a stream holds is sure, by this process's own clock.
import { later, now } from "../common/waiting.js";

/** By so much this clock may be faster than the node's. */
const DRIFT = 0.001;

export interface Timed {
  validMs?: number;
  atMs?: number;
}

export class Validity {
  readonly #onEnd: () => void;
  /** Not later than the moment from which the node counts `at_ms`. */
  #base: number;
  #heardAt: number;
  #until: number | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(sentAt: number, onEnd: () => void) {
    this.#base = this.#heardAt = sentAt;
    this.#onEnd = onEnd;
  }

  get leftMs(): number {
    return this.#until === undefined ? 0 : this.#until - now();
  }

  /** Calls `onEnd` when the time has run out, which a blocked event loop has not yet seen. */
  check(): void {
    if (this.#until === undefined || now() < this.#until) return;
    this.stop();
    this.#onEnd();
  }

  /** A line that was late extends it by less. None undoes an end that came before it. */
  hear({ validMs, atMs }: Timed): void {
    this.check();
    if (validMs === undefined || atMs === undefined) return;
    const time = now();
    this.#base = Math.min(this.#base + DRIFT * (time - this.#heardAt), time - atMs);
    this.#heardAt = time;
    this.#until = this.#base + atMs + validMs;
    this.#arm();
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#until = undefined;
  }

  #arm(): void {
    clearTimeout(this.#timer);
    if (this.#until === undefined) return;
    this.#timer = later(this.#until - now(), () => {
      this.check();
      this.#arm();
    });
  }
}
