// A job that this client keeps and runs itself.
import { CoterieError, messageOf } from "../common/errors.js";
import { awaitWithGrace, turnToStart } from "../common/handlers.js";
import { now, pause, Scope } from "../common/waiting.js";
import type { Report } from "../common/work-loop.js";
import type { Sessions } from "../session/sessions.js";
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
  /** The job's next time is the first one after this. */
  #from: number;
  #stop: Scope | undefined;

  /** @internal The first run waits until the job that this one replaces has closed. */
  constructor(sessions: Sessions, job: Definition, replaced?: LocalJob) {
    this.#sessions = sessions;
    this.#job = job;
    this.#report = reporterOf(job.options);
    this.#from = job.timetable.start;
    const close = (graceMs?: number): Promise<void> => this.#close(graceMs);
    sessions.transport.workers.add(close);
    const following = Promise.resolve(replaced?.close()).then(() => {
      if (replaced) this.#keepNextTime(replaced);
      return this.#follow();
    });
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
  close(): Promise<void> {
    return this.#close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #close(graceMs = this.#job.options.graceMs): Promise<void> {
    const why = new CoterieError("closed", "the local job is closed");
    this.#closing.abort(why);
    return awaitWithGrace(this.done, () => this.#stop?.abort(why), graceMs);
  }

  /** Continues the schedule of the job that this one replaces, unless it has changed. */
  #keepNextTime(replaced: LocalJob): void {
    const [own, previous] = [this.#job.timetable, replaced.#job.timetable];
    if (own.key === undefined || own.key !== previous.key) return;
    own.start = previous.start;
    this.#from = replaced.#from;
  }

  async #follow(): Promise<void> {
    const { signal } = this.#closing;
    const { lifecycle } = this.#sessions;
    const { timetable } = this.#job;
    const isActive = (): boolean =>
      lifecycle.isActive && this.#sessions.current?.state.active !== false;
    await lifecycle.changed.until(() => lifecycle.isKnown, Infinity, signal);
    for (let due; (due = await timetable.after(this.#from, signal)) !== undefined; ) {
      // Short pauses notice a change of the wall clock.
      await pause(Math.min(due - Date.now(), 1_000), signal);
      if (Date.now() < due) continue;
      await turnToStart();
      // A run that a state listener has scheduled must wait for the activation, not be skipped.
      await lifecycle.changed.until(() => lifecycle.state !== "activating", Infinity, signal);
      signal.throwIfAborted();
      if (isActive()) {
        await this.#run(due);
      } else if (timetable.key === undefined) {
        // A single run waits, because no later time would replace it.
        await lifecycle.changed.until(isActive, 1_000, signal);
        continue;
      }
      this.#from = Math.max(Date.now(), due);
    }
  }

  async #run(due: number): Promise<void> {
    const { id: job, handler } = this.#job;
    const source = { job, attempt: 1 };
    const stop = (this.#stop = new Scope());
    const [scheduled, started, startedAt] = [new Date(due).toJSON(), new Date().toJSON(), now()];
    const record = (outcome: LocalRun["outcome"], text: string): void => {
      const [tookMs, message] = [Math.round(now() - startedAt), text.slice(0, MAX_MESSAGE_LENGTH)];
      this.#history.unshift({ scheduled, started, tookMs, outcome, message });
      this.#history.splice(MAX_HISTORY);
    };
    try {
      const run = { job, scheduled, attempt: 1, fence: "0", params: {} };
      const result = await this.#sessions.transport.handlers
        .run({ source, stop }, () => handler(run, { signal: stop.signal }));
      record("success", typeof result === "string" ? result : "");
    } catch (error) {
      record(stop.aborted ? "aborted" : "failed", messageOf(error));
      if (!stop.aborted) this.#report(error, source);
    }
    this.#stop = undefined;
  }
}
