// The names and session settings of a client, from its options and the environment.
import { randomBytes } from "node:crypto";
import { readFileSync, readlinkSync } from "node:fs";
import { hostname } from "node:os";

import { CoterieError } from "../common/errors.js";
import { checkInteger } from "../common/options.js";

export interface SessionOptions {
  /** The application's name, without `/`. Defaults to `COTERIE_APP`, and then to "default". */
  application?: string | undefined;
  /**
   * The name of this instance of the application. A named instance has its own journal cursors, and
   * stays passive across restarts. Defaults to `COTERIE_INSTANCE`, and then to a unique name.
   */
  instance?: string | undefined;
  /** The instance's tags, for service discovery. Jobs also select their runners by tags. */
  tags?: Record<string, string> | undefined;
  /** The address at which others can reach this instance, for service discovery. */
  advertise?: string | undefined;
  /**
   * How long the client keeps its locks and work without contact with the cluster, from 2 seconds
   * to 10 minutes. Defaults to 15 seconds.
   */
  sessionTtlMs?: number | undefined;
  /**
   * If false, the client opens no session, and its locks and work are bound to a connection to one
   * node. Defaults to `COTERIE_SESSIONS`, and then to true.
   */
  sessions?: boolean | undefined;
  /** How many job runs the client executes at once. Defaults to the node's setting. */
  jobConcurrency?: number | undefined;
  /** If true, the client is passive while the first node in its address list is passive. */
  followNode?: boolean | undefined;
  /**
   * How long the instance keeps accepting requests after `instance.ready()` has become false for a
   * passivation or `close()`. It applies only once the application has called `ready` or
   * `acceptingRequests`. Defaults to 2 seconds.
   */
  drainDelayMs?: number | undefined;
}

/** @internal */
export interface Identity {
  usesSessions: boolean;
  followsNode: boolean;
  drainDelayMs: number;
  /** Identifies the client in requests that need no session. */
  clientId: string | undefined;
  /** The fields of the request that opens a session. */
  fields: {
    application: string;
    instance: string;
    named: boolean;
    tags: Record<string, string> | undefined;
    address: string | undefined;
    ttlMs: number;
    jobConcurrency: number | undefined;
    process: string | undefined;
  };
}

/** @internal */
export type Environment = Record<string, string | undefined>;

function variable(env: Environment, name: string): string | undefined {
  return env[name]?.trim() || undefined;
}

function sessionsByDefault(env: Environment): boolean {
  const value = variable(env, "COTERIE_SESSIONS") ?? "true";
  if (/^(true|1|yes|on)$/i.test(value)) return true;
  if (/^(false|0|no|off)$/i.test(value)) return false;
  throw new CoterieError("bad_argument", `COTERIE_SESSIONS must be true or false, not '${value}'`);
}

/** Returns what a local node needs to detect this process's exit, or `undefined` without /proc. */
function describeProcess(): string | undefined {
  try {
    const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
    const stat = readFileSync("/proc/self/stat", "utf8");
    // The start time is field 22. Field 2 is the command in parentheses, which may contain spaces.
    const started = stat.slice(stat.lastIndexOf(")") + 2).split(" ")[19];
    return [boot, readlinkSync("/proc/self/ns/pid"), process.pid, started].join(" ");
  } catch {
    return undefined;
  }
}

/** @internal Applies the defaults. Throws `bad_argument` if an option is invalid. */
export function identityOf(options: SessionOptions, env: Environment): Identity {
  const { sessionTtlMs: ttlMs = 15_000, jobConcurrency, followNode = false } = options;
  const application = options.application ?? variable(env, "COTERIE_APP") ?? "default";
  const instance = options.instance ?? variable(env, "COTERIE_INSTANCE");
  const usesSessions = options.sessions ?? sessionsByDefault(env);
  checkInteger("sessionTtlMs", ttlMs, 2_000, 600_000);
  checkInteger("jobConcurrency", jobConcurrency, 1);
  checkInteger("drainDelayMs", options.drainDelayMs, 0);
  if (!/^[^/]+$/.test(application)) {
    throw new CoterieError("bad_argument",
      `invalid application name '${application}': use a non-empty name without '/'`);
  }
  if (instance === "") throw new CoterieError("bad_argument", "the instance name is empty");
  if (followNode && !usesSessions) {
    throw new CoterieError("bad_argument", "followNode requires sessions, which are turned off");
  }
  const random = randomBytes(16).toString("hex");
  return {
    usesSessions,
    followsNode: followNode,
    drainDelayMs: options.drainDelayMs ?? 2_000,
    clientId: usesSessions ? random : undefined,
    fields: {
      application,
      instance: instance ?? `${hostname().slice(0, 40)}-${process.pid}-${random.slice(0, 8)}`,
      named: instance !== undefined,
      tags: options.tags && { ...options.tags },
      address: options.advertise,
      ttlMs,
      jobConcurrency,
      process: describeProcess(),
    },
  };
}
