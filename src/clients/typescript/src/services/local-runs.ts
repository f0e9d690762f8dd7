// Adds a node's local jobs to a session's runner. They are not replicated, so they need a stream.
import { ignore } from "../common/errors.js";
import { Scope, within } from "../common/waiting.js";
import type { Report, WorkLoop } from "../common/work-loop.js";
import { isFinal, Pacing } from "../transport/transport.js";
import { STOP_MS, type Participant } from "../session/lifecycle.js";
import type { Sessions } from "../session/sessions.js";
import { sessionConnector } from "./session-worker.js";
import type { Trade } from "./shift.js";
import { streamConnector, type Connector } from "./worker.js";

class RunnerWithLocalJobs implements WorkLoop, Participant {
  readonly #sessions: Sessions;
  readonly #replicated: WorkLoop;
  readonly #connect: Connector;
  readonly #report: Report;
  readonly #finished = new Scope();
  #local: WorkLoop | undefined;
  #localEnd: Promise<void> = Promise.resolve();

  constructor(sessions: Sessions, replicated: WorkLoop, connect: Connector, report: Report) {
    this.#sessions = sessions;
    this.#replicated = replicated;
    this.#connect = connect;
    this.#report = report;
  }

  async run(): Promise<void> {
    const { participants } = this.#sessions.lifecycle;
    participants.add(this);
    const receiving = this.#receive().catch((error: unknown) => {
      if (!this.#finished.signal.aborted) this.#report(error);
    });
    try {
      await this.#replicated.run();
    } catch (error) {
      this.#local?.stopAll(error as Error);
      throw error;
    } finally {
      this.#finished.abort();
      this.#local?.finish();
      await receiving;
      participants.delete(this);
    }
  }

  finish(): void {
    this.#finished.abort();
    this.#replicated.finish();
    this.#local?.finish();
  }

  stopAll(why: Error): void {
    this.#replicated.stopAll(why);
    this.#local?.stopAll(why);
  }

  drain(_: Error, drainMs: number): Promise<void> {
    this.#local?.finish();
    return within(this.#localEnd, drainMs);
  }

  surrender(): Promise<void> {
    return within(this.#localEnd, STOP_MS);
  }

  /** Only one client per node receives local runs, so connecting may take indefinitely long. */
  async #receive(): Promise<never> {
    const { lifecycle } = this.#sessions;
    const { signal } = this.#finished;
    const isActive = (): boolean => lifecycle.state === "active";
    const pacing = new Pacing();
    for (;;) {
      await lifecycle.changed.until(isActive, Infinity, signal);
      this.#local = await this.#connect({ signal, lasting: true }, this.#report);
      if (signal.aborted || !isActive()) this.#local.finish();
      const running = this.#local.run();
      this.#localEnd = running.catch(ignore);
      await running.catch((error: unknown) => {
        if (isFinal(error)) throw error;
      });
      await pacing.wait(signal);
    }
  }
}

/** Registers a runner for both replicated and local jobs. */
export function runnerConnector<W>(sessions: Sessions, name: string, trade: Trade<W>): Connector {
  const request = { ...trade.request, query: { local: true } };
  const connectLocal = streamConnector(sessions.transport, { ...trade, request });
  return sessionConnector(sessions, {
    kind: "runners",
    name,
    concurrency: Infinity,
    trade,
    // Without a session, the runner's stream already delivers both kinds of jobs.
    extend: (loop, report) => new RunnerWithLocalJobs(sessions, loop, connectLocal, report),
  });
}
