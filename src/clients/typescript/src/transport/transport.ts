// Which node is asked, and what may be repeated at another. It knows no service.
import { CoterieError, hasCode, ignore, isCommitted } from "../common/errors.js";
import type { ReadOptions, Status } from "../common/types.js";
import {
  backoffMs, now, pause, Scope, type CallLimits, type Priority, type Signal,
} from "../common/waiting.js";
import { fromJson, type Request } from "../common/wire.js";
import type { Fallbacks } from "../compat/fallbacks.js";
import type { Answer, Attempt, Door } from "./door.js";
import { SILENCE_MS, type Line, type Stream } from "./stream.js";

/** The first attempt waits so long for a node, each further one twice as long. */
const FIRST_PATIENCE_MS = 2_000;
/** A node gets so much longer than `timeout_ms` to say that the time is over. */
const MARGIN_MS = 1_000;
/** The slowest rate at which a request's body is expected to be sent and committed. */
const BYTES_PER_MS = 1_000;
/** How often a client that has left its first node checks whether that node is healthy again. */
const PROBE_INTERVAL_MS = 5_000;

export interface Course extends CallLimits, Priority {
  /** After a cut: `free` has left nothing behind, `keyed` is safe to retry, `once` is not. */
  kind: "free" | "keyed" | "once";
  /** No other node will do. */
  door?: Door | undefined;
  /** The node for the first attempt. By default, it is the one that the client currently uses. */
  start?: Door | undefined;
  /** It has worked before: only an error that `isFinal` ends it, and no deadline. */
  lasting?: boolean;
  /** It gives something back, and so goes on while the client closes. */
  tidies?: boolean;
  /** The caller retries by itself. After any failure, later calls start at the next node. */
  singleAttempt?: boolean;
}

export interface Turn extends Attempt {
  door: Door;
  /** How long the node may wait for a quorum. */
  nodeMs: number;
  /** The time until the deadline of the call. */
  leftMs: number;
  /** The deadline counts from now. */
  renew(): void;
}

type ReadLimits = CallLimits & Omit<ReadOptions, "signal">;
type Limits = Pick<Turn, "connectMs" | "nodeMs" | "answerMs">;

export interface Opened<L extends Line> {
  door: Door;
  stream: Stream<L>;
  first: L;
}

/** Neither time nor another node mends it. */
export function isFinal(error: unknown): boolean {
  if (!(error instanceof CoterieError) || error.code === "bad_answer") return true;
  return error.status !== undefined && (error.status < 409 || [413, 431].includes(error.status));
}

function mayRepeat(error: CoterieError, course: Course): boolean {
  if (course.lasting) return !isFinal(error);
  if (error.code === "limit") return error.retryAfterMs !== undefined && !isFinal(error);
  return error.repeat === "safe" || (error.repeat === "same_key" && course.kind !== "once");
}

/** Makes one attempt to open a stream, which counts as open with its first line. */
export async function openStream<L extends Line>(request: Request, turn: Turn): Promise<Opened<L>> {
  const stream = await turn.door.open<L>(request, turn);
  try {
    const first = await stream.next(turn.signal);
    if (first) return { door: turn.door, stream, first };
    throw new CoterieError("unavailable", "the node sent an empty stream", { repeat: "safe" });
  } catch (error) {
    stream.close();
    throw error;
  }
}

export class Transport {
  readonly timeoutMs: number;
  readonly first: Door;
  /** What `close()` ends, in this order: handlers may hold locks. */
  readonly workers = new Set<() => Promise<void>>();
  readonly holds = new Set<() => Promise<void>>();
  /** Closes the client's sessions, after the workers and holds have ended. */
  onClose: (() => Promise<void>) | undefined;
  readonly doors: readonly Door[];
  readonly fallbacks: Fallbacks;
  readonly #sessionTtlMs: number | undefined;
  readonly #closing = new Scope();
  readonly #closed = new Scope();
  #preferred: Door;
  #nextProbe = 0;

  /** `sessionTtlMs` is undefined if sessions are turned off. */
  constructor(doors: Door[], fallbacks: Fallbacks, timeoutMs: number, sessionTtlMs?: number) {
    if (!doors[0]) throw new CoterieError("bad_argument", "the list of addresses is empty");
    this.timeoutMs = timeoutMs;
    this.doors = doors;
    this.fallbacks = fallbacks;
    this.#sessionTtlMs = sessionTtlMs;
    this.first = this.#preferred = doors[0];
  }

  /** No worker begins any more. */
  get closing(): Signal {
    return this.#closing;
  }

  /** Calls and feeds end. */
  get closed(): Signal {
    return this.#closed;
  }

  /** Calls that follow begin at the next node. */
  avoid(door: Door): void {
    if (this.#preferred === door) this.prefer(this.#after(door));
  }

  /** Makes later calls start at this node. */
  prefer(door: Door): void {
    this.#preferred = door;
    this.#nextProbe = now() + PROBE_INTERVAL_MS;
  }

  /** Returns a call's time limit. Throws `bad_argument` unless it is positive. */
  timeoutOf({ timeoutMs = this.timeoutMs }: CallLimits): number {
    if (timeoutMs > 0) return timeoutMs;
    throw new CoterieError("bad_argument", `timeoutMs must be above 0, but is ${timeoutMs}`);
  }

  /** Makes attempts until one succeeds, a repetition is not allowed, or the time is over. */
  async persist<T>(course: Course, attempt: (turn: Turn) => Promise<T>): Promise<T> {
    const timeoutMs = course.lasting ? Infinity : this.timeoutOf(course);
    this.#probeFirst();
    const signal = new Scope(course.signal, course.tidies ? undefined : this.closed);
    const { background } = course;
    const isRetryable = course.kind !== "once";
    let deadline = now() + timeoutMs;
    const renew = (): void => { deadline = now() + timeoutMs; };
    const refusing = new Set<Door>();
    let door = course.door ?? course.start ?? this.#preferred;
    let doubt: CoterieError | undefined;
    try {
      for (let failures = 0; ; ++failures) {
        signal.throwIfAborted();
        const leftMs = Math.max(deadline - now(), 1);
        const { connectMs, nodeMs, answerMs } = this.#limits(course, failures, leftMs);
        try {
          return await attempt({
            door, signal, renew, background, isRetryable, leftMs, connectMs, nodeMs, answerMs,
          });
        } catch (error) {
          if (!(error instanceof CoterieError) || isCommitted(error)) throw error;
          if (error.repeat === "same_key" && course.kind !== "free") doubt = error;
          signal.throwIfAborted();
          // Another node may have a good certificate, or no runner of that name yet.
          const isOfNode = hasCode(error, "bad_certificate") ||
            (hasCode(error, "exists") && course.kind === "free");
          if (isOfNode && !course.lasting) refusing.add(door);
          if (course.singleAttempt || (error.repeat !== "no" && error.code !== "limit")) {
            this.avoid(door);
            door.dropIdle();
          }
          const pauseMs = Math.max(backoffMs(failures), error.retryAfterMs ?? 0);
          const goesOn = isOfNode ? refusing.size < this.doors.length : mayRepeat(error, course);
          if (!goesOn || course.singleAttempt || now() + pauseMs >= deadline) throw error;
          await pause(pauseMs, signal, course);
          door = course.door ?? this.#after(door);
        }
      }
    } catch (error) {
      course.signal?.throwIfAborted();
      // Whatever a later attempt was told, an earlier one may have been done.
      if (doubt && !isCommitted(error)) throw doubt;
      if (!hasCode(error, "indeterminate")) throw error;
      throw new CoterieError("unavailable", error.message, { repeat: "safe", cause: error.cause });
    } finally {
      signal.leave();
    }
  }

  send(request: Request, options: Omit<Course, "kind" | "lasting">): Promise<Answer> {
    const isKeyed = request.isIdempotent ?? request.headers?.["Idempotency-Key"] !== undefined;
    const kind = request.method === "GET" ? "free" : isKeyed ? "keyed" : "once";
    const { signal, timeoutMs, door, tidies, background, singleAttempt } = options;
    const course = { kind, signal, timeoutMs, door, tidies, background, singleAttempt } as const;
    return this.persist(course, (turn) => this.attempt(request, turn));
  }

  /** Sends a request once, and allows extra time for its body and its `waitMs`. */
  attempt(request: Request, turn: Turn, headers?: Request["headers"]): Promise<Answer> {
    const extraMs = Math.floor((request.body?.length ?? 0) / BYTES_PER_MS) + (request.waitMs ?? 0);
    // The node gives up before the client does, and so can say whether anything was done.
    const timeoutMs = Math.min(turn.nodeMs + extraMs, turn.leftMs, 10_000);
    const answerMs = Math.min(turn.answerMs + extraMs, turn.leftMs + MARGIN_MS);
    const { signal, background, isRetryable, connectMs } = turn;
    const attempt = { signal, background, isRetryable, connectMs, answerMs, timeoutMs, headers };
    return turn.door.call(request, attempt);
  }

  async json<T>(request: Request, options: Omit<Course, "kind" | "lasting">): Promise<T> {
    return fromJson((await this.send(request, options)).body) as T;
  }

  read<T>(request: Omit<Request, "method">, options: ReadLimits): Promise<T> {
    const query = { ...request.query, stale: options.stale, maxAgeMs: options.maxAgeMs };
    return this.json({ ...request, method: "GET", query }, options);
  }

  /** The items of all pages of a list. */
  async *list<T>(request: Omit<Request, "method">, options: ReadLimits): AsyncGenerator<T, void> {
    interface Page { items: T[]; next: string | number | null }
    for (let after: Page["next"] | undefined; after !== null; ) {
      const query: Request["query"] = { ...request.query, after };
      const page: Page = await this.read({ ...request, query }, options);
      yield* page.items;
      after = page.next;
    }
  }

  open<L extends Line>(request: Request, course: Omit<Course, "kind">): Promise<Opened<L>> {
    return this.persist({ ...course, kind: "free" }, (turn) => openStream(request, turn));
  }

  async close(): Promise<void> {
    const why = new CoterieError("closed", "the client is closed");
    this.#closing.abort(why);
    await Promise.allSettled([...this.workers].map((end) => end()));
    this.#closed.abort(why);
    await Promise.allSettled([...this.holds].map((end) => end()));
    await this.onClose?.();
    this.fallbacks.close();
    for (const door of this.doors) door.close();
  }

  #limits(course: Course, failures: number, leftMs: number): Limits {
    const ttlMs = this.#sessionTtlMs;
    const patienceMs = Math.min(SILENCE_MS, ttlMs === undefined
      ? FIRST_PATIENCE_MS * 2 ** failures
      : Math.min(FIRST_PATIENCE_MS, ttlMs / 4) * 2 ** Math.floor(failures / 3));
    const connectMs = Math.min(patienceMs, leftMs);
    if (ttlMs !== undefined && course.kind !== "once") {
      return { connectMs, nodeMs: 0.9 * patienceMs, answerMs: patienceMs };
    }
    const nodeMs = course.kind === "once" ? leftMs : connectMs;
    return { connectMs, nodeMs, answerMs: nodeMs + MARGIN_MS };
  }

  /** Returns to the first node once it is healthy, so that clients do not pile up on one node. */
  #probeFirst(): void {
    if (this.#sessionTtlMs === undefined) return;
    if (this.#preferred === this.first || now() < this.#nextProbe) return;
    this.#nextProbe = now() + PROBE_INTERVAL_MS;
    const course = { door: this.first, background: true, singleAttempt: true };
    this.json<Status>({ method: "GET", path: "status" }, course).then(({ state, quorum }) => {
      if (state === "active" && quorum) this.prefer(this.first);
    }, ignore);
  }

  #after(door: Door): Door {
    return this.doors[this.doors.indexOf(door) + 1] ?? this.first;
  }
}

/** Pauses between the streams of a feed or a worker. They grow while streams end soon. */
export class Pacing {
  #failures = 0;
  #last = now();

  async wait(signal: Signal): Promise<void> {
    this.#failures = now() - this.#last > 10_000 ? 0 : this.#failures + 1;
    await pause(backoffMs(this.#failures), signal);
    this.#last = now();
  }
}
