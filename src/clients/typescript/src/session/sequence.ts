// Numbers the writes of one session, and keeps them within the session's window.
import { CoterieError } from "../common/errors.js";
import { List, type Link } from "../common/list.js";
import { within, type Signal } from "../common/waiting.js";

const MIN_FAILURES = 3;

interface Write {
  readonly number: number;
  /** The number of attempts that have failed since a later write was committed. */
  failures: number;
  /** It is set once the write may be abandoned to make room. */
  abandon?: () => void;
}

/** An unresolved write's place in the window. */
export type Slot = Link<Write>;

export class Sequence {
  readonly #window: number;
  readonly #maxFailures: number;
  /** The unresolved writes, oldest first. */
  readonly #open = new List<Write>();
  /** The writes that wait for room in the window, in arrival order. Releases go first. */
  readonly #releases = new List<(slot: Slot) => void>();
  readonly #others = new List<(slot: Slot) => void>();
  #last = 0;
  /** The highest numbers that were committed and abandoned. */
  #committed = 0;
  #abandoned = 0;

  constructor(window: number, addresses: number) {
    this.#window = window;
    // A write's attempts go to the addresses in turn.
    this.#maxFailures = Math.max(addresses, MIN_FAILURES);
  }

  get isIdle(): boolean {
    return !this.#open.first;
  }

  /** Returns the next slot, or `undefined` if the window is full. */
  tryTake(isRelease = false): Slot | undefined {
    return this.#hasRoom(isRelease) ? this.#next() : undefined;
  }

  /** Waits for a slot after `tryTake` has failed. Throws `timeout` or the signal's reason. */
  async wait(timeoutMs: number, signal: Signal, isRelease = false): Promise<Slot> {
    const queue = isRelease ? this.#releases : this.#others;
    let link!: Link<unknown>;
    const admitted = new Promise<Slot>((resolve) => (link = queue.push(resolve)));
    this.#makeRoom();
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

  noteCommit({ item }: Slot): void {
    this.#committed = Math.max(this.#committed, item.number);
  }

  /** Records a failed attempt. `abandon` is called if the write keeps blocking later ones. */
  noteFailure({ item }: Slot, abandon: () => void): void {
    if (item.number < this.#committed && ++item.failures >= this.#maxFailures) {
      item.abandon = abandon;
      this.#makeRoom();
    }
  }

  /** Records that the write is never sent again. An abandoned write has an unknown outcome. */
  resolve(slot: Slot, isAbandoned: boolean): void {
    slot.remove();
    if (isAbandoned) this.#abandoned = Math.max(this.#abandoned, slot.item.number);
    while (this.#releases.first && this.#hasRoom(true)) this.#releases.shift()?.(this.#next());
    while (this.#others.first && this.#hasRoom(false)) this.#others.shift()?.(this.#next());
    this.#makeRoom();
  }

  /** Returns the value of the header `Coterie-Sequence` for a write. */
  header(number: number): string {
    return `${number} ${this.#acknowledged} ${this.#abandoned}`;
  }

  /** All writes up to this number are resolved. */
  get #acknowledged(): number {
    return (this.#open.first?.number ?? this.#last + 1) - 1;
  }

  /** The last eighth of the window is reserved for releases. */
  #hasRoom(isRelease: boolean): boolean {
    return this.#last - this.#acknowledged < this.#window - (isRelease ? 0 : this.#window >> 3);
  }

  #makeRoom(): void {
    if (!this.#hasRoom(false)) this.#open.first?.abandon?.();
  }

  #next(): Slot {
    return this.#open.push({ number: ++this.#last, failures: 0 });
  }
}
