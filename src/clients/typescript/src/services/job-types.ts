// The public types of jobs.

/**
 * A job's parameters, which its handler receives on each run. A `Date` is sent as its ISO string.
 * An integer from another language that a `number` would round arrives as a decimal string.
 */
export type JobParams = Record<string, string | number | boolean | (string | number | boolean)[]>;

/**
 * Defines when a job runs and which runner (a named handler) executes it. Set the schedule with one
 * of `cron`, `everyMs`, `at` and `immediately`. A job that is triggered by another job (`after`)
 * needs no schedule.
 */
export interface JobOrder {
  /** The name of the handler that executes the job, as registered with `Jobs.runner`. */
  runner: string;
  /**
   * A Quartz cron expression: second, minute, hour, day, month, weekday and optional year. The five
   * fields of a crontab are also accepted where they are unambiguous.
   */
  cron?: string;
  /** The time zone of the cron expression, e.g. "Europe/Berlin". Defaults to UTC. */
  zone?: string;
  /**
   * What a cron job does if its scheduled time does not exist because the clocks go forward for
   * daylight saving time. By default, the run shifts with the clocks, e.g. from 02:30 to 03:30.
   */
  dstGap?: "shift" | "skip" | "at_transition";
  /**
   * Whether a cron job runs once or twice if its scheduled time occurs twice because the clocks go
   * back at the end of daylight saving time. In automatic mode, it runs twice only if the cron
   * second, minute or hour field contains a wildcard, range or step.
   */
  dstOverlap?: "automatic" | "first" | "both";
  /** The dates to skip, such as "2026-12-24", or "12-24" for every year. */
  except?: string[];
  /** Runs the job repeatedly at this interval. */
  everyMs?: number;
  /** Runs the job once, at this time. */
  at?: Date | string;
  /**
   * Runs the job once, as soon as it is created. A later `Jobs.put` changes its options, but runs
   * it again only if they differ and the call has `replace: true`.
   */
  immediately?: boolean;
  /** No runs are scheduled before this time. */
  begin?: Date | string;
  /** No runs are scheduled at or after this time. */
  end?: Date | string;
  /** Runs the job after each successful run of the job with this id. */
  after?: string;
  params?: JobParams;
  /**
   * What to do with job runs that were missed during an outage. "fire_once" (the default) executes
   * only the most recent one, "skip" executes none, and "fire_all" executes up to 1,000, oldest
   * first.
   */
  onMisfire?: "fire_once" | "skip" | "fire_all";
  /**
   * Missed runs that are overdue by more than this duration are skipped. Defaults to one hour for a
   * recurring job. By default, a one-time job waits without a limit.
   */
  catchUpMs?: number;
  /** What to do if a run is due while the previous one is in progress. Defaults to "skip". */
  onOverlap?: "skip" | "allow" | "queue_one" | "cancel_running";
  /** If true, a run that was interrupted by a crash or shutdown is started again. */
  rerunIfLost?: boolean;
  /**
   * Delays the job's runs by up to this many milliseconds, so that jobs with the same schedule do
   * not all start at once.
   */
  jitterMs?: number;
  /** How many times a failed run is retried. */
  retries?: number;
  /** The backoff before the first retry; it doubles each time. Defaults to 30 seconds. */
  retryBackoffMs?: number;
  /**
   * How long the cluster keeps the job once it has no more runs scheduled. Defaults to seven days.
   */
  keepMs?: number;
  /** Restricts the job to nodes and instances that have these tags. */
  tags?: Record<string, string>;
  /**
   * The name of the handler to call when a run has failed and will not be retried. Register the
   * handler with `Jobs.runner`.
   */
  onFailure?: string;
}

export interface JobAdded {
  id: string;
  version: number;
  /**
   * True if the call created or modified the job, and false if it left an existing job unchanged.
   */
  changed: boolean;
  next: string | null;
  /** Says how the cron expression may be misunderstood. It is also a process warning. */
  warning?: string;
}

/** A scheduled job and its state. Times are RFC 3339 strings in UTC. */
export interface Job {
  id: string;
  runner: string;
  schedule: string;
  zone: string | null;
  mode: "once_per_cluster" | "local";
  owner: string | null;
  /** The instance of the newest active run, as in `Run`. */
  instance?: string;
  next: string | null;
  last: string | null;
  lastOutcome: string | null;
  paused: boolean;
  /** Whether a handler for this job is registered on a node that is not in passive mode. */
  runnable: boolean;
  waiting: boolean;
  tags: Record<string, string>;
  after: string | null;
  onFailure: string | null;
  lastSuccess: string | null;
  version: number;
  /** The job's parameters. `Jobs.get` returns them, but `Jobs.list` does not. */
  params?: JobParams;
  /** The dates that the job skips. Only `Jobs.get` returns them. */
  except?: string[];
  /**
   * All options of the job. Passing them to `Jobs.put` changes nothing. Only `Jobs.get` returns
   * them.
   */
  definition?: JobOrder;
}

/** One run in a job's history. */
export interface Run {
  scheduled: string;
  started: string | null;
  tookMs: number | null;
  /** The run's outcome, or null while it is in progress. */
  outcome: string | null;
  attempt: number;
  coalesced: number;
  fence: string;
  node: string | null;
  /** The runner as "APPLICATION/INSTANCE". Nodes set it for client sessions. */
  instance?: string;
  message: string;
  /** Whether the run was triggered manually. */
  byHand: boolean;
  outputBytes: number;
}

/**
 * The details of one execution of a job, which the job's handler receives. `fence` is a fencing
 * token that increases with each attempt.
 */
export interface DueRun {
  job: string;
  scheduled: string;
  attempt: number;
  fence: string;
  params: JobParams;
}
