// A queue of calls to one node, which leave in a limited number of concurrent requests.
import { List } from "../common/list.js";
import type { BatchSupport } from "./batch-support.js";
import type { Call } from "./call.js";

const MAX_BATCH_CALLS = 256;
/** An idle lane splits a burst, so that the client and the node can work at the same time. */
const FIRST_BATCH_CALLS = 32;
const MAX_BATCH_BYTES = 256 << 10;

/** The number of requests that each lane has in flight, at a node with and without batches. */
export const SLOTS = {
  large: { batched: 2, single: 2 },
  release: { batched: 2, single: 2 },
  local: { batched: 2, single: 2 },
  read: { batched: 2, single: 4 },
  write: { batched: 4, single: 8 },
};
export type LaneName = keyof typeof SLOTS;

/** A node serves the short calls to these routes without a quorum. */
const LOCAL_PATHS = new Set([
  "caches", "directories", "events", "index-feeds", "instance-cursors", "members", "messages",
  "plugins", "schedule", "status", "views",
]);

export function laneOf({ travelsAlone, request }: Call): LaneName {
  const { isRelease, method, path, query } = request;
  if (travelsAlone) return "large";
  if (isRelease) return "release";
  if (LOCAL_PATHS.has(path) || query?.stale || query?.maxAgeMs !== undefined) return "local";
  if (method !== "GET") return "write";
  return path === "journals" && query?.visible === undefined ? "local" : "read";
}

/** Sends one request. The calls that are not settled when it calls `onDone` were not sent. */
type Send = (calls: Call[], onDone: () => void) => void;

export class Lane {
  readonly #name: LaneName;
  readonly #support: BatchSupport;
  readonly #send: Send;
  /** The waiting calls, in arrival order. */
  readonly #queue = new List<Call>();
  #inFlight = 0;
  #isScheduled = false;

  constructor(name: LaneName, support: BatchSupport, send: Send) {
    this.#name = name;
    this.#support = support;
    this.#send = send;
  }

  add(call: Call): void {
    call.place = this.#queue.push(call);
    this.schedule();
  }

  /** Fails the selected calls among those that have not left. */
  fail(error: Error, isSelected: (call: Call) => boolean): void {
    for (const call of [...this.#queue].filter(isSelected)) {
      call.place?.remove();
      call.fail(error);
    }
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
    return this.#inFlight < SLOTS[this.#name][this.#support.isMissing ? "single" : "batched"];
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
      bytes += call.headBytes + call.bodyBytes;
      if (calls.length > 0 && (call.travelsAlone || bytes > MAX_BATCH_BYTES)) break;
      this.#queue.shift();
      if (calls.push(call) >= maxCalls || call.travelsAlone) break;
    }
    return calls;
  }
}
