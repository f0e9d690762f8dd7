// The client's own instance: its names, its registration and its lifecycle.
import { CoterieError, ignore, indeterminate, messageOf } from "../common/errors.js";
import { checkName } from "../common/names.js";
import { CALL, checkInteger, rejectUnknown } from "../common/options.js";
import type { CallOptions, InstanceState } from "../common/types.js";
import { pause, Scope } from "../common/waiting.js";
import { Feed } from "../transport/feed.js";
import { isFinal } from "../transport/transport.js";
import { DRAIN_MS } from "../session/lifecycle.js";
import { patchSession } from "../session/pausing.js";
import type { Session } from "../session/session.js";
import type { Sessions } from "../session/sessions.js";
import { runBound } from "./bound-work.js";
import { activeNames, instanceSource, ownerAmong } from "./instance-list.js";
import { Mirror } from "./mirror.js";
import type { WorkContext } from "./worker.js";

export interface PassivateOptions extends CallOptions {
  /**
   * How long running handlers may continue, and locks and leaderships stay held, before the client
   * stops or gives them up. Defaults to 30 s.
   */
  drainMs?: number | undefined;
}

export interface RunOptions extends CallOptions {
  /**
   * How long `close()` without `drainMs` waits for the function before it aborts its signal.
   * Defaults to 10 s.
   */
  graceMs?: number | undefined;
}

/**
 * The instance of your application that this client represents. `register`, `ownerOf`, `activate`
 * and `passivate` throw a `CoterieError` with the code `bad_argument` if sessions are turned off,
 * and with `unavailable` at a gossip-only node.
 */
export class Instance {
  readonly application: string;
  readonly name: string;
  readonly #sessions: Sessions;
  readonly #owners: Mirror<Set<string>>;
  #keepsOpen = false;
  #reportsHealth = false;

  /** @internal */
  constructor(sessions: Sessions) {
    this.application = sessions.identity.fields.application;
    this.name = sessions.identity.fields.instance;
    this.#sessions = sessions;
    const { transport } = sessions;
    this.#owners = new Mirror(transport, "the list of instances", (options) =>
      activeNames(Feed.open(transport, options, instanceSource(this.application)), this.name));
  }

  /**
   * Whether the instance accepts locks, job runs and queue entries. The client learns this from its
   * session, so call `register` first to find out whether the instance starts passive.
   */
  get active(): boolean {
    return this.#sessions.lifecycle.state === "active";
  }

  /**
   * Returns whether a load balancer should send requests to this instance: it is active, and has
   * just reached a quorum. The result is false from the start of a passivation or `close()`.
   * Without sessions, it follows the status of the client's node.
   *
   * The answer is known once `start` or `connect` has resolved or, with `lazyConnect`, the first
   * read or write. Until then, it is false.
   *
   * It never blocks or throws. The first call registers the instance in the background.
   */
  ready(): boolean {
    if (!this.acceptingRequests() || this.#sessions.lifecycle.isLeaving) return false;
    const { current, preview } = this.#sessions;
    if (!current) return preview.isReady;
    return (current.hasQuorum || preview.isReady) && current.state.active;
  }

  /**
   * Returns whether the application should serve a request. Unlike `ready`, it needs no quorum, and
   * stays true for `drainDelayMs` after a passivation or `close()` has begun.
   *
   * It never blocks or throws. The first call registers the instance in the background.
   */
  acceptingRequests(): boolean {
    const { lifecycle, identity, preview, transport } = this.#sessions;
    if (transport.closing.aborted) return false;
    if (!this.#reportsHealth) {
      this.#reportsHealth = true;
      lifecycle.drainDelayMs = identity.drainDelayMs;
      this.keepOpen();
      preview.onHealthCheck();
    }
    return lifecycle.isAccepting;
  }

  /**
   * Maps a key to the name of an active instance of this application, or to null if there is none.
   * Instances that see the same list agree, and only the keys of an instance that leaves move.
   *
   * The first call registers the instance and waits for the list. Later calls answer from memory,
   * also during an outage. Two instances can briefly disagree, so use a lock for mutual exclusion.
   */
  async ownerOf(key: string, options: CallOptions = {}): Promise<string | null> {
    checkName("a key", key);
    rejectUnknown("instance.ownerOf", options, CALL);
    const names = this.#owners.current ??
      await this.#sessions.require("instance.ownerOf", options, (_, left) => {
        this.keepOpen();
        return this.#owners.load(left);
      });
    return ownerAmong(names, key);
  }

  /**
   * Calls `work` and returns its result, if the instance is active. Otherwise, it throws a
   * `CoterieError` with the code `passive` or `closed`. A passivation and `close()` wait for the
   * function, and abort its signal if it takes too long, so do not await them inside it.
   *
   * It registers the instance. `signal` and `timeoutMs` apply only while a named instance waits
   * for its first session, which reports its state.
   */
  async run<T>(
    work: (context: WorkContext) => T | Promise<T>,
    options: RunOptions = {},
  ): Promise<T> {
    rejectUnknown("instance.run", options, [...CALL, "graceMs"]);
    const { lifecycle, transport } = this.#sessions;
    options.signal?.throwIfAborted();
    this.keepOpen();
    if (!lifecycle.isKnown) {
      const waiting = new Scope(options.signal);
      const { signal } = waiting;
      await Promise.race([
        this.#sessions.get({ signal, timeoutMs: options.timeoutMs }),
        lifecycle.changed.until(() => lifecycle.isKnown, Infinity, signal),
      ]).finally(() => {
        waiting.abort();
        waiting.leave();
      });
    }
    transport.closing.throwIfAborted();
    if (lifecycle.isActive) return runBound(transport, work, options.graceMs);
    const message = `cannot run the function: this instance is ${lifecycle.state}`;
    throw new CoterieError("passive", message, { repeat: "safe" });
  }

  /**
   * Opens a session and keeps one open until the client closes, so that `Cluster.instances` lists
   * this instance. The registration does not keep the process alive. With `lazyConnect`, the call
   * also resolves without a quorum.
   */
  async register(options: CallOptions = {}): Promise<void> {
    rejectUnknown("instance.register", options, CALL);
    if (!(this.#sessions.isStarting && await this.#sessions.startup.isAlone(options))) {
      await this.#sessions.require("registering an instance", options, () => Promise.resolve());
    }
    this.keepOpen();
  }

  /**
   * Activates all clients with this instance name, and resolves when this client has cleared its
   * loading caches. The client stays passive for as long as its nodes are passive.
   */
  async activate(options: CallOptions = {}): Promise<void> {
    rejectUnknown("instance.activate", options, CALL);
    const { lifecycle, transport } = this.#sessions;
    // This call must not overtake an earlier passivation that is still in its drain delay.
    const hasNoDelay = (): boolean => !(lifecycle.isLeaving && lifecycle.isAccepting);
    if (!hasNoDelay()) {
      await lifecycle.changed.until(hasNoDelay, transport.timeoutOf(options), options.signal);
    }
    await this.#change(false, options);
  }

  /**
   * Passivates all clients with this instance name, and resolves when this client has drained its
   * queue and job handlers and given up its locks. `timeoutMs` limits neither the drain delay nor
   * the drain. The call waits only two seconds for a handler that ignores its signal. That handler
   * keeps its queue entry or job run until it returns, and a process warning names it.
   */
  async passivate(options: PassivateOptions = {}): Promise<void> {
    rejectUnknown("instance.passivate", options, [...CALL, "drainMs"]);
    checkInteger("drainMs", options.drainMs, 0);
    const { lifecycle } = this.#sessions;
    lifecycle.drainMs = options.drainMs ?? DRAIN_MS;
    try {
      // The delay comes first, so that the requests which arrive during it can still take locks.
      await lifecycle.leave(() => this.#change(true, options), options.signal);
    } finally {
      lifecycle.drainMs = DRAIN_MS;
    }
  }

  /**
   * Calls `listener` with each new state, and registers the instance in the background. If the
   * listener returns a promise, the transition waits up to 5 seconds for it. Returns a function
   * that removes the listener.
   */
  onState(listener: (state: InstanceState) => unknown): () => void {
    const unsubscribe = this.#sessions.lifecycle.listen(listener);
    this.keepOpen();
    return unsubscribe;
  }

  /** @internal Opens a session in the background whenever the client has none, and polls it. */
  keepOpen(): void {
    if (this.#keepsOpen || !this.#sessions.identity.usesSessions) return;
    this.#keepsOpen = true;
    const { detach } = this.#sessions.transport;
    void detach(() => this.#reopen()).catch(ignore).finally(() => (this.#keepsOpen = false));
    if (this.#sessions.isStarting) detach(() => this.#sessions.startup.startAlone()).catch(ignore);
  }

  async #reopen(): Promise<void> {
    const { closing: signal } = this.#sessions.transport;
    for (;;) {
      try {
        const session = await this.#sessions.get({ signal, timeoutMs: Infinity, background: true });
        if (session) await this.#follow(session);
        else await this.#awaitSessions();
      } catch (error) {
        if (isFinal(error)) {
          const warning = `cannot register the instance: ${messageOf(error)}`;
          this.#sessions.transport.errors.reportFinal(error, warning, "Coterie");
          return;
        }
      }
      await pause(1_000, signal, { background: true });
    }
  }

  async #follow(session: Session): Promise<void> {
    session.changed.subscribe(() => {
      // A new session at a passive node is active until the client has paused it.
      const isConfirmed = session.nodeActive || !session.state.active;
      if (session.wasPolled && isConfirmed) this.#sessions.preview.end();
    });
    await session.closed.finally(session.watch({ keepsProcessAlive: false }));
  }

  /** Waits until a session has opened, or the client closes. */
  async #awaitSessions(): Promise<void> {
    void this.#sessions.preview.start();
    const scope = new Scope(this.#sessions.transport.closing, this.#sessions.opened);
    await pause(Infinity, scope, { background: true }).catch(ignore);
    scope.leave();
  }

  async #change(passive: boolean, options: CallOptions): Promise<void> {
    const { lifecycle, pausing } = this.#sessions;
    await this.#sessions.require("changing an instance's state", options, async (session, left) => {
      const { index } = await session.write(patchSession({ passive }), left);
      pausing.isPassive = passive;
      this.keepOpen();
      const unwatch = session.watch();
      const isSeen = (): boolean => session.state.index >= index || session.ended.aborted;
      if (!(await session.changed.until(isSeen, left.timeoutMs, left.signal).finally(unwatch))) {
        const message = "the instance's state was changed, but no node has confirmed it in time";
        throw indeterminate(message);
      }
      session.ended.throwIfAborted();
    });
    await lifecycle.changed.until(() => !lifecycle.isChanging, Infinity, options.signal);
  }
}
