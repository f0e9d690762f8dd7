// A job that this client keeps and runs itself.
import { CoterieError, ignore, messageOf } from "../common/errors.js";
import { later, now, pause, Scope } from "../common/waiting.js";
import type { Report } from "../common/work-loop.js";
import type { Sessions } from "../session/sessions.js";
import { runBound } from "./bound-work.js";
import type { DueRun } from "./job-types.js";
import type { Timetable } from "./timetable.js";
import { reporterOf, type WorkContext, type WorkerOptions } from "./worker.js";

const MAX_HISTORY = 100;
const MAX_MESSAGE_LENGTH = 1_000;

/** A finished run of a local job. Times are RFC 3339 strings in UTC. */
export interface LocalRun {
  scheduled: string;
  started: string;
  tookMs: number;
  /** A run is `aborted` if its handler throws after it was asked to stop. */
  outcome: "success" | "failed" | "aborted";
  /** The start of the handler's error message, or of the string that it has returned. */
  message: string;
}

interface Definition {
  id: string;
  timetable: Timetable;
  handler: (run: DueRun, context: WorkContext) => unknown;
  options: WorkerOptions;
}

/** A job that runs in this process until its schedule ends or you close it. */
export class LocalJob implements AsyncDisposable {
  /** Resolves when the job has ended. Rejects on a permanent error, e.g. a revoked token. */
  readonly done: Promise<void>;
  readonly #sessions: Sessions;
  readonly #job: Definition;
  readonly #report: Report;
  readonly #closing = new Scope();
  readonly #history: LocalRun[] = [];
  #stop: Scope | undefined;

  /** @internal The first run waits until the job that this one replaces has closed. */
  constructor(sessions: Sessions, job: Definition, replaced?: LocalJob) {
    this.#sessions = sessions;
    this.#job = job;
    this.#report = reporterOf(job.options);
    const close = (): Promise<void> => this.close();
    sessions.transport.workers.add(close);
    const following = Promise.resolve(replaced?.close()).then(() => this.#follow());
    this.done = following.catch((error: unknown) => {
      if (!this.#closing.signal.aborted) throw error;
    }).finally(() => {
      // This also ends a request for further times.
      this.#closing.abort();
      sessions.transport.workers.delete(close);
    });
    this.done.catch(this.#report);
  }

  /** Returns the last 100 finished runs, newest first. Skipped runs are not recorded. */
  history(): LocalRun[] {
    return structuredClone(this.#history);
  }

  /** Removes the job and waits for its handler. Do not await this inside the handler. */
  async close(): Promise<void> {
    const why = new CoterieError("closed", "the local job is closed");
    this.#closing.abort(why);
    const grace = later(this.#job.options.graceMs ?? 10_000, () => this.#stop?.abort(why));
    await this.done.catch(ignore);
    clearTimeout(grace);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #follow(): Promise<void> {
    const { signal } = this.#closing;
    const { lifecycle } = this.#sessions;
    const { timetable } = this.#job;
    await lifecycle.changed.until(() => lifecycle.isKnown, Infinity, signal);
    let from = timetable.start;
    for (let due; (due = await timetable.after(from, signal)) !== undefined; ) {
      // Short pauses notice a change of the wall clock.
      await pause(Math.min(due - Date.now(), 1_000), signal);
      if (Date.now() < due) continue;
      // A run that a state listener has scheduled must wait for the activation, not be skipped.
      await lifecycle.changed.until(() => lifecycle.state !== "activating", Infinity, signal);
      const isPassive = !lifecycle.isActive || this.#sessions.current?.state.active === false;
      if (!isPassive) await this.#run(due);
      from = Math.max(Date.now(), due);
    }
  }

  async #run(due: number): Promise<void> {
    const { id: job, handler, options } = this.#job;
    const stop = (this.#stop = new Scope());
    const [scheduled, started, startedAt] = [new Date(due).toJSON(), new Date().toJSON(), now()];
    const record = (outcome: LocalRun["outcome"], text: string): void => {
      const [tookMs, message] = [Math.round(now() - startedAt), text.slice(0, MAX_MESSAGE_LENGTH)];
      this.#history.unshift({ scheduled, started, tookMs, outcome, message });
      this.#history.splice(MAX_HISTORY);
    };
    try {
      const run = { job, scheduled, attempt: 1, fence: "0", params: {} };
      const result =
        await runBound(this.#sessions, (context) => handler(run, context), options.graceMs, stop);
      record("success", typeof result === "string" ? result : "");
    } catch (error) {
      record(stop.aborted ? "aborted" : "failed", messageOf(error));
      if (!stop.aborted) this.#report(error, { job, attempt: 1 });
    }
    this.#stop = undefined;
  }
}
