// A worker of any kind: one shift after the other, until it is closed.
import { CoterieError, ignore, messageOf } from "./errors.js";
import { Fatal, Shift, type Trade, type WorkLine } from "./shift.js";
import { isFinal, Pacing, type Opened, type Transport } from "./transport.js";
import type { CallOptions } from "./types.js";
import { later, Scope } from "./waiting.js";

export interface WorkContext {
  /** Aborts when the handler has to stop: it is asked to, or its work may go to another. */
  readonly signal: AbortSignal;
}

/** `signal` and `timeoutMs` count until the worker is ready. */
export interface WorkerOptions extends CallOptions {
  /** How long `close()` lets handlers go on before it aborts their signals [10 000]. */
  graceMs?: number | undefined;
  /** Hears what handlers throw, and what interrupts or ends the worker [a process warning]. */
  onError?: ((error: unknown) => void) | undefined;
}

function warn(error: unknown): void {
  process.emitWarning(messageOf(error), "CoterieWorker");
}

export class Worker implements AsyncDisposable {
  /** Resolves when the worker is closed. Rejects when it can't go on, as without its token. */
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

  /** Takes no more work, and returns when all handlers have. A handler must not wait for it. */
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
