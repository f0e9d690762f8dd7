// Sends the progress of one delivery in the background, at a limited rate.
import { hasCode } from "../common/errors.js";
import { now, pause } from "../common/waiting.js";
import type { Request } from "../common/wire.js";
import type { Report } from "../common/work-loop.js";
import type { Transport, Turn } from "../transport/transport.js";
import type { QueueDelivery } from "./queue-types.js";

const INTERVAL_MS = 250;
/** This only bounds the request. The node truncates the text further. */
const MAX_LENGTH = 1_000;

export class Progress {
  readonly #transport: Transport;
  readonly #request: Request;
  readonly #report: Report;
  readonly #closed = new AbortController();
  /** The latest text, until a node has confirmed it. */
  #pending: string | undefined;
  #isSending = false;
  #nextAt = 0;

  constructor(transport: Transport, { queue, id, fence }: QueueDelivery, report: Report) {
    const query = { id, fence: fence ?? undefined };
    this.#transport = transport;
    this.#request = { method: "PUT", path: "progress", name: queue, query };
    this.#report = report;
  }

  set(text: unknown): void {
    this.#pending = String(text).slice(0, MAX_LENGTH);
    if (!this.#isSending && !this.#closed.signal.aborted) void this.#send();
  }

  /** Discards unsent text. A request in flight finishes, so that its connection can be reused. */
  close(): void {
    this.#closed.abort();
  }

  async #send(): Promise<void> {
    this.#isSending = true;
    try {
      while (this.#pending !== undefined) {
        const course = { kind: "free", background: true } as const;
        await this.#transport.persist(course, (turn) => this.#attempt(turn));
      }
    } catch (error) {
      if (error === this.#closed.signal.reason || this.#transport.closed.aborted) return;
      if (hasCode(error, "lock_lost")) this.close();
      else this.#report(error);
    } finally {
      this.#isSending = false;
    }
  }

  async #attempt(turn: Turn): Promise<void> {
    const { signal } = this.#closed;
    while (now() < this.#nextAt) await pause(this.#nextAt - now(), signal, turn);
    signal.throwIfAborted();
    this.#nextAt = now() + INTERVAL_MS;
    const body = this.#pending;
    await turn.endpoint.call({ ...this.#request, body }, turn);
    if (this.#pending === body) this.#pending = undefined;
  }
}
