// A job that this client keeps and runs itself. A node only computes its times.
import { CoterieError, ignore } from "../common/errors.js";
import type { CallOptions } from "../common/types.js";
import { later, now, pause, Scope, within } from "../common/waiting.js";
import { toJson } from "../common/wire.js";
import type { Report } from "../common/work-loop.js";
import type { Participant } from "../session/lifecycle.js";
import type { Sessions } from "../session/sessions.js";
import type { DueRun, JobOrder } from "./job-types.js";
import { STOP_MS } from "./session-worker.js";
import { reporterOf, type WorkContext, type WorkerOptions } from "./worker.js";

/** The times are computed again this often, because the rules of a time zone can change. */
const REFRESH_MS = 3_600_000;

/** The schedule of a local job. Specify exactly one of `cron`, `everyMs` and `at`. */
export type Schedule = Pick<
  JobOrder,
  "cron" | "zone" | "dstGap" | "dstOverlap" | "everyMs" | "at" | "begin" | "end" | "except"
>;

interface Times {
  times: string[];
}

interface Definition {
  id: string;
  schedule: Schedule;
  handler: (run: DueRun, context: WorkContext) => unknown;
  options: WorkerOptions;
}

/** @internal Returns the schedule's next times after `from`, in milliseconds since the epoch. */
export async function timesOf(
  { transport }: Sessions,
  schedule: Schedule,
  from: number,
  options: CallOptions,
): Promise<number[]> {
  const body = toJson({ ...schedule, from: new Date(from), count: 100 });
  const request = { method: "POST", path: "schedule", body, isIdempotent: true } as const;
  const { times } = await transport.json<Times>({ ...request, returns: ["times"] }, options);
  return times.map((time) => Date.parse(time));
}

/** A job that runs in this process until its schedule ends or you close it. */
export class LocalJob implements AsyncDisposable {
  /** Resolves when the job has ended. Rejects on a permanent error, e.g. a revoked token. */
  readonly done: Promise<void>;
  readonly #sessions: Sessions;
  readonly #job: Definition;
  readonly #report: Report;
  readonly #closing = new Scope();
  #stop: Scope | undefined;
  #running: Promise<void>;

  /** @internal The first run waits until the job that this one replaces has closed. */
  constructor(sessions: Sessions, job: Definition, times: number[], replaced?: LocalJob) {
    this.#sessions = sessions;
    this.#job = job;
    this.#report = reporterOf(job.options);
    this.#running = replaced?.close() ?? Promise.resolve();
    const close = (): Promise<void> => this.close();
    const participant: Participant = {
      drain: (_, drainMs) => within(this.#running, drainMs),
      surrender: (why) => {
        this.#stop?.abort(why);
        return within(this.#running, STOP_MS);
      },
    };
    sessions.transport.workers.add(close);
    sessions.lifecycle.participants.add(participant);
    this.done = this.#running.then(() => this.#follow(times)).catch((error: unknown) => {
      if (!this.#closing.signal.aborted) throw error;
    }).finally(() => {
      sessions.transport.workers.delete(close);
      sessions.lifecycle.participants.delete(participant);
    });
    this.done.catch(this.#report);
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

  async #follow(times: number[]): Promise<void> {
    const { signal } = this.#closing;
    const { lifecycle } = this.#sessions;
    await lifecycle.changed.until(() => lifecycle.isKnown, Infinity, signal);
    const schedule = { ...this.#job.schedule };
    // A fixed start keeps an interval's phase when the times are computed again.
    if (schedule.everyMs && times[0]) schedule.begin ??= new Date(times[0]);
    let computedAt = now();
    for (let due; (due = times[0]) !== undefined; ) {
      // Short pauses notice a change of the wall clock.
      await pause(Math.min(due - Date.now(), 1_000), signal);
      let from = Date.now();
      if (from >= due) {
        if (lifecycle.state === "active") await (this.#running = this.#run(due));
        from = Math.max(Date.now(), due);
        times = times.filter((time) => time > from);
      }
      if (times.length > 0 && now() - computedAt < REFRESH_MS) continue;
      times = await timesOf(this.#sessions, schedule, from, { signal, timeoutMs: Infinity });
      computedAt = now();
    }
  }

  async #run(due: number): Promise<void> {
    const { id: job, handler } = this.#job;
    const { signal } = (this.#stop = new Scope());
    const scheduled = new Date(due).toISOString();
    try {
      await handler({ job, scheduled, attempt: 1, fence: "0", params: {} }, { signal });
    } catch (error) {
      if (!signal.aborted) this.#report(error);
    }
    this.#stop = undefined;
  }
}
