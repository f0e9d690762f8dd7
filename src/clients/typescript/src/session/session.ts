// One client session: its validity, renewals, polls and numbered writes. It knows no service.
// See docs/reference/session-protocol.md.
import { leaseTime } from "../common/clock.js";
import {
  CoterieError, hasCode, ignore, indeterminate, isCommitted, messageOf, unless,
} from "../common/errors.js";
import {
  Condition, later, now, pause, Scope, within, type CallLimits, type Signal,
} from "../common/waiting.js";
import { requiringQuorum, toJson, type JsonRequest, type Request } from "../common/wire.js";
import { FailureStreak } from "../transport/background-errors.js";
import { isProxyLimit } from "../transport/call.js";
import type { Endpoint } from "../transport/endpoint.js";
import type { Answer } from "../transport/reply.js";
import { isFinal, type Course, type Transport } from "../transport/transport.js";
import { Sequence, type Slot } from "./sequence.js";

/** How long the application has to stop before the client frees what it has lost. */
export const GRACE_MS = 1_000;
/** Limits how long an unreachable cluster delays closing. The session then expires instead. */
const CLOSE_MS = 5_000;
/** The close of a lapsed session is retried this often in the background. */
const CLOSE_INTERVAL_MS = 1_000;
/** How long a poll waits while a worker is closing. Zero would spin on a node that lags. */
const DRAIN_WAIT_MS = 5;
/** Renewals and polls depend on the TTL, and not on the client's time limit for calls. */
const HEARTBEAT = { background: true, singleAttempt: true, timeoutMs: Infinity };
/** These errors end a session. */
const REFUSALS = ["session_ended", "no_token"] as const;

interface CallOptions extends Omit<Course, "kind"> {
  /** The caller decides whether a refusal ends the session. */
  keepsSession?: boolean;
}

export interface Grant {
  /** The log index at which the session was opened. */
  id: number;
  handle: string;
  ttlMs: number;
  validMs: number;
  window: number;
  active: boolean;
  nodeActive: boolean;
}

export interface Delivery {
  ticket: string;
  entry?: { queue: string; id: number };
  run?: { job: string };
  runner?: string;
}

interface State {
  index: number;
  locks: { request: number; fence: string | null }[];
  stop: string[];
  /** The tickets in `stop` whose handler timeout has passed. */
  timedOut: string[];
  active: boolean;
  nodeActive: boolean;
}

interface Polled extends State {
  work: Delivery[];
  tickets: string[];
}

export interface WriteOptions extends CallLimits {
  /** Called with the write's sequence number before the first attempt. */
  onNumber?: (number: number) => void;
  /** Returns true for a refusal that is not retried, unless an earlier attempt was ambiguous. */
  givesUp?: (error: CoterieError) => boolean;
  /** Receives the error of each failed attempt. */
  onError?: (error: Error) => void;
  /** Returns true if a caller has missed the outcome, and may retry with an automatic key. */
  isAbandoned?: () => boolean;
  /** Whether the write must not be abandoned to make room in the window. */
  isEssential?: true;
}

/** The options of a write that is retried for as long as the session is valid. */
export const ESSENTIAL = { timeoutMs: Infinity, isEssential: true } as const;

export class Session {
  readonly transport: Transport;
  /** Notified when the state changes, a poll responds, or on a lapse. */
  readonly changed = new Condition();
  /** The tickets of the deliveries that have started and have no confirmed result. */
  readonly started = new Set<string>();
  /** Resolves when the client has closed the session, or has given up on that. */
  readonly closed: Promise<void>;
  onDelivery: (delivery: Delivery) => void = ignore;

  /** The newest state. `locks` maps each lock request to its fencing token. */
  state: {
    index: number;
    locks: Map<number, string | null>;
    stop: Set<string>;
    timedOut: Set<string>;
    active: boolean;
  };
  /** Whether the node that responded last is active. */
  nodeActive = true;
  /** Whether the latest poll has succeeded or, without polls, an active node granted the lease. */
  hasQuorum: boolean;
  wasPolled = false;

  readonly #grant: Grant;
  readonly #process: string | undefined;
  readonly #sequence: Sequence;
  readonly #ended = new Scope();
  /** Notified when the last write resolves. */
  readonly #idle = new Condition();
  #validUntil: number;
  /** The log index of the latest write that has succeeded, or else that of the opening. */
  #writtenIndex: number;
  #timer: NodeJS.Timeout | undefined;
  /** When the clock should next be read, and how late the reads since the last renewal were. */
  #clock = { dueAt: Infinity, lateMs: 0 };
  #known: string[] = [];
  /** The index of the latest poll response that contained no work. */
  #drainedIndex = 0;
  /** The highest index that `drainTo` was called with. */
  #drainTarget = 0;
  /** Cancels the current poll, if that is a long one. */
  #longPoll: Scope | undefined;
  #watchers = 0;
  #isPolling = false;
  #closing: Promise<void> | undefined;
  /** Whether the cluster has confirmed that it no longer executes writes of this session. */
  #isEndConfirmed = false;
  #hasLapsed = false;
  #onClosed: () => void = ignore;

  /** `sentAt` is the lease time of the first attempt to open the session. */
  constructor(transport: Transport, grant: Grant, sentAt: number, process: string | undefined) {
    this.transport = transport;
    const { active } = grant;
    this.state = { index: 0, locks: new Map(), stop: new Set(), timedOut: new Set(), active };
    this.closed = new Promise((resolve) => (this.#onClosed = resolve));
    this.hasQuorum = grant.nodeActive;
    this.#grant = grant;
    this.#process = process;
    this.#sequence = new Sequence(grant.window, transport.endpoints.length);
    this.#validUntil = sentAt + grant.validMs;
    this.#writtenIndex = grant.id;
    this.#watchClock();
    this.#keepRenewing(sentAt).catch((error: unknown) => { this.lapse(messageOf(error), error); });
  }

  get id(): number {
    return this.#grant.id;
  }

  /** Aborts with `session_ended` when the session lapses or is closed. */
  get ended(): Signal {
    return this.#ended;
  }

  /** The highest log index that the client has seen. A write that is sent now comes after it. */
  get seenIndex(): number {
    return Math.max(this.#writtenIndex, this.state.index);
  }

  /** The time until the session lapses, unless it is renewed. */
  get leftMs(): number {
    return this.#validUntil - leaseTime();
  }

  get isWriting(): boolean {
    return !this.#sequence.isIdle;
  }

  /** Resolves once no write is pending, or after `ms`. */
  async awaitWrites(ms = Infinity): Promise<void> {
    await this.#idle.until(() => !this.isWriting, ms);
  }

  /** Reads the clock, and lets the session lapse if its validity has ended. */
  isValid(): boolean {
    if (leaseTime() >= this.#validUntil) this.lapse("it was not renewed in time");
    return !this.ended.aborted;
  }

  /** Logs the loss of the session, stops using it, and closes it after the grace period. */
  lapse(why: string, cause?: unknown): void {
    if (this.ended.aborted) return;
    const reason = why + this.#explainExpiry();
    process.emitWarning(`session ${this.id} has ended, and any locks, work items and ephemeral ` +
      `keys that it held are lost: ${reason}`, "CoterieSession");
    this.#hasLapsed = true;
    this.#end(reason, cause);
  }

  #end(reason: string, cause?: unknown): void {
    if (this.ended.aborted) return;
    clearTimeout(this.#timer);
    this.#timer = later(GRACE_MS, () => void this.close()).unref();
    const message = `the client's session has ended: ${reason}`;
    this.#ended.abort(new CoterieError("session_ended", message, { repeat: "safe", cause }));
    this.changed.notify();
  }

  /** Frees everything that the session holds. Never throws. */
  close(): Promise<void> {
    this.#end("the client is closed");
    clearTimeout(this.#timer);
    return (this.#closing ??= this.#close().catch(ignore).finally(this.#onClosed));
  }

  closeRequest(): Request {
    const body = toJson({ started: [...this.started], lapsed: this.#hasLapsed || undefined });
    const headers = this.#headers(this.#sequence.header(0));
    return { method: "POST", path: "session/close", body, headers };
  }

  /** Keeps a poll open until the returned function is called, which must happen only once. */
  watch({ keepsProcessAlive = true } = {}): () => void {
    const timer = keepsProcessAlive ? setInterval(ignore, 3_600_000) : undefined;
    ++this.#watchers;
    if (!this.#isPolling) this.transport.detach(() => this.#keepPolling()).catch(ignore);
    return () => {
      clearInterval(timer);
      --this.#watchers;
    };
  }

  /** Polls until all deliveries up to a log index have arrived, or the session has ended. */
  async drainTo(index: number): Promise<void> {
    const isDrained = (): boolean => this.#drainedIndex >= index || this.ended.aborted;
    if (isDrained()) return;
    // An unregistration does not wake a poll. The next poll repeats a cancelled one's deliveries.
    this.#drainTarget = Math.max(this.#drainTarget, index);
    this.#longPoll?.abort();
    // Other workers may put work into every response, so the caller waits only for a limited time.
    const drained = this.changed.until(isDrained).finally(this.watch());
    await within(drained, 2 * GRACE_MS).catch(ignore);
  }

  /**
   * Executes a write exactly once, through any node. Throws `indeterminate` or `internal_error` if
   * its outcome stays unknown, and `session_ended` only if it was not executed.
   */
  async write(request: Request, options: WriteOptions): Promise<Answer> {
    const limitMs = this.transport.timeoutOf(options);
    const deadline = now() + limitMs;
    const scope = new Scope(options.signal, this.ended);
    let slot: Slot | undefined;
    let doubt: CoterieError | undefined;
    const onFailure = (error: CoterieError): void => {
      // The session has lapsed before the attempt, so nothing was sent.
      if (error === this.ended.reason) return;
      options.onError?.(error);
      if (isCommitted(error)) doubt = undefined;
      else if (error.repeat === "same_key" || error.code === "internal_error") doubt = error;
      else if (!doubt && options.givesUp?.(error)) scope.abort(error);
      if (error.code === "session_ended") {
        // A proxy may have replayed the request after its first copy was executed.
        doubt = indeterminate("the session ended before the outcome of the write was known");
        this.lapse(error.message, error);
      } else if (slot && isCommitted(error)) {
        this.#sequence.noteCommit(slot);
      } else if (slot && !options.isEssential && error.code !== "internal_error") {
        this.#sequence.noteFailure(slot, () => {
          const why = `the write was abandoned because it blocked later writes: ${error.message}`;
          scope.abort((doubt = indeterminate(why, error)));
        });
      }
    };
    try {
      slot = this.#sequence.tryTake(request.isRelease) ??
        await this.#sequence.wait(limitMs, scope, request.isRelease);
      const { number } = slot.item;
      options.onNumber?.(number);
      const timeoutMs = Math.max(deadline - now(), 1);
      const course = { kind: "keyed", signal: scope, timeoutMs, tidies: true, onFailure } as const;
      const answer = await this.transport.persist(course, (turn) => {
        if (!this.isValid()) throw this.ended.reason;
        const value = this.#sequence.header(number) + (request.hasAutomaticKey ? " automatic" : "");
        return turn.endpoint.call(request, turn, this.#headers(value));
      });
      doubt = undefined;
      this.#sequence.noteCommit(slot);
      this.#writtenIndex = Math.max(this.#writtenIndex, answer.index);
      return answer;
    } catch (error) {
      throw doubt ?? error;
    } finally {
      scope.leave();
      const isAbandoned = doubt !== undefined || options.isAbandoned?.() === true;
      if (slot) this.#sequence.resolve(slot, isAbandoned);
      if (!this.isWriting) this.#idle.notify();
    }
  }

  /**
   * Returns whether a keyed write that has failed with `error` may be resent in a later session. It
   * waits until this session is closed, because a delayed attempt could otherwise still be applied.
   */
  async allowsResend(error: unknown, deadline: number, signal?: Signal): Promise<boolean> {
    if (!hasCode(error, "indeterminate") || isCommitted(error) || this.isValid()) return false;
    try {
      await within(this.closed, deadline - now(), signal);
      if (!this.#isEndConfirmed) await this.#sendClose({ signal, timeoutMs: deadline - now() });
      return true;
    } catch {
      return false;
    }
  }

  /**
   * Retries a release or a result for as long as the session is valid. If no node accepts it, the
   * session lapses, because it would otherwise hold the lock or the work forever.
   * `sendParts` replaces a request that combines several results, if a proxy refuses its size.
   */
  async settle(request: Request, sendParts?: () => Promise<Answer>): Promise<Answer> {
    try {
      return await this.write(request, ESSENTIAL);
    } catch (error) {
      if (sendParts && isProxyLimit(error)) return sendParts();
      if (!isCommitted(error)) this.lapse(messageOf(error), error);
      throw error;
    }
  }

  /** Sends a request that has no sequence number, and returns its JSON response. */
  async call<T>(request: JsonRequest, course: CallOptions): Promise<T> {
    const scope = new Scope(course.signal, this.ended);
    try {
      const { json } = await this.transport.persist(
        { ...course, kind: "free", signal: scope, tidies: true },
        async (turn) => {
          const answer = await turn.endpoint.call(request, turn, this.#headers());
          if (request.path === "session/renew") this.transport.addresses.confirm(turn.endpoint);
          return answer;
        },
      );
      return json as T;
    } catch (error) {
      if (!course.keepsSession && hasCode(error, ...REFUSALS)) this.lapse(error.message, error);
      throw error;
    } finally {
      scope.leave();
    }
  }

  /** Makes one attempt to renew the session, and returns whether the responding node is active. */
  async renew(endpoint?: Endpoint, options?: CallOptions): Promise<boolean> {
    const sentAt = leaseTime();
    const body = toJson({ process: this.#process });
    const renewal = await this.call<State & { validMs: number }>(
      { method: "POST", path: "session/renew", body, hasOwnConnection: true, returns: ["validMs"] },
      { ...options, endpoint, ...HEARTBEAT },
    );
    this.#accept(renewal);
    if (!this.#isPolling) this.hasQuorum = renewal.nodeActive;
    this.changed.notify();
    if (this.isValid() && sentAt + renewal.validMs > this.#validUntil) {
      this.#validUntil = sentAt + renewal.validMs;
      this.#clock.lateMs = 0;
    }
    return renewal.nodeActive;
  }

  #headers(sequence?: string): Request["headers"] {
    const headers: Request["headers"] = { "Coterie-Session": this.#grant.handle };
    if (sequence) headers["Coterie-Sequence"] = sequence;
    return headers;
  }

  #accept({ index, locks, stop, timedOut, active, nodeActive }: State): void {
    if (!this.isValid()) throw this.ended.reason;
    this.nodeActive = nodeActive;
    if (index < this.state.index) return;
    const fences = new Map(locks.map(({ request, fence }) => [request, fence]));
    this.state = { index, locks: fences, stop: new Set(stop), timedOut: new Set(timedOut), active };
  }

  /** Timers do not count a suspend, so this reads the clock at least once per second. */
  #watchClock(): void {
    if (!this.isValid()) return;
    const leftMs = Math.min(this.leftMs, this.#grant.ttlMs / 8, 1_000);
    this.#clock = { dueAt: now() + leftMs, lateMs: this.#blockedMs() };
    this.#timer = later(leftMs, () => { this.#watchClock(); }).unref();
  }

  /** Returns how long timers could not fire since the last renewal. */
  #blockedMs(): number {
    return this.#clock.lateMs + Math.max(now() - this.#clock.dueAt, 0);
  }

  /** Returns an addition to the message of a lapse, if late timers have let the session expire. */
  #explainExpiry(): string {
    const [blockedMs, { ttlMs }] = [Math.round(this.#blockedMs()), this.#grant];
    if (leaseTime() < this.#validUntil || blockedMs < ttlMs / 4) return "";
    return `; the event loop was blocked, or the process was paused, for about ${blockedMs} ms: ` +
      `move long computations to a worker thread, or raise sessionTtlMs, which is ${ttlMs}`;
  }

  #backOff(signal = this.ended): Promise<void> {
    const ms = Math.min(this.#grant.ttlMs / 40, 250) * (0.5 + Math.random() / 2);
    return pause(ms, signal, { background: true });
  }

  async #keepRenewing(renewedAt: number): Promise<never> {
    const streak = new FailureStreak(this.transport.errors);
    for (;;) {
      const dueInMs = renewedAt + this.#grant.ttlMs / 3 - leaseTime();
      await pause(dueInMs, this.ended, { background: true });
      renewedAt = await this.#tryToRenew(undefined, streak, this.ended) ??
        await this.#renewAnywhere(streak);
    }
  }

  /** Returns when a confirmed renewal was sent, or `undefined` after a backoff. Throws refusals. */
  async #tryToRenew(
    endpoint: Endpoint | undefined,
    streak: FailureStreak,
    signal: Signal,
  ): Promise<number | undefined> {
    const sentAt = leaseTime();
    try {
      await this.renew(endpoint, { streak, signal, keepsSession: true });
      return sentAt;
    } catch (error) {
      signal.throwIfAborted();
      if (hasCode(error, ...REFUSALS)) throw error;
      if (!this.#isPolling) this.hasQuorum = false;
      await this.#backOff(signal);
      return undefined;
    }
  }

  /**
   * Retries at each address independently, so that a silent node delays no other. An address may
   * lead to another cluster, so its refusal counts only once it is the first.
   */
  async #renewAnywhere(streak: FailureStreak): Promise<number> {
    const { endpoints, addresses, attemptMs } = this.transport;
    const start = endpoints.indexOf(addresses.preferred);
    const retries = new Scope(this.ended);
    const refusals = new Map<number, unknown>();
    let first = 0;
    try {
      return await Promise.race(endpoints.map(async (endpoint, index) => {
        const rank = (index - start + endpoints.length) % endpoints.length;
        await pause(rank * attemptMs / 8, retries, { background: true });
        for (;;) {
          const isFirst = rank === first;
          const sentAt = await this.#tryToRenew(endpoint, streak, retries).catch((why: unknown) => {
            if (rank === first) throw why;
            refusals.set(rank, why);
            return new Promise<never>(ignore);
          });
          if (sentAt !== undefined) {
            addresses.prefer(endpoint);
            return sentAt;
          }
          if (isFirst) first = (rank + 1) % endpoints.length;
          if (refusals.has(first)) throw refusals.get(first);
        }
      }));
    } finally {
      retries.abort();
      retries.leave();
    }
  }

  async #keepPolling(): Promise<void> {
    this.#isPolling = true;
    const streak = new FailureStreak(this.transport.errors);
    let hasFailed = false;
    while (this.#watchers > 0) {
      try {
        await this.#poll(streak);
        // The node may have restarted, and cannot notice this process's exit until a renewal.
        if (hasFailed) this.renew().catch(ignore);
        hasFailed = false;
      } catch {
        if (this.#longPoll?.aborted) continue;
        hasFailed = true;
        this.hasQuorum = false;
        await this.#backOff();
      }
    }
    this.#isPolling = false;
  }

  async #poll(streak: FailureStreak): Promise<void> {
    const isDraining = this.#drainedIndex < this.#drainTarget;
    this.#longPoll = isDraining ? undefined : new Scope();
    const waitMs = isDraining ? DRAIN_WAIT_MS : Math.min(Math.floor(this.#grant.ttlMs / 8), 1_000);
    const body = toJson({ after: this.state.index, known: this.#known, waitMs });
    const response = await this.call<Polled>(
      requiringQuorum({ method: "POST", path: "session/poll", body, waitMs, returns: ["work"] }),
      { signal: this.#longPoll, streak, ...HEARTBEAT },
    );
    this.#accept(response);
    this.hasQuorum = this.wasPolled = true;
    this.#known = response.tickets;
    const { work } = response;
    if (work.length === 0) this.#drainedIndex = response.index;
    this.changed.notify();
    for (const delivery of work) this.onDelivery(delivery);
  }

  async #close(): Promise<void> {
    // The header must count the writes that the lapse has just abandoned.
    await this.awaitWrites();
    const timeoutMs = Math.min(this.transport.timeoutMs, this.#grant.ttlMs, CLOSE_MS);
    await this.#sendClose({ timeoutMs }).catch((error: unknown) => {
      if (!isFinal(error)) this.#keepClosing().catch(ignore);
    });
  }

  /** After an outage, the session would otherwise keep its locks and work for another TTL. */
  async #keepClosing(): Promise<void> {
    const { transport } = this;
    for (let next = transport.first; !this.#isEndConfirmed; next = transport.after(next)) {
      await pause(CLOSE_INTERVAL_MS, transport.closed, { background: true });
      try {
        await unless("session_ended", transport.probe(next, this.closeRequest(), true));
        this.#isEndConfirmed = true;
      } catch (error) {
        if (isFinal(error)) return;
      }
    }
  }

  async #sendClose(limits: CallLimits): Promise<void> {
    const signed: Request = { ...this.closeRequest(), isIdempotent: true, hasOwnConnection: true };
    await unless("session_ended", this.transport.send(signed, { ...limits, tidies: true }));
    this.#isEndConfirmed = true;
  }
}
