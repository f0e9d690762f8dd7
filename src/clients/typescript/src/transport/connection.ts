// Persistent HTTP/1.1 connections, each of which is one undici client, and their pool.
//
// undici's own pool and timeouts are not used. The caller must be able to cancel a request that
// is still connecting, to time out in less than a second, and to let the process exit meanwhile.
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";

import { Client, type buildConnector, type Dispatcher } from "undici";

import { ignore } from "../common/errors.js";
import { now } from "../common/waiting.js";
import { unreachable, type Address } from "./address.js";

/** Well below the two minutes after which a node closes an idle connection. */
const IDLE_MS = 30_000;
const MAX_IDLE_CONNECTIONS = 128;
/** A retryable request assumes that a connection is open if it has responded this recently. */
const RECENT_MS = 10;
const WITHDRAWN = new Error("the request was withdrawn");

export type Message = Pick<Dispatcher.DispatchOptions, "method" | "path" | "headers" | "body">;

export interface Head {
  status: number;
  /** The names are in lower case. */
  headers: Map<string, string>;
}

/** Follows one request. The last call is `onEnd` or `onError`. An exception fails the request. */
export interface Exchange {
  /** Called just before the first byte is written. Returns false to end without sending. */
  onSend(): boolean;
  onHead(head: Head): void;
  /** Returns false to pause the response until `Connection.resume` is called. */
  onData(chunk: Buffer): boolean;
  onEnd(): void;
  onError(error: Error): void;
  /** Called when no byte has been sent or received for the time given to `watchSilence`. */
  onSilence(): void;
}

/** Carries one request at a time, and returns to its pool after each complete response. */
export class Connection {
  /** Continues a paused response. */
  resume: () => void = ignore;
  readonly #address: Address;
  readonly #pool: Pool;
  /** It opens a new socket when it has a request and the previous socket is closed. */
  readonly #client: Client;
  #socket: Socket | undefined;
  /** Whether the socket has not been offered a request yet. */
  #isNew = false;
  #exchange: Exchange | undefined;
  #silenceMs = 0;
  #idleSince: number | undefined;

  constructor(address: Address, pool: Pool) {
    this.#address = address;
    this.#pool = pool;
    this.#client = new Client(address.origin, {
      connect: (_, callback) => { this.#connect(callback); },
      headersTimeout: 0,
      bodyTimeout: 0,
      keepAliveTimeout: IDLE_MS,
      keepAliveMaxTimeout: IDLE_MS,
      keepAliveTimeoutThreshold: 1_000,
    });
  }

  /** Sends a request. It does not keep the process alive, which is left to the caller's timer. */
  send(message: Message, exchange: Exchange, isRetryable: boolean): void {
    this.#exchange = exchange;
    const dispatch = (): void => { this.#client.dispatch(message, this.#handlers); };
    const idleSince = this.#idleSince;
    if (idleSince === undefined || (isRetryable && now() - idleSince < RECENT_MS)) dispatch();
    // The event loop polls between two turns, and sees whether the node has closed the socket.
    else setImmediate(() => setImmediate(dispatch));
  }

  /** Restarts the timer for `Exchange.onSilence`, or stops it if `ms` is 0. */
  watchSilence(ms: number): void {
    this.#silenceMs = Math.min(Math.ceil(ms), 2 ** 31 - 1);
    this.#socket?.setTimeout(this.#silenceMs);
  }

  /** Keeps the process alive until the current response ends. */
  ref(): void {
    this.#socket?.ref();
  }

  /** Closes the socket, and fails the request in progress. */
  close(error = new Error("the connection was closed")): void {
    const exchange = this.#exchange;
    this.#exchange = undefined;
    this.#pool.remove(this);
    this.#client.destroy(error, ignore);
    this.#socket?.destroy();
    exchange?.onError(error);
  }

  readonly #handlers: Dispatcher.DispatchHandlers = {
    onConnect: () => {
      this.#isNew = false;
      this.#socket?.unref();
      // Unlike undici's `abort`, an exception leaves the socket open.
      if (!this.#exchange?.onSend()) throw WITHDRAWN;
    },
    onHeaders: (status, fields, resume) => {
      this.resume = resume;
      if (status >= 200) this.#exchange?.onHead({ status, headers: headersOf(fields) });
      return true;
    },
    onData: (chunk) => this.#exchange?.onData(chunk) ?? true,
    onComplete: () => { this.#complete(); },
    onError: (error) => {
      if (error === WITHDRAWN) this.#complete();
      else this.close(error);
    },
  };

  #complete(): void {
    const exchange = this.#exchange;
    if (!exchange) return;
    this.#exchange = undefined;
    this.#idleSince = now();
    this.watchSilence(0);
    this.#pool.release(this);
    exchange.onEnd();
  }

  #connect(callback: buildConnector.Callback, ip?: string): void {
    const socket = this.#address.openSocket(ip).setNoDelay().setKeepAlive(true, 1_000);
    const isSecure = socket instanceof TLSSocket;
    const onFailure = (cause: Error): void => {
      const alternative = this.#exchange && this.#address.alternativeAfter(cause);
      if (alternative) {
        this.#connect(callback, alternative);
        return;
      }
      const isDistrusted = isSecure && Boolean(socket.authorizationError);
      this.close(isDistrusted ? unreachable(this.#address.name, cause, "bad_certificate") : cause);
    };
    this.#socket = socket.setTimeout(this.#silenceMs);
    this.#isNew = true;
    socket.on("error", ignore).once("error", onFailure);
    socket.once(isSecure ? "secureConnect" : "connect", () => {
      callback(null, socket.off("error", onFailure));
    });
    socket.on("timeout", () => { this.#confirmSilence(socket); });
    // undici misses this event while it loads its parser, and would wait for ever.
    socket.once("close", () => {
      if (this.#socket === socket && this.#isNew) this.close();
    });
  }

  /** After a blocked event loop, timers run before the bytes that have arrived are read. */
  #confirmSilence(socket: Socket): void {
    const [exchange, { bytesRead, bytesWritten, connecting }] = [this.#exchange, socket];
    setImmediate(() => {
      const isSilent = socket.bytesRead === bytesRead && socket.bytesWritten === bytesWritten &&
        socket.connecting === connecting;
      if (isSilent && this.#exchange === exchange) exchange?.onSilence();
    });
  }
}

function headersOf(fields: Buffer[]): Head["headers"] {
  const headers = new Map<string, string>();
  for (let i = 0; i + 1 < fields.length; i += 2) {
    headers.set(String(fields[i]).toLowerCase(), String(fields[i + 1]).trim());
  }
  return headers;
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
    const connection = this.#idle.pop() ?? new Connection(this.#address, this);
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
