// Redirects messages and invalidations from a node that is cut off to one that has a quorum.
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
/** Requests wait at most this long for each step of the first check. */
const STEP_MS = 500;

export const STATUS: JsonRequest = { method: "GET", path: "status", returns: ["node"] };

interface Addresses {
  readonly endpoints: readonly Endpoint[];
  readonly closed: Signal;
  probe(endpoint: Endpoint, request: Request, isIdle: boolean): Promise<unknown>;
}

/** Checks one address for as long as it is in use or lacks a quorum. */
class Monitor {
  substitute: Endpoint | undefined;
  /** Whether the substitute had a quorum in the latest check. */
  hasMajority = false;
  isUsed = false;
  streams = 0;
  isChecked = false;
  waitsUntil = 0;
  readonly checked = new Condition();
  readonly firstCheck: Promise<void>;
  readonly #addresses: Addresses;
  readonly #endpoint: Endpoint;
  #lacksQuorum = false;
  #isIdle = false;

  constructor(addresses: Addresses, endpoint: Endpoint) {
    this.#addresses = addresses;
    this.#endpoint = endpoint;
    this.firstCheck = this.#check();
  }

  async run(): Promise<void> {
    await this.firstCheck;
    for (;;) {
      await pause(CHECK_INTERVAL_MS, this.#addresses.closed, { background: true });
      this.#isIdle = !this.isUsed && this.streams === 0;
      if (this.#isIdle && !this.#lacksQuorum) return;
      this.isUsed = false;
      await this.#check();
    }
  }

  async #check(): Promise<void> {
    const lacksQuorum = await this.#checkNode();
    const majority = lacksQuorum ? await this.#search(true) : undefined;
    // The subscriptions that have moved do not return.
    const other = lacksQuorum && this.substitute ? majority ?? await this.#search(false) : majority;
    // An election may have ended during the search.
    this.substitute = other && await this.#checkNode() ? other : undefined;
    this.hasMajority = Boolean(majority && this.substitute);
    this.isChecked = true;
    this.checked.notify();
  }

  /** Returns whether the node has lacked a quorum for longer than an election takes. */
  async #checkNode(): Promise<boolean> {
    try {
      const { quorum } = await this.#probe(this.#endpoint, STATUS);
      if (!quorum) await this.#probe(this.#endpoint, requiringQuorum(STATUS));
      this.#lacksQuorum = false;
    } catch (error) {
      this.#lacksQuorum ||= hasCode(error, "no_quorum");
    }
    return this.#lacksQuorum;
  }

  /** Returns another address that responds, preferably the substitute. */
  async #search(needsQuorum: boolean): Promise<Endpoint | undefined> {
    const others = this.#addresses.endpoints.filter((one) => one !== this.#endpoint);
    return (this.substitute && await this.#first([this.substitute], needsQuorum)) ??
      this.#first(others, needsQuorum);
  }

  #first(endpoints: Endpoint[], needsQuorum: boolean): Promise<Endpoint | undefined> {
    const request = needsQuorum ? requiringQuorum(STATUS) : STATUS;
    return Promise.any(endpoints.map(async (endpoint) => {
      const { quorum } = await this.#probe(endpoint, request);
      if (needsQuorum && !quorum) throw new Error("the node has no quorum");
      return endpoint;
    })).catch(() => undefined);
  }

  #probe(endpoint: Endpoint, request: Request): Promise<Status> {
    this.waitsUntil = now() + STEP_MS;
    return this.#addresses.probe(endpoint, request, this.#isIdle) as Promise<Status>;
  }
}

export class Majority {
  /** The subscriptions that exclude their own node. Publishing on their channels stays too. */
  readonly staying = new Set<{ channel: string }>();
  readonly #addresses: Addresses;
  readonly #monitors = new Map<Endpoint, Monitor>();
  /** A monitor outlives the call that starts it, and must not keep that call's context. */
  readonly #start = inCurrentContext((endpoint: Endpoint): Monitor => {
    const monitor = new Monitor(this.#addresses, endpoint);
    this.#monitors.set(endpoint, monitor);
    monitor.run().finally(() => this.#monitors.delete(endpoint)).catch(ignore);
    return monitor;
  });

  constructor(addresses: Addresses) {
    this.#addresses = addresses;
  }

  /** Returns the endpoint, or its substitute if it is cut off. */
  async route(to: Endpoint, leftMs: number, signal: Signal, priority: Priority): Promise<Endpoint> {
    const monitor = this.#monitor(to);
    const end = now() + leftMs / 10;
    const waitMs = (): number => Math.min(monitor.waitsUntil, end) - now();
    while (!monitor.isChecked && !signal.aborted && waitMs() > 0) {
      await within(monitor.firstCheck, waitMs(), signal, priority).catch(ignore);
    }
    return monitor.substitute ?? to;
  }

  /** Calls the listener after each check that finds the endpoint a substitute with a quorum. */
  onCutOff(endpoint: Endpoint, listener: () => void): Listening {
    const monitor = this.#monitor(endpoint);
    const unsubscribe = monitor.checked.subscribe(() => {
      if (monitor.hasMajority) listener();
    });
    ++monitor.streams;
    return {
      remove() {
        unsubscribe();
        --monitor.streams;
      },
    };
  }

  #monitor(endpoint: Endpoint): Monitor {
    const monitor = this.#monitors.get(endpoint);
    if (monitor) monitor.isUsed = true;
    return monitor ?? this.#start(endpoint);
  }
}
