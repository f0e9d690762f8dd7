// Receives the invalidations of a client's caches, and knows until when each may be used.
import { CoterieError, hasCode, ignore, messageOf, unless } from "../common/errors.js";
import { observe, onAbort, pause, Scope, type Priority, type Signal } from "../common/waiting.js";
import { FailureStreak } from "../transport/background-errors.js";
import type { Subject } from "../transport/fallbacks.js";
import { isFinal, type Transport } from "../transport/transport.js";
import { CacheLease, type Evict, type PollFields } from "./cache-lease.js";
import { CachePoller, RETRY_MS } from "./cache-poller.js";
import { Cache } from "./caches.js";

const MAX_STALENESS_MS = 2_000;
/** How long a cache stays out of the poll after a node has refused it for a limit. */
const LIMIT_PAUSE_MS = 1_000;

/** One cache's subscription to its invalidations. */
export interface Trust {
  /** Resolves after the first attempt to obtain a lease. Rejects on a permanent error. */
  readonly ready: Promise<void>;
  /** Resolves when the cache no longer receives invalidations. */
  readonly done: Promise<void>;
  /** Whether the cache may serve and store values. */
  isValid(): boolean;
  close(): Promise<void>;
}

interface Terms extends Priority, PollFields {
  maxStalenessMs?: number;
}

/** Returns the trust of a cache that no invalidation concerns. It is valid until it is closed. */
function localTrust(transport: Transport, evict: Evict): Trust {
  transport.closed.throwIfAborted();
  const closed = new Scope(transport.closed);
  const done = new Promise<void>((resolve) => onAbort(closed, () => {
    closed.leave();
    evict();
    resolve();
  }));
  const close = (): Promise<void> => {
    closed.abort();
    return done;
  };
  return { ready: Promise.resolve(), done, isValid: () => !closed.aborted, close };
}

/** The lease that the caches with the same name and options share. */
class SharedTrust {
  readonly ready: Promise<void>;
  readonly done: Promise<void>;
  readonly scope: Scope;
  readonly caches = new Set<Evict>();
  readonly #transport: Transport;
  readonly #pollerFor: (name: string) => CachePoller;
  readonly #priority: Priority;
  readonly #lease: CacheLease;
  readonly #withoutLeases: Subject = { kind: "leases" };
  readonly #streak: FailureStreak;
  /** Whether the invalidation stream, which replaces leases at a gossip-only node, is reliable. */
  #isVerified = false;
  /** The poller that has served this cache last. */
  #poller: CachePoller | undefined;
  readonly #responded = Promise.withResolvers<void>();

  constructor(
    transport: Transport,
    pollerFor: (name: string) => CachePoller,
    name: string,
    { maxStalenessMs, background, ...fields }: Terms & { maxStalenessMs: number },
  ) {
    this.scope = new Scope(transport.closed);
    this.#transport = transport;
    this.#pollerFor = pollerFor;
    this.#priority = { background };
    this.#lease = new CacheLease(name, maxStalenessMs, this.#evict, fields);
    this.#streak = new FailureStreak(transport.errors);
    const close = (): Promise<void> => this.done;
    transport.holds.add(close);
    // The shared poll runs in the background, so this timer keeps the process alive.
    const timer = background ? undefined : setInterval(ignore, 3_600_000);
    const running = this.#run();
    this.ready = Promise.race([this.#responded.promise, running]);
    // Nobody waits for a background cache to be ready, so its first error is reported too.
    (background ? running : this.ready.then(() => running, ignore)).catch((error: unknown) => {
      if (error === this.scope.reason) return;
      const warning = `cache ${name} is disabled: ${messageOf(error)}`;
      transport.errors.reportFinal(error, warning, "CoterieCache");
    });
    this.ready.catch(ignore);
    this.done = running.catch(() => this.#release()).finally(() => {
      clearInterval(timer);
      transport.holds.delete(close);
    });
  }

  get isValid(): boolean {
    return this.#isVerified || this.#lease.isValid;
  }

  /** Receives invalidations with leases, or else from a stream until a node grants leases. */
  async #receive(): Promise<void> {
    const poller = this.#poller = this.#pollerFor(this.#lease.name);
    await unless("not_found", poller.serve(this.#lease, this.scope, this.#responded.resolve));
    const { fallbacks } = this.#transport;
    await this.#followStream(fallbacks.begin(this.#withoutLeases, () => poller.probe(this.#lease)));
  }

  async #followStream(until: Signal): Promise<void> {
    const scope = new Scope(this.scope, until);
    const { signal } = scope;
    this.#lease.drop();
    try {
      // A stream would keep the process alive, so a background cache stays unused instead.
      if (this.#priority.background) await pause(Infinity, signal, this.#priority);
      for await (const event of new Cache(this.#transport, this.#lease.name).follow({ signal })) {
        if (event.type !== "verified") {
          this.#evict(event.type === "reset" ? {} : event);
          continue;
        }
        if (event.is !== this.#isVerified) this.#evict();
        this.#isVerified = event.is;
        this.#responded.resolve();
      }
    } catch (error) {
      if (!until.aborted) throw error;
    } finally {
      this.#isVerified = false;
      scope.leave();
    }
    this.scope.throwIfAborted();
  }

  readonly #evict: Evict = (what) => {
    for (const evict of this.caches) evict(what);
  };

  async #run(): Promise<never> {
    for (;;) {
      try {
        await this.#receive();
      } catch (error) {
        this.scope.throwIfAborted();
        if (isFinal(error)) throw error;
        this.#streak.add(error as CoterieError);
        this.#responded.resolve();
        const pauseMs = hasCode(error, "limit") ? LIMIT_PAUSE_MS : RETRY_MS;
        await pause(pauseMs, this.scope, this.#priority);
      }
    }
  }

  async #release(): Promise<void> {
    const poll = this.#lease.drop();
    this.scope.abort();
    this.scope.leave();
    this.#transport.fallbacks.end(this.#withoutLeases);
    this.#evict();
    if (poll.leases.length > 0) await this.#poller?.release(this.#lease.name, poll);
  }
}

export class CacheTrusts {
  /** Whether all loading caches are local. */
  readonly isLocalOnly: boolean;
  /** Clears each open loading cache that `flushAll` includes. */
  readonly flushable = new Set<() => void>();
  readonly #transport: Transport;
  readonly #shared = new Map<string, SharedTrust>();
  readonly #pollers: CachePoller[] = [];

  constructor(transport: Transport, isLocalOnly: boolean) {
    this.isLocalOnly = isLocalOnly;
    this.#transport = transport;
  }

  /** Subscribes an empty cache. Throws `bad_name` for a name that could fail a whole poll. */
  open(name: string, evict: Evict, terms: Terms | "local"): Trust {
    if (!/^[^\p{Cc}\p{Cs}]+$/u.test(name) || Buffer.byteLength(name) > 255) {
      throw new CoterieError("bad_name", "a cache name must be 1 to 255 bytes of printable UTF-8");
    }
    if (terms === "local") return localTrust(this.#transport, evict);
    const shared = this.#sharedFor(name, terms);
    shared.caches.add(evict);
    const { promise: closed, resolve: onClosed } = Promise.withResolvers<void>();
    const observing = observe(shared.done, { onValue: onClosed, onError: onClosed });
    return {
      ready: shared.ready,
      done: closed,
      isValid: () => shared.caches.has(evict) && shared.isValid,
      close() {
        shared.caches.delete(evict);
        evict();
        if (shared.caches.size === 0) shared.scope.abort();
        else {
          observing.remove();
          onClosed();
        }
        return closed;
      },
    };
  }

  #sharedFor(name: string, given: Terms): SharedTrust {
    const maxStalenessMs = Math.min(given.maxStalenessMs ?? Infinity, MAX_STALENESS_MS);
    const terms = { ...given, maxStalenessMs };
    const key = JSON.stringify([name, terms]);
    const existing = this.#shared.get(key);
    if (existing && !existing.scope.aborted) return existing;
    const shared = this.#transport.detach(() =>
      new SharedTrust(this.#transport, this.#pollerFor, name, terms));
    this.#shared.set(key, shared);
    void shared.done.then(() => this.#shared.get(key) === shared && this.#shared.delete(key));
    return shared;
  }

  readonly #pollerFor = (name: string): CachePoller => {
    let poller = this.#pollers.find((one) => one.accepts(name));
    if (!poller) this.#pollers.push((poller = new CachePoller(this.#transport)));
    return poller;
  };
}
