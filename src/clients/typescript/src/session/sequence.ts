// Numbers the writes of one session, and keeps them within the session's window.
import { CoterieError } from "../common/errors.js";
import { within, type Signal } from "../common/waiting.js";

export class Sequence {
  readonly #window: number;
  /** The numbers of the unresolved writes, in ascending order. */
  readonly #open = new Set<number>();
  /** The writes that wait for room in the window, in arrival order. */
  readonly #waiting = new Set<(number: number) => void>();
  #last = 0;
  #abandoned = 0;

  constructor(window: number) {
    this.#window = window;
  }

  get isIdle(): boolean {
    return this.#open.size === 0;
  }

  /** Waits for the next number. Throws `timeout` or the signal's reason. */
  async take(timeoutMs: number, signal: Signal): Promise<number> {
    if (this.#hasRoom) return this.#next();
    let admit!: (number: number) => void;
    const admitted = new Promise<number>((resolve) => this.#waiting.add((admit = resolve)));
    try {
      return await within(admitted, timeoutMs, signal);
    } catch {
      if (!this.#waiting.delete(admit)) this.resolve(await admitted, false);
      signal.throwIfAborted();
      const message = "the write timed out while it waited for earlier writes of this client";
      throw new CoterieError("timeout", message, { repeat: "safe" });
    }
  }

  /** Records that the write is never sent again. An abandoned write has an unknown outcome. */
  resolve(number: number, isAbandoned: boolean): void {
    this.#open.delete(number);
    if (isAbandoned) this.#abandoned = Math.max(this.#abandoned, number);
    for (const admit of this.#waiting) {
      if (!this.#hasRoom) break;
      this.#waiting.delete(admit);
      admit(this.#next());
    }
  }

  /** Returns the value of the header `Coterie-Sequence` for a write. */
  header(number: number): string {
    return `${number} ${this.#acknowledged} ${this.#abandoned}`;
  }

  get #acknowledged(): number {
    const [oldest = this.#last + 1] = this.#open;
    return oldest - 1;
  }

  get #hasRoom(): boolean {
    return this.#last - this.#acknowledged < this.#window;
  }

  #next(): number {
    this.#open.add(++this.#last);
    return this.#last;
  }
}
