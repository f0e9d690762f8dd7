// Jobs, their history, and the runners that do them.
import { unless } from "./errors.js";
import type { Transport } from "./transport.js";
import type { CallOptions, ReadOptions } from "./types.js";
import { toJson, type Request } from "./wire.js";
import { Worker, type WorkContext, type WorkerOptions } from "./worker.js";

export type JobParams = Record<string, string | number | boolean | (string | number | boolean)[]>;

/** It has one of `cron`, `everyMs` and `at`, or only `after`. */
export interface JobOrder {
  runner: string;
  /** Second, minute, hour, day of the month, month, day of the week, and maybe a year. */
  cron?: string;
  /** Of `cron` [UTC]. */
  zone?: string;
  dstGap?: "shift" | "skip" | "at_transition";
  dstOverlap?: "automatic" | "first" | "both";
  everyMs?: number;
  at?: Date | string;
  begin?: Date | string;
  end?: Date | string;
  /** It runs after each success of the job with this id. */
  after?: string;
  params?: JobParams;
  onMisfire?: "fire_once" | "skip" | "fire_all";
  catchUpMs?: number;
  onOverlap?: "skip" | "allow" | "queue_one" | "cancel_running";
  rerunIfLost?: boolean;
  jitterMs?: number;
  retries?: number;
  retryPauseMs?: number;
  keepMs?: number;
  /** Only nodes with these tags run it. */
  tags?: Record<string, string>;
  /** The runner that is told when it has failed. */
  onFailure?: string;
}

export interface JobAdded {
  id: string;
  version: number;
  /** False when the job that was there has stayed as it is. */
  changed: boolean;
  next: string | null;
}

export interface Job {
  id: string;
  runner: string;
  schedule: string;
  zone: string | null;
  mode: "once_per_cluster" | "local";
  owner: string | null;
  next: string | null;
  last: string | null;
  lastOutcome: string | null;
  paused: boolean;
  runnable: boolean;
  waiting: boolean;
  tags: Record<string, string>;
  after: string | null;
  onFailure: string | null;
  lastSuccess: string | null;
  version: number;
  /** Only from `get`. */
  params?: JobParams;
}

/** A line of a job's history. */
export interface Run {
  scheduled: string;
  started: string | null;
  tookMs: number | null;
  /** Null while it runs. */
  outcome: string | null;
  attempt: number;
  coalesced: number;
  fence: string;
  node: string | null;
  message: string;
  byHand: boolean;
  outputBytes: number;
}

/** A run to begin now. */
export interface DueRun {
  job: string;
  scheduled: string;
  attempt: number;
  fence: string;
  params: JobParams;
}

export class Jobs {
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Adds a job or replaces it. With `replace: false` one that is there stays as it is. */
  async put(
    id: string,
    order: JobOrder,
    options: CallOptions & { replace?: boolean } = {},
  ): Promise<JobAdded> {
    const headers: Request["headers"] = options.replace === false ? { "If-None-Match": "*" } : {};
    const body = toJson(order);
    return this.#transport.json({ method: "PUT", path: "jobs", name: id, headers, body }, options);
  }

  get(id: string, options: ReadOptions = {}): Promise<Job | undefined> {
    return unless("not_found", this.#transport.read<Job>({ path: "jobs", name: id }, options));
  }

  list(options: ReadOptions & { runner?: string } = {}): AsyncIterableIterator<Job> {
    return this.#transport.list({ path: "jobs", query: { runner: options.runner } }, options);
  }

  pause(id: string, options: CallOptions = {}): Promise<void> {
    const body = toJson({ paused: true });
    return this.#order({ method: "PATCH", path: "jobs", name: id, body }, options);
  }

  resume(id: string, options: CallOptions = {}): Promise<void> {
    const body = toJson({ paused: false });
    return this.#order({ method: "PATCH", path: "jobs", name: id, body }, options);
  }

  /** Has it run now. It does not wait for the run. */
  run(id: string, options: CallOptions = {}): Promise<void> {
    return this.#order({ method: "POST", path: "runs", name: id }, options);
  }

  /** Asks its runs to stop. */
  cancel(id: string, options: CallOptions = {}): Promise<void> {
    return this.#order({ method: "DELETE", path: "runs", name: id }, options);
  }

  /** Removes it with its history. */
  remove(id: string, options: CallOptions = {}): Promise<void> {
    return this.#order({ method: "DELETE", path: "jobs", name: id }, options);
  }

  /** The newest runs first, at most `limit` [100]. */
  async history(id: string, options: ReadOptions & { limit?: number } = {}): Promise<Run[]> {
    const request = { path: "runs", name: id, query: { limit: options.limit } };
    return (await this.#transport.read<{ items: Run[] }>(request, options)).items;
  }

  /**
   * Is the runner of that name at one node that has none yet. A run succeeds when the handler
   * returns, and fails when it throws. A text that it returns goes into the history.
   */
  runner(
    name: string,
    handler: (run: DueRun, context: WorkContext) => unknown,
    options: WorkerOptions = {},
  ): Promise<Worker> {
    return Worker.start<{ run: DueRun }>(this.#transport, options, {
      request: { path: "work/jobs", name },
      startsOnce: true,
      async perform({ run }, { signal }, result) {
        const said = await handler(run, { signal });
        if (typeof said === "string") result.message = said.slice(0, 10_000);
      },
    });
  }

  async #order(request: Request, options: CallOptions): Promise<void> {
    await this.#transport.send(request, options);
  }
}
