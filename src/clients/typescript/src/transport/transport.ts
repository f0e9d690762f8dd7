// Which node is asked, and what may be repeated at another. It knows no service.
import { inCurrentContext } from "../common/context.js";
import {
  CoterieError, hasCode, ignore, isCommitted, unavailable, Unsupported, withCallerStack,
} from "../common/errors.js";
import { Handlers } from "../common/handlers.js";
import type { ReadOptions, Status } from "../common/types.js";
import {
  backoffMs, hasTimeToRetry, now, pause, Scope, within, type CallLimits, type Priority, type Signal,
} from "../common/waiting.js";
import type { JsonRequest, Request } from "../common/wire.js";
import { Addresses, STATUS } from "./addresses.js";
import { BackgroundErrors, FailureStreak } from "./background-errors.js";
import { isProxyLimit, MOVED, QueueTimeout, type Attempt } from "./call.js";
import type { Endpoint } from "./endpoint.js";
import { Fallbacks } from "./fallbacks.js";
import type { Answer } from "./reply.js";
import { SILENCE_MS, type Line, type Stream } from "./stream.js";

/** The first attempt waits so long for a node, each further one twice as long. */
const FIRST_PATIENCE_MS = 2_000;
/** Node.js cannot exit while a socket is connecting, even an unreferenced one. */
const IDLE_CONNECT_MS = 500;
/** With these statuses, a call may return instead of throwing. */
const ORDINARY_REFUSALS = [404, 409, 412];

export interface Course extends CallLimits, Priority {
  /** After a cut: `free` has left nothing behind, `keyed` is safe to retry, `once` is not. */
  kind: "free" | "keyed" | "once";
  /** No other node will do. */
  endpoint?: Endpoint | undefined;
  /** The node for the first attempt. By default, it is the one that the client currently uses. */
  start?: Endpoint | undefined;
  /** Each attempt goes to the substitute of a node that is cut off. */
  followsMajority?: boolean | undefined;
  /** It has worked before: only an error that `isFinal` ends it, and no deadline. */
  lasting?: boolean;
  /** It gives something back, and so goes on while the client closes. */
  tidies?: boolean;
  /** The caller retries by itself. After any failure, later calls start at the next node. */
  singleAttempt?: boolean;
  /** It does not wait for `onAnswer`. */
  opensSession?: boolean;
  /** Receives the error of each attempt, before the decision to retry. */
  onFailure?: (error: CoterieError) => void;
  /** Counts the failures of a background activity that retries by itself. */
  streak?: FailureStreak | undefined;
}

export interface TransportOptions {
  timeoutMs: number;
  /** It is undefined if sessions are turned off. */
  sessionTtlMs: number | undefined;
  isLazy: boolean;
  followsNode: boolean;
  onError: ((error: unknown) => void) | undefined;
}

export interface Turn extends Attempt {
  endpoint: Endpoint;
  /** The deadline counts from now. */
  renew(): void;
}

type ReadLimits = CallLimits & Omit<ReadOptions, "signal">;
type Read = Omit<JsonRequest, "method">;

export interface Opened<L extends Line> {
  endpoint: Endpoint;
  stream: Stream<L>;
  first: L;
}

/** Neither time nor another node mends it. */
export function isFinal(error: unknown): boolean {
  if (!(error instanceof CoterieError) || error.code === "bad_answer") return true;
  if (error instanceof Unsupported || error.code === "retention_gap") return true;
  // The status of these errors may be that of a proxy.
  if (["indeterminate", "unavailable"].includes(error.code) || isProxyLimit(error)) return false;
  return error.status !== undefined && (error.status < 409 || [413, 431].includes(error.status));
}

function mayRepeat(error: CoterieError, course: Course): boolean {
  if (course.lasting) return !isFinal(error);
  if (isProxyLimit(error)) return true;
  if (error.code === "limit") return error.retryAfterMs !== undefined && !isFinal(error);
  return error.repeat === "safe" || (error.repeat === "same_key" && course.kind !== "once");
}

/** Makes one attempt to open a stream, which counts as open with its first line. */
export async function openStream<L extends Line>(request: Request, turn: Turn): Promise<Opened<L>> {
  const stream = await turn.endpoint.open<L>(request, turn);
  try {
    const first = await stream.next(turn.signal);
    if (first) return { endpoint: turn.endpoint, stream, first };
    throw unavailable("the node sent an empty stream");
  } catch (error) {
    stream.close();
    throw error;
  }
}

export class Transport {
  readonly timeoutMs: number;
  /** Whether workers and feeds start without waiting for a node. */
  readonly isLazy: boolean;
  readonly errors: BackgroundErrors;
  /** Starts a task that many callers share, so that it does not keep one caller's context. */
  readonly detach = inCurrentContext(<T>(task: () => T): T => task());
  readonly first: Endpoint;
  readonly handlers = new Handlers();
  /** Each function closes a worker, with the given grace period or else the worker's own. */
  readonly workers = new Set<(graceMs?: number) => Promise<void>>();
  /** Each function gives up a lock. They are called after the workers, whose handlers hold some. */
  readonly holds = new Set<() => Promise<void>>();
  /** While it is set, a call that a node has answered waits for it. */
  onAnswer: ((endpoint: Endpoint) => Promise<void>) | undefined;
  /** Closes the client's sessions, after the workers and holds have ended. */
  onClose: (() => Promise<void>) | undefined;
  /** Detaches from a managed node, after the last connection has been closed. */
  afterClose: (() => Promise<void>) | undefined;
  readonly endpoints: readonly Endpoint[];
  readonly fallbacks = new Fallbacks();
  readonly addresses: Addresses;
  readonly #sessionTtlMs: number | undefined;
  readonly #closing = new Scope();
  readonly #closed = new Scope();

  constructor(endpoints: Endpoint[], options: TransportOptions) {
    if (!endpoints[0]) throw new CoterieError("bad_argument", "the list of addresses is empty");
    this.timeoutMs = options.timeoutMs;
    this.isLazy = options.isLazy;
    this.errors = new BackgroundErrors(options.onError);
    this.endpoints = endpoints;
    this.#sessionTtlMs = options.sessionTtlMs;
    this.first = endpoints[0];
    this.addresses = new Addresses(this, options.followsNode);
  }

  /** No worker begins any more. */
  get closing(): Signal {
    return this.#closing;
  }

  /** Calls and feeds end. */
  get closed(): Signal {
    return this.#closed;
  }

  /** How long a node may be silent in a first attempt. */
  get attemptMs(): number {
    return this.#patienceAfter(0);
  }

  /** Makes later calls, and those that are queued for this node, go to the next one. */
  avoid(endpoint: Endpoint, cause?: unknown): void {
    if (this.addresses.preferred === endpoint) this.addresses.prefer(this.after(endpoint));
    if (this.endpoints.length > 1) endpoint.moveQueued({ keepsLocal: hasCode(cause, "no_quorum") });
  }

  /** Returns the node that follows this one in the order of failover. */
  after(endpoint: Endpoint): Endpoint {
    return this.endpoints[this.endpoints.indexOf(endpoint) + 1] ?? this.first;
  }

  /** Returns a call's time limit. Throws `bad_argument` unless it is positive. */
  timeoutOf({ timeoutMs = this.timeoutMs }: CallLimits): number {
    if (timeoutMs > 0) return timeoutMs;
    throw new CoterieError("bad_argument", `timeoutMs must be above 0, but is ${timeoutMs}`);
  }

  /** Makes attempts until one succeeds, a repetition is not allowed, or the time is over. */
  async persist<T>(course: Course, attempt: (turn: Turn) => Promise<T>): Promise<T> {
    const timeoutMs = course.lasting ? Infinity : this.timeoutOf(course);
    if (this.#sessionTtlMs !== undefined) this.addresses.failBack();
    const closed = course.tidies ? undefined : this.closed;
    const scope = course.signal && closed && new Scope(course.signal, closed);
    const signal = scope ?? course.signal ?? closed ?? new Scope();
    const { background } = course;
    const [isRetryable, isPinned] = [course.kind !== "once", course.endpoint !== undefined];
    let deadline = now() + timeoutMs;
    const renew = (): void => { deadline = now() + timeoutMs; };
    let refusing: Set<Endpoint> | undefined;
    let endpoint = course.endpoint ?? course.start ?? this.addresses.preferred;
    let { streak } = course;
    let doubt: CoterieError | undefined;
    /** The most informative error of the attempts so far. */
    let reason: CoterieError | undefined;
    /** A proxy's refusal of the request's size, and how many addresses remain to be tried. */
    let tooLarge: { error: CoterieError; left: number } | undefined;
    let isAnswered = false;
    try {
      for (let failures = 0; ; ) {
        if (course.followsMajority && this.addresses.followsMajority) {
          endpoint = await this.addresses.route(endpoint, deadline - now(), signal, course);
        }
        signal.throwIfAborted();
        const leftMs = Math.max(deadline - now(), 1);
        const connectMs = this.#patienceAfter(failures);
        try {
          const result = await attempt({
            endpoint, signal, renew, background, isRetryable, isPinned, leftMs, connectMs,
            silenceMs: isRetryable ? connectMs : Infinity,
          });
          streak?.end();
          isAnswered = true;
          return result;
        } catch (error) {
          if (error === MOVED) {
            endpoint = this.after(endpoint);
            continue;
          }
          if (!(error instanceof CoterieError)) throw error;
          course.onFailure?.(error);
          if (isCommitted(error)) throw error;
          if (error.repeat === "same_key" && course.kind !== "free") doubt = error;
          if (error.code === "internal_error") doubt = error;
          signal.throwIfAborted();
          if (error instanceof QueueTimeout) throw reason ?? error;
          // A missing quorum explains more than a later attempt that gets no response.
          reason = hasCode(reason, "no_quorum") && error.code === "indeterminate" ? reason : error;
          // Another node may have a good certificate, or no runner of that name yet.
          const isOfNode = error.code === "bad_certificate" ||
            (error.code === "exists" && course.kind === "free");
          if (isOfNode && !course.lasting) (refusing ??= new Set()).add(endpoint);
          if (course.singleAttempt || (error.repeat !== "no" && error.code !== "limit")) {
            this.avoid(endpoint, error);
            endpoint.dropIdle();
          }
          const goesOn =
            isOfNode ? (refusing?.size ?? 0) < this.endpoints.length : mayRepeat(error, course);
          if (course.singleAttempt) streak?.add(error);
          if (!goesOn || course.singleAttempt) throw error;
          if (!course.lasting && isProxyLimit(error)) {
            tooLarge ??= { error, left: isPinned ? 1 : this.endpoints.length };
          }
          if (tooLarge && --tooLarge.left === 0) throw tooLarge.error;
          const pauseMs = Math.max(backoffMs(failures++), error.retryAfterMs ?? 0);
          if (!hasTimeToRetry(deadline - pauseMs, timeoutMs)) throw reason;
          // Without a deadline, no caller would ever see the error.
          if (timeoutMs === Infinity) (streak ??= new FailureStreak(this.errors)).add(error);
          await pause(pauseMs, signal, course);
          endpoint = course.endpoint ?? this.after(endpoint);
        }
      }
    } catch (error) {
      isAnswered = error instanceof CoterieError && ORDINARY_REFUSALS.includes(error.status ?? 0);
      course.signal?.throwIfAborted();
      // Whatever a later attempt was told, an earlier one may have been done.
      if (doubt && !isCommitted(error)) throw withCallerStack(doubt);
      if (!hasCode(error, "indeterminate")) throw withCallerStack(error);
      throw unavailable(error.message, error.cause, { status: error.status });
    } finally {
      if (isAnswered && this.onAnswer && !course.opensSession) {
        // Half of the remaining time is left for the call's further requests.
        await within(this.onAnswer(endpoint), (deadline - now()) / 2, signal, course).catch(ignore);
      }
      scope?.leave();
    }
  }

  send(request: Request, options: Omit<Course, "kind" | "lasting">): Promise<Answer> {
    const isKeyed = request.isIdempotent ?? request.headers?.["Idempotency-Key"] !== undefined;
    const kind = request.method === "GET" ? "free" : isKeyed ? "keyed" : "once";
    const { signal, timeoutMs, endpoint, tidies, background, singleAttempt } = options;
    const { followsMajority } = request;
    const course: Course =
      { kind, signal, timeoutMs, endpoint, tidies, background, singleAttempt, followsMajority };
    return this.persist(course, (turn) => turn.endpoint.call(request, turn));
  }

  /**
   * Makes one short attempt in the background, whose outcome does not affect other calls. `isIdle`
   * says that no call or feed depends on it, so the process may be about to exit.
   */
  async probe(endpoint: Endpoint, request: Request, isIdle: boolean): Promise<unknown> {
    const ms = this.attemptMs;
    const connectMs = isIdle ? Math.min(ms, IDLE_CONNECT_MS) : ms;
    const limits = { leftMs: ms, connectMs, silenceMs: ms };
    const attempt = { ...limits, signal: this.closed, background: true, isRetryable: true };
    return (await endpoint.call({ ...request, hasOwnConnection: true }, attempt)).json;
  }

  async json<T>(request: JsonRequest, options: Omit<Course, "kind" | "lasting">): Promise<T> {
    return (await this.send(request, options)).json as T;
  }

  read<T>(request: Read, options: ReadLimits): Promise<T> {
    const query = { ...request.query, stale: options.stale, maxAgeMs: options.maxAgeMs };
    return this.json({ ...request, method: "GET", query }, options);
  }

  status({ signal, timeoutMs }: CallLimits, request = STATUS): Promise<Status> {
    return this.persist({ kind: "free", signal, timeoutMs }, async (turn) => {
      const status = (await turn.endpoint.call(request, turn)).json as Status;
      if (status.quorum) this.addresses.confirm(turn.endpoint);
      return status;
    });
  }

  /** The items of all pages of a list. */
  async *list<T>(request: Omit<Request, "method">, options: ReadLimits): AsyncGenerator<T, void> {
    interface Page { items: T[]; next: string | number | null }
    for (let after: Page["next"] | undefined; after !== null; ) {
      const query: Request["query"] = { ...request.query, after };
      const page: Page = await this.read({ ...request, query, returns: ["items"] }, options);
      yield* page.items;
      after = page.next;
    }
  }

  open<L extends Line>(request: Request, course: Omit<Course, "kind">): Promise<Opened<L>> {
    const { followsMajority } = request;
    return this.persist(
      { ...course, kind: "free", followsMajority }, (turn) => openStream(request, turn));
  }

  /** `drain` ends the workers and waits for the holders of locks, while calls still work. */
  async close(drain: (why: Error) => Promise<void>): Promise<void> {
    const why = new CoterieError("closed", "the client is closed");
    this.#closing.abort(why);
    await drain(why);
    this.#closed.abort(why);
    await Promise.allSettled([...this.holds].map((end) => end()));
    await this.onClose?.();
    this.fallbacks.close();
    for (const endpoint of this.endpoints) endpoint.close();
    await this.afterClose?.();
  }

  /** Returns how long a node may be silent in the next attempt. */
  #patienceAfter(failures: number): number {
    const ttlMs = this.#sessionTtlMs;
    return Math.min(SILENCE_MS, ttlMs === undefined
      ? FIRST_PATIENCE_MS * 2 ** failures
      : Math.min(FIRST_PATIENCE_MS, ttlMs / 4) * 2 ** Math.floor(failures / 3));
  }
}

/** Pauses between the streams of a feed or a worker. They grow while streams end soon. */
export class Pacing {
  #failures = 0;
  #last = now();

  async wait(signal: Signal, priority?: Priority): Promise<void> {
    this.#failures = now() - this.#last > 10_000 ? 0 : this.#failures + 1;
    await pause(backoffMs(this.#failures), signal, priority);
    this.#last = now();
  }
}
