// The entry point coterie/testing: temporary clusters of real nodes for an application's tests.
/// <reference lib="esnext.disposable" preserve="true" />
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { CoterieError, ignore } from "./common/errors.js";
import { checkInteger, rejectUnknown } from "./common/options.js";
import type { Status } from "./common/types.js";
import { now } from "./common/waiting.js";
import { connectWith, type Cluster, type ConnectOptions } from "./services/cluster.js";
import { GuardedDirectory } from "./fixture/guarded-process.js";
import { LocalNode } from "./fixture/local-node.js";
import { reservePort, type ReservedPort } from "./fixture/reserved-port.js";
import { FIND_PROGRAM, findProgram } from "./managed/program.js";

export type { LocalNode };

export interface LocalClusterOptions {
  /** The number of nodes: 1 (the default), 3 or 5. All of them are voters. */
  nodes?: number | undefined;
  /** Additional arguments for `coterie run`, such as `["--log", "debug"]`. */
  args?: readonly string[] | undefined;
  /** The time limit for each wait for a node, a quorum or a leader. Defaults to 60 seconds. */
  timeoutMs?: number | undefined;
  /**
   * If true, `env` also makes `start` share the first node, unless the call sets `data` itself. The
   * cluster keeps control of that node.
   */
  managed?: boolean | undefined;
}

const LOG_TAIL_LENGTH = 2_000;

function cleanEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env)
    .filter(([name]) => !name.startsWith("COTERIE_") || name === "COTERIE_BIN"));
}

/**
 * A cluster of real nodes in a temporary directory. It runs the CLI from `COTERIE_BIN`, the
 * platform package or the PATH, and ignores all other `COTERIE_*` variables. Its nodes and files
 * are removed on `close()`, or when this process exits or is killed.
 */
export class LocalCluster implements AsyncDisposable {
  readonly nodes: readonly LocalNode[];
  readonly #directory = new GuardedDirectory();
  /** The unique name keeps out another cluster's node that reuses the port of a killed node. */
  readonly #name = `test-${randomBytes(8).toString("hex")}`;
  readonly #args: readonly string[];
  readonly #timeoutMs: number;
  readonly #servesStart: boolean;
  readonly #clients: Cluster[] = [];
  readonly #ports: ReservedPort[] = [];
  #closing: Promise<void> | undefined;
  #isClosed = false;

  private constructor(count: number, args: readonly string[], timeoutMs: number, managed: boolean) {
    this.#args = args;
    this.#timeoutMs = timeoutMs;
    this.#servesStart = managed;
    this.nodes = Array.from({ length: count }, (_, index) =>
      new LocalNode(`n${index + 1}`, this.#directory.path, (node) => this.#start(node)));
  }

  /**
   * Starts a cluster, and waits until all nodes are ready and are voters. If that fails, it throws
   * a `CoterieError` whose message contains the nodes' logs.
   */
  static async start(options: LocalClusterOptions = {}): Promise<LocalCluster> {
    rejectUnknown("LocalCluster.start", options, ["nodes", "args", "timeoutMs", "managed"]);
    const { nodes = 1, args = [], timeoutMs = 60_000, managed = false } = options;
    checkInteger("timeoutMs", timeoutMs, 1);
    if (![1, 3, 5].includes(nodes)) {
      throw new CoterieError("bad_argument", `nodes must be 1, 3 or 5, but is ${nodes}`);
    }
    const local = new LocalCluster(nodes, args, timeoutMs, managed);
    try {
      while (nodes > 1 && local.#ports.length < nodes) local.#ports.push(await reservePort());
      await Promise.all(local.nodes.map((node) => node.restart()));
      await local.#waitFor("the cluster to form", async () =>
        (await local.#statuses()).every((status) => status?.ready && status.voters === nodes));
      return local;
    } catch (error) {
      await local.close();
      throw error;
    }
  }

  /** The addresses of all nodes, for `connect`. They stay the same across restarts. */
  get addresses(): string[] {
    return this.nodes.map((node) => node.address);
  }

  /** A complete environment for a child process, in which clients and the CLI use this cluster. */
  get env(): NodeJS.ProcessEnv {
    const node = this.nodes.find((one) => one.running) ?? this.nodes[0];
    return {
      ...cleanEnvironment(),
      COTERIE_API: this.addresses.join(","),
      COTERIE_NODE: node && join(node.address, "control.sock"),
      ...(this.#servesStart && {
        COTERIE_NODE_DATA: this.nodes[0]?.address,
        COTERIE_NODE_CLUSTER: this.#name,
        COTERIE_NODE_BOOTSTRAP: "single",
        COTERIE_NODE_BIND: "127.0.0.1:0",
      }),
    };
  }

  /** Returns a new client, which is closed with the cluster. By default, it uses all nodes. */
  async connect(options: ConnectOptions = {}): Promise<Cluster> {
    this.#checkOpen();
    const client = await connectWith(options, this.env);
    this.#clients.push(client);
    return client;
  }

  /** Waits until the running nodes have a quorum and agree on a Raft leader, and returns it. */
  leader(): Promise<LocalNode> {
    return this.#waitFor("a leader", async () => {
      const statuses = await this.#statuses();
      if (!this.#hasMajority()) return undefined;
      return this.nodes.find(({ name, running }) =>
        running && statuses.every((status) => status?.quorum && status.leader === name));
    });
  }

  /** Closes the clients from `connect`, kills the nodes, and deletes their data. */
  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    for (const node of this.nodes) node.thaw();
    // Without a quorum, a client's workers would not stop until its session expired.
    if (this.#clients.length > 0 && !this.#hasMajority()) {
      const killed = this.nodes.filter((node) => !node.running);
      await Promise.allSettled(killed.map((node) => node.restart()));
    }
    this.#isClosed = true;
    await Promise.allSettled(this.#clients.map((client) => client.close()));
    await Promise.all(this.nodes.map((node) => node.kill()));
    for (const port of this.#ports) port.release();
    await this.#directory.remove();
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new CoterieError("closed", "the local cluster is closed");
  }

  #hasMajority(): boolean {
    return 2 * this.nodes.filter((node) => node.running).length > this.nodes.length;
  }

  async #start(node: LocalNode): Promise<void> {
    await node.kill();
    this.#checkOpen();
    // A private runtime directory hides the node from the developer's other programs.
    const env = { ...cleanEnvironment(), XDG_RUNTIME_DIR: this.#directory.path };
    // A concurrent restart may have started the node already.
    if (!node.running) node.adopt(this.#directory.run(this.#commandOf(node), env, node.logFile));
    await this.#waitFor(`node ${node.name} to start`, () => node.status());
  }

  #commandOf(node: LocalNode): string[] {
    const seeds = this.#ports.map((port) => port.address);
    // A single node starts fastest on port 0, where it need not listen for an existing cluster.
    const bind = seeds[this.nodes.indexOf(node)] ?? "127.0.0.1:0";
    return [
      findProgram(process.env), "run", "--name", node.name, "--cluster", this.#name,
      "--data", node.address, "--bind", bind, "--no-busy-wait",
      ...(seeds.length > 0 ? ["--seeds", seeds.join(",")] : ["--bootstrap", "single"]),
      ...this.#args,
    ];
  }

  #statuses(): Promise<(Status | undefined)[]> {
    const running = this.nodes.filter((node) => node.running);
    return Promise.all(running.map((node) => node.status()));
  }

  async #waitFor<T>(what: string, poll: () => Promise<T | undefined>): Promise<T> {
    const deadline = now() + this.#timeoutMs;
    for (let pauseMs = 5; ; pauseMs = Math.min(1.2 * pauseMs, 100)) {
      this.#checkOpen();
      const result = await poll();
      if (result) return result;
      for (const node of this.nodes) throwIfExited(node);
      if (now() >= deadline) {
        throw new CoterieError("timeout",
          `timed out after ${this.#timeoutMs} ms waiting for ${what}${logsOf(this.nodes)}`);
      }
      await sleep(pauseMs);
    }
  }
}

function logsOf(nodes: readonly LocalNode[]): string {
  return nodes.map((node) => `\nlog of ${node.name}:\n${node.log().slice(-LOG_TAIL_LENGTH)}`)
    .join("");
}

function throwIfExited(node: LocalNode): void {
  if (!node.running || node.process?.outcome === undefined) return;
  const { child, outcome } = node.process;
  // The shell uses these statuses for a command that it cannot execute or find.
  const reason = child.exitCode === 126 || child.exitCode === 127
    ? `cannot run the coterie CLI: ${FIND_PROGRAM}`
    : `node ${node.name} exited with ${outcome}`;
  throw new CoterieError("unavailable", reason + logsOf([node]));
}

/** Starts a cluster that is closed when a test of `node:test` ends. Pass the test's context. */
export async function localCluster(
  context: { after(hook: () => Promise<void>): void },
  options: LocalClusterOptions = {},
): Promise<LocalCluster> {
  const starting = LocalCluster.start(options);
  // The hook is registered first, because the test can time out while the cluster starts.
  context.after(() => starting.then((local) => local.close(), ignore));
  return starting;
}
