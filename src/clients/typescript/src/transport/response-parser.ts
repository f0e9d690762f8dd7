// Parses one HTTP/1.1 response incrementally (RFC 9112). It performs no I/O.

/** The limit for the head with its interim responses, and for each line of a chunked body. */
const MAX_HEAD_BYTES = 64 << 10;
const HEAD = /^HTTP\/1\.[01] [1-9]\d\d(?: .*)?(?:\r\n[!-9;-~]+:.*)*$/;
/** The client reads no other headers. */
const FIELD =
  /\n(connection|content-\w+|coterie-index|etag|keep-alive|retry-after|transfer-encoding):(.*)/gi;

export interface Head {
  status: number;
  /** The names are in lower case. The values of a repeated header are joined with commas. */
  headers: Map<string, string>;
}

export interface ResponseSink {
  onHead(head: Head): void;
  /** The chunk is valid only during the call. */
  onData(chunk: Buffer): void;
}

type State =
  "head" | "body" | "untilClose" | "chunkSize" | "chunk" | "chunkEnd" | "trailer" | "complete";

function malformed(what: string): Error {
  return new Error(`the HTTP response has an invalid ${what}`);
}

export class ResponseParser {
  state: State = "head";
  /** How long the server allows the connection to be reused after the response. */
  keepAliveMs = 0;
  readonly #sink: ResponseSink;
  /** The start of a header section or line whose end has not arrived. */
  #partial = "";
  #interimBytes = 0;
  /** The number of bytes that remain of the body or the current chunk. */
  #remaining = 0;

  constructor(sink: ResponseSink) {
    this.#sink = sink;
  }

  /** Consumes bytes, and returns whether the response is complete. Throws if it is malformed. */
  push(received: Buffer): boolean {
    const bytes =
      this.#partial ? Buffer.concat([Buffer.from(this.#partial, "latin1"), received]) : received;
    this.#partial = "";
    let offset = 0;
    while (offset < bytes.length && this.state !== "complete") {
      offset = this.#remaining > 0 ? this.#readData(bytes, offset) : this.#readText(bytes, offset);
    }
    if (offset < bytes.length) this.keepAliveMs = 0;
    return this.state === "complete";
  }

  #readData(bytes: Buffer, offset: number): number {
    const end = Math.min(offset + this.#remaining, bytes.length);
    this.#remaining -= end - offset;
    if (this.#remaining === 0) this.state = this.state === "chunk" ? "chunkEnd" : "complete";
    this.#sink.onData(bytes.subarray(offset, end));
    return end;
  }

  #readText(bytes: Buffer, offset: number): number {
    const delimiter = this.state === "head" ? "\r\n\r\n" : "\r\n";
    const found = bytes.indexOf(delimiter, offset, "latin1");
    const end = found < 0 ? bytes.length : found + delimiter.length;
    if (this.#interimBytes + end - offset > MAX_HEAD_BYTES) throw malformed("size of its headers");
    const text = bytes.toString("latin1", offset, found < 0 ? end : found);
    if (found >= 0) this.state = this.#parse(text);
    else if (this.state !== "head" || "HTTP/".startsWith(text.slice(0, 5))) this.#partial = text;
    else throw malformed("status line or header");
    return end;
  }

  /** Parses the header section or one line, and returns the next state. */
  #parse(text: string): State {
    if (this.state === "head") return this.#parseHead(text.replace(/\r\n[ \t]/g, " "));
    if (this.state === "trailer") return text === "" ? "complete" : "trailer";
    if (this.state === "chunkEnd") {
      if (text !== "") throw malformed("chunk");
      return "chunkSize";
    }
    if (!/^[\da-f]{1,16}[ \t]*(;.*)?$/i.test(text)) throw malformed("chunk size");
    this.#remaining = parseInt(text, 16);
    return this.#remaining > 0 ? "chunk" : "trailer";
  }

  #parseHead(text: string): State {
    if (!HEAD.test(text)) throw malformed("status line or header");
    const [status, headers] = [Number(text.slice(9, 12)), new Map<string, string>()];
    if (status === 101) throw malformed("change of protocol");
    if (status < 200) {
      this.#interimBytes += text.length + 4;
      return "head";
    }
    for (let field; (field = FIELD.exec(text)); ) {
      const [name, value] = [field[1]?.toLowerCase() ?? "", field[2]?.trim() ?? ""];
      headers.set(name, headers.has(name) ? `${headers.get(name) ?? ""}, ${value}` : value);
    }
    const next = status === 204 || status === 304 ? "complete" : this.#beginBody(headers);
    if (text.startsWith("HTTP/1.1") && !/\bclose\b/i.test(headers.get("connection") ?? "")) {
      const seconds = /\btimeout=(\d+)/.exec(headers.get("keep-alive") ?? "")?.[1];
      this.keepAliveMs = seconds ? (Number(seconds) - 1) * 1_000 : Infinity;
    }
    this.#sink.onHead({ status, headers });
    return next;
  }

  #beginBody(headers: Head["headers"]): State {
    const [length, encoding] = [headers.get("content-length"), headers.get("transfer-encoding")];
    if (encoding !== undefined) {
      if (encoding.toLowerCase() === "chunked" && length === undefined) return "chunkSize";
      throw malformed("Transfer-Encoding");
    }
    const digits = /^(\d{1,15})(?: *, *\1)*$/.exec(length ?? "")?.[1];
    if (length !== undefined && !digits) throw malformed("Content-Length");
    this.#remaining = Number(digits ?? Infinity);
    return !digits ? "untilClose" : this.#remaining > 0 ? "body" : "complete";
  }
}
