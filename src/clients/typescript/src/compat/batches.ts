// Finds out whether a node has the batch route, which version 0.5.0 added.
//
// An older node may reset the connection while it receives a batch, which would leave the outcome
// of its writes unknown. Calls therefore travel singly until an empty batch has succeeded.
import { hasCode } from "../common/errors.js";
import { now } from "../common/waiting.js";
import type { Fallbacks, Subject } from "./fallbacks.js";

/** The pause after a probe without a clear result, e.g. because a proxy blocks the route. */
const RETRY_MS = 1_000;

export class BatchSupport {
  readonly #fallbacks: Fallbacks;
  readonly #probe: () => Promise<unknown>;
  readonly #onChange: () => void;
  readonly #subject: Subject = { kind: "batches" };
  #state: "unknown" | "probing" | "confirmed" = "unknown";
  #nextProbe = 0;

  /** `probe` sends an empty batch. `onChange` is called after each probe. */
  constructor(fallbacks: Fallbacks, probe: () => Promise<unknown>, onChange: () => void) {
    this.#fallbacks = fallbacks;
    this.#probe = probe;
    this.#onChange = onChange;
  }

  /** Whether calls will travel singly for a while. */
  get isMissing(): boolean {
    if (this.#state !== "unknown") return false;
    return this.#fallbacks.get(this.#subject) !== undefined || now() < this.#nextProbe;
  }

  /** Returns whether a batch may be sent now, and starts a probe if one is due. */
  check(): boolean {
    if (this.#state === "unknown" && !this.isMissing) void this.#find();
    return this.#state === "confirmed";
  }

  /** Records that a batch has failed as a whole. The address may now lead to an older node. */
  doubt(): void {
    if (this.#state === "confirmed") this.#state = "unknown";
  }

  /** Returns whether the error for a whole batch says that the route is missing, and records it. */
  isRefusal(error: unknown): boolean {
    if (!hasCode(error, "not_found")) return false;
    this.doubt();
    this.#fallbacks.begin(this.#subject);
    return true;
  }

  async #find(): Promise<void> {
    this.#state = "probing";
    try {
      await this.#probe();
      this.#state = "confirmed";
    } catch (error) {
      this.#state = "unknown";
      if (!this.isRefusal(error)) this.#nextProbe = now() + RETRY_MS;
    }
    this.#onChange();
  }
}
