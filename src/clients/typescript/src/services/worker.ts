// A worker of any kind: one shift after the other, until it is closed.
import { inCurrentContext } from "../common/context.js";
import { CoterieError, hasCode, ignore, messageOf } from "../common/errors.js";
import { warnWithStack } from "../common/failure.js";
import { awaitWithGrace } from "../common/handlers.js";
import type { CallOptions } from "../common/types.js";
import { Scope, type CallLimits, type Signal } from "../common/waiting.js";
import type { Report, WorkLoop, WorkSource } from "../common/work-loop.js";
import { preferQuorum } from "../transport/quorum.js";
import { isFinal, openStream, Pacing, type Transport } from "../transport/transport.js";
import { Fatal, Shift, type Trade, type WorkLine } from "./shift.js";

/** @internal The type of the process warnings of workers. */
export const WARNING = "CoterieWorker";

export interface WorkContext {
  /**
   * A signal that is aborted when the handler must stop, because its work was cancelled, a shutdown
   * has begun, or its lease is about to expire. A handler that stops early must throw; a normal
   * return counts as success.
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
export type Connector = (course: ConnectLimits, report: Report) => Promise<WorkLoop>;

/**
 * @internal Returns a connector for work that is bound to a request. If the request replaces a
 * session, `fallback` is the signal of that fallback.
 */
export function streamConnector<W>(
  transport: Transport,
  trade: Trade<W>,
): (course: ConnectLimits, report: Report, fallback?: Signal) => Promise<Shift<W>> {
  const request = { ...trade.request, method: "POST" } as const;
  const endpoint = trade.stays ? transport.first : undefined;
  return async (course, report, fallback) => {
    const { result, fallback: withoutQuorum } = trade.isReplicated
      ? await preferQuorum(transport, request, course, openStream<WorkLine<W>>)
      : { result: await transport.open<WorkLine<W>>(request, { ...course, endpoint }) };
    return new Shift(transport, result, trade, report, [fallback, withoutQuorum]);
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
  #shift: WorkLoop | undefined;
  #closed: Promise<void> | undefined;
  #failure: Error | undefined;

  private constructor(
    transport: Transport,
    options: WorkerOptions,
    run: (worker: Worker) => Promise<void>,
  ) {
    this.#report = reporterOf(options);
    this.#options = options;
    const close = (graceMs?: number): Promise<void> => (this.#closed ??= this.#close(graceMs));
    transport.workers.add(close);
    this.done = run(this).then(() => {
      if (this.#failure) throw this.#failure;
    }).finally(() => transport.workers.delete(close));
    this.done.catch(this.#report);
  }

  /** @internal */
  static async start(
    transport: Transport,
    options: WorkerOptions,
    connect: Connector,
  ): Promise<Worker> {
    const { signal, timeoutMs } = options;
    transport.closing.throwIfAborted();
    if (transport.isLazy) {
      signal?.throwIfAborted();
      return new Worker(transport, options, (worker) => worker.#run(undefined, connect));
    }
    const first = await connect({ signal, timeoutMs }, reporterOf(options));
    if (transport.closing.aborted) {
      first.finish();
      first.run().catch(ignore);
      throw transport.closing.reason;
    }
    return new Worker(transport, options, (worker) => worker.#run(first, connect));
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
    this.#failure ??= error;
    void this.close();
  }

  #close(graceMs = this.#options.graceMs): Promise<void> {
    const why = new CoterieError("closed", "the worker is closed");
    this.#closing.abort(why);
    this.#shift?.finish();
    return awaitWithGrace(this.done, () => this.#shift?.stopAll(why), graceMs);
  }

  async #run(first: WorkLoop | undefined, connect: Connector): Promise<void> {
    const { signal } = this.#closing;
    const pacing = new Pacing();
    this.#shift = first;
    do {
      try {
        this.#shift ??= await connect({ signal, timeoutMs: Infinity, lasting: true }, this.#report);
        if (signal.aborted) this.#shift.finish();
        await this.#shift.run();
      } catch (error) {
        if (error === signal.reason) return;
        if (isFinal(error)) throw error instanceof Fatal ? error.cause : error;
        // A stream leaves an isolated node silently.
        if (!hasCode(error, "no_quorum")) this.#report(error);
      }
      this.#shift = undefined;
      await pacing.wait(signal).catch(ignore);
    } while (!signal.aborted);
  }
}
