// The way in: `connect`, and the object that leads to each service.
import { readFile } from "node:fs/promises";

import { brand } from "../common/brand.js";
import { codecOf, jsonCodec, type Codec } from "../common/codec.js";
import { CoterieError, messageOf, unless } from "../common/errors.js";
import { checkName } from "../common/names.js";
import { CALL, checkInteger, FEED, rejectUnknown, WAIT } from "../common/options.js";
import type { CallOptions, FeedOptions, Status } from "../common/types.js";
import { within } from "../common/waiting.js";
import type { Credentials } from "../transport/address.js";
import { controlDirectories, discover } from "../transport/discovery.js";
import { Endpoint } from "../transport/endpoint.js";
import { Feed } from "../transport/feed.js";
import { Transport } from "../transport/transport.js";
import { identityOf, type Environment, type SessionOptions } from "../session/identity.js";
import { Sessions } from "../session/sessions.js";
import { Admin } from "./admin.js";
import { CacheTrusts } from "./cache-trust.js";
import type { CacheSettings, LoadingCacheOptions } from "./cache-types.js";
import { Cache } from "./caches.js";
import { Config } from "./config.js";
import { directoryOf, type DataFolder, type SharedFolder } from "./directories.js";
import type { Hold } from "./hold.js";
import { instanceSource, type InstanceInfo } from "./instance-list.js";
import { Instance } from "./instance.js";
import { Jobs } from "./jobs.js";
import { Journal, type TypedJournal } from "./journals.js";
import { CACHE_SETTINGS, CachedReference, LoadingCache } from "./loading-cache.js";
import type { LockOptions } from "./lock-types.js";
import { acquire, Election, Locks } from "./locks.js";
import { memberSource, type Member, type MemberEvent, type Plugins } from "./members.js";
import { Channel, type TypedChannel } from "./messages.js";
import { Chain, type Middleware } from "./middleware.js";
import { NearCache, type NearCacheLimits } from "./near-cache.js";
import { QueueAdds } from "./queue-adds.js";
import { decodeInfo } from "./queue-codec.js";
import type { QueueDetails } from "./queue-types.js";
import { Queue, type TypedQueue } from "./queues.js";
import { Acquisition } from "./session-hold.js";
import { Values } from "./values.js";

export interface ConnectOptions extends SessionOptions {
  /**
   * The addresses of the nodes to connect to, all in the same cluster, as an array or a
   * comma-separated string. Each is `http://host:port` or `https://host:port` with an optional path
   * prefix, or the path of a Unix socket or data directory. Defaults to the environment variable
   * `COTERIE_API`. If that is not set, the client discovers the nodes running on this machine.
   */
  addresses?: string | readonly string[] | undefined;
  /**
   * The API token for TCP connections; Unix sockets need none. Defaults to the environment variable
   * `COTERIE_TOKEN`.
   */
  token?: string | undefined;
  /**
   * The path of a PEM file of trusted CA certificates. Defaults to the environment variable
   * `COTERIE_CA`. If that is not set, the client uses the CAs that Node.js trusts.
   */
  caFile?: string | undefined;
  /** The time limit for each call, including retries. Defaults to 30 seconds. */
  timeoutMs?: number | undefined;
  /**
   * If true, the application can start while the cluster is down. `connect` and the calls that
   * start workers then return without waiting for a node, and workers and feeds keep trying in the
   * background. Without addresses, `connect` must still discover a running node.
   *
   * If the client gets no first session within 10 s, `jobs.put`, `configure`, `setControls` and
   * `instance.register` resolve, and take effect once there is a quorum. Until then, `close`
   * discards them with a warning. A named instance also runs its local jobs and accepts requests,
   * if its node last knew it as active.
   */
  lazyConnect?: boolean | undefined;
  /**
   * Called with errors that keep recurring in the background, such as failed session renewals, and
   * with those that disable a cache. By default, they are emitted as rate-limited process warnings.
   */
  onError?: ((error: unknown) => void) | undefined;
  /** If true, every loading cache and cached reference is local, whatever its own options say. */
  localCachesOnly?: boolean | undefined;
  /** Hooks around each add of a queue entry and each queue handler, outermost first. */
  middleware?: readonly Middleware[] | undefined;
  /** Abort this signal to cancel `connect`. Aborting has no effect once the client is connected. */
  signal?: AbortSignal | undefined;
}

/** @internal The names of the options of `connect`. */
export const CONNECT = [
  ...CALL, "addresses", "token", "caFile", "application", "instance", "tags", "advertise",
  "sessionTtlMs", "sessions", "jobConcurrency", "followNode", "lazyConnect", "onError",
  "middleware", "drainDelayMs", "localCachesOnly",
];
const LOCK = [...WAIT, "shared", "permits", "delayMs"];

async function credentialsOf(options: ConnectOptions, env: Environment): Promise<Credentials> {
  const token = (options.token ?? env.COTERIE_TOKEN)?.trim();
  if (token && /[^!-~]/.test(token)) {
    throw new CoterieError("bad_argument",
      "the token contains invalid characters: expected cot_NAME_SECRET");
  }
  const caFile = options.caFile ?? env.COTERIE_CA;
  if (!caFile) return { token };
  try {
    const ca = await readFile(caFile, "utf8");
    if (!ca.includes("CERTIFICATE-----")) throw new Error(`${caFile} contains no PEM certificate`);
    return { token, ca };
  } catch (cause) {
    const message = `cannot read the CA certificates: ${messageOf(cause)}`;
    throw new CoterieError("bad_argument", message, { cause });
  }
}

async function addressesOf(
  { addresses, signal }: ConnectOptions,
  env: Environment,
): Promise<readonly string[]> {
  const given = addresses ?? (env.COTERIE_API?.trim() || undefined);
  return given === undefined ? discover(controlDirectories(), signal) : splitAddresses(given);
}

/** @internal */
export function splitAddresses(given: string | readonly string[]): readonly string[] {
  if (typeof given !== "string") return given;
  return given.split(",").map((one) => one.trim()).filter(Boolean);
}

/**
 * Connects to a cluster, and resolves to a client once a node has responded. With `lazyConnect`, it
 * does not wait for that. A string or an array stands for the option `addresses`.
 *
 * Throws a `CoterieError` with the code `unavailable` if no node responds, and with `bad_argument`
 * if an option is invalid or the nodes discovered on this machine belong to different clusters. It
 * also throws if the token is invalid or the node's certificate is not trusted.
 */
export function connect(addresses: string | readonly string[]): Promise<Cluster>;
// Types such as `Parameters<typeof connect>` use the last signature.
export function connect(options?: ConnectOptions): Promise<Cluster>;
export function connect(given: unknown = {}): Promise<Cluster> {
  const options = typeof given === "string" || Array.isArray(given) ? { addresses: given } : given;
  return connectWith(options as ConnectOptions, process.env);
}

/**
 * @internal Like `connect`, but reads the COTERIE_* variables from `env`, and calls `prepare`
 * before the first request.
 */
export async function connectWith(
  options: ConnectOptions,
  env: Environment,
  prepare?: (sessions: Sessions) => void,
): Promise<Cluster> {
  rejectUnknown("connect", options, CONNECT);
  const identity = identityOf(options, env);
  const chain = new Chain(options.middleware);
  const credentials = await credentialsOf(options, env);
  const addresses = await addressesOf(options, env);
  const endpoints = addresses.map((address) => new Endpoint(address, credentials));
  const transport = new Transport(endpoints, {
    timeoutMs: options.timeoutMs ?? 30_000,
    sessionTtlMs: identity.usesSessions ? identity.fields.ttlMs : undefined,
    isLazy: options.lazyConnect ?? false,
    followsNode: identity.followsNode,
    onError: options.onError,
  });
  const sessions = new Sessions(transport, identity);
  prepare?.(sessions);
  const cluster = new Cluster(sessions, chain, options.localCachesOnly ?? false);
  try {
    options.signal?.throwIfAborted();
    if (!transport.isLazy) await cluster.status({ signal: options.signal });
    if (sessions.startup.hasManagedNode) {
      await within(sessions.preview.start(), Infinity, options.signal);
    }
    if (identity.followsNode) {
      await sessions.pausing.readFirstNode(options.signal);
      if (sessions.pausing.startsPaused) sessions.lifecycle.state = "passive";
      cluster.instance.keepOpen();
    }
    return cluster;
  } catch (error) {
    await cluster.close();
    throw error;
  }
}

/**
 * A client of one cluster. Calls may run concurrently, but each Node.js worker thread needs its own
 * client.
 *
 * Failed calls throw a `CoterieError`. Its `repeat` field says whether a retry is safe.
 */
export class Cluster implements AsyncDisposable {
  static { brand(this, "Cluster"); }
  readonly values: Values;
  readonly locks: Locks;
  readonly jobs: Jobs;
  readonly instance: Instance;
  readonly admin: Admin;
  readonly #adds: QueueAdds;
  readonly #chain: Chain;
  readonly #trusts: CacheTrusts;
  readonly #sessions: Sessions;
  readonly #transport: Transport;

  /** @internal */
  constructor(sessions: Sessions, chain: Chain, localCachesOnly: boolean) {
    const { transport } = sessions;
    this.#adds = new QueueAdds(sessions);
    this.#chain = chain;
    this.#trusts = new CacheTrusts(transport, localCachesOnly);
    this.#sessions = sessions;
    this.#transport = transport;
    this.values = new Values(sessions, chain);
    this.locks = new Locks(transport);
    this.instance = new Instance(sessions);
    this.jobs = new Jobs(sessions, this.instance);
    this.admin = new Admin(transport);
  }

  /**
   * Acquires a distributed lock, waiting if necessary, and resolves to a `Hold` that you use to
   * release it. The lock is not reentrant. Throws a `CoterieError` with the code `held` if the lock
   * is not acquired within `waitMs`, and with `passive` if this instance is passive.
   */
  async lock(name: string, options: LockOptions = {}): Promise<Hold> {
    checkName("a lock's name", name);
    rejectUnknown("lock", options, LOCK);
    const { shared, permits, label, delayMs } = options;
    const query = { shared, permits, label, delayMs };
    return new Acquisition(this.#sessions, name, options).run((remaining) =>
      acquire(this.#sessions, { method: "POST", path: "locks", name, query }, remaining));
  }

  /**
   * Acquires a lock if it is available within `waitMs` (default: 0). Resolves to its `Hold`, or to
   * `undefined` if someone else holds it.
   */
  async tryLock(name: string, options: LockOptions = {}): Promise<Hold | undefined> {
    rejectUnknown("tryLock", options, LOCK);
    return unless("held", this.lock(name, { ...options, waitMs: options.waitMs ?? 0 }));
  }

  /** Returns a handle for the named leader election, without contacting a node. */
  election(name: string): Election {
    checkName("an election's name", name);
    return new Election(this.#sessions, name);
  }

  // With the result as the type parameter `H`, a test double need not implement the typed overload.
  /* eslint-disable @typescript-eslint/no-unnecessary-type-parameters */

  /**
   * Returns a handle for a work queue of typed values, which are encoded with `codec` or as JSON.
   * JSON is parsed, but not validated against `T`.
   */
  queue<T, H extends TypedQueue<T> = TypedQueue<T>>(name: string, codec: Codec<T> | "json"): H;
  /** Returns a handle for the named work queue, without contacting a node. */
  queue(name: string): Queue;
  queue(name: string, codec?: unknown): Queue<never> {
    checkName("a queue's name", name);
    return new Queue(this.#sessions, this.#adds, this.#chain, name, codecOf("queue", codec));
  }

  /** Returns a handle for a journal of typed values, with a codec as for `queue`. */
  journal<T, H extends TypedJournal<T> = TypedJournal<T>>(name: string, codec: Codec<T> | "json"):
    H;
  /** Returns a handle for the named journal, without contacting a node. */
  journal(name: string): Journal;
  journal(name: string, codec?: unknown): Journal<never> {
    checkName("a journal's name", name);
    return new Journal(this.#sessions, name, codecOf("journal", codec));
  }

  /** Returns a handle for a channel of typed values, with a codec as for `queue`. */
  channel<T, H extends TypedChannel<T> = TypedChannel<T>>(name: string, codec: Codec<T> | "json"):
    H;
  /** Returns a handle for the named publish/subscribe channel, without contacting a node. */
  channel(name: string): Channel;
  channel(name: string, codec?: unknown): Channel<never> {
    checkName("a channel's name", name);
    return new Channel(this.#sessions, name, codecOf("channel", codec));
  }

  /* eslint-enable @typescript-eslint/no-unnecessary-type-parameters */

  /** Returns a handle for invalidating the named cache, without contacting a node. */
  cache(name: string): Cache {
    checkName("a cache's name", name);
    return new Cache(this.#transport, name);
  }

  /**
   * Creates an in-process cache that calls `loader` for missing values. Create it once and share
   * it: each call returns a separate cache.
   */
  async loadingCache<K, V>(
    name: string,
    loader: (key: K) => V | Promise<V>,
    options: LoadingCacheOptions<K, V> = {},
  ): Promise<LoadingCache<K, V>> {
    checkName("a cache's name", name);
    return LoadingCache.open(this.#sessions, this.#trusts, name, loader, options);
  }

  /** Clears this client's loading caches and cached references, if they are `flushable`. */
  flushAll(): void {
    for (const flush of this.#trusts.flushable) flush();
  }

  /** @internal Returns a cache of stored values, which does not keep the process alive. */
  nearCache(prefix: string, limits: NearCacheLimits): NearCache {
    return new NearCache(this.#trusts, this.values, prefix, limits);
  }

  /** Creates a loading cache for a single value, such as an application's settings. */
  async cachedReference<V>(
    name: string,
    loader: () => V | Promise<V>,
    options: CacheSettings = {},
  ): Promise<CachedReference<V>> {
    rejectUnknown("cachedReference", options, CACHE_SETTINGS);
    return new CachedReference(await this.loadingCache<string, V>(name, () => loader(), options));
  }

  /**
   * Returns a typed setting in the key `name`, without contacting a node. It is stored as JSON
   * unless you pass a codec. Create it once and share it: each object has its own watch.
   */
  config<T>(name: string, initial: T, codec: Codec<T> = jsonCodec()): Config<T> {
    checkName("a setting's name", name);
    return new Config(this.#transport, this.values, name, initial, codec);
  }

  /**
   * Returns the first node's data directory, or creates and returns a folder in it. Throws a
   * `CoterieError` with the code `unavailable` if this process cannot access the directory.
   */
  dataDirectory(folder?: DataFolder, options: CallOptions = {}): Promise<string> {
    return directoryOf(this.#transport, "data", folder, options);
  }

  /**
   * Returns the directory that all nodes share, or creates and returns a folder in it. Throws a
   * `CoterieError` with the code `no_shared_home` if the first node has none, and with
   * `unavailable` if it is not mounted.
   */
  sharedDirectory(folder?: SharedFolder, options: CallOptions = {}): Promise<string> {
    return directoryOf(this.#transport, "shared", folder, options);
  }

  /** Returns the statistics and settings of all queues. */
  async queues(options: CallOptions = {}): Promise<QueueDetails[]> {
    rejectUnknown("queues", options, CALL);
    const request = { path: "queues", returns: ["items"] };
    const { items } = await this.#transport.read<{ items: object[] }>(request, options);
    return items.map(decodeInfo);
  }

  /** Returns one item for each open session of an application, or of all applications. */
  async instances(application?: string, options: CallOptions = {}): Promise<InstanceInfo[]> {
    rejectUnknown("instances", options, CALL);
    const request = { path: "instances", query: { application } };
    return Array.fromAsync(this.#transport.list<InstanceInfo>(request, options));
  }

  /** Returns a feed that yields the whole list of `instances`, first and after each change. */
  watchInstances(application?: string, options: FeedOptions = {}): Feed<InstanceInfo[]> {
    rejectUnknown("watchInstances", options, FEED);
    return Feed.open(this.#transport, options, instanceSource(application));
  }

  /**
   * Returns the plugin set of the node that handles the call, which for a managed node is that of
   * this instance, and each distinct set in the cluster.
   */
  async plugins(options: CallOptions = {}): Promise<Plugins> {
    rejectUnknown("plugins", options, CALL);
    return this.#transport.read({ path: "plugins", returns: ["sets"] }, options);
  }

  /** Returns the status of the node that the client is currently using. */
  async status(options: CallOptions = {}): Promise<Status> {
    rejectUnknown("status", options, CALL);
    return this.#transport.status(options);
  }

  /** Returns the cluster's members, as seen by the node that handles the call. */
  async members(options: CallOptions = {}): Promise<Member[]> {
    rejectUnknown("members", options, CALL);
    const request = { method: "GET", path: "members", returns: ["items"] } as const;
    return (await this.#transport.json<{ items: Member[] }>(request, options)).items;
  }

  /**
   * Yields a snapshot of the members and then every change. The feed prefers a node with a quorum
   * but needs none, and yields a new snapshot whenever it reconnects.
   */
  watchMembers(options: FeedOptions = {}): Feed<MemberEvent> {
    rejectUnknown("watchMembers", options, FEED);
    return Feed.open(this.#transport, options, memberSource);
  }

  /**
   * Shuts the client down gracefully. Workers stop accepting work, and running handlers have
   * `drainMs` to finish before their signals abort. Locks and leaderships get the same time, which
   * their `ending` signal announces. Without `drainMs`, each worker's `graceMs` applies, and the
   * client does not wait for locks. If the application reports its health with `instance.ready()`,
   * the drain delay comes first.
   *
   * The client keeps its session, entries and locks until all handlers have returned, and a process
   * warning names those that ignore their signal. It then cancels feeds and pending calls, and
   * aborts the `lost` signal of each remaining lock, which it releases a second later. Finally, the
   * session ends, which deletes its ephemeral keys, and a client from `start` leaves its node.
   */
  async close(options?: { drainMs?: number | undefined }): Promise<void> {
    // As a listener of a signal, this receives the signal's name.
    if (typeof options !== "string") rejectUnknown("close", options ?? {}, ["drainMs"]);
    checkInteger("drainMs", options?.drainMs, 0);
    return this.#sessions.lifecycle.close(options?.drainMs);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
