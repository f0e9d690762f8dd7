// The request and response bodies of `POST /v1/batch`. It performs no I/O.
import { MOST_BYTES } from "../common/wire.js";
import type { Call } from "./call.js";
import type { Reply } from "./reply.js";

export const REQUESTS_TYPE = "application/vnd.coterie.requests";
export const RESPONSES_TYPE = "application/vnd.coterie.responses";

const MAX_HEAD_BYTES = 4_096;
const HEAD = /^(\d{1,3}) ([2-5]\d\d) (\d{1,10})(?:\t|$)/;
const LINE_FEED = 10;

/** Concatenates the heads and bodies. A head is written as Latin-1, and a body as UTF-8. */
export function encode(items: (Pick<Call, "body" | "bodyBytes"> & { head: string })[]): Buffer {
  let size = 0;
  for (const { head, bodyBytes } of items) size += head.length + bodyBytes;
  const bytes = Buffer.allocUnsafe(size);
  let offset = 0;
  for (const { head, body } of items) {
    offset += bytes.write(head, offset, "latin1");
    if (typeof body !== "string") offset += body.copy(bytes, offset);
    else if (body) offset += bytes.write(body, offset);
  }
  return bytes;
}

/** Returns the body of a batch that is sent at `time`. */
export function encodeBatch(calls: Call[], time: number): Buffer {
  return encode(calls.map((call) => {
    const { request: { method }, fields, body, bodyBytes } = call;
    return { head: `${method} ${call.targetAt(time)} ${bodyBytes}${fields}\n`, body, bodyBytes };
  }));
}

function fieldOf(head: string, prefix: string): string | undefined {
  const start = head.indexOf(prefix);
  if (start < 0) return undefined;
  const end = head.indexOf("\t", start + 1);
  return head.slice(start + prefix.length, end < 0 ? head.length : end);
}

/** Parses the response to a batch incrementally. */
export class FrameParser {
  readonly #onFrame: (index: number, reply: Reply) => void;
  /** The start of a head line whose end has not arrived. */
  #head = "";
  /** The frame whose body is arriving, and how much of that body has arrived. */
  #reply: Reply | undefined;
  #index = 0;
  #filled = 0;

  constructor(onFrame: (index: number, reply: Reply) => void) {
    this.#onFrame = onFrame;
  }

  /** Consumes bytes, and reports each complete frame. Throws if the response is malformed. */
  push(chunk: Buffer): void {
    for (let offset = 0; offset < chunk.length; ) {
      if (!this.#reply) offset = this.#readHead(chunk, offset);
      const reply = this.#reply;
      if (!reply) return;
      // The body is copied, so that a value that the application keeps does not retain the chunk.
      const copied = chunk.copy(reply.body, this.#filled, offset);
      offset += copied;
      this.#filled += copied;
      if (this.#filled < reply.body.length) return;
      this.#reply = undefined;
      this.#onFrame(this.#index, reply);
    }
  }

  #readHead(chunk: Buffer, offset: number): number {
    const end = chunk.indexOf(LINE_FEED, offset);
    const head = this.#head + chunk.toString("latin1", offset, end < 0 ? chunk.length : end);
    if (head.length > MAX_HEAD_BYTES) throw malformed();
    this.#head = end < 0 ? head : "";
    if (end < 0) return chunk.length;
    const match = HEAD.exec(head);
    const length = Number(match?.[3]);
    if (!match || length > MOST_BYTES) throw malformed();
    this.#index = Number(match[1]);
    this.#filled = 0;
    this.#reply = {
      status: Number(match[2]),
      etag: fieldOf(head, "\tETag: "),
      index: fieldOf(head, "\tCoterie-Index: "),
      retryAfter: fieldOf(head, "\tRetry-After: "),
      body: Buffer.allocUnsafe(length),
    };
    return end + 1;
  }
}

function malformed(): Error {
  return new Error("the response to a batch is malformed");
}
