// One HTTP request, with the calls that it carries. It fails those that get no response.
import { CoterieError } from "../common/errors.js";
import { Silence } from "../common/waiting.js";
import { MOST_BYTES } from "../common/wire.js";
import { BYTES_PER_MS, type Call } from "./call.js";
import type { Connection, Exchange } from "./connection.js";
import { ForeignResponse, replyOf, type Reply } from "./reply.js";
import type { Head } from "./response-parser.js";

/** Consumes the body of a response, and settles the calls. */
export type Reader = Pick<Exchange, "onData"> & Partial<Pick<Exchange, "onEnd" | "onError">>;

/** Returns a reader that collects the whole response. */
export function buffering(head: Head, onReply: (reply: Reply) => void): Reader {
  const parts: Buffer[] = [];
  let size = 0;
  return {
    onData(chunk) {
      size += chunk.length;
      if (size > MOST_BYTES) throw new CoterieError("bad_answer", "the response exceeds 64 MiB");
      parts.push(Buffer.from(chunk));
    },
    onEnd() {
      onReply(replyOf(head, parts.length === 1 && parts[0] ? parts[0] : Buffer.concat(parts)));
    },
  };
}

export class Flight implements Exchange {
  readonly #connection: Connection;
  readonly #calls: Call<never>[];
  readonly #encode: () => Buffer;
  readonly #readerFor: (head: Head) => Reader;
  readonly #onDone: (hasFailed: boolean) => void;
  #reader: Reader | undefined;
  /** The time for a body that the kernel or a proxy has accepted, but not yet delivered. */
  #allowanceMs = 0;
  #silenceMs = 0;

  /** When `onDone` is called, the only calls that are not settled are those that were not sent. */
  constructor(
    connection: Connection,
    calls: Call<never>[],
    encode: () => Buffer,
    readerFor: (head: Head) => Reader,
    onDone: (hasFailed: boolean) => void,
  ) {
    this.#connection = connection;
    this.#calls = calls;
    this.#encode = encode;
    this.#readerFor = readerFor;
    this.#onDone = onDone;
  }

  start(): void {
    for (const call of this.#calls) call.place = this;
    this.#watchSilence();
    this.#connection.send(this, this.#calls.every((call) => call.attempt.isRetryable));
  }

  /** Called when a call has left. The request is cancelled with the last one. */
  remove(): void {
    if (this.#calls.every((call) => call.isSettled)) this.#connection.close();
  }

  /** A call that has left while the socket was connecting has been reported as not sent. */
  onSend(): Buffer | undefined {
    if (this.#calls.some((call) => call.isSettled)) return undefined;
    for (const call of this.#calls) {
      call.isSent = true;
      this.#allowanceMs += call.bodyBytes / BYTES_PER_MS;
    }
    this.#watchSilence();
    return this.#encode();
  }

  onHead(head: Head): void {
    const encoding = head.headers.get("content-encoding")?.toLowerCase();
    if (encoding && encoding !== "identity") {
      throw new ForeignResponse(head.status, ` with the content coding '${encoding}'`);
    }
    this.#reader = this.#readerFor(head);
  }

  onData(chunk: Buffer): void {
    this.#reader?.onData(chunk);
  }

  onEnd(): void {
    this.#reader?.onEnd?.();
    for (const call of this.#calls) {
      if (call.isSent && !call.isSettled) call.fail(new Error("the batch omitted this call"));
    }
    this.#onDone(false);
  }

  onError(error: Error): void {
    this.#reader?.onError?.(error);
    for (const call of this.#calls) call.fail(error);
    this.#onDone(true);
  }

  /** Fails the least patient calls. The request continues for the others. */
  onSilence(): void {
    const silence = new Silence(this.#silenceMs + this.#allowanceMs);
    for (const call of this.#calls) if (call.silenceMs <= this.#silenceMs) call.fail(silence);
    if (this.#calls.every((call) => call.isSettled)) this.#connection.close();
    else this.#watchSilence();
  }

  #watchSilence(): void {
    this.#silenceMs = Infinity;
    for (const call of this.#calls) {
      if (!call.isSettled) this.#silenceMs = Math.min(this.#silenceMs, call.silenceMs);
    }
    this.#connection.watchSilence(this.#silenceMs + Math.floor(this.#allowanceMs));
  }
}
