// The successive sessions of one client: opening them on demand, the fallback, and closing them.
import { randomBytes } from "node:crypto";

import { leaseTime } from "../common/clock.js";
import {
  CoterieError, hasCode, isCommitted, unavailable, unless, Unsupported, withCallerStack,
} from "../common/errors.js";
import {
  hasTimeToRetry, now, pause, Scope, Silence, within, type CallLimits, type Priority, type Signal,
} from "../common/waiting.js";
import { toJson, type JsonRequest, type Request } from "../common/wire.js";
import type { Answer } from "../transport/reply.js";
import type { Transport } from "../transport/transport.js";
import type { Identity } from "./identity.js";
import { Lifecycle } from "./lifecycle.js";
import { Pausing } from "./pausing.js";
import { Preview } from "./preview.js";
import { GRACE_MS, Session, type Grant } from "./session.js";
import { Startup } from "./startup.js";

/** A client with `lazyConnect` waits this long for its first session. */
const START_MS = 10_000;
const OPEN: Request =
  { method: "POST", path: "sessions", hasOwnConnection: true, returns: ["handle", "validMs"] };

/** One opening of a session, shared by all callers. It is cancelled when the last one leaves. */
interface Opening {
  scope: Scope;
  callers: number;
  /** The number of callers that cannot continue without a session. */
  dependents: number;
  result: Promise<Session | undefined>;
}

interface UseOptions extends CallLimits {
  /** Called before the call waits for a temporary limit, such as a full queue, to pass. */
  onLimit?: (error: unknown) => void;
}

/**
 * Returns the request for a keyed write whose earlier attempt, sent after log index `resentAfter`,
 * has an unknown outcome. The cluster refuses it unless it would still know that attempt's keys.
 */
export function resent(request: Request, resentAfter: number | undefined): Request {
  if (resentAfter === undefined) return request;
  // A queue forgets automatic keys early, but must keep these for late copies of the first attempt.
  const hasAutomaticKey = request.hasAutomaticKey && !request.path.startsWith("queue");
  return { ...request, query: { ...request.query, resentAfter }, hasAutomaticKey };
}

/** The sessions of all clients in this process that have not been closed. */
const unclosed = new Set<Session>();

function countPendingOperations(): number {
  return process.getActiveResourcesInfo().filter((kind) => kind !== "Immediate").length;
}

/**
 * Runs before the application's `beforeExit` listeners. If one of them starts an operation, the
 * application is still shutting down and keeps its sessions. The event is then emitted again.
 */
function closeBeforeExit(): void {
  const pending = countPendingOperations();
  setImmediate(() => {
    if (countPendingOperations() > pending) return;
    for (const session of unclosed) if (!session.isWriting) void session.close();
  });
}

export class Sessions {
  readonly transport: Transport;
  readonly identity: Identity;
  readonly pausing: Pausing;
  readonly preview: Preview;
  readonly lifecycle: Lifecycle;
  readonly startup = new Startup(this);
  /** Aborts when the first session has opened. */
  readonly opened = new Scope();
  #current: Session | undefined;
  #opening: Opening | undefined;
  #lastFailure: unknown;
  #startEnd: number | undefined;

  constructor(transport: Transport, identity: Identity) {
    this.transport = transport;
    this.identity = identity;
    this.pausing = new Pausing(transport, identity);
    this.preview = new Preview(this);
    this.lifecycle = new Lifecycle(transport, this.preview);
    transport.onClose = () => this.#close();
    // Only a named instance can be passive before its first session.
    if (!identity.usesSessions || !identity.fields.named) this.lifecycle.markKnown();
  }

  /** The valid session, if one is open. */
  get current(): Session | undefined {
    return this.#current?.isValid() ? this.#current : undefined;
  }

  /** Whether sessions are turned off or known to be unsupported. */
  get fallsBack(): boolean {
    return !this.identity.usesSessions || this.transport.fallbacks.get("sessions") !== undefined;
  }

  /** Whether a client with `lazyConnect` still expects its first session. */
  get isStarting(): boolean {
    return this.transport.isLazy && !this.#current && !this.fallsBack;
  }

  /** Returns the rest of the start time, which begins when a session is first needed. */
  startTimeLeftMs(): number {
    return Math.max((this.#startEnd ??= now() + START_MS) - now(), 0);
  }

  /** Returns a valid session, or `undefined` if sessions are turned off or unsupported. */
  async get(options: CallLimits & Priority): Promise<Session | undefined> {
    const timeoutMs = this.transport.timeoutOf(options);
    options.signal?.throwIfAborted();
    this.transport.closed.throwIfAborted();
    const { current } = this;
    return current || this.fallsBack ? current : this.#awaitOpening(timeoutMs, options);
  }

  /**
   * Calls `action` with a valid session, or without one if sessions are turned off, and with the
   * remaining time. Calls it again if it had no effect because the session ended or the cluster was
   * at a temporary limit. A gossip-only node counts as unavailable.
   */
  async use<T>(
    options: UseOptions,
    action: (session: Session | undefined, remaining: CallLimits) => Promise<T>,
  ): Promise<T> {
    const timeoutMs = this.transport.timeoutOf(options);
    const deadline = now() + timeoutMs;
    const own = options.signal && new Scope(options.signal, this.transport.closed);
    const scope = own ?? this.transport.closed;
    const left = (signal: Signal | undefined): CallLimits & { timeoutMs: number } =>
      ({ signal, timeoutMs: Math.max(deadline - now(), 1) });
    try {
      for (;;) {
        scope.throwIfAborted();
        let session = this.current;
        while (!session && this.identity.usesSessions) {
          session = await this.#awaitOpening(left(scope).timeoutMs, { signal: options.signal }, 1);
        }
        try {
          return await action(session, left(session ? scope : options.signal));
        } catch (error) {
          options.signal?.throwIfAborted();
          const limitMs = isCommitted(error) ? error.retryAfterMs : undefined;
          const pauseMs = hasCode(error, "session_ended") ? 20 : limitMs;
          if (pauseMs === undefined || !hasTimeToRetry(deadline - pauseMs, timeoutMs)) {
            throw withCallerStack(error);
          }
          if (limitMs !== undefined) options.onLimit?.(error);
          await pause(pauseMs, scope);
        }
      }
    } finally {
      own?.leave();
    }
  }

  /** Like `use`, but throws at once if `get` finds no session. The error names `feature`. */
  async require<T>(
    feature: string,
    options: CallLimits,
    action: (session: Session, remaining: CallLimits) => Promise<T>,
  ): Promise<T> {
    const deadline = now() + this.transport.timeoutOf(options);
    if (!this.current && !await this.get(options) && this.identity.usesSessions) {
      throw new Unsupported(`${feature} requires sessions, which a gossip-only node lacks`);
    }
    const timeoutMs = Math.max(deadline - now(), 1);
    return this.use({ signal: options.signal, timeoutMs }, (session, remaining) => {
      if (session) return action(session, remaining);
      throw new CoterieError("bad_argument", `${feature} requires sessions, which are turned off`);
    });
  }

  /** Executes a write exactly once, or at most once if sessions are turned off. */
  write(request: Request, options: UseOptions, resentAfter?: number): Promise<Answer> {
    const hasKey = request.headers?.["Idempotency-Key"] !== undefined;
    if (hasKey) return this.#writeKeyed(request, options, resentAfter);
    return this.use(options, (session, remaining) =>
      session ? session.write(request, remaining) : this.transport.send(request, remaining));
  }

  async json<T>(request: JsonRequest, options: CallLimits): Promise<T> {
    return (await this.write(request, options)).json as T;
  }

  /** Returns the requests that close the sessions, for use after the event loop has ended. */
  closeRequests(): Request[] {
    return this.#unclosed().map((session) => session.closeRequest());
  }

  /** A write that has an idempotency key can continue in the next session. */
  async #writeKeyed(request: Request, options: UseOptions, resentAfter?: number): Promise<Answer> {
    const deadline = now() + this.transport.timeoutOf(options);
    let doubt: unknown;
    try {
      return await this.use(options, async (session, remaining) => {
        if (!session) return this.transport.send(request, remaining);
        const { seenIndex } = session;
        try {
          return await session.write(resent(request, resentAfter), remaining);
        } catch (error) {
          const { signal } = remaining;
          if (!await session.allowsResend(error, deadline, signal)) throw error;
          doubt ??= error;
          resentAfter ??= seenIndex;
          throw session.ended.reason;
        }
      });
    } catch (error) {
      options.signal?.throwIfAborted();
      // A later error says nothing about the attempt in the earlier session.
      throw hasCode(error, "internal_error") ? error : doubt ?? error;
    }
  }

  async #awaitOpening(
    timeoutMs: number,
    options: CallLimits & Priority,
    dependents: 0 | 1 = 0,
  ): Promise<Session | undefined> {
    if (!this.#opening) {
      this.#startEnd ??= now() + START_MS;
      const scope = new Scope(this.transport.closed);
      const result = this.transport.detach(() => this.#open(scope.signal));
      this.#opening = { scope, callers: 0, dependents: 0, result };
    }
    const opening = this.#opening;
    ++opening.callers;
    opening.dependents += dependents;
    try {
      return await within(opening.result, timeoutMs, options.signal, options);
    } catch (error) {
      if (!(error instanceof Silence)) throw error;
      const cause = this.#lastFailure;
      if (cause instanceof CoterieError && cause.repeat === "safe") throw cause;
      throw unavailable(`cannot open a session: ${error.message}`, cause);
    } finally {
      opening.dependents -= dependents;
      if (--opening.callers === 0) {
        if (this.#opening === opening) this.#opening = undefined;
        opening.scope.abort();
        opening.scope.leave();
      }
    }
  }

  async #open(signal: AbortSignal): Promise<Session | undefined> {
    const session = await unless("not_found", this.#request(signal));
    if (!session) {
      // A caller that has just joined may need a new opening.
      if (!signal.aborted) this.#opening = undefined;
      return undefined;
    }
    if (unclosed.size === 0) process.prependListener("beforeExit", closeBeforeExit);
    unclosed.add(session);
    void session.closed.then(() => {
      unclosed.delete(session);
      if (unclosed.size === 0) process.off("beforeExit", closeBeforeExit);
    });
    try {
      await this.pausing.attach(session, signal);
      signal.throwIfAborted();
    } catch (error) {
      if (!signal.aborted && !session.isValid()) return this.#open(signal);
      void session.close();
      throw error;
    }
    this.#current = session;
    this.preview.onSession();
    this.lifecycle.attach(session);
    this.transport.fallbacks.end("sessions");
    this.opened.abort();
    return session;
  }

  #request(signal: AbortSignal): Promise<Session> {
    const { transport, identity: { fields } } = this;
    let [key, firstSentAt] = ["", -Infinity];
    this.#lastFailure = undefined;
    const course = { kind: "free", signal, timeoutMs: Infinity, background: true } as const;
    return transport.persist({ ...course, opensSession: true }, async (turn) => {
      // Validity counts from a key's first attempt, so an old key would leave no time to renew.
      if (leaseTime() - firstSentAt > fields.ttlMs / 3) {
        [key, firstSentAt] = [randomBytes(16).toString("hex"), leaseTime()];
      }
      const body = toJson({ key, ...fields, paused: this.pausing.startsPaused });
      try {
        const grant = (await turn.endpoint.call({ ...OPEN, body }, turn)).json as Grant;
        if (!(grant.handle && grant.validMs > 0 && grant.ttlMs > 0 && grant.window > 0)) {
          throw new CoterieError("bad_answer", "the response does not describe a session");
        }
        transport.addresses.confirm(turn.endpoint);
        return new Session(transport, grant, firstSentAt, fields.process);
      } catch (error) {
        this.#lastFailure = hasCode(error, "not_found") ? this.#onGossipOnly(error) : error;
        throw this.#lastFailure;
      }
    });
  }

  /** Returns the node's refusal, or a temporary error if the opening has to continue. */
  #onGossipOnly(refusal: CoterieError): CoterieError {
    const { callers = 0, dependents = 0 } = this.#opening ?? {};
    // After a session, a fallback would lose the instance's passive state.
    if (!this.#current && callers > dependents) {
      this.transport.fallbacks.begin("sessions", async () =>
        await this.#awaitOpening(Infinity, { background: true }) !== undefined);
      this.lifecycle.markKnown();
    }
    return this.#current || dependents > 0 ? unavailable(refusal.message, refusal) : refusal;
  }

  #unclosed(): Session[] {
    return [...unclosed].filter((session) => session.transport === this.transport);
  }

  async #close(): Promise<void> {
    await this.startup.discard();
    await Promise.all(this.#unclosed().map(async (session) => {
      // Pending releases go first, because closing would apply their lock delays.
      await session.awaitWrites(GRACE_MS);
      await session.close();
    }));
  }
}
