// A worker of any kind: one shift after the other, until it is closed.
import { CoterieError, ignore, messageOf } from "./errors.js";
import { Fatal, Shift, type Trade, type WorkLine } from "./shift.js";
import { isFinal, Pacing, type Opened, type Transport } from "./transport.js";
import type { CallOptions } from "./types.js";
import { later, Scope } from "./waiting.js";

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
   * `signal`. Defaults to 10 seconds.
   */
  graceMs?: number | undefined;
  /**
   * Called with errors thrown by handlers, and with errors that disconnect or stop the worker. By
   * default, they are emitted as process warnings.
   */
  onError?: ((error: unknown) => void) | undefined;
}

function warn(error: unknown): void {
  process.emitWarning(messageOf(error), "CoterieWorker");
}

/**
 * A background worker that calls your handler for queue entries, job runs, journal batches or
 * requests. It reconnects automatically until you close it.
 */
export class Worker implements AsyncDisposable {
  /** Resolves when the worker has closed. Rejects on a permanent error, e.g. a revoked token. */
  readonly done: Promise<void>;
  readonly #transport: Transport;
  readonly #options: WorkerOptions;
  readonly #closing = new Scope();
  #shift: Pick<Shift<never>, "finish" | "stopAll"> | undefined;
  #closed: Promise<void> | undefined;

  private constructor(
    transport: Transport,
    options: WorkerOptions,
    run: (worker: Worker) => Promise<void>,
  ) {
    this.#transport = transport;
    this.#options = options;
    const close = (): Promise<void> => this.close();
    transport.workers.add(close);
    this.done = run(this).finally(() => transport.workers.delete(close));
    this.done.catch(this.#report);
  }

  /** @internal */
  static async start<W>(
    transport: Transport,
    options: WorkerOptions,
    trade: Trade<W>,
  ): Promise<Worker> {
    const request = { ...trade.request, method: "POST" } as const;
    const door = trade.stays ? transport.first : undefined;
    const { signal, timeoutMs } = options;
    const opened = await transport.open<WorkLine<W>>(request, { door, signal, timeoutMs });
    if (transport.closing.aborted) opened.stream.close();
    transport.closing.throwIfAborted();
    const reopen = (closing: AbortSignal): Promise<typeof opened> =>
      transport.open(request, { door, signal: closing, lasting: true });
    return new Worker(transport, options, (worker) => worker.#run(trade, opened, reopen));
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

  async #close(): Promise<void> {
    const why = new CoterieError("closed", "the worker is closed");
    this.#closing.abort(why);
    this.#shift?.finish();
    const grace = later(this.#options.graceMs ?? 10_000, () => this.#shift?.stopAll(why));
    await this.done.catch(ignore);
    clearTimeout(grace);
  }

  async #run<W>(
    trade: Trade<W>,
    opened: Opened<WorkLine<W>>,
    reopen: (closing: AbortSignal) => Promise<Opened<WorkLine<W>>>,
  ): Promise<void> {
    const { signal } = this.#closing;
    const pacing = new Pacing();
    for (;;) {
      const shift = (this.#shift = new Shift(this.#transport, opened, trade, this.#report));
      if (signal.aborted) shift.finish();
      try {
        await shift.run();
      } catch (error) {
        if (isFinal(error)) throw error instanceof Fatal ? error.cause : error;
        this.#transport.avoid(opened.door);
        this.#report(error);
      }
      try {
        await pacing.wait(signal);
        opened = await reopen(signal);
      } catch (error) {
        if (error === signal.reason) return;
        throw error;
      }
    }
  }

  readonly #report = (error: unknown): void => {
    try {
      (this.#options.onError ?? warn)(error);
    } catch (another) {
      warn(another);
    }
  };
}
