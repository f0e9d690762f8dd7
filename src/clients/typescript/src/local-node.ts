// One node of a `LocalCluster`: its process, its log and the faults that a test can inject.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { connectWith } from "./cluster.js";
import { CoterieError } from "./errors.js";
import type { GuardedProcess } from "./guarded-process.js";
import type { Status } from "./types.js";

const PROBE_TIMEOUT_MS = 1_000;

export class LocalNode {
  readonly name: string;
  /** The node's data directory, which is also its address for `connect`. */
  readonly address: string;
  /** @internal */
  readonly logFile: string;
  /** @internal The most recent process. */
  process: GuardedProcess | undefined;
  readonly #restart: (node: LocalNode) => Promise<void>;
  #state: "running" | "frozen" | "killed" = "killed";

  /** @internal */
  constructor(name: string, directory: string, restart: (node: LocalNode) => Promise<void>) {
    this.name = name;
    this.address = join(directory, name);
    this.logFile = `${this.address}.log`;
    this.#restart = restart;
  }

  /** The node's process id, or `undefined` after `kill`. */
  get pid(): number | undefined {
    return this.#state === "killed" ? undefined : this.process?.child.pid;
  }

  /** Is false while the node is killed or frozen. */
  get running(): boolean {
    return this.#state === "running";
  }

  /** Returns the node's log, including earlier runs. Closing the cluster deletes it. */
  log(): string {
    return existsSync(this.logFile) ? readFileSync(this.logFile, "utf8") : "";
  }

  /** Kills the node with SIGKILL, as in a crash, and waits for it to exit. Its data is kept. */
  async kill(): Promise<void> {
    this.#state = "killed";
    this.process?.child.kill("SIGKILL");
    await this.process?.end();
  }

  /**
   * Kills the node if necessary, starts it with its data, and waits until it responds. It does not
   * wait for a quorum: call the cluster's `leader()` for that.
   */
  restart(): Promise<void> {
    return this.#restart(this);
  }

  /** Pauses the node with SIGSTOP, so that its connections stay open but it does not respond. */
  freeze(): void {
    if (this.running && this.process?.child.kill("SIGSTOP")) this.#state = "frozen";
  }

  /** Resumes a frozen node. */
  thaw(): void {
    if (this.#state === "frozen" && this.process?.child.kill("SIGCONT")) this.#state = "running";
  }

  /** @internal */
  adopt(process: GuardedProcess): void {
    this.process = process;
    this.#state = "running";
  }

  /** @internal Returns `undefined` if the node does not respond. */
  async status(): Promise<Status | undefined> {
    if (!this.running || !existsSync(join(this.address, "api.sock"))) return undefined;
    try {
      const options = { addresses: [this.address], sessions: false, timeoutMs: PROBE_TIMEOUT_MS };
      const client = await connectWith(options, {});
      return await client.status().finally(() => client.close());
    } catch (error) {
      if (error instanceof CoterieError) return undefined;
      throw error;
    }
  }
}
