// The lines of one streamed answer. They are read when they are asked for, so a slow reader slows
// the node down and costs no memory here.
import type { Readable } from "node:stream";

import {
  CoterieError, errorOf, ignore, messageOf, unavailable, type Problem,
} from "../common/errors.js";
import { within, type Priority, type Signal } from "../common/waiting.js";
import { fromJson, MOST_BYTES } from "../common/wire.js";

/** A node says something at least every 10 s. */
export const SILENCE_MS = 15_000;
const LINE_FEED = 10;

export interface Line {
  type: string;
}

type Received<L> = L & { error?: Problem | null };

/** `L` has the lines that the reader knows. Others come, too. */
export class Stream<L extends Line> {
  /** When the request was sent. */
  readonly sentAt: number;
  readonly #response: Readable;
  readonly #chunks: AsyncIterator<Buffer, undefined>;
  readonly #address: string;
  readonly #priority: Priority;
  #rest: Buffer = Buffer.alloc(0);

  constructor(response: Readable, sentAt: number, address: string, { background }: Priority) {
    this.#priority = { background };
    this.sentAt = sentAt;
    this.#response = response;
    this.#chunks = response[Symbol.asyncIterator]() as AsyncIterator<Buffer, undefined>;
    this.#address = address;
  }

  /**
   * Gives `undefined` for an `end` without error. After that or any failure the stream is not read
   * again. It stays open until `close()`, for closing frees what it holds.
   */
  async next(signal?: Signal): Promise<L | undefined> {
    signal?.throwIfAborted();
    const line = fromJson(await this.#nextLine(signal)) as Received<L> | undefined;
    if (typeof line?.type !== "string") {
      throw unavailable(`the stream from ${this.#address} does not come from a coterie node`);
    }
    if (line.type !== "end") return line;
    // Only an answer that was read to its end leaves its connection to the next request.
    await within(this.#chunks.next(), 1_000).catch(ignore);
    if (!line.error) return undefined;
    const error = errorOf(line.error);
    // The token may only have been narrowed, which the response to a new request shows.
    if (error.code !== "no_token") throw error;
    throw new CoterieError(error.code, error.message, { repeat: "safe" });
  }

  close(): void {
    this.#response.destroy();
  }

  async #nextLine(signal?: Signal): Promise<Buffer> {
    const parts: Buffer[] = [];
    for (let size = 0; size <= MOST_BYTES; ) {
      const end = this.#rest.indexOf(LINE_FEED);
      if (end >= 0) {
        const last = this.#rest.subarray(0, end);
        this.#rest = this.#rest.subarray(end + 1);
        return size === 0 ? last : Buffer.concat([...parts, last]);
      }
      parts.push(this.#rest);
      size += this.#rest.length;
      // A node sends each line as a chunk, and one that has arrived needs no timer.
      const arrived = this.#response.destroyed ? null : this.#response.read() as Buffer | null;
      this.#rest = arrived ?? await this.#nextChunk(signal);
    }
    throw new CoterieError("bad_answer", `${this.#address} sent a line of more than 64 MiB`);
  }

  async #nextChunk(signal?: Signal): Promise<Buffer> {
    try {
      const { value } = await within(this.#chunks.next(), SILENCE_MS, signal, this.#priority);
      if (value === undefined) throw new Error("the connection closed unexpectedly");
      return value;
    } catch (cause) {
      signal?.throwIfAborted();
      const message = `the stream from ${this.#address} was interrupted: ${messageOf(cause)}`;
      throw unavailable(message, cause);
    }
  }
}
