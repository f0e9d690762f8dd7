// Adds a node's local jobs to a session's runner. They are not replicated, so they need a stream.
import { onAbort, Scope } from "../common/waiting.js";
import type { Report, WorkLoop } from "../common/work-loop.js";
import { isFinal } from "../transport/transport.js";
import { STOP_MS, type Participant } from "../session/lifecycle.js";
import type { Session } from "../session/session.js";
import type { Sessions } from "../session/sessions.js";
import { lostWork, sessionConnector } from "./session-worker.js";
import type { Trade } from "./shift.js";
import { RunSlots, Slots } from "./slots.js";
import { streamConnector, type Connector } from "./worker.js";

const runSlotsOf = new WeakMap<Sessions, RunSlots>();

class RunnerWithLocalJobs implements WorkLoop, Participant {
  readonly #sessions: Sessions;
  readonly #session: Session;
  readonly #replicated: WorkLoop;
  readonly #connect: Connector;
  readonly #report: Report;
  readonly #finished = new Scope();
  readonly #local = new Slots(Infinity);

  constructor(
    sessions: Sessions,
    session: Session,
    replicated: WorkLoop,
    connect: Connector,
    report: Report,
  ) {
    this.#session = session;
    this.#sessions = sessions;
    this.#replicated = replicated;
    this.#connect = connect;
    this.#report = report;
  }

  get occupied(): number {
    return this.#replicated.occupied;
  }

  async run(): Promise<void> {
    const { participants } = this.#sessions.lifecycle;
    participants.add(this);
    const receiving = this.#local.serve(() => this.#openLocal(), this.#finished, (error) => {
      if (!isFinal(error) || this.#finished.aborted) return;
      this.#finished.abort();
      this.#report(error);
    });
    const listening = onAbort(this.#session.ended, () => {
      this.#local.stopAll(lostWork(this.#session));
      this.#finishLocal();
    });
    try {
      await this.#replicated.run();
    } finally {
      this.#finishLocal();
      listening.remove();
      await receiving;
      participants.delete(this);
    }
  }

  finish(): void {
    this.#replicated.finish();
    this.#finishLocal();
  }

  stopAll(why: Error): void {
    this.#replicated.stopAll(why);
    this.#local.stopAll(why);
  }

  drain(_: Error, drainMs: number): Promise<boolean> {
    this.#local.finish();
    return this.#local.awaitLoops(drainMs);
  }

  surrender(): Promise<boolean> {
    return this.#local.awaitLoops(STOP_MS);
  }

  #finishLocal(): void {
    this.#finished.abort();
    this.#local.finish();
  }

  /** Only one client per node receives local runs, so connecting may take indefinitely long. */
  async #openLocal(): Promise<WorkLoop> {
    const { lifecycle } = this.#sessions;
    const { signal } = this.#finished;
    const isActive = (): boolean => lifecycle.state === "active";
    await lifecycle.changed.until(isActive, Infinity, signal);
    const loop = await this.#connect({ signal, lasting: true }, this.#report, this.#local);
    if (!isActive()) loop.finish();
    return loop;
  }
}

/** Registers a runner for both replicated and local jobs. */
export function runnerConnector<W>(sessions: Sessions, name: string, trade: Trade<W>): Connector {
  const request = { ...trade.request, query: { local: true } };
  const connectLocal = streamConnector(sessions.transport, { ...trade, request });
  const { jobConcurrency } = sessions.identity.fields;
  const runSlots = runSlotsOf.getOrInsertComputed(sessions, () => new RunSlots(jobConcurrency));
  return sessionConnector(sessions, {
    kind: "runners",
    name,
    runSlots,
    trade,
    // Without a session, the runner's stream already delivers both kinds of jobs.
    extend: (loop, session, report) =>
      new RunnerWithLocalJobs(sessions, session, loop, connectLocal, report),
  });
}
