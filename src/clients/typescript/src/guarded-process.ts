// Child processes and a temporary directory that do not outlive this process, even if it is killed.
// Each has a shell that waits for the end of a pipe from this process, and then cleans up.
import { spawn, type ChildProcess, type SpawnOptions } from "node:child_process";
import { closeSync, mkdtempSync, openSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";

/** A longer path would leave no room for a node's sockets, whose paths are limited to 103 bytes. */
const MAX_PARENT_BYTES = 50;
/** Replaces the shell with the command. A background subshell kills their process group. */
const RUN = 'exec 4<&0; (read -r _ <&4; kill -s KILL 0) & exec "$@" </dev/null 4<&-';
const REMOVE = 'read -r _; command -p rm -rf -- "$1"';

/** @internal A shell script in its own process group. It does not keep this process alive. */
export class GuardedProcess {
  readonly child: ChildProcess;
  /** Describes how the process ended. It is undefined while the process runs. */
  outcome: string | undefined;
  readonly #exited: Promise<void>;

  constructor(script: string, args: string[], options: SpawnOptions) {
    this.child = spawn("/bin/sh", ["-c", script, "sh", ...args], { ...options, detached: true });
    this.child.unref();
    this.#exited = new Promise<string>((end) => {
      this.child.on("error", (error) => { end(error.message); });
      this.child.on("exit", (status, signal) => { end(signal ?? `status ${String(status)}`); });
    }).then((outcome) => { this.outcome = outcome; });
  }

  /** Closes the pipe, and waits for the process to exit. */
  async end(): Promise<void> {
    this.child.ref();
    this.child.stdin?.destroy();
    await this.#exited;
  }
}

/** @internal */
export class GuardedDirectory {
  readonly path: string;
  readonly #remover: GuardedProcess;

  constructor() {
    const parent = resolve(tmpdir());
    // A comma separates the addresses in COTERIE_API.
    const isUsable = Buffer.byteLength(parent) <= MAX_PARENT_BYTES && !parent.includes(",");
    this.path = mkdtempSync(join(isUsable ? parent : "/tmp", "coterie-local-"));
    this.#remover =
      new GuardedProcess(REMOVE, [this.path], { stdio: ["pipe", "ignore", "ignore"] });
  }

  /** Starts a command. It inherits the remover's pipe, so the directory outlasts the command. */
  run(command: string[], env: NodeJS.ProcessEnv, logFile: string): GuardedProcess {
    const log = openSync(logFile, "a");
    try {
      const { stdin } = this.#remover.child;
      return new GuardedProcess(RUN, command, { env, stdio: ["pipe", log, log, stdin] });
    } finally {
      closeSync(log);
    }
  }

  /** Removes the directory once all commands have exited. */
  remove(): Promise<void> {
    return this.#remover.end();
  }
}
