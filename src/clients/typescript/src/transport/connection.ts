// Persistent HTTP/1.1 connections and their pool. The client does not use node:http, which needs
// twice as much CPU time for a request.
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";

import { now } from "../common/waiting.js";
import { unreachable, type Address } from "./address.js";
import { ResponseParser, type ResponseSink } from "./response-parser.js";

/** Well below the two minutes after which a node closes an idle connection. */
const IDLE_MS = 30_000;
const MAX_IDLE_CONNECTIONS = 128;
/** A retryable request assumes that a connection is open if it has responded this recently. */
const RECENT_MS = 10;

/** Follows one request. The last call is `onEnd` or `onError`. An exception fails the request. */
export interface Exchange extends ResponseSink {
  /** Returns the request when it can be written, or `undefined` to end without sending. */
  onSend(): Buffer | undefined;
  onEnd(): void;
  onError(error: Error): void;
  /** Called when no byte has been sent or received for the time given to `watchSilence`. */
  onSilence(): void;
}

/** Carries one request at a time, and returns to its pool after each complete response. */
export class Connection {
  /** When the connection expires, if it is idle. */
  expiry = Infinity;
  /** The reader of a stream may pause or reference the socket until its response ends. */
  socket: Socket | undefined;
  readonly #address: Address;
  readonly #pool: Pool;
  readonly #buffer = Buffer.allocUnsafeSlow(64 << 10);
  #exchange: Exchange | undefined;
  /** It is set from the moment that a request is written until its response ends. */
  #parser: ResponseParser | undefined;
  #silenceMs = 0;
  /** When the last response ended. */
  #idleSince: number | undefined;

  constructor(address: Address, pool: Pool) {
    this.#address = address;
    this.#pool = pool;
  }

  /** Sends a request. It does not keep the process alive, which is left to the caller's timer. */
  send(exchange: Exchange, isRetryable: boolean): void {
    this.#exchange = exchange;
    if (this.#idleSince === undefined) this.#connect();
    else if (isRetryable && now() - this.#idleSince < RECENT_MS) this.#write();
    // The event loop polls between two turns, and sees whether the node has closed the socket.
    else setImmediate(() => setImmediate(this.#write));
  }

  /** Sets the time for `Exchange.onSilence`, or turns it off if `ms` is 0. */
  watchSilence(ms: number): void {
    this.#silenceMs = Math.min(Math.ceil(ms), 2 ** 31 - 1);
    // Each read and write restarts the socket's timer, which is cheaper than replacing it.
    if (this.socket?.timeout !== this.#silenceMs) this.socket?.setTimeout(this.#silenceMs);
  }

  /** Closes the socket, and fails the request in progress. */
  close(error?: Error): void {
    const exchange = this.#exchange;
    this.#exchange = this.#parser = undefined;
    this.#pool.remove(this);
    this.socket?.destroy();
    exchange?.onError(error ?? new Error("the connection was closed"));
  }

  #connect(): void {
    let socket: Socket;
    try {
      socket = this.#address.openSocket({ buffer: this.#buffer, callback: this.#receive });
    } catch (error) {
      this.close(error as Error);
      return;
    }
    this.socket = socket.setNoDelay().setKeepAlive(true, 1_000).setTimeout(this.#silenceMs);
    // Node.js forgets an earlier `unref` when it tries the next address of a host.
    socket.once("connect", () => socket.unref());
    socket.once(socket instanceof TLSSocket ? "secureConnect" : "connect", this.#write);
    socket.on("timeout", () => { this.#onTimeout(socket); });
    socket.on("end", () => {
      if (this.#parser?.state === "untilClose") this.#complete(0);
      else this.close();
    });
    socket.on("error", (cause) => {
      const isDistrusted = socket instanceof TLSSocket && Boolean(socket.authorizationError);
      if (isDistrusted) this.close(unreachable(this.#address.name, cause, "bad_certificate"));
      else this.close(cause);
    });
  }

  readonly #write = (): void => {
    const exchange = this.#exchange;
    const request = exchange?.onSend();
    if (exchange && request) {
      this.#parser = new ResponseParser(exchange);
      this.socket?.write(request);
    } else {
      this.#complete(Math.min(this.expiry - now(), IDLE_MS));
    }
  };

  /** Bun passes a buffer of its own, and leaves `#buffer` untouched. */
  readonly #receive = (size: number, buffer: Uint8Array): boolean => {
    const parser = this.#parser;
    try {
      const bytes = (buffer as Buffer).subarray(0, size);
      if (!parser) this.close();
      else if (parser.push(bytes)) this.#complete(parser.keepAliveMs);
    } catch (error) {
      this.close(error as Error);
    }
    return true;
  };

  #complete(keepAliveMs: number): void {
    const exchange = this.#exchange;
    if (!exchange) return;
    this.#exchange = this.#parser = undefined;
    this.#idleSince = now();
    this.expiry = this.#idleSince + Math.min(keepAliveMs, IDLE_MS);
    if (this.#silenceMs === 0) this.watchSilence(IDLE_MS);
    // A server may respond before it has read a large request. TLS confirms even small writes late.
    const pending = this.socket?.writableLength ?? Infinity;
    if (keepAliveMs > 0 && pending <= 64 << 10) this.#pool.release(this);
    else this.close();
    exchange.onEnd();
  }

  #onTimeout(socket: Socket): void {
    const [exchange, { bytesRead, bytesWritten, connecting }] = [this.#exchange, socket];
    if (!exchange) {
      if (now() < this.expiry) socket.setTimeout(Math.ceil(this.expiry - now()) + 1);
      else this.close();
    } else if (this.#parser || this.#idleSince === undefined) {
      // After a blocked event loop, timers run before the bytes that have arrived are read.
      setImmediate(() => {
        const isSilent = socket.bytesRead === bytesRead && socket.bytesWritten === bytesWritten &&
          socket.connecting === connecting;
        if (isSilent && this.#exchange === exchange) exchange.onSilence();
      });
    }
  }
}

/** The connections to one address. Its callers limit how many are in use. */
export class Pool {
  readonly #address: Address;
  readonly #all = new Set<Connection>();
  /** The most recently used connection is last. */
  #idle: Connection[] = [];

  constructor(address: Address) {
    this.#address = address;
  }

  /** Returns a connection, which belongs to the caller until its response ends. */
  take(): Connection {
    for (let idle; (idle = this.#idle.pop()); ) {
      if (now() < idle.expiry) return idle;
      idle.close();
    }
    const connection = new Connection(this.#address, this);
    this.#all.add(connection);
    return connection;
  }

  release(connection: Connection): void {
    if (this.#idle.push(connection) > MAX_IDLE_CONNECTIONS) this.#idle[0]?.close();
  }

  remove(connection: Connection): void {
    this.#all.delete(connection);
    this.#idle = this.#idle.filter((one) => one !== connection);
  }

  closeIdle(): void {
    for (const connection of this.#idle.splice(0)) connection.close();
  }

  close(): void {
    for (const connection of this.#all) connection.close();
  }
}
