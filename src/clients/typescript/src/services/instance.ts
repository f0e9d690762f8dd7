// The client's own instance: its names, its registration and its lifecycle.
import { CoterieError, ignore, messageOf } from "../common/errors.js";
import { CALL, checkInteger, rejectUnknown } from "../common/options.js";
import type { CallOptions, InstanceState } from "../common/types.js";
import { pause, Scope } from "../common/waiting.js";
import { isFinal } from "../transport/transport.js";
import { DRAIN_MS } from "../session/lifecycle.js";
import { patchSession } from "../session/pausing.js";
import type { Sessions } from "../session/sessions.js";

/** One open session of an application's instance. Processes that share a name have one each. */
export interface InstanceInfo {
  session: number;
  application: string;
  instance: string;
  /** The instance's `advertise` option. */
  address: string;
  tags: Record<string, string>;
  state: "active" | "passive" | "revoked";
  /** The node through which the session was opened. */
  node: string;
  ttlMs: number;
  opened: string;
  locks: string[];
  queues: string[];
  runners: string[];
  /** The number of queue entries that the session is processing. */
  entries: number;
  /** The number of job runs that the session is executing. */
  runs: number;
}

export interface PassivateOptions extends CallOptions {
  /**
   * How long running handlers may continue, and locks and leaderships stay held, before the client
   * stops or gives them up. Defaults to 30 s.
   */
  drainMs?: number | undefined;
}

/**
 * The instance of your application that this client represents. `register`, `activate` and
 * `passivate` throw a `CoterieError` with the code `bad_argument` if sessions are turned off, and
 * with `not_found` if the cluster does not support them.
 */
export class Instance {
  readonly application: string;
  readonly name: string;
  readonly #sessions: Sessions;
  #keepsOpen = false;

  /** @internal */
  constructor(sessions: Sessions) {
    this.application = sessions.identity.fields.application;
    this.name = sessions.identity.fields.instance;
    this.#sessions = sessions;
  }

  /**
   * Whether the instance accepts locks, job runs and queue entries. The client learns this from its
   * session, so call `register` first to find out whether the instance starts passive.
   */
  get active(): boolean {
    return this.#sessions.lifecycle.state === "active";
  }

  /**
   * Opens a session and keeps one open until the client closes, so that `Cluster.instances` lists
   * this instance. The registration does not keep the process alive.
   */
  async register(options: CallOptions = {}): Promise<void> {
    rejectUnknown("instance.register", options, CALL);
    await this.#sessions.require("registering an instance", options, () => Promise.resolve());
    this.keepOpen();
  }

  /**
   * Activates all clients with this instance name, and resolves when this client has cleared its
   * loading caches. The client stays passive for as long as its nodes are passive.
   */
  async activate(options: CallOptions = {}): Promise<void> {
    rejectUnknown("instance.activate", options, CALL);
    await this.#change(false, options);
  }

  /**
   * Passivates all clients with this instance name, and resolves when this client has drained its
   * queue and job handlers and given up its locks. `timeoutMs` does not limit the drain.
   */
  async passivate(options: PassivateOptions = {}): Promise<void> {
    rejectUnknown("instance.passivate", options, [...CALL, "drainMs"]);
    checkInteger("drainMs", options.drainMs, 0);
    const { lifecycle } = this.#sessions;
    lifecycle.drainMs = options.drainMs ?? DRAIN_MS;
    try {
      await this.#change(true, options);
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
  }

  async #reopen(): Promise<void> {
    const { closing: signal } = this.#sessions.transport;
    for (;;) {
      try {
        const session = await this.#sessions.get({ signal, timeoutMs: Infinity, background: true });
        if (session) await session.closed.finally(session.watch({ keepsProcessAlive: false }));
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

  /** Waits until the cluster supports sessions, or the client closes. */
  async #awaitSessions(): Promise<void> {
    const scope = new Scope(this.#sessions.transport.closing, this.#sessions.fallback);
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
        throw new CoterieError("indeterminate", message, { repeat: "same_key" });
      }
      session.ended.throwIfAborted();
    });
    await lifecycle.changed.until(() => !lifecycle.isChanging, Infinity, options.signal);
  }
}
