// A queue of calls to one node, which leave in a limited number of concurrent requests.
import { List } from "../common/list.js";
import type { BatchSupport } from "../compat/batches.js";
import type { Call } from "./call.js";

const MAX_BATCH_CALLS = 256;
/** An idle lane splits a burst, so that the client and the node can work at the same time. */
const FIRST_BATCH_CALLS = 32;
const MAX_BATCH_BYTES = 256 << 10;
/** A larger call travels alone. A node refuses a whole batch if one item's head is too long. */
const MAX_BODY_BYTES = 64 << 10;
const MAX_HEAD_BYTES = 4 << 10;

/** The number of requests in flight, at a node with and without batches. */
export interface Slots {
  batched: number;
  single: number;
}

/** Sends one request. The calls that are not settled when it calls `onDone` were not sent. */
type Send = (calls: Call[], onDone: () => void) => void;

export class Lane {
  readonly #slots: Slots;
  readonly #support: BatchSupport;
  readonly #send: Send;
  /** The waiting calls, in arrival order. */
  readonly #queue = new List<Call>();
  #inFlight = 0;
  #isScheduled = false;

  constructor(slots: Slots, support: BatchSupport, send: Send) {
    this.#slots = slots;
    this.#support = support;
    this.#send = send;
  }

  add(call: Call): void {
    call.place = this.#queue.push(call);
    this.schedule();
  }

  /** Fails the calls that have not left. */
  clear(errorOf: () => Error): void {
    let error: Error | undefined;
    for (let call; (call = this.#queue.shift()); ) call.fail((error ??= errorOf()));
  }

  /** An idle lane sends in this tick. A busy one first collects the calls of this turn. */
  schedule(): void {
    if (this.#isScheduled || !this.#canSend()) return;
    this.#isScheduled = true;
    if (this.#inFlight === 0) process.nextTick(this.#flush);
    else setImmediate(this.#flush);
  }

  #canSend(): boolean {
    if (!this.#queue.first) return false;
    return this.#inFlight < (this.#support.isMissing ? this.#slots.single : this.#slots.batched);
  }

  readonly #flush = (): void => {
    this.#isScheduled = false;
    while (this.#canSend()) {
      const canBatch = this.#queue.hasSeveral && this.#support.check();
      const maxCalls = this.#inFlight === 0 ? FIRST_BATCH_CALLS : MAX_BATCH_CALLS;
      const calls = this.#take(canBatch ? maxCalls : 1);
      ++this.#inFlight;
      this.#send(calls, () => {
        --this.#inFlight;
        const unsent = calls.filter((call) => !call.isSettled);
        for (const call of unsent.reverse()) call.place = this.#queue.unshift(call);
        this.schedule();
      });
    }
  };

  #take(maxCalls: number): Call[] {
    const calls: Call[] = [];
    let bytes = 0;
    for (let call; (call = this.#queue.first); ) {
      const isLarge = call.bodyBytes > MAX_BODY_BYTES || call.headBytes > MAX_HEAD_BYTES;
      bytes += call.headBytes + call.bodyBytes;
      if (calls.length > 0 && (isLarge || bytes > MAX_BATCH_BYTES)) break;
      this.#queue.shift();
      if (calls.push(call) >= maxCalls || isLarge) break;
    }
    return calls;
  }
}
