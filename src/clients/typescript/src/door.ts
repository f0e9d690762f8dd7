// The connections to one node, and one attempt at a request. It knows whether a request has left,
// and nothing of other nodes.
import { realpathSync, statSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import { join, resolve } from "node:path";
import type { TLSSocket } from "node:tls";

import { CoterieError, errorOf, hasCode, ignore, markCommitted, messageOf } from "./errors.js";
import type { Problem } from "./errors.js";
import { Stream, type Line } from "./stream.js";
import { now, within, type Priority } from "./waiting.js";
import { fromJson, MOST_BYTES, targetOf, type Request } from "./wire.js";

/** Well below the two minutes after which a node closes an idle connection. */
const IDLE_MS = 30_000;
/** How long the client remembers that a node refuses the parameters in `newQuery`. */
const OUTDATED_MS = 30_000;

export interface Credentials {
  token?: string | undefined;
  ca?: string | undefined;
}

export interface Attempt extends Priority {
  signal: AbortSignal;
  /** For the connection, and then for the answer. */
  connectMs: number;
  answerMs: number;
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

type Take<T> = (response: http.IncomingMessage, sentAt: number) => T | Promise<T>;

export class Door {
  readonly address: string;
  readonly #url: URL | undefined;
  readonly #agent: http.Agent;
  readonly #headers: Record<string, string> = {};
  #outdatedUntil = 0;

  constructor(address: string, { token, ca }: Credentials = {}) {
    this.#url = urlOf(address);
    this.address = this.#url?.origin ?? resolve(address);
    const pool = { keepAlive: true, maxFreeSockets: 32, timeout: IDLE_MS, noDelay: true };
    const secure = this.#url?.protocol === "https:";
    this.#agent = secure ? new https.Agent({ ...pool, ca }) : new http.Agent(pool);
    if (this.#url && token) this.#headers.Authorization = `Bearer ${token}`;
  }

  get isTcp(): boolean {
    return this.#url !== undefined;
  }

  call(request: Request, attempt: Attempt): Promise<Answer> {
    return this.#negotiate(request, attempt, async (response) => ({
      etag: response.headers.etag,
      index: Number(response.headers["coterie-index"]) || undefined,
      body: await bodyOf(response),
    }));
  }

  /** The attempt's signal counts until the answer begins. */
  open<L extends Line>(request: Request, attempt: Attempt): Promise<Stream<L>> {
    return this.#negotiate(request, attempt, (body, at) => new Stream<L>(body, at, this.address));
  }

  close(): void {
    this.#agent.destroy();
  }

  /** Closes the pooled connections, so that a load balancer can choose another node. */
  dropIdle(): void {
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket?.destroy();
  }

  /** Sends the request with its `newQuery`, and again without it to a node before 0.4.0. */
  async #negotiate<T>(request: Request, attempt: Attempt, take: Take<T>): Promise<T> {
    const { newQuery = {}, query } = request;
    const isNew = Object.values(newQuery).some((value) => value !== undefined);
    if (!isNew || now() < this.#outdatedUntil) return this.#exchange(request, attempt, take);
    try {
      return await this.#exchange({ ...request, query: { ...query, ...newQuery } }, attempt, take);
    } catch (error) {
      if (!hasCode(error, "bad_argument")) throw error;
    }
    const result = await this.#exchange(request, attempt, take);
    this.#outdatedUntil = now() + OUTDATED_MS;
    return result;
  }

  async #exchange<T>(request: Request, attempt: Attempt, take: Take<T>): Promise<T> {
    const { signal } = attempt;
    const body = Buffer.from(request.body ?? "");
    const outgoing = (this.#agent instanceof https.Agent ? https : http).request({
      ...(this.#url
        ? { hostname: this.#url.hostname.replace(/^\[|\]$/g, ""), port: this.#url.port }
        : { socketPath: socketAt(this.address) }),
      agent: this.#agent,
      method: request.method,
      path: targetOf(request),
      headers: { ...this.#headers, ...request.headers, "Content-Length": body.length },
    });
    if (attempt.background) outgoing.once("socket", (socket) => socket.unref());
    const head = new Promise<http.IncomingMessage>((arrived, failed) => {
      outgoing.on("response", arrived).on("error", failed);
    });

    // Nothing is written before the connection stands, so a failure until then has done nothing.
    try {
      await within(Promise.race([connected(outgoing), head]), attempt.connectMs, signal, attempt);
    } catch (cause) {
      const distrusted = Boolean((outgoing.socket as TLSSocket | null)?.authorizationError);
      outgoing.destroy();
      if (outgoing.reusedSocket && !signal.aborted) return this.#exchange(request, attempt, take);
      const code = distrusted ? "bad_certificate" : "unavailable";
      const message = `cannot reach ${this.address}: ${messageOf(cause)}`;
      throw new CoterieError(code, message, { repeat: "safe", cause });
    }

    const sentAt = now();
    const answer = head.then(async (response) => {
      response.on("error", ignore);
      if ((response.statusCode ?? 0) >= 300) throw await refusalOf(response, request);
      return take(response, sentAt);
    });
    try {
      outgoing.end(body);
      return await within(answer, attempt.answerMs, signal, attempt);
    } catch (cause) {
      if (cause instanceof CoterieError && cause !== signal.reason) throw cause;
      outgoing.destroy();
      const message = `no response from ${this.address}: ${messageOf(cause)}`;
      throw new CoterieError("indeterminate", message, { repeat: "same_key", cause });
    }
  }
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
    const message = `cannot reach ${path}: ${messageOf(cause)}`;
    throw new CoterieError("unavailable", message, { repeat: "safe", cause });
  }
}

function connected(outgoing: http.ClientRequest): Promise<void> {
  return new Promise((ready, failed) => {
    outgoing.once("socket", (socket: Socket) => {
      if (!outgoing.reusedSocket) {
        socket.once("encrypted" in socket ? "secureConnect" : "connect", ready);
        return;
      }
      // The event loop polls between two immediates, and sees whether the node has closed it.
      setImmediate(() => setImmediate(() => {
        if (socket.writable && !socket.readableEnded) ready();
        else failed(new Error("the connection was closed"));
      }));
    });
  });
}

async function bodyOf(response: http.IncomingMessage): Promise<Buffer> {
  const parts: Buffer[] = [];
  let size = 0;
  for await (const part of response as AsyncIterable<Buffer>) {
    size += part.length;
    if (size > MOST_BYTES) throw new CoterieError("bad_answer", "the response exceeds 64 MiB");
    parts.push(part);
  }
  return Buffer.concat(parts);
}

/** Returns whether a node before 0.4.0 has refused a route, method or field that it lacks. */
function isUnsupported({ code, message }: CoterieError): boolean {
  return code === "other_method" ||
    (code === "not_found" && message.startsWith("there is no such route")) ||
    (code === "bad_argument" && /^'\w+' is not known here/.test(message));
}

async function refusalOf(response: http.IncomingMessage, { feature }: Request): Promise<Error> {
  const body = await bodyOf(response);
  const { statusCode: status = 0, headers } = response;
  if (headers["content-type"]?.startsWith("application/problem+json")) {
    const seconds = headers["retry-after"];
    const retryAfterMs = seconds === undefined ? undefined : 1_000 * (Number(seconds) || 1);
    const error = errorOf(fromJson(body) as Problem, retryAfterMs);
    if (feature && isUnsupported(error)) {
      const message = `the node does not support ${feature}: upgrade all nodes to 0.4.0`;
      return new CoterieError("bad_argument", message, { status, cause: error });
    }
    if (headers["coterie-index"] !== undefined) markCommitted(error);
    return error;
  }
  // A proxy's own failure does not say whether the node got the request.
  const message = `received HTTP status ${status} from a proxy or a server other than coterie`;
  return status >= 500 ? new Error(message) : new CoterieError("bad_answer", message, { status });
}
