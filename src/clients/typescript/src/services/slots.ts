// Counts occupied slots. A handler keeps its slot until it returns, even after its stream or
// session has ended, and the other slots continue without it.
import { ignore } from "../common/errors.js";
import { Condition, type Signal } from "../common/waiting.js";
import type { WorkLoop } from "../common/work-loop.js";
import type { Delivery, Session } from "../session/session.js";
import { Pacing } from "../transport/transport.js";

/** The slots of one worker, which its current and earlier loops share. */
export class Slots {
  readonly concurrency: number;
  /** Notified when a loop has freed a slot or has ended. */
  readonly changed = new Condition();
  readonly #loops = new Set<WorkLoop>();

  constructor(concurrency: number) {
    this.concurrency = concurrency;
  }

  /** Returns the number of slots that no loop other than `own` occupies. */
  free(own?: WorkLoop): number {
    let occupied = 0;
    for (const loop of this.#loops) if (loop !== own) occupied += loop.occupied;
    return occupied < this.concurrency ? this.concurrency - occupied : 0;
  }

  /** Starts a loop whenever a slot is free. After `signal` has aborted, it waits for all loops. */
  async serve(
    connect: () => Promise<WorkLoop>,
    signal: Signal,
    onError: (error: unknown) => void,
    first?: WorkLoop,
  ): Promise<void> {
    const pacing = new Pacing();
    do {
      try {
        const loop = first ?? await connect();
        first = undefined;
        if (signal.aborted) loop.finish();
        this.#loops.add(loop);
        void loop.run().catch(onError).finally(() => {
          this.#loops.delete(loop);
          this.changed.notify();
        });
      } catch (error) {
        if (error !== signal.reason) onError(error);
      }
      await this.changed.until(() => this.free() > 0, Infinity, signal).catch(ignore);
      await pacing.wait(signal).catch(ignore);
    } while (!signal.aborted);
    await this.awaitLoops();
  }

  awaitLoops(ms?: number): Promise<boolean> {
    return this.changed.until(() => this.#loops.size === 0, ms);
  }

  finish(): void {
    for (const loop of this.#loops) loop.finish();
  }

  stopAll(why: Error): void {
    for (const loop of this.#loops) loop.stopAll(why);
  }
}

/** The slots of `jobConcurrency`, which all runners of a client share. */
export class RunSlots {
  readonly changed = new Condition();
  readonly #limit: number;
  readonly #runs = new Map<Delivery, Session>();

  constructor(limit = Infinity) {
    this.#limit = limit;
  }

  get isFull(): boolean {
    return this.#runs.size >= this.#limit;
  }

  /** The number of slots with a run of an earlier session. It is 0 without a limit. */
  get hung(): number {
    if (this.#limit === Infinity) return 0;
    return [...this.#runs.values()].filter((session) => session.ended.aborted).length;
  }

  get areAllHung(): boolean {
    return this.hung >= this.#limit;
  }

  occupy(run: Delivery, session: Session): void {
    this.#runs.set(run, session);
  }

  release(run: Delivery): void {
    if (this.#runs.delete(run)) this.changed.notify();
  }
}
