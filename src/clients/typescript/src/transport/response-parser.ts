// Parses one HTTP/1.1 response incrementally (RFC 9112). It performs no I/O.

/** The limit for the header section, and for each line of the chunked encoding. */
const MAX_HEAD_BYTES = 16_384;

export interface Head {
  status: number;
  /** The names are in lower case. The values of a repeated header are joined with commas. */
  headers: Map<string, string>;
}

export interface ResponseSink {
  onHead(head: Head): void;
  onData(data: Buffer): void;
}

type State =
  "head" | "body" | "untilClose" | "chunkSize" | "chunk" | "chunkEnd" | "trailer" | "complete";

function malformed(what: string): Error {
  return new Error(`the HTTP response has an invalid ${what}`);
}

function parseHeaders(lines: string[]): Head["headers"] {
  const headers = new Map<string, string>();
  for (const line of lines) {
    if (!/^[!-9;-~]+:.*$/.test(line)) throw malformed("header");
    const colon = line.indexOf(":");
    const name = line.slice(0, colon).toLowerCase();
    const value = line.slice(colon + 1).trim();
    const earlier = headers.get(name);
    headers.set(name, earlier === undefined ? value : `${earlier}, ${value}`);
  }
  return headers;
}

export class ResponseParser {
  /** Whether the connection can carry another request once the response is complete. */
  keepsAlive = false;
  readonly #sink: ResponseSink;
  #state: State = "head";
  /** The start of a header section or line whose end has not arrived. */
  #partial: Buffer | undefined;
  /** The number of bytes that remain of the body or the current chunk. */
  #remaining = 0;

  constructor(sink: ResponseSink) {
    this.#sink = sink;
  }

  /** Whether the end of the connection completes the response instead of truncating it. */
  get endsAtClose(): boolean {
    return this.#state === "untilClose";
  }

  /** Consumes bytes, and returns whether the response is complete. Throws if it is malformed. */
  push(received: Buffer): boolean {
    const bytes = this.#partial ? Buffer.concat([this.#partial, received]) : received;
    this.#partial = undefined;
    let offset = 0;
    while (offset < bytes.length && this.#state !== "complete") {
      offset = this.#remaining > 0 ? this.#readData(bytes, offset) : this.#readText(bytes, offset);
    }
    if (offset < bytes.length) this.keepsAlive = false;
    return this.#state === "complete";
  }

  #readData(bytes: Buffer, offset: number): number {
    const end = Math.min(offset + this.#remaining, bytes.length);
    this.#remaining -= end - offset;
    if (this.#remaining === 0) this.#state = this.#state === "chunk" ? "chunkEnd" : "complete";
    this.#sink.onData(bytes.subarray(offset, end));
    return end;
  }

  #readText(bytes: Buffer, offset: number): number {
    const delimiter = this.#state === "head" ? "\r\n\r\n" : "\r\n";
    const found = bytes.indexOf(delimiter, offset);
    const end = found < 0 ? bytes.length : found + delimiter.length;
    if (end - offset > MAX_HEAD_BYTES) throw new Error("the HTTP response's headers exceed 16 KiB");
    if (found < 0) this.#partial = bytes.subarray(offset);
    else this.#state = this.#parse(bytes.toString("latin1", offset, found));
    return end;
  }

  /** Parses the header section or one line, and returns the next state. */
  #parse(text: string): State {
    switch (this.#state) {
      case "head":
        return this.#parseHead(text);
      case "chunkSize":
        if (!/^[\da-f]{1,16}[ \t]*(;.*)?$/i.test(text)) throw malformed("chunk size");
        this.#remaining = parseInt(text, 16);
        return this.#remaining > 0 ? "chunk" : "trailer";
      case "chunkEnd":
        if (text !== "") throw malformed("chunk");
        return "chunkSize";
      default:
        return text === "" ? "complete" : "trailer";
    }
  }

  #parseHead(text: string): State {
    const lines = text.split("\r\n");
    const start = /^HTTP\/1\.([01]) ([1-9]\d\d)(?: .*)?$/.exec(lines.shift() ?? "");
    if (!start) throw malformed("status line");
    const head = { status: Number(start[2]), headers: parseHeaders(lines) };
    if (head.status < 200) return "head";
    const next = this.#beginBody(head);
    this.keepsAlive = start[1] === "1" && next !== "untilClose" &&
      !/\bclose\b/i.test(head.headers.get("connection") ?? "");
    this.#sink.onHead(head);
    return next;
  }

  #beginBody({ status, headers }: Head): State {
    if (status === 204 || status === 304) return "complete";
    const length = headers.get("content-length");
    const encoding = headers.get("transfer-encoding");
    if (encoding !== undefined) {
      if (encoding.toLowerCase() === "chunked" && length === undefined) return "chunkSize";
      throw malformed("Transfer-Encoding");
    }
    if (length === undefined) {
      this.#remaining = Infinity;
      return "untilClose";
    }
    if (!/^\d{1,15}$/.test(length)) throw malformed("Content-Length");
    this.#remaining = Number(length);
    return this.#remaining > 0 ? "body" : "complete";
  }
}
