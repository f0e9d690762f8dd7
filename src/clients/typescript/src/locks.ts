// Locks and elections: waiting for a hold, and looking at those of others.
import { CoterieError, hasCode, ignore } from "./errors.js";
import { Feed, type Cut } from "./feed.js";
import { Hold, type HoldLine } from "./hold.js";
import type { Transport } from "./transport.js";
import type { CallOptions, FeedOptions, ReadOptions } from "./types.js";
import { now } from "./waiting.js";
import type { Request } from "./wire.js";

export interface WaitOptions extends CallOptions {
  /** Ends the waiting. It has no effect on a hold that was given. */
  signal?: AbortSignal | undefined;
  /** How long to go on while no node can be asked. Waiting for the owner does not count. */
  timeoutMs?: number | undefined;
  /** Throws `held` when others have it for so long. Without it the call waits for ever. */
  waitMs?: number | undefined;
  /** What the owner calls itself; all can see it. */
  label?: string | undefined;
}

export interface LockOptions extends WaitOptions {
  /** Beside others who share it. */
  shared?: boolean | undefined;
  /** It is a semaphore with so many permits, and this takes one. */
  permits?: number | undefined;
  /** When the owner goes without a release, nobody gets the lock for so long. */
  delayMs?: number | undefined;
}

export interface LockInfo {
  name: string;
  mode: "exclusive" | "shared" | "semaphore";
  holders: { node: string; fence: string; label: string }[];
  held: number;
  waiters: number;
  acquired: string | null;
  /** A node keeps it for whoever asks next. */
  idle: boolean;
  delayed: boolean;
  permits?: number;
}

/** `node` is null when nobody leads. */
export type Leader =
  | { name: string; node: string; label: string; fence: string; since: string; candidates: number }
  | { name: string; node: null; label?: undefined; fence?: undefined };

/** @internal A request that has ended holds nothing, so waiting goes on at another node. */
export function acquire(
  transport: Transport,
  request: Request & { name: string },
  { signal, timeoutMs, waitMs = Infinity }: WaitOptions,
): Promise<Hold> {
  const until = now() + waitMs;
  return transport.persist({ kind: "free", signal, timeoutMs }, async (turn) => {
    const leftMs = until === Infinity ? undefined : Math.max(until - now(), 0);
    const query = { ...request.query, beats: true, waitMs: leftMs };
    const stream = await turn.door.open<HoldLine>({ ...request, query }, turn);
    let hasWaited = false;
    let hold: Hold | undefined;
    try {
      for (let line; (line = await stream.next(turn.signal)); hasWaited = true) {
        if (line.type !== "held" && line.type !== "leading") continue;
        turn.signal.throwIfAborted();
        const opened = { door: turn.door, stream, first: line };
        hold = new Hold(transport, opened, { name: request.name, fence: line.fence });
        if (hold.valid) return hold;
        await hold.release().catch(ignore);
        break;
      }
    } catch (error) {
      if (turn.signal.aborted || !hasCode(error, "lock_lost")) throw error;
    } finally {
      if (!hold) stream.close();
      if (hasWaited && now() < until) turn.renew();
    }
    // The caller has never had this hold.
    throw new CoterieError("timeout", `${request.name} was granted too late`, { repeat: "safe" });
  });
}

export class Locks {
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Who holds it, and how many wait. */
  info(name: string, options: ReadOptions = {}): Promise<LockInfo> {
    return this.#transport.read({ path: "locks", name }, options);
  }

  list(options: ReadOptions = {}): AsyncIterableIterator<LockInfo> {
    return this.#transport.list({ path: "locks" }, options);
  }
}

export class Election {
  readonly name: string;
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport, name: string) {
    this.name = name;
    this.#transport = transport;
  }

  /** Stands, and returns when this caller leads. */
  campaign(options: WaitOptions = {}): Promise<Hold> {
    const { name } = this;
    const request = { method: "POST", path: "elections", name, body: options.label } as const;
    return acquire(this.#transport, request, options);
  }

  /** Alias of `campaign`. */
  lead(options: WaitOptions = {}): Promise<Hold> {
    return this.campaign(options);
  }

  leader(options: ReadOptions = {}): Promise<Leader> {
    return this.#transport.read({ path: "elections", name: this.name }, options);
  }

  /** Who leads now, and after each change. A short term may be passed over. */
  watch(options: FeedOptions = {}): Feed<Leader> {
    let told: Leader | undefined;
    return Feed.open(this.#transport, options, {
      request: () => ({ path: "elections", name: this.name, query: { watch: true } }),
      *hear(line: { type: "leader"; leader: Leader } | Cut) {
        if (line.type !== "leader" || (told && told.fence === line.leader.fence)) return;
        yield (told = line.leader);
      },
    });
  }
}
