// Jobs, their history, and the runners that do them.
import { inCurrentContext } from "../common/context.js";
import { CoterieError, ignore, unavailable, unless } from "../common/errors.js";
import { HttpNames } from "../common/http-names.js";
import { checkName } from "../common/names.js";
import { CALL, READ, rejectUnknown, WORKER } from "../common/options.js";
import type { CallOptions, Content, ReadOptions } from "../common/types.js";
import { warnOnce } from "../common/warnings.js";
import { contentOf, paramsIn, toJson, type Request } from "../common/wire.js";
import type { Answer } from "../transport/reply.js";
import type { Transport } from "../transport/transport.js";
import type { Sessions } from "../session/sessions.js";
import type { Instance } from "./instance.js";
import type { DueRun, Job, JobAdded, JobOrder, JobParams, Run } from "./job-types.js";
import { LocalJob } from "./local-job.js";
import { runnerConnector } from "./local-runs.js";
import { timetableOf, type Schedule } from "./timetable.js";
import { reporterOf, Worker, type WorkContext, type WorkerOptions } from "./worker.js";

const ORDER = new HttpNames("a job", { retryBackoffMs: "retryPauseMs" });

/** Throws `bad_argument` for what JSON would silently drop. The node checks the rest. */
function checkParams(params: unknown): void {
  if (params === undefined || params === null) return;
  if (Object.prototype.toString.call(params) !== "[object Object]") {
    throw new CoterieError("bad_argument", "a job's params must be a plain object");
  }
  for (const [name, value] of Object.entries(params as Record<string, unknown>)) {
    if ([value].flat().some((one) => ["function", "symbol", "bigint"].includes(typeof one))) {
      throw new CoterieError("bad_argument",
        `the job parameter '${name}' must be a string, a number, a boolean, or an array of these`);
    }
  }
}

/**
 * The JSON of the parameters in each definition that was read, as stored and as JavaScript writes
 * them. The two differ for a whole floating-point number or a large integer from another language.
 */
const READ_PARAMS = new WeakMap<JobParams, { stored: string; parsed: string }>();

/** Parameters that were read and not modified since keep their stored types. */
function bodyOf(order: JobOrder): string {
  const body = toJson(ORDER.encode(order));
  const read = order.params && READ_PARAMS.get(order.params);
  return read ? body.replace(read.parsed, () => read.stored) : body;
}

/** Logs the node's warning about a cron expression, once for each job and expression. */
function warnAboutCron(job: string, cron = "", warning?: string): void {
  if (warning) warnOnce(`the schedule '${cron}' of ${job}: ${warning}`, "CoterieSchedule");
}

/**
 * The cluster's job scheduler. Jobs are stored in the cluster. Your application executes them by
 * registering a named handler, called a runner, with `Jobs.runner`.
 */
export class Jobs {
  readonly #instance: Instance;
  readonly #localJobs = new Map<string, LocalJob>();
  readonly #sessions: Sessions;
  readonly #transport: Transport;

  /** @internal */
  constructor(sessions: Sessions, instance: Instance) {
    this.#instance = instance;
    this.#sessions = sessions;
    this.#transport = sessions.transport;
  }

  /**
   * Creates or updates a job, and returns the version number of its definition and its next run
   * time. A paused job stays paused. With `replace: false`, an existing job is left unchanged, and
   * with `replace: true`, a changed job with `immediately` runs again. Throws a `CoterieError` with
   * the code `bad_cron` for an invalid cron expression. If `lazyConnect` defers the call, the
   * result has version 0, and errors go to `onError`.
   */
  async put(
    id: string,
    order: JobOrder,
    options: CallOptions & { replace?: boolean } = {},
  ): Promise<JobAdded> {
    checkName("a job's id", id);
    rejectUnknown("jobs.put", options, [...CALL, "replace"]);
    checkParams(order.params);
    const headers: Request["headers"] = options.replace === false ? { "If-None-Match": "*" } : {};
    const query = order.immediately && options.replace ? { replace: true } : {};
    const request = { path: "jobs", name: id, query, headers, body: bodyOf(order) };
    const onAnswer = ({ json }: Answer): void => {
      warnAboutCron(`job '${id}'`, order.cron, (json as JobAdded).warning);
    };
    const answer = await this.#sessions.startup
      .declare({ ...request, method: "PUT", returns: ["version"], onAnswer }, options);
    return answer ? answer.json as JobAdded : { id, version: 0, changed: false, next: null };
  }

  /** Returns the job with its definition, or `undefined` if it does not exist. */
  async get(id: string, options: ReadOptions = {}): Promise<Job | undefined> {
    checkName("a job's id", id);
    rejectUnknown("jobs.get", options, READ);
    const query = { stale: options.stale, maxAgeMs: options.maxAgeMs };
    const request: Request = { method: "GET", path: "jobs", name: id, query, returns: ["runner"] };
    const answer = await unless("not_found", this.#transport.send(request, options));
    const job = answer?.json as Job | undefined;
    if (!answer || !job?.definition) return job;
    const definition = ORDER.decode(job.definition) as JobOrder;
    const { params } = definition;
    const stored = paramsIn(answer.body.toString());
    if (params && stored) {
      READ_PARAMS.set(params, { stored, parsed: `"params":${JSON.stringify(params)}` });
    }
    return { ...job, definition };
  }

  /** Iterates over all jobs, or only those with the given `runner` name. */
  list(options: ReadOptions & { runner?: string } = {}): AsyncIterableIterator<Job> {
    rejectUnknown("jobs.list", options, [...READ, "runner"]);
    return this.#transport.list({ path: "jobs", query: { runner: options.runner } }, options);
  }

  /**
   * Pauses the job, so that its scheduled runs are skipped until you call `resume`. Throws a
   * `CoterieError` with the code `not_found` for an unknown job.
   */
  async pause(id: string, options: CallOptions = {}): Promise<void> {
    rejectUnknown("jobs.pause", options, CALL);
    const body = toJson({ paused: true });
    return this.#order({ method: "PATCH", path: "jobs", name: id, body }, options);
  }

  /** Resumes a paused job. Throws a `CoterieError` with the code `not_found` for an unknown job. */
  async resume(id: string, options: CallOptions = {}): Promise<void> {
    rejectUnknown("jobs.resume", options, CALL);
    const body = toJson({ paused: false });
    return this.#order({ method: "PATCH", path: "jobs", name: id, body }, options);
  }

  /**
   * Triggers one extra run of the job, without waiting for the run to finish. Throws a
   * `CoterieError` with the code `not_found` for an unknown job.
   */
  async run(id: string, options: CallOptions = {}): Promise<void> {
    rejectUnknown("jobs.run", options, CALL);
    return this.#order({ method: "POST", path: "runs", name: id }, options);
  }

  /**
   * Asks the job's current runs to stop. A run stays active until its handler returns, even if its
   * job was removed. With `abandon`, it is recorded as aborted immediately, and later runs can
   * overlap with its handler. Throws a `CoterieError` with the code `not_found` for an unknown job.
   */
  async cancel(id: string, options: CallOptions & { abandon?: boolean } = {}): Promise<void> {
    rejectUnknown("jobs.cancel", options, [...CALL, "abandon"]);
    const query = { abandon: options.abandon ? true : undefined };
    return this.#order({ method: "DELETE", path: "runs", name: id, query }, options);
  }

  /**
   * Removes the job and its run history. Throws a `CoterieError` with the code `not_found` for an
   * unknown job. A run in progress continues, and counts as the previous run of a new job with
   * this id.
   */
  async remove(id: string, options: CallOptions = {}): Promise<void> {
    rejectUnknown("jobs.remove", options, CALL);
    return this.#order({ method: "DELETE", path: "jobs", name: id }, options);
  }

  /** Returns up to `limit` (default: 100) of the job's runs, newest first. */
  async history(id: string, options: ReadOptions & { limit?: number } = {}): Promise<Run[]> {
    checkName("a job's id", id);
    rejectUnknown("jobs.history", options, [...READ, "limit"]);
    const request = { path: "runs", name: id, query: { limit: options.limit }, returns: ["items"] };
    return (await this.#transport.read<{ items: Run[] }>(request, options)).items;
  }

  /**
   * Returns the job's latest finished run and its output, or the run with the fencing token
   * `fence`. Returns `undefined` if there is no such run.
   */
  async output(
    id: string,
    options: CallOptions & { fence?: string } = {},
  ): Promise<(Content & { run: Run }) | undefined> {
    checkName("a job's id", id);
    rejectUnknown("jobs.output", options, [...CALL, "fence"]);
    interface Output { run: Run; output?: string; outputHex?: string }
    const request = { path: "output", name: id, query: { fence: options.fence }, returns: ["run"] };
    const found = await unless("not_found", this.#transport.read<Output>(request, options));
    return found && contentOf(found.output, found.outputHex, { run: found.run });
  }

  /**
   * Registers `handler` as a runner, which executes the jobs that name it in their `runner` field.
   * Resolves to a `Worker` that you can close to unregister the handler. A run succeeds if the
   * handler returns and fails if it throws. A returned string is stored in the job's history, and
   * an error's stack and causes become the run's `output`.
   *
   * Any number of clients can register the same name. Without a session, each node accepts only
   * one, and the call throws a `CoterieError` with the code `exists` if every node has one.
   */
  async runner(
    name: string,
    handler: (run: DueRun, context: WorkContext) => unknown,
    options: WorkerOptions = {},
  ): Promise<Worker> {
    checkName("a runner's name", name);
    rejectUnknown("jobs.runner", options, WORKER);
    const execute = inCurrentContext(handler);
    const connect = runnerConnector<{ run: DueRun }>(this.#sessions, name, {
      request: { path: "work/jobs", name },
      startsOnce: true,
      sourceOf: ({ run: { job, attempt } }) => ({ job, attempt }),
      async perform({ run }, { signal }, result) {
        const said = await execute(run, { signal });
        if (typeof said === "string") result.message = said.slice(0, 10_000);
      },
    });
    return Worker.start(this.#transport, options, connect);
  }

  /**
   * Calls `handler` on a schedule, in this process only. The job replaces this client's local job
   * with the same id, whose next time it keeps unless the schedule has changed. It also registers
   * the instance. Runs are skipped while the previous run is in progress or the instance is
   * passive. They have no retries, and their `fence` is "0". A named instance runs nothing until
   * its first session has reported its state, or it has started alone with `lazyConnect`.
   *
   * Only a cron schedule needs a node. The job fetches the times of the next day in advance (at
   * least 100, at most 10,000). If an outage outlasts them, `onError` receives an error, and the
   * job resumes with the node.
   */
  async scheduleLocal(
    id: string,
    schedule: Schedule,
    handler: (run: DueRun, context: WorkContext) => unknown,
    options: WorkerOptions = {},
  ): Promise<LocalJob> {
    checkName("a job's id", id);
    rejectUnknown("jobs.scheduleLocal", options, WORKER);
    const report = reporterOf(options);
    const timetable = await timetableOf(this.#transport, schedule, options, {
      onExhausted() {
        report(unavailable(`local job '${id}' has used up its cron times, and waits for a node`));
      },
      onWarning(warning) {
        warnAboutCron(`local job '${id}'`, schedule.cron, warning);
      },
    });
    // The session registers the instance, but this call must also succeed without a quorum.
    await this.#sessions.get({ signal: options.signal, timeoutMs: 2_000 }).catch(ignore);
    options.signal?.throwIfAborted();
    this.#transport.closing.throwIfAborted();
    this.#instance.keepOpen();
    const all = this.#localJobs;
    const definition = { id, timetable, handler: inCurrentContext(handler), options };
    const job = new LocalJob(this.#sessions, definition, all.get(id));
    all.set(id, job);
    void job.done.catch(ignore).then(() => all.get(id) === job && all.delete(id));
    return job;
  }

  async #order(request: Request, options: CallOptions): Promise<void> {
    checkName("a job's id", request.name);
    await this.#sessions.startup.write(request, options);
  }
}
