// Locks and elections: waiting for a hold, and looking at those of others.
import { CoterieError, hasCode, ignore, isOutage, messageOf } from "../common/errors.js";
import { checkName } from "../common/names.js";
import { FEED, READ, rejectUnknown, WAIT } from "../common/options.js";
import type { FeedOptions, ReadOptions } from "../common/types.js";
import { now, pause, Scope } from "../common/waiting.js";
import type { Request } from "../common/wire.js";
import { Feed, type Cut } from "../transport/feed.js";
import type { Transport } from "../transport/transport.js";
import type { Sessions } from "../session/sessions.js";
import type { Hold } from "./hold.js";
import type { Leader, LockInfo, WaitLimits, WaitOptions } from "./lock-types.js";
import { NamedService } from "./named-service.js";
import { Acquisition } from "./session-hold.js";
import { StreamHold, type HoldLine } from "./stream-hold.js";

/** A request that does not wait for the lock does not wait long for a quorum either. */
const TRY_MS = 5_000;
const CAMPAIGN_BACKOFF_MS = 250;

/** @internal A request that has ended holds nothing, so waiting goes on at another node. */
export function acquire(
  sessions: Sessions,
  request: Request & { name: string },
  { signal, timeoutMs = Infinity, waitMs = Infinity }: WaitLimits,
  onAccepted: () => void = ignore,
): Promise<Hold> {
  const until = now() + waitMs;
  if (waitMs <= 0) timeoutMs = Math.min(timeoutMs, TRY_MS);
  return sessions.transport.persist({ kind: "free", signal, timeoutMs }, async (turn) => {
    const leftMs = until === Infinity ? undefined : Math.max(until - now(), 0);
    const query = { ...request.query, beats: true, waitMs: leftMs };
    const stream = await turn.endpoint.open<HoldLine>({ ...request, query }, turn);
    onAccepted();
    let hasWaited = false;
    let hold: Hold | undefined;
    try {
      for (let line; (line = await stream.next(turn.signal)); hasWaited = true) {
        if (line.type !== "held" && line.type !== "leading") continue;
        turn.signal.throwIfAborted();
        const opened = { endpoint: turn.endpoint, stream, first: line };
        hold = new StreamHold(sessions, opened, { name: request.name, fence: line.fence });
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
    throw new CoterieError("timeout",
      `the lease of lock ${request.name} expired before the grant arrived`, { repeat: "safe" });
  });
}

/** Inspects the cluster's locks. To acquire one, use `Cluster.lock`. */
export class Locks {
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Returns the lock's current holders and the number of callers waiting for it. */
  async info(name: string, options: ReadOptions = {}): Promise<LockInfo> {
    checkName("a lock's name", name);
    rejectUnknown("locks.info", options, READ);
    return this.#transport.read({ path: "locks", name, returns: ["holders"] }, options);
  }

  /** Iterates over the locks that are currently held in the cluster. */
  list(options: ReadOptions = {}): AsyncIterableIterator<LockInfo> {
    rejectUnknown("locks.list", options, READ);
    return this.#transport.list({ path: "locks" }, options);
  }
}

/** A leader election, in which at most one candidate is the leader at a time. */
export class Election extends NamedService {
  /**
   * Joins the election and resolves to a `Hold` once the caller is elected. Release the `Hold` to
   * resign. Throws a `CoterieError` with the code `held` if the caller is not elected within
   * `waitMs`. Without `waitMs` and `timeoutMs`, the call outlasts any outage once the cluster has
   * accepted the candidate.
   */
  async campaign(options: WaitOptions = {}): Promise<Hold> {
    rejectUnknown("election.campaign", options, WAIT);
    const { signal, timeoutMs, waitMs, label } = options;
    const { name, sessions, transport } = this;
    const request = { method: "POST", path: "elections", name, body: label } as const;
    const isUnlimited = Math.min(timeoutMs ?? Infinity, waitMs ?? Infinity) === Infinity;
    const acquisition =
      new Acquisition(sessions, name, { signal, timeoutMs, waitMs, label, permits: 1 });
    const onAccepted = (): void => { acquisition.wasAccepted = true; };
    for (;;) {
      try {
        return await acquisition.run((limits) => acquire(sessions, request, limits, onAccepted));
      } catch (error) {
        // A node that is shutting down also reports `closed`.
        const isTemporary = isOutage(error) || hasCode(error, "session_ended", "closed");
        const isCancelled = transport.closed.aborted || signal?.aborted;
        if (!isUnlimited || !acquisition.wasAccepted || !isTemporary || isCancelled) throw error;
        process.emitWarning(`the campaign in election ${name} continues when the cluster is ` +
          `available again: ${messageOf(error)}`, "Coterie");
      }
      const scope = new Scope(signal, transport.closed);
      await pause(CAMPAIGN_BACKOFF_MS, scope).finally(() => { scope.leave(); });
    }
  }

  /** Returns the current leader. Its `node` is null if there is no leader. */
  async leader(options: ReadOptions = {}): Promise<Leader> {
    rejectUnknown("election.leader", options, READ);
    return this.transport.read({ path: "elections", name: this.name, returns: ["node"] }, options);
  }

  /**
   * Returns a feed that yields the current leader and then each change of leader. A leader that is
   * replaced very quickly may not be reported.
   */
  watch(options: FeedOptions = {}): Feed<Leader> {
    rejectUnknown("election.watch", options, FEED);
    let told: Leader | undefined;
    return Feed.open(this.transport, options, {
      isReplicated: true,
      request: () => ({ path: "elections", name: this.name, query: { watch: true } }),
      *hear(line: { type: "leader"; leader: Leader } | Cut) {
        if (line.type !== "leader" || (told && told.fence === line.leader.fence)) return;
        yield (told = line.leader);
      },
    });
  }
}
