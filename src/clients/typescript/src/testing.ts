// The entry point coterie/testing: temporary clusters of real nodes for an application's tests.
/// <reference lib="esnext.disposable" preserve="true" />
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { CoterieError, ignore } from "./common/errors.js";
import { checkInteger, rejectUnknown } from "./common/options.js";
import type { Status } from "./common/types.js";
import { now } from "./common/waiting.js";
import { connectWith, type Cluster, type ConnectOptions } from "./services/cluster.js";
import { externalEnvironment, ExternalNode, notWithExternalNode } from "./fixture/external-node.js";
import { Launcher } from "./fixture/launcher.js";
import { LocalNode } from "./fixture/local-node.js";
import { externalNode, FIND_PROGRAM } from "./managed/program.js";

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

/**
 * A cluster of real nodes in a temporary directory. It runs the CLI from `COTERIE_BIN`, the
 * platform package or the PATH, and ignores all other `COTERIE_*` variables. Its nodes and files
 * are removed on `close()`, or when this process exits or is killed.
 *
 * A node runs only on Linux. If `COTERIE_EXTERNAL_NODE` is set, on any system, the cluster is that
 * node instead, with `COTERIE_TOKEN` and `COTERIE_CA`. Its data is kept, and `args`, several nodes,
 * `kill`, `restart` and `freeze` throw `bad_argument`.
 */
export class LocalCluster implements AsyncDisposable {
  readonly nodes: readonly LocalNode[];
  /** It is undefined if the node is external. */
  readonly #launcher: Launcher | undefined;
  readonly #timeoutMs: number;
  readonly #clients: Cluster[] = [];
  #closing: Promise<void> | undefined;
  #isClosed = false;

  private constructor(source: Launcher | ExternalNode, count: number, timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
    if (source instanceof ExternalNode) {
      this.nodes = [source];
      return;
    }
    this.#launcher = source;
    this.nodes = Array.from({ length: count }, (_, index) => `n${index + 1}`).map((name) =>
      new LocalNode(name, join(source.directory.path, name), (node) => this.#start(source, node)));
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
    const external = externalNode(process.env);
    if (external) {
      if (nodes > 1) throw notWithExternalNode(`start ${nodes} nodes`);
      if (args.length > 0) throw notWithExternalNode("pass arguments to a node");
      return new LocalCluster(await ExternalNode.at(external, timeoutMs), 1, timeoutMs);
    }
    const launcher = new Launcher(args, managed);
    const local = new LocalCluster(launcher, nodes, timeoutMs);
    try {
      await launcher.reservePorts(nodes);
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
    const env = this.#launcher?.environmentFor(this.nodes) ?? externalEnvironment();
    return { ...env, COTERIE_API: this.addresses.join(",") };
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
    await this.#launcher?.remove(this.nodes);
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new CoterieError("closed", "the local cluster is closed");
  }

  #hasMajority(): boolean {
    return 2 * this.nodes.filter((node) => node.running).length > this.nodes.length;
  }

  async #start(launcher: Launcher, node: LocalNode): Promise<void> {
    await node.kill();
    this.#checkOpen();
    // A concurrent restart may have started the node already.
    if (!node.running) launcher.run(node, this.nodes.indexOf(node));
    await this.#waitFor(`node ${node.name} to start`, () => node.status());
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
