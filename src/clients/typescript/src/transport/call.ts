// One attempt at a request, from the moment it is queued until it has an outcome. It watches its
// own deadline and signal, and knows whether it has been sent.
import { CoterieError, ignore, messageOf } from "../common/errors.js";
import { Link } from "../common/list.js";
import { now, watchdog, type Priority, type Signal } from "../common/waiting.js";
import { fieldsOf, targetOf, type Request } from "../common/wire.js";
import { unreachable } from "./address.js";
import { ForeignResponse, type Answer } from "./reply.js";

/** A node gets this much longer than `timeout_ms` to report that the time is over. */
export const MARGIN_MS = 1_000;
/** The slowest rate at which a request's body is expected to leave the buffers and be committed. */
export const BYTES_PER_MS = 1_000;
const MAX_NODE_MS = 10_000;

export interface Attempt extends Priority {
  signal: Signal;
  /** The time until the deadline of the call. A request that was sent also gets `MARGIN_MS`. */
  leftMs: number;
  /** How long the node may be silent before and after the request is sent. */
  connectMs: number;
  silenceMs: number;
  /** How long the node may wait for a quorum. Without it, the request has no `timeout_ms`. */
  nodeMs?: number | undefined;
  /** Whether the request can be retried after an ambiguous failure. */
  isRetryable?: boolean | undefined;
}

/** The call's deadline has passed behind the client's earlier calls. No node is at fault. */
export class QueueTimeout extends CoterieError {
  constructor(address: string) {
    const message = `the call timed out while it waited for earlier calls to ${address}`;
    super("unavailable", message, { repeat: "safe" });
  }
}

export class Call<T = Answer> {
  readonly request: Request;
  readonly attempt: Attempt;
  /** The headers, each after a tab. */
  readonly fields: string;
  readonly body: string | Buffer;
  readonly bodyBytes: number;
  /** The approximate size of the target and the headers. */
  readonly headBytes: number;
  /** The link in its lane, or its flight. It is removed if the call times out or is cancelled. */
  place: { remove(): void } | undefined;
  isSent = false;
  isSettled = false;
  readonly #address: string;
  readonly #target: string;
  readonly #deadline: number;
  readonly #resolve: (result: T) => void;
  readonly #reject: (error: Error) => void;
  #unwatch = ignore;

  /** Throws if the request cannot be encoded. `headers` are added to those of the request. */
  constructor(
    address: string,
    request: Request,
    attempt: Attempt,
    headers: Request["headers"],
    resolve: (result: T) => void,
    reject: (error: Error) => void,
  ) {
    const { body = "" } = request;
    this.request = request;
    this.attempt = attempt;
    this.body = typeof body === "string" ? body : Buffer.from(body);
    this.bodyBytes = body === "" ? 0 : Buffer.byteLength(this.body);
    this.#address = address;
    this.#target = targetOf(request);
    this.#deadline = now() + attempt.leftMs;
    this.#resolve = resolve;
    this.#reject = reject;
    this.fields = fieldsOf(request.headers) + fieldsOf(headers);
    this.headBytes = this.#target.length + this.fields.length;
    this.#watch(attempt.leftMs, true);
  }

  /** How long the node may be silent, in the call's current state. */
  get silenceMs(): number {
    const { attempt, request } = this;
    return this.isSent ? attempt.silenceMs + (request.waitMs ?? 0) : attempt.connectMs;
  }

  /** Returns the request target for sending at `time`, with the time limit that then remains. */
  targetAt(time: number): string {
    const { query, waitMs = 0 } = this.request;
    const { nodeMs } = this.attempt;
    if (nodeMs === undefined || (query && "timeoutMs" in query)) return this.#target;
    // The node gives up before the client does, and can therefore say whether anything was done.
    const neededMs = nodeMs + waitMs + Math.floor(this.bodyBytes / BYTES_PER_MS);
    const leftMs = Math.max(this.#deadline - time, 1);
    const timeoutMs = Math.ceil(Math.min(neededMs, leftMs, MAX_NODE_MS));
    return `${this.#target}${this.#target.includes("?") ? "&" : "?"}timeout_ms=${timeoutMs}`;
  }

  /** Ends the call with a result, unless it has ended. */
  succeed(result: T): void {
    if (this.#settle()) this.#resolve(result);
  }

  /** Ends the call, unless it has ended. Any error but a `CoterieError` is a lost response. */
  fail(error: Error): void {
    if (this.#settle()) this.#reject(error instanceof CoterieError ? error : this.#lost(error));
  }

  /** Returns false if the call has already ended. */
  #settle(): boolean {
    if (this.isSettled) return false;
    this.isSettled = true;
    this.#unwatch();
    return true;
  }

  #lost(cause: unknown): CoterieError {
    if (!this.isSent) return unreachable(this.#address, cause);
    const message = `no response from ${this.#address}: ${messageOf(cause)}`;
    const status = cause instanceof ForeignResponse ? cause.status : undefined;
    return new CoterieError("indeterminate", message, { repeat: "same_key", status, cause });
  }

  #watch(ms: number, hasMargin: boolean): void {
    const { signal } = this.attempt;
    this.#unwatch = watchdog(ms, signal, (cause) => {
      if (!signal.aborted && this.isSent && hasMargin) {
        this.#watch(MARGIN_MS, false);
        return;
      }
      const hasQueued = !signal.aborted && this.place instanceof Link;
      const reason = signal.aborted ? cause : new Error("the call's time limit has passed");
      this.fail(hasQueued ? new QueueTimeout(this.#address) : this.#lost(reason));
      this.place?.remove();
    }, this.attempt);
  }
}
