// Makes single attempts at one address, and chooses the lane or connection for each. It knows
// nothing of other nodes.
import { Readable } from "node:stream";

import { ignore } from "../common/errors.js";
import { now, Scope } from "../common/waiting.js";
import type { Request } from "../common/wire.js";
import { Address, type Credentials } from "./address.js";
import { encode, encodeBatch, FrameParser, REQUESTS_TYPE, RESPONSES_TYPE } from "./batch-codec.js";
import { BatchSupport } from "./batch-support.js";
import { Call, MOVED, type Attempt } from "./call.js";
import { Pool, type Connection } from "./connection.js";
import { buffering, Flight, type Reader } from "./flight.js";
import { Lane, laneOf, type LaneName } from "./lane.js";
import { outcomeOf, refusalOf, type Answer, type Reply } from "./reply.js";
import type { Head } from "./response-parser.js";
import { Stream, type Line } from "./stream.js";

const PROBE_MS = 5_000;

export class Endpoint {
  readonly #address: Address;
  readonly #pool: Pool;
  /** The headers that every request carries. */
  readonly #headers: string;
  readonly #batches: BatchSupport;
  /** Each lane is created on first use. */
  readonly #lanes = new Map<LaneName, Lane>();

  constructor(address: string, { token, ca }: Credentials = {}) {
    this.#address = new Address(address, ca);
    this.#pool = new Pool(this.#address);
    this.#headers = `Host: ${this.#address.host}\r\nAccept-Encoding: identity` +
      (this.isTcp && token ? `\r\nAuthorization: Bearer ${token}` : "");
    this.#batches = new BatchSupport(() => this.#probe(), () => {
      for (const lane of this.#lanes.values()) lane.schedule();
    });
  }

  get isTcp(): boolean {
    return this.#address.isTcp;
  }

  /** Sends a request once. `headers` are added to those of the request. */
  call(request: Request, attempt: Attempt, headers?: Request["headers"]): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const call = new Call(this.#address.name, request, attempt, headers, resolve, reject);
      if (call.isSettled) return;
      if (request.hasOwnConnection || request.waitMs !== undefined) this.#sendAlone(call, ignore);
      else this.#lane(laneOf(call)).add(call);
    });
  }

  /** Opens a stream. The attempt's signal and limits apply until the response begins. */
  open<L extends Line>(request: Request, attempt: Attempt): Promise<Stream<L>> {
    const sentAt = now();
    return this.#exchange(request, { ...attempt, isUntimed: true }, (call, head, connection) => {
      if (head.status >= 300) {
        return buffering(head, (reply) => { call.fail(refusalOf(reply)); });
      }
      connection.watchSilence(0);
      if (!attempt.background) connection.socket?.ref();
      const [body, reader] = streamOf(connection);
      call.succeed(new Stream<L>(body, sentAt, this.#address.name, attempt));
      return reader;
    });
  }

  /** Closes the pooled connections, so that a load balancer can choose another node. */
  dropIdle(): void {
    this.#pool.closeIdle();
  }

  /** Makes the calls that have not left go to the next address. */
  moveQueued({ keepsLocal }: { keepsLocal: boolean }): void {
    for (const [name, lane] of this.#lanes) {
      if (name !== "local" || !keepsLocal) lane.fail(MOVED, (call) => !call.attempt.isPinned);
    }
  }

  close(): void {
    for (const lane of this.#lanes.values()) lane.fail(new Error("the client is closed"), Boolean);
    this.#pool.close();
  }

  #lane(name: LaneName): Lane {
    return this.#lanes.getOrInsertComputed(name,
      () => new Lane(name, this.#batches, this.#send.bind(this)));
  }

  #send(calls: Call[], onDone: () => void): void {
    if (calls.length === 1 && calls[0]) this.#sendAlone(calls[0], onDone);
    else this.#sendBatch(calls, onDone);
  }

  #sendAlone(call: Call, onDone: () => void): void {
    const readerFor = (head: Head): Reader =>
      buffering(head, (reply) => { settle(call, reply); });
    new Flight(this.#pool.take(), [call], () => this.#encodeCall(call), readerFor, onDone).start();
  }

  #sendBatch(calls: Call[], onDone: () => void): void {
    const encodeAll = (): Buffer => this.#encode(
      "POST", "/v1/batch", `\tContent-Type: ${REQUESTS_TYPE}`, encodeBatch(calls, now()));
    new Flight(this.#pool.take(), calls, encodeAll, (head) => {
      if (isBatchResponse(head)) return frameReader(calls);
      return buffering(head, (reply) => {
        const isTooLarge = reply.status === 413;
        if (!isTooLarge) this.#batches.doubt();
        for (const call of calls) {
          call.travelsAlone = isTooLarge;
          // No item of an oversized batch has started, so the calls return to their lane.
          if (isTooLarge) call.isSent = false;
          else call.fail(refusalOf(reply));
        }
      });
    }, (hasFailed) => {
      if (hasFailed) this.#batches.doubt();
      onDone();
    }).start();
  }

  /** Sends an empty batch. */
  #probe(): Promise<undefined> {
    const headers = { "Content-Type": REQUESTS_TYPE };
    const limits = { leftMs: PROBE_MS, connectMs: PROBE_MS, silenceMs: PROBE_MS };
    const attempt = { ...limits, signal: new Scope(), background: true };
    return this.#exchange({ method: "POST", path: "batch", headers }, attempt, (call, head) =>
      buffering(head, (reply) => {
        if (isBatchResponse(head)) call.succeed(undefined);
        else call.fail(refusalOf(reply));
      }));
  }

  /** Sends a request on a connection of its own. The reader must settle the call. */
  #exchange<T>(
    request: Request,
    attempt: Attempt,
    readerFor: (call: Call<T>, head: Head, connection: Connection) => Reader,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      const call = new Call<T>(this.#address.name, request, attempt, undefined, resolve, reject);
      if (call.isSettled) return;
      const connection = this.#pool.take();
      const readerOf = (head: Head): Reader => readerFor(call, head, connection);
      new Flight(connection, [call], () => this.#encodeCall(call), readerOf, ignore).start();
    });
  }

  #encodeCall(call: Call<never>): Buffer {
    return this.#encode(call.request.method, call.targetAt(now()), call.fields, call.body);
  }

  #encode(method: string, target: string, fields: string, body: string | Buffer): Buffer {
    const bodyBytes = Buffer.byteLength(body);
    const length = method === "GET" ? "" : `\r\nContent-Length: ${bodyBytes}`;
    const head = `${method} ${this.#address.prefix}${target} HTTP/1.1\r\n` +
      `${this.#headers}${fields.replaceAll("\t", "\r\n")}${length}\r\n\r\n`;
    return encode([{ head, body, bodyBytes }]);
  }
}

function settle(call: Call, reply: Reply): void {
  const outcome = outcomeOf(reply, call.request);
  if ("json" in outcome) call.succeed(outcome);
  else call.fail(outcome);
}

function isBatchResponse({ status, headers }: Head): boolean {
  return status === 200 && headers.get("content-type")?.split(";")[0] === RESPONSES_TYPE;
}

/** Returns a reader that settles each call of a batch as soon as its frame has arrived. */
function frameReader(calls: Call[]): Reader {
  const parser = new FrameParser((index, reply) => {
    const call = calls[index];
    if (!call) throw new Error("the response to a batch has a frame for no call");
    settle(call, reply);
  });
  return { onData: (chunk) => { parser.push(chunk); } };
}

/** Returns a response's body as a stream, which controls the connection until the body ends. */
function streamOf(connection: Connection): [Readable, Reader] {
  let isOver = false;
  const body = new Readable({
    read() {
      if (!isOver) connection.socket?.resume();
    },
    destroy(error, done) {
      if (!isOver) connection.close();
      done(error);
    },
  });
  return [body.on("error", ignore), {
    onData(chunk) {
      if (!body.push(Buffer.from(chunk))) connection.socket?.pause();
    },
    onEnd() {
      isOver = true;
      connection.socket?.unref().resume();
      body.push(null);
    },
    onError(error) {
      isOver = true;
      body.destroy(error);
    },
  }];
}
