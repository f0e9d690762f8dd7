// One run of `coterie attach`, which is this process's claim on its managed node.
// See docs/reference/managed-node.md.
import { spawn, type ChildProcess } from "node:child_process";
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { createInterface } from "node:readline";

import { CoterieError, ignore, messageOf } from "../common/errors.js";
import { now, Silence, within, type Priority, type Signal } from "../common/waiting.js";
import { FIND_PROGRAM, findProgram } from "./program.js";

/** The command needs at most 25 seconds to stop the node. */
const DETACH_MS = 30_000;
const EXIT_POLL_MS = 5;
const STDERR_TAIL_LENGTH = 1_000;

export type LogLevel = "debug" | "info" | "warn" | "error";

/** @internal */
export interface Command {
  env: NodeJS.ProcessEnv;
  cwd: string;
  request: string;
  timeoutMs: number;
  log: (level: LogLevel, message: string) => void;
}

/** @internal */
export interface Ready {
  data: string;
  node: string;
  rewind?: boolean;
}

type Line =
  | { type: "log"; level: LogLevel; message: string }
  | { type: "error"; code: string; message: string }
  | ({ type: "ready" } & Ready);

const running = new Set<ChildProcess>();

/** While the event loop is blocked, a child that has exited remains a zombie. */
function hasExited(child: ChildProcess): boolean {
  try {
    const stat = readFileSync(`/proc/${String(child.pid)}/stat`, "utf8");
    return stat.slice(stat.lastIndexOf(")")).startsWith(") Z");
  } catch {
    return true;
  }
}

/** @internal Detaches from all nodes at the exit, and blocks until the commands have exited. */
export function detachAll(): void {
  for (const child of running) child.stdin?.destroy();
  const deadline = now() + DETACH_MS;
  const neverNotified = new Int32Array(new SharedArrayBuffer(4));
  while (![...running].every(hasExited) && now() < deadline) {
    Atomics.wait(neverNotified, 0, 0, EXIT_POLL_MS);
  }
}

function parse(text: string): Line | undefined {
  try {
    return (JSON.parse(text) as Line | null) ?? undefined;
  } catch {
    return undefined;
  }
}

function cannotRun(program: string, cause: unknown): CoterieError {
  return new CoterieError("unavailable",
    `cannot run ${program} (${messageOf(cause)}): ${FIND_PROGRAM}`, { cause });
}

/** @internal It does not keep the process alive, and receives no signals from the terminal. */
export class Attachment {
  /** Resolves to the reason once the command has exited. */
  readonly exited: Promise<CoterieError>;
  /** The error that the command has reported, if any. */
  refusal: CoterieError | undefined;
  readonly #command: Command;
  readonly #child: ChildProcess;
  readonly #ready = Promise.withResolvers<Ready>();
  #stderr = "";

  constructor(command: Command) {
    const { env, cwd, timeoutMs } = command;
    const program = findProgram(env);
    const args = ["attach", "--timeout", `${timeoutMs}ms`];
    this.#command = command;
    try {
      this.#child = spawn(program, args, { env, cwd, detached: true });
    } catch (error) {
      throw cannotRun(program, error);
    }
    this.exited = new Promise((resolve) => {
      this.#child.on("error", (error) => { resolve(cannotRun(program, error)); });
      this.#child.on("close", () => { resolve(this.refusal ?? this.#describeExit(program)); });
    });
    if (this.#child.pid !== undefined) this.#communicate();
  }

  /** Waits for the node. If it fails or `signal` aborts, the command is detached. */
  async ready(signal: Signal | undefined, priority?: Priority): Promise<Ready> {
    const failed = this.exited.then((error) => Promise.reject(error));
    // The command reports its own timeout, but first stops the node.
    const limitMs = this.#command.timeoutMs + DETACH_MS;
    try {
      return await within(Promise.race([this.#ready.promise, failed]), limitMs, signal, priority);
    } catch (error) {
      void this.detach({ background: true });
      if (!(error instanceof Silence)) throw error;
      throw new CoterieError("timeout", `coterie attach did not respond: ${error.message}`);
    }
  }

  /** Closes the pipe and waits for the command to exit. Kills it if that takes too long. */
  async detach(priority?: Priority): Promise<void> {
    this.#child.stdin?.destroy();
    await within(this.exited, DETACH_MS, undefined, priority)
      .catch(() => this.#child.kill("SIGKILL"));
  }

  #communicate(): void {
    const [stdin, stdout, stderr] = this.#child.stdio as unknown as [Socket, Socket, Socket];
    running.add(this.#child);
    this.#child.once("exit", () => running.delete(this.#child)).unref();
    // Under Bun, the pipe to the command has no `unref`, and does not keep the process alive.
    for (const pipe of [stdin, stdout, stderr]) {
      (pipe.on("error", ignore) as Partial<Socket>).unref?.();
    }
    stderr.setEncoding("utf8").on("data", (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-STDERR_TAIL_LENGTH);
    });
    createInterface(stdout).on("error", ignore).on("line", (text) => {
      const line = parse(text);
      if (line?.type === "log") this.#command.log(line.level, line.message);
      if (line?.type === "ready") this.#ready.resolve(line);
      if (line?.type === "error") this.refusal = new CoterieError(line.code, line.message);
    });
    stdin.write(this.#command.request);
  }

  #describeExit(program: string): CoterieError {
    const { exitCode, signalCode } = this.#child;
    const output = this.#stderr.trim() && ` (${this.#stderr.trim()})`;
    return new CoterieError("unavailable",
      `${program} attach exited with ${signalCode ?? `status ${String(exitCode)}`}${output}`);
  }
}
