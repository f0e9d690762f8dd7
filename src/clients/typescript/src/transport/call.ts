// One attempt at a request, from the moment it is queued until it has an outcome. It watches its
// own deadline and signal, and knows whether it has been sent.
import { CoterieError, hasCode, ignore, indeterminate, messageOf } from "../common/errors.js";
import { Link } from "../common/list.js";
import { now, watchdog, type Priority, type Signal } from "../common/waiting.js";
import { fieldsOf, targetOf, type Request } from "../common/wire.js";
import { unreachable } from "./address.js";
import { ForeignResponse, type Answer } from "./reply.js";

/** The node gives up after this share of an attempt, so that its own error arrives first. */
const NODE_SHARE = 0.8;
/** The slowest rate at which a request's body is expected to leave the buffers and be committed. */
export const BYTES_PER_MS = 1_000;
const MAX_NODE_MS = 10_000;
/** A larger call travels alone. A node refuses a whole batch if one item's head is too long. */
const MAX_BODY_BYTES = 64 << 10;
const MAX_HEAD_BYTES = 4 << 10;

export interface Attempt extends Priority {
  signal: Signal;
  /** The time until the deadline of the call. */
  leftMs: number;
  /** How long the node may be silent before and after the request is sent. */
  connectMs: number;
  silenceMs: number;
  /** Whether the request has no `timeout_ms`. */
  isUntimed?: true;
  /** Whether no other address will do. */
  isPinned?: boolean;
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

/** Returns whether a proxy has refused the request as too large, and has not passed it on. */
export function isProxyLimit(error: unknown): boolean {
  return hasCode(error, "limit") && error.cause instanceof ForeignResponse;
}

/** Ends the attempt of a call that leaves the lane of a failed address. No caller ever sees it. */
export const MOVED = new CoterieError("unavailable", "the call has moved to the next address");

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
  travelsAlone: boolean;
  isSent = false;
  isSettled = false;
  readonly #address: string;
  readonly #target: string;
  readonly #deadline: number;
  readonly #resolve: (result: T) => void;
  readonly #reject: (error: Error) => void;
  readonly #unwatch = ignore;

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
    this.travelsAlone = this.bodyBytes > MAX_BODY_BYTES || this.headBytes > MAX_HEAD_BYTES;
    this.#unwatch = watchdog(attempt.leftMs, attempt.signal, (cause) => {
      const { aborted } = attempt.signal;
      if (!aborted && this.place instanceof Link) this.fail(new QueueTimeout(address));
      else this.fail(this.#lost(aborted ? cause : new Error("the call's time limit has passed")));
      this.place?.remove();
    }, attempt);
  }

  /** How long the node may be silent, in the call's current state. */
  get silenceMs(): number {
    const { attempt, request } = this;
    return this.isSent ? attempt.silenceMs + (request.waitMs ?? 0) : attempt.connectMs;
  }

  /** Returns the request target for sending at `time`, with the time limit that then remains. */
  targetAt(time: number): string {
    const { silenceMs, isUntimed } = this.attempt;
    const { query, waitMs = 0 } = this.request;
    if (isUntimed || (query && "timeoutMs" in query)) return this.#target;
    const extraMs = waitMs + Math.floor(this.bodyBytes / BYTES_PER_MS);
    const leftMs = NODE_SHARE * Math.max(this.#deadline - time, 1);
    const timeoutMs = Math.ceil(Math.min(NODE_SHARE * silenceMs + extraMs, leftMs, MAX_NODE_MS));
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
    const status = cause instanceof ForeignResponse ? cause.status : undefined;
    const why = `${this.#address}: ${messageOf(cause)}`;
    if (status !== 413) return indeterminate(`no response from ${why}`, cause, { status });
    return new CoterieError("limit", `the request is too large for ${why}`, { status, cause });
  }
}
