// Finds out whether batches reach the node behind an address.
//
// A proxy may block their route, which would leave the outcome of a batch's writes unknown. Calls
// therefore travel singly until an empty batch has succeeded.
import { now } from "../common/waiting.js";

/** The pause after a failed probe. */
const RETRY_MS = 1_000;

export class BatchSupport {
  readonly #probe: () => Promise<unknown>;
  readonly #onChange: () => void;
  #state: "unknown" | "probing" | "confirmed" = "unknown";
  #nextProbe = 0;

  /** `probe` sends an empty batch. `onChange` is called after each probe. */
  constructor(probe: () => Promise<unknown>, onChange: () => void) {
    this.#probe = probe;
    this.#onChange = onChange;
  }

  /** Whether calls will travel singly for a while. */
  get isMissing(): boolean {
    return this.#state === "unknown" && now() < this.#nextProbe;
  }

  /** Returns whether a batch may be sent now, and starts a probe if one is due. */
  check(): boolean {
    if (this.#state === "unknown" && !this.isMissing) void this.#find();
    return this.#state === "confirmed";
  }

  /** Records that a batch has failed as a whole. A proxy may have begun to block the route. */
  doubt(): void {
    if (this.#state === "confirmed") this.#state = "unknown";
  }

  async #find(): Promise<void> {
    this.#state = "probing";
    try {
      await this.#probe();
      this.#state = "confirmed";
    } catch {
      this.#state = "unknown";
      this.#nextProbe = now() + RETRY_MS;
    }
    this.#onChange();
  }
}
