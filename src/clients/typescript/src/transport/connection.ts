// Persistent HTTP/1.1 connections and their pool. The client does not use node:http, which needs
// more CPU time per request than all the rest of a call.
import type { Socket } from "node:net";
import { Readable } from "node:stream";

import { CoterieError, ignore } from "../common/errors.js";
import { later, now } from "../common/waiting.js";
import { MOST_BYTES } from "../common/wire.js";
import { ResponseParser, type Head, type ResponseSink } from "./response-parser.js";

/** Well below the two minutes after which a node closes an idle connection. */
const IDLE_MS = 30_000;
const MAX_IDLE_CONNECTIONS = 128;

export interface Response extends Head {
  body: Buffer;
}

/** Receives one response. The last call is either `onEnd` or `onError`. */
interface Reader extends ResponseSink {
  onEnd(): void;
  onError(error: Error): void;
}

/** Collects a whole response in memory. */
class BufferingReader implements Reader {
  readonly onError: (error: Error) => void;
  readonly #resolve: (response: Response) => void;
  readonly #parts: Buffer[] = [];
  #head!: Head;
  #size = 0;

  constructor(resolve: (response: Response) => void, reject: (error: Error) => void) {
    this.#resolve = resolve;
    this.onError = reject;
  }

  onHead(head: Head): void {
    this.#head = head;
  }

  onData(data: Buffer): void {
    this.#size += data.length;
    if (this.#size > MOST_BYTES) {
      throw new CoterieError("bad_answer", "the response exceeds 64 MiB");
    }
    this.#parts.push(data);
  }

  onEnd(): void {
    const { status, headers } = this.#head;
    this.#resolve({ status, headers, body: Buffer.concat(this.#parts, this.#size) });
  }
}

/** Carries one request at a time, and returns to its pool after each complete response. */
export class Connection implements ResponseSink {
  /** The number of complete responses. */
  completed = 0;
  /** When the last response ended. */
  idleSince = 0;
  /** How long the connection may be reused after that. */
  maxIdleMs = IDLE_MS;
  readonly #socket: Socket;
  readonly #pool: Pool;
  #parser: ResponseParser | undefined;
  #reader: Reader | undefined;
  /** Set if the body of a successful response is to be streamed. */
  #onStream: ((body: Readable) => void) | undefined;

  /** Only a stream keeps the process alive. Otherwise, that is left to the caller's timer. */
  constructor(socket: Socket, pool: Pool) {
    this.#socket = socket.setNoDelay().setKeepAlive(true, 1_000);
    this.#pool = pool;
    // Node.js forgets an earlier `unref` when it tries the next address of a host.
    socket.once("connect", () => socket.unref());
    socket.on("data", (bytes: Buffer) => { this.#receive(bytes); });
    socket.on("error", (error) => { this.close(error); });
    socket.on("end", () => {
      if (this.#parser?.endsAtClose) this.#complete(false);
      else this.close();
    });
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  /** Sends an encoded request, and returns the whole response. */
  call(request: Buffer): Promise<Response> {
    return new Promise((resolve, reject) => {
      this.#send(request, new BufferingReader(resolve, reject));
    });
  }

  /** Like `call`, but returns the body of a successful response as a stream. */
  stream(request: Buffer, keepsProcessAlive: boolean): Promise<Response | Readable> {
    if (keepsProcessAlive) this.#socket.ref();
    return new Promise((resolve, reject) => {
      this.#onStream = resolve;
      this.#send(request, new BufferingReader(resolve, reject));
    });
  }

  /** Closes the socket, and fails the request in progress. */
  close(error = new Error("the connection was closed")): void {
    const reader = this.#reader;
    this.#reader = this.#parser = undefined;
    this.#socket.destroy(error);
    this.#pool.remove(this);
    reader?.onError(error);
  }

  onHead(head: Head): void {
    // A proxy may announce an idle timeout that is shorter than the node's.
    const seconds = /\btimeout=(\d+)/.exec(head.headers.get("keep-alive") ?? "")?.[1];
    if (seconds) this.maxIdleMs = Math.min((Number(seconds) - 1) * 1_000, IDLE_MS);
    if (this.#onStream && head.status < 300) this.#onStream(this.#beginStream());
    else this.#reader?.onHead(head);
  }

  onData(data: Buffer): void {
    this.#reader?.onData(data);
  }

  #send(request: Buffer, reader: Reader): void {
    this.#reader = reader;
    this.#parser = new ResponseParser(this);
    if (this.isOpen) this.#socket.write(request);
    else this.close();
  }

  #receive(bytes: Buffer): void {
    const parser = this.#parser;
    try {
      if (!parser) this.close();
      else if (parser.push(bytes)) this.#complete(parser.keepsAlive);
    } catch (error) {
      this.close(error as Error);
    }
  }

  #complete(keepsAlive: boolean): void {
    const reader = this.#reader;
    if (this.#onStream) this.#socket.unref().resume();
    this.#reader = this.#parser = this.#onStream = undefined;
    ++this.completed;
    this.idleSince = now();
    // A server may respond before it has read the whole request.
    if (keepsAlive && this.#socket.writableLength === 0) this.#pool.release(this);
    else this.close();
    reader?.onEnd();
  }

  /** The stream controls the socket only until its response ends. */
  #beginStream(): Readable {
    const body = new Readable({
      read: () => {
        if (this.#reader === reader) this.#socket.resume();
      },
      destroy: (error, done) => {
        if (this.#reader === reader) this.close();
        done(error);
      },
    });
    const reader: Reader = {
      onHead: ignore,
      onData: (data) => {
        if (!body.push(data)) this.#socket.pause();
      },
      onEnd: () => body.push(null),
      onError: (error) => body.destroy(error),
    };
    this.#reader = reader;
    return body.on("error", ignore);
  }
}

/** The connections to one address. */
export class Pool {
  readonly #all = new Set<Connection>();
  /** The most recently used connection is last. */
  #idle: Connection[] = [];
  #sweeper: NodeJS.Timeout | undefined;

  /** Returns a new connection, which belongs to the caller until its first response ends. */
  add(socket: Socket): Connection {
    const connection = new Connection(socket, this);
    this.#all.add(connection);
    return connection;
  }

  /** Returns an idle connection, if there is one. */
  take(): Connection | undefined {
    for (let connection; (connection = this.#idle.pop()); ) {
      if (!isExpired(connection)) return connection;
      connection.close();
    }
    return undefined;
  }

  release(connection: Connection): void {
    if (this.#idle.push(connection) > MAX_IDLE_CONNECTIONS) this.#idle[0]?.close();
    this.#scheduleSweep();
  }

  remove(connection: Connection): void {
    this.#all.delete(connection);
    this.#idle = this.#idle.filter((one) => one !== connection);
  }

  closeIdle(): void {
    for (const connection of this.#idle.splice(0)) connection.close();
  }

  close(): void {
    clearTimeout(this.#sweeper);
    for (const connection of this.#all) connection.close();
  }

  #scheduleSweep(): void {
    this.#sweeper ??= later(IDLE_MS / 2, () => {
      this.#sweeper = undefined;
      for (const connection of this.#idle.filter(isExpired)) connection.close();
      if (this.#idle.length > 0) this.#scheduleSweep();
    }).unref();
  }
}

function isExpired({ idleSince, maxIdleMs }: Connection): boolean {
  return now() - idleSince >= maxIdleMs;
}
