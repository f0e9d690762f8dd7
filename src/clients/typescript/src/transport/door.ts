// The connections to one node, and one attempt at a request. It knows whether a request has left,
// and nothing of other nodes.
import { once } from "node:events";
import { realpathSync, statSync } from "node:fs";
import net from "node:net";
import { join, resolve } from "node:path";
import { Readable } from "node:stream";
import tls from "node:tls";

import { CoterieError, errorOf, markCommitted, messageOf, type Problem } from "../common/errors.js";
import { nextTurn, now, watchdog, within, type Priority, type Signal } from "../common/waiting.js";
import { encodeHeaders, encodeRequest, fromJson, type Request } from "../common/wire.js";
import { Fallbacks, type Subject } from "../compat/fallbacks.js";
import { explainUnsupported } from "../compat/requests.js";
import { Pool, type Connection, type Response } from "./connection.js";
import { Stream, type Line } from "./stream.js";

/** A retryable request assumes that a connection is open if it has responded this recently. */
const RECENT_MS = 10;

export interface Credentials {
  token?: string | undefined;
  ca?: string | undefined;
}

export interface Attempt extends Priority {
  signal: Signal;
  /** For the connection, and then for the answer. */
  connectMs: number;
  answerMs: number;
  /** Whether the request can be retried after an ambiguous failure. */
  isRetryable?: boolean | undefined;
  /** The default for the request's parameter `timeoutMs`. */
  timeoutMs?: number;
  /** Headers in addition to those of the request. */
  headers?: Request["headers"];
}

export interface Answer {
  etag: string | undefined;
  /** The log index at which a session's write was committed. */
  index: number | undefined;
  body: Buffer;
}

/** Returns the log index of a session's write. Throws `bad_answer` if the response has none. */
export function indexOf({ index }: Answer): number {
  if (index !== undefined) return index;
  throw new CoterieError("bad_answer", "the response has no Coterie-Index header");
}

type Send<T> = (connection: Connection, bytes: Buffer) => Promise<T>;

export class Door {
  readonly address: string;
  readonly #url: URL | undefined;
  readonly #ca: string | undefined;
  readonly #pool = new Pool();
  /** The encoded headers that every request carries. */
  readonly #headers: string;
  readonly #fallbacks: Fallbacks;
  readonly #outdated: Subject = { kind: "parameters" };

  constructor(address: string, { token, ca }: Credentials = {}, fallbacks = new Fallbacks()) {
    this.#url = urlOf(address);
    this.address = this.#url?.origin ?? resolve(address);
    this.#ca = ca;
    this.#fallbacks = fallbacks;
    this.#headers = encodeHeaders({
      Host: this.#url?.host ?? "localhost",
      ...(this.#url && token && { Authorization: `Bearer ${token}` }),
    });
  }

  get isTcp(): boolean {
    return this.#url !== undefined;
  }

  call(request: Request, attempt: Attempt): Promise<Answer> {
    return this.#send(request, attempt, async (connection, bytes) => {
      const response = await connection.call(bytes);
      if (response.status >= 300) throw refusalOf(response, request);
      const { headers, body } = response;
      const index = Number(headers.get("coterie-index")) || undefined;
      return { etag: headers.get("etag"), index, body };
    });
  }

  /** The attempt's signal counts until the answer begins. */
  open<L extends Line>(request: Request, attempt: Attempt): Promise<Stream<L>> {
    // The node may have been upgraded, and a stream would keep the older parameters indefinitely.
    if (request.newQuery) this.#fallbacks.end(this.#outdated);
    return this.#send(request, attempt, async (connection, bytes) => {
      const sentAt = now();
      const response = await connection.stream(bytes, !attempt.background);
      if (response instanceof Readable) return new Stream<L>(response, sentAt, this.address);
      throw refusalOf(response, request);
    });
  }

  close(): void {
    this.#pool.close();
  }

  /** Closes the pooled connections, so that a load balancer can choose another node. */
  dropIdle(): void {
    this.#pool.closeIdle();
  }

  /** Sends the request with its `newQuery`, and again without it to a node before 0.4.0. */
  #send<T>(request: Request, attempt: Attempt, send: Send<T>): Promise<T> {
    const { newQuery, query } = request;
    const isNew = newQuery && Object.values(newQuery).some((value) => value !== undefined);
    if (!isNew) return this.#exchange(request, attempt, send);
    return this.#fallbacks.negotiate(this.#outdated, ["bad_argument"],
      () => this.#exchange({ ...request, query: { ...query, ...newQuery } }, attempt, send),
      () => this.#exchange(request, attempt, send));
  }

  async #exchange<T>(request: Request, attempt: Attempt, send: Send<T>): Promise<T> {
    const { signal } = attempt;
    const headers = this.#headers + encodeHeaders(attempt.headers);
    const bytes = encodeRequest(request, headers, attempt.timeoutMs);
    // Nothing is written before the connection stands, so a failure until then has done nothing.
    const idle = this.#pool.take();
    const isRecent = idle && attempt.isRetryable && now() - idle.idleSince < RECENT_MS;
    const isUsable = isRecent || (idle && await isOpen(idle));
    const connection = isUsable ? idle : await this.#connect(attempt);
    if (signal.aborted) {
      connection.close();
      throw unreachable(this.address, signal.reason);
    }
    // After its response, the connection may already carry another caller's request.
    const { completed } = connection;
    const unwatch = watchdog(attempt.answerMs, signal, (error) => {
      if (connection.completed === completed) connection.close(error);
    }, attempt);
    try {
      return await send(connection, bytes);
    } catch (cause) {
      if (cause instanceof CoterieError && cause !== signal.reason) throw cause;
      const message = `no response from ${this.address}: ${messageOf(cause)}`;
      throw new CoterieError("indeterminate", message, { repeat: "same_key", cause });
    } finally {
      unwatch();
    }
  }

  async #connect(attempt: Attempt, ip?: string): Promise<Connection> {
    const socket = this.#openSocket(ip);
    const connection = this.#pool.add(socket);
    const isSecure = socket instanceof tls.TLSSocket;
    try {
      const connected = once(socket, isSecure ? "secureConnect" : "connect");
      await within(connected, attempt.connectMs, attempt.signal, attempt);
      return connection;
    } catch (cause) {
      connection.close();
      // Node.js 18 tries only a host's first address, and its `autoSelectFamily` leaks sockets.
      const triedOnlyIpv6 = cause instanceof Error && "address" in cause && cause.address === "::1";
      if (triedOnlyIpv6 && this.#url?.hostname === "localhost") {
        return this.#connect(attempt, "127.0.0.1");
      }
      const distrusted = isSecure && Boolean(socket.authorizationError);
      throw unreachable(this.address, cause, distrusted ? "bad_certificate" : "unavailable");
    }
  }

  #openSocket(ip?: string): net.Socket {
    if (!this.#url) return net.connect(socketAt(this.address));
    const { protocol, hostname, port } = this.#url;
    const host = hostname.replace(/^\[|\]$/g, "");
    if (protocol === "http:") return net.connect(Number(port || 80), ip ?? host);
    const servername = net.isIP(host) ? undefined : host;
    return tls.connect({ host: ip ?? host, port: Number(port || 443), servername, ca: this.#ca });
  }
}

function unreachable(address: string, cause: unknown, code = "unavailable"): CoterieError {
  // If a host has several addresses, Node.js wraps their errors in one that has no message.
  const causes: unknown[] = cause instanceof AggregateError ? cause.errors : [cause];
  const message = `cannot reach ${address}: ${causes.map(messageOf).join(", ")}`;
  return new CoterieError(code, message, { repeat: "safe", cause });
}

/** The event loop polls between two turns, and sees whether the node has closed the connection. */
async function isOpen(connection: Connection): Promise<boolean> {
  await nextTurn();
  await nextTurn();
  return connection.isOpen;
}

/** Gives `undefined` for a path. The message does not quote the address: it may have a secret. */
function urlOf(address: string): URL | undefined {
  const isPath = address !== "" && !/:\/\/|^[^/]*:\d+$/.test(address);
  if (isPath) return undefined;
  const url = URL.canParse(address) ? new URL(address) : undefined;
  if (url && /^https?:$/.test(url.protocol) && url.href === `${url.origin}/`) return url;
  throw new CoterieError(
    "bad_argument",
    "invalid node address: use http://host:port, https://host:port, " +
      "or the path of a socket or data directory",
  );
}

/** Links are followed here, for their paths may be too long for a socket's address. */
function socketAt(path: string): string {
  try {
    return realpathSync.native(statSync(path).isDirectory() ? join(path, "api.sock") : path);
  } catch (cause) {
    throw unreachable(path, cause);
  }
}

function refusalOf({ status, headers, body }: Response, request: Request): Error {
  if (headers.get("content-type")?.startsWith("application/problem+json")) {
    const seconds = headers.get("retry-after");
    const retryAfterMs = seconds === undefined ? undefined : 1_000 * (Number(seconds) || 1);
    const error = errorOf(fromJson(body) as Problem, retryAfterMs);
    const unsupported = explainUnsupported(error, request);
    if (unsupported) return unsupported;
    if (headers.has("coterie-index")) markCommitted(error);
    return error;
  }
  // A proxy's own failure does not say whether the node got the request.
  const message = `received HTTP status ${status} from a proxy or a server other than coterie`;
  return status >= 500 ? new Error(message) : new CoterieError("bad_answer", message, { status });
}
