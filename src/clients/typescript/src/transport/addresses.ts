// One record of what a client knows about its addresses, and the checks that keep it current.
// See "Follow the majority" in docs/reference/session-protocol.md.
import { inCurrentContext } from "../common/context.js";
import { hasCode, ignore } from "../common/errors.js";
import type { Status } from "../common/types.js";
import {
  Condition, now, pause, within, type Listening, type Priority, type Signal,
} from "../common/waiting.js";
import { requiringQuorum, type JsonRequest, type Request } from "../common/wire.js";
import type { Endpoint } from "./endpoint.js";

const CHECK_INTERVAL_MS = 1_000;
/** Evidence of a quorum and the use of an address count for this long. */
const RECENT_MS = 6_000;
/** Requests wait at most this long for each step of a check. */
const STEP_MS = 500;
/** How often a client that has left its first node checks whether that node is healthy again. */
const FAILBACK_INTERVAL_MS = 5_000;

export const STATUS: JsonRequest = { method: "GET", path: "status", returns: ["node"] };
export const BRIEF_STATUS: JsonRequest = { ...STATUS, headers: { Prefer: "return=minimal" } };

interface Nodes {
  readonly endpoints: readonly Endpoint[];
  readonly first: Endpoint;
  readonly closed: Signal;
  probe(endpoint: Endpoint, request: Request, isIdle: boolean): Promise<unknown>;
}

class Known {
  responds = false;
  /** While the node is cut off, this is the latest route. */
  substitute: Known | undefined;
  /** The time of the latest evidence of a quorum, unless a check has failed since. */
  confirmedAt = -Infinity;
  usedAt = -Infinity;
  streams = 0;
  waitsUntil = -Infinity;
  /** It is set while the address is watched. */
  firstCheck: Promise<unknown> | undefined;
  readonly endpoint: Endpoint;

  constructor(endpoint: Endpoint) {
    this.endpoint = endpoint;
  }

  get hasQuorum(): boolean {
    return this.confirmedAt > -Infinity;
  }
}

/** Returns the address that takes the messages and invalidations that are meant for `node`. */
function route(record: readonly Known[], node: Known): Known {
  if (!node.substitute) return node;
  const others = [node.substitute, ...record].filter((one) => one !== node && one.responds);
  return others.find((one) => one.hasQuorum) ?? others[0] ?? node;
}

export class Addresses {
  /** Calls start at this node. */
  preferred: Endpoint;
  readonly followsMajority: boolean;
  /** The subscriptions that exclude their own node. Publishing on their channels stays too. */
  readonly staying = new Set<{ channel: string }>();
  readonly #nodes: Nodes;
  readonly #record: Known[];
  readonly #checked = new Condition();
  #nextFailback = 0;
  /** The checks outlive the call that starts them, and must not keep that call's context. */
  readonly #startWatching = inCurrentContext((node: Known): void => {
    this.#watch(node, node.firstCheck = this.#examine(node)).catch(ignore);
  });

  constructor(nodes: Nodes, followsNode: boolean) {
    this.#nodes = nodes;
    this.#record = nodes.endpoints.map((endpoint) => new Known(endpoint));
    this.preferred = nodes.first;
    this.followsMajority = nodes.endpoints.length > 1 && !followsNode;
  }

  prefer(endpoint: Endpoint): void {
    this.preferred = endpoint;
    this.#nextFailback = now() + FAILBACK_INTERVAL_MS;
  }

  /** Records evidence that the node has a quorum. */
  confirm(endpoint: Endpoint): void {
    const node = this.#of(endpoint);
    [node.substitute, node.confirmedAt] = [undefined, now()];
  }

  /** Requests and records the node's brief status. A failure causes no failover. */
  async check(to: Endpoint, needsQuorum = false, watched?: Known): Promise<Status | undefined> {
    const node = this.#of(to);
    if (node.waitsUntil > now()) node.waitsUntil = now() + STEP_MS;
    const isIdle = watched?.streams === 0 && now() > watched.usedAt + CHECK_INTERVAL_MS;
    const request = needsQuorum ? requiringQuorum(BRIEF_STATUS) : BRIEF_STATUS;
    try {
      const status = await this.#nodes.probe(to, request, isIdle) as Status;
      [node.responds, node.confirmedAt] = [true, -Infinity];
      if (status.quorum) this.confirm(to);
      return status;
    } catch (error) {
      [node.responds, node.confirmedAt] = [hasCode(error, "no_quorum"), -Infinity];
      return undefined;
    }
  }

  /** Returns to the first node once it is healthy, so that clients do not pile up on one node. */
  failBack(): void {
    const { first } = this.#nodes;
    if (this.preferred === first || now() < this.#nextFailback) return;
    this.#nextFailback = now() + FAILBACK_INTERVAL_MS;
    void this.check(first).then((status) => {
      if (status?.ready && status.quorum) this.prefer(first);
    });
  }

  /** Returns whether an address has a quorum, and makes later calls start there. */
  async seekQuorum(): Promise<boolean> {
    // A load balancer chooses another node only for a new connection.
    for (const endpoint of this.#nodes.endpoints) endpoint.dropIdle();
    const found = await this.#search();
    if (found) this.prefer(found.endpoint);
    return found !== undefined;
  }

  /** Returns the route, after a check if there is no recent evidence of a quorum. */
  async route(to: Endpoint, leftMs: number, signal: Signal, priority: Priority): Promise<Endpoint> {
    const [node, end] = [this.#use(to), now() + leftMs / 10];
    const waitMs = (): number => Math.min(node.waitsUntil, end) - now();
    while (node.firstCheck && !signal.aborted && waitMs() > 0) {
      await within(node.firstCheck, waitMs(), signal, priority).catch(ignore);
    }
    return route(this.#record, node).endpoint;
  }

  /** Calls the listener after each check at which the route leads to another node with a quorum. */
  onCutOff(endpoint: Endpoint, listener: () => void): Listening | undefined {
    if (!this.followsMajority) return undefined;
    const node = this.#use(endpoint);
    const unsubscribe = this.#checked.subscribe(() => {
      if (node.substitute && route(this.#record, node).hasQuorum) listener();
    });
    ++node.streams;
    return {
      remove() {
        unsubscribe();
        --node.streams;
      },
    };
  }

  #of(endpoint: Endpoint): Known {
    return this.#record.find((one) => one.endpoint === endpoint) ?? new Known(endpoint);
  }

  #use(endpoint: Endpoint): Known {
    const node = this.#of(endpoint);
    node.usedAt = now();
    if (node.firstCheck) return node;
    node.waitsUntil = now() > node.confirmedAt + RECENT_MS ? now() + STEP_MS : -Infinity;
    this.#startWatching(node);
    return node;
  }

  /** Checks an address for as long as it is in use or lacks a quorum. */
  async #watch(node: Known, firstCheck: Promise<boolean>): Promise<void> {
    for (let lacksQuorum = await firstCheck; ; lacksQuorum = await this.#examine(node)) {
      await pause(CHECK_INTERVAL_MS, this.#nodes.closed, { background: true });
      if (!lacksQuorum && node.streams === 0 && now() > node.usedAt + RECENT_MS) break;
    }
    node.firstCheck = undefined;
  }

  /** Updates the node's substitute, and returns whether the node lacks a quorum. */
  async #examine(node: Known): Promise<boolean> {
    const lacksQuorum = await this.#lacksQuorum(node);
    const found = lacksQuorum && await this.#search(node);
    // An election may have ended during the search.
    if (found && found !== node && await this.#lacksQuorum(node)) node.substitute ??= found;
    node.substitute &&= route(this.#record, node);
    node.waitsUntil = -Infinity;
    this.#checked.notify();
    return lacksQuorum;
  }

  /** Returns whether the node has lacked a quorum for longer than an election takes. */
  async #lacksQuorum(node: Known): Promise<boolean> {
    let status = await this.check(node.endpoint, false, node);
    if (status && !status.quorum) status = await this.check(node.endpoint, true, node);
    if (status) node.substitute = undefined;
    return !status && (node.responds || node.substitute !== undefined);
  }

  /** Checks all addresses at once, and returns the first one that has a quorum. */
  #search(watched?: Known): Promise<Known | undefined> {
    return Promise.any(this.#record.map(async (node) => {
      if ((await this.check(node.endpoint, true, watched))?.quorum) return node;
      throw new Error("the node has no quorum");
    })).catch(() => undefined);
  }
}
