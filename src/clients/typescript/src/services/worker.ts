// A worker of any kind: it offers its free slots to streams or sessions until it is closed.
import { inCurrentContext } from "../common/context.js";
import { CoterieError, hasCode, ignore, messageOf } from "../common/errors.js";
import { warnWithStack } from "../common/failure.js";
import { awaitWithGrace } from "../common/handlers.js";
import type { CallOptions } from "../common/types.js";
import { Scope, type CallLimits } from "../common/waiting.js";
import type { Request } from "../common/wire.js";
import type { Report, WorkLoop, WorkSource } from "../common/work-loop.js";
import { preferQuorum } from "../transport/quorum.js";
import { isFinal, openStream, type Transport } from "../transport/transport.js";
import { Shift, type Trade, type WorkLine } from "./shift.js";
import { Slots } from "./slots.js";

/** @internal The type of the process warnings of workers. */
export const WARNING = "CoterieWorker";

export interface WorkContext {
  /**
   * A signal that is aborted when the handler must stop, because its work was cancelled, a drain
   * has reached its deadline, or its lease is about to expire. A handler that stops early must
   * throw; a normal return counts as success.
   */
  readonly signal: AbortSignal;
}

/** Options for a worker. `signal` and `timeoutMs` apply only while the worker is starting. */
export interface WorkerOptions extends CallOptions {
  /**
   * How long `close()` lets running handlers continue before it asks them to stop through their
   * `signal`. Defaults to 10 seconds. The client's `close({ drainMs })` overrides it.
   */
  graceMs?: number | undefined;
  /**
   * Called with errors thrown by handlers, and with errors that disconnect or stop the worker. For
   * a handler's error, `source` identifies the work. By default, they are emitted as process
   * warnings, and a handler's error has its stack and causes.
   */
  onError?: ((error: unknown, source?: WorkSource) => void) | undefined;
}

/** @internal `lasting` is set when the worker reconnects. */
export type ConnectLimits = CallLimits & { lasting?: boolean };

/** @internal Registers a worker. */
export type Connector = (course: ConnectLimits, report: Report, slots: Slots) => Promise<WorkLoop>;

/** @internal Returns a connector for work that is bound to a request. */
export function streamConnector<W>(
  transport: Transport,
  trade: Trade<W>,
): (course: ConnectLimits, report: Report, slots: Slots) => Promise<Shift<W>> {
  const endpoint = trade.stays ? transport.first : undefined;
  return async (course, report, slots) => {
    // Work that reaches a finishing stream can occupy the free slot until it has been requeued.
    const offer = { slots: Math.max(slots.free(), 1), changed: slots.changed };
    const request: Request = { ...trade.request, method: "POST" };
    if (offer.slots < slots.concurrency) request.query = { ...request.query, atATime: offer.slots };
    const { result, fallback } = trade.isReplicated
      ? await preferQuorum(transport, request, course, openStream<WorkLine<W>>)
      : { result: await transport.open<WorkLine<W>>(request, { ...course, endpoint }) };
    return new Shift(transport, result, trade, report, fallback, offer);
  };
}

function warn(error: unknown, source?: WorkSource): void {
  if (source) warnWithStack(`error in the handler for ${JSON.stringify(source)}`, error, WARNING);
  else process.emitWarning(messageOf(error), WARNING);
}

/** @internal */
export function reporterOf(options: WorkerOptions): Report {
  return inCurrentContext((...report) => {
    try {
      (options.onError ?? warn)(...report);
    } catch (another) {
      warn(another);
    }
  });
}

/**
 * A background worker that calls your handler for queue entries, job runs, journal batches or
 * requests. It reconnects automatically until you close it.
 */
export class Worker implements AsyncDisposable {
  /** Resolves when the worker has closed. Rejects on a permanent error, e.g. a revoked token. */
  readonly done: Promise<void>;
  readonly #report: Report;
  readonly #options: WorkerOptions;
  readonly #closing = new Scope();
  readonly #slots: Slots;
  #closed: Promise<void> | undefined;
  #failure: Error | undefined;

  private constructor(
    transport: Transport,
    options: WorkerOptions,
    connect: Connector,
    slots: Slots,
    first?: WorkLoop,
  ) {
    this.#slots = slots;
    this.#report = reporterOf(options);
    this.#options = options;
    const close = (graceMs?: number): Promise<void> => (this.#closed ??= this.#close(graceMs));
    transport.workers.add(close);
    const { signal } = this.#closing;
    const reconnect = (): Promise<WorkLoop> =>
      connect({ signal, timeoutMs: Infinity, lasting: true }, this.#report, slots);
    this.done = slots.serve(reconnect, signal, this.#onError.bind(this), first).then(() => {
      if (this.#failure) throw this.#failure;
    }).finally(() => transport.workers.delete(close));
    this.done.catch(ignore);
  }

  /** @internal */
  static async start(
    transport: Transport,
    options: WorkerOptions,
    connect: Connector,
    concurrency = Infinity,
  ): Promise<Worker> {
    const slots = new Slots(concurrency);
    const { signal, timeoutMs } = options;
    transport.closing.throwIfAborted();
    if (transport.isLazy) {
      signal?.throwIfAborted();
      return new Worker(transport, options, connect, slots);
    }
    const first = await connect({ signal, timeoutMs }, reporterOf(options), slots);
    if (transport.closing.aborted) {
      first.finish();
      first.run().catch(ignore);
      throw transport.closing.reason;
    }
    return new Worker(transport, options, connect, slots, first);
  }

  /**
   * Stops accepting work and resolves when all running handlers have returned. Do not await this
   * inside a handler, because that would deadlock.
   */
  close(): Promise<void> {
    return (this.#closed ??= this.#close());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** @internal Closes the worker, and makes `done` reject with the error. */
  fail(error: Error): void {
    if (this.#failure) return;
    this.#failure = error;
    this.#report(error);
    void this.close();
  }

  #close(graceMs = this.#options.graceMs): Promise<void> {
    const why = new CoterieError("closed", "the worker is closed");
    this.#closing.abort(why);
    this.#slots.finish();
    return awaitWithGrace(this.done, () => { this.#slots.stopAll(why); }, graceMs);
  }

  #onError(error: unknown): void {
    if (isFinal(error)) this.fail(error as Error);
    // A stream leaves an isolated node silently.
    else if (!hasCode(error, "no_quorum")) this.#report(error);
  }
}
