// The way in: `connect`, and the object that leads to each service.
import { readFile } from "node:fs/promises";

import { Cache } from "./caches.js";
import { controlDirectories, discover } from "./discovery.js";
import { Door, type Credentials } from "./door.js";
import { CoterieError, messageOf, unless } from "./errors.js";
import type { Hold } from "./hold.js";
import { Jobs } from "./jobs.js";
import { Journal } from "./journals.js";
import { acquire, Election, Locks, type LockOptions } from "./locks.js";
import { Channel } from "./messages.js";
import { Queue } from "./queues.js";
import { Transport } from "./transport.js";
import type { CallOptions, Status } from "./types.js";
import { Values } from "./values.js";

export interface ConnectOptions {
  /**
   * Nodes of one cluster: `http://host:port`, `https://host:port`, or the path of a socket or data
   * directory. A text may have several between commas [COTERIE_API, else this machine's nodes].
   */
  addresses?: string | readonly string[] | undefined;
  /** For ports; sockets need none [COTERIE_TOKEN]. */
  token?: string | undefined;
  /** The path of a PEM file: whose certificates are believed [COTERIE_CA, else as Node.js does]. */
  caFile?: string | undefined;
  /** How long a call may take with all its repetitions [30 000]. */
  timeoutMs?: number | undefined;
  /** Ends `connect` itself. */
  signal?: AbortSignal | undefined;
}

export interface Member {
  name: string;
  id: string;
  address: string;
  state: string;
  role: string;
  since: string | null;
  rttMs: number | null;
  tags: Record<string, string>;
  version: string;
  leader: boolean;
  self: boolean;
  passive: boolean;
  log: number;
  parent: string | null;
  depth: number;
}

async function credentialsOf(options: ConnectOptions): Promise<Credentials> {
  const token = (options.token ?? process.env.COTERIE_TOKEN)?.trim();
  if (token && /[^!-~]/.test(token)) {
    throw new CoterieError("bad_argument", "the token has characters that no token has");
  }
  const caFile = options.caFile ?? process.env.COTERIE_CA;
  if (!caFile) return { token };
  try {
    const ca = await readFile(caFile, "utf8");
    if (!ca.includes("CERTIFICATE-----")) throw new Error(`${caFile} has none as PEM`);
    return { token, ca };
  } catch (cause) {
    const message = `cannot read the authority's certificate: ${messageOf(cause)}`;
    throw new CoterieError("bad_argument", message, { cause });
  }
}

async function addressesOf({ addresses, signal }: ConnectOptions): Promise<readonly string[]> {
  const given = addresses ?? (process.env.COTERIE_API?.trim() || undefined);
  if (given === undefined) return discover(controlDirectories(), signal);
  if (typeof given !== "string") return given;
  return given.split(",").map((one) => one.trim()).filter(Boolean);
}

/** Returns when a node has answered, so that a wrong address or token shows here. */
export async function connect(options: ConnectOptions = {}): Promise<Cluster> {
  const credentials = await credentialsOf(options);
  const doors = (await addressesOf(options)).map((address) => new Door(address, credentials));
  const cluster = new Cluster(new Transport(doors, options.timeoutMs ?? 30_000));
  try {
    await cluster.status({ signal: options.signal });
    return cluster;
  } catch (error) {
    await cluster.close();
    throw error;
  }
}

export class Cluster implements AsyncDisposable {
  readonly values: Values;
  readonly locks: Locks;
  readonly jobs: Jobs;
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport) {
    this.#transport = transport;
    this.values = new Values(transport);
    this.locks = new Locks(transport);
    this.jobs = new Jobs(transport);
  }

  /** Waits until this caller owns the lock. It is not reentrant. */
  lock(name: string, options: LockOptions = {}): Promise<Hold> {
    const { shared, permits, label, delayMs } = options;
    const query = { shared, permits, label, delayMs };
    return acquire(this.#transport, { method: "POST", path: "locks", name, query }, options);
  }

  /** Gives `undefined` when others have it now, or still after `waitMs`. */
  tryLock(name: string, options: LockOptions = {}): Promise<Hold | undefined> {
    return unless("held", this.lock(name, { ...options, waitMs: options.waitMs ?? 0 }));
  }

  election(name: string): Election {
    return new Election(this.#transport, name);
  }

  queue(name: string): Queue {
    return new Queue(this.#transport, name);
  }

  journal(name: string): Journal {
    return new Journal(this.#transport, name);
  }

  channel(name: string): Channel {
    return new Channel(this.#transport, name);
  }

  cache(name: string): Cache {
    return new Cache(this.#transport, name);
  }

  status(options: CallOptions = {}): Promise<Status> {
    return this.#transport.json({ method: "GET", path: "status" }, options);
  }

  async members(options: CallOptions = {}): Promise<Member[]> {
    const request = { method: "GET", path: "members" } as const;
    return (await this.#transport.json<{ items: Member[] }>(request, options)).items;
  }

  /**
   * Closes the workers; then feeds and calls end. Holds that remain are lost, and are freed when
   * their owners release them, or after a second. No socket or timer is left.
   */
  close(): Promise<void> {
    return this.#transport.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
