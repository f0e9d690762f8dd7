// Numbers the writes of one session, and keeps them within the session's window.
import { CoterieError } from "../common/errors.js";
import { List, type Link } from "../common/list.js";
import { within, type Signal } from "../common/waiting.js";

type Admit = (number: number) => void;

export class Sequence {
  readonly #window: number;
  /** The numbers of the unresolved writes. */
  readonly #open = new Set<number>();
  /** The writes that wait for room in the window, in arrival order. The urgent ones go first. */
  readonly #urgent = new List<Admit>();
  readonly #waiting = new List<Admit>();
  #last = 0;
  /** All writes up to this number are resolved. */
  #acknowledged = 0;
  #abandoned = 0;

  constructor(window: number) {
    this.#window = window;
  }

  get isIdle(): boolean {
    return this.#open.size === 0;
  }

  /** Returns the next number, or `undefined` if the window is full. */
  tryTake(): number | undefined {
    return this.#hasRoom ? this.#next() : undefined;
  }

  /** Waits for a number after `tryTake` has failed. Throws `timeout` or the signal's reason. */
  async wait(timeoutMs: number, signal: Signal, isUrgent = false): Promise<number> {
    const queue = isUrgent ? this.#urgent : this.#waiting;
    let link!: Link<Admit>;
    const admitted = new Promise<number>((resolve) => (link = queue.push(resolve)));
    try {
      return await within(admitted, timeoutMs, signal);
    } catch {
      if (link.isLinked) link.remove();
      else this.resolve(await admitted, false);
      signal.throwIfAborted();
      const message = "the write timed out while it waited for earlier writes of this client";
      throw new CoterieError("timeout", message, { repeat: "safe" });
    }
  }

  /** Records that the write is never sent again. An abandoned write has an unknown outcome. */
  resolve(number: number, isAbandoned: boolean): void {
    this.#open.delete(number);
    if (isAbandoned) this.#abandoned = Math.max(this.#abandoned, number);
    while (this.#acknowledged < this.#last && !this.#open.has(this.#acknowledged + 1)) {
      ++this.#acknowledged;
    }
    this.#admit(this.#urgent);
    this.#admit(this.#waiting);
  }

  /** Returns the value of the header `Coterie-Sequence` for a write. */
  header(number: number): string {
    return `${number} ${this.#acknowledged} ${this.#abandoned}`;
  }

  get #hasRoom(): boolean {
    return this.#last - this.#acknowledged < this.#window;
  }

  #admit(queue: List<Admit>): void {
    while (queue.first && this.#hasRoom) queue.shift()?.(this.#next());
  }

  #next(): number {
    this.#open.add(++this.#last);
    return this.#last;
  }
}
