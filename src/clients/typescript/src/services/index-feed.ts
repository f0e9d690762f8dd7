// Keeps a local index up to date from a journal. The node decides when it must be rebuilt.
import { inCurrentContext } from "../common/context.js";
import { CoterieError, ignore, isOutage, messageOf } from "../common/errors.js";
import { turnToStart } from "../common/handlers.js";
import { CALL, rejectUnknown } from "../common/options.js";
import type { CallOptions } from "../common/types.js";
import { Condition, now, pause, Scope, type Signal } from "../common/waiting.js";
import { preferQuorum } from "../transport/quorum.js";
import type { Transport } from "../transport/transport.js";
import type { JournalEntry, JournalPage } from "./journal-types.js";

/** This bounds the time that a frozen node can cost. */
const POLL_MS = 5_000;
/** An idle feed stays current for this long after the response to its poll was due. */
const LATE_MS = 500;
/** The interval of the checks while a method of the index blocks, or the feed backs off. */
const CHECK_MS = 1_000;
const MIN_BACKOFF_MS = 1_000;
const MAX_BACKOFF_MS = 60_000;

/**
 * The methods through which a feed maintains your index. They run one at a time, and may be
 * asynchronous. If one throws, the feed reports the error to the client's `onError` and backs off.
 * It then calls `position` to find out where to resume.
 */
export interface Index<Out = unknown> {
  /** Returns the id that is stored with the index, or 0 if there is no index. */
  position(): number | Promise<number>;
  /** Adds the entries, and stores the last one's id with them. Entries may be repeated. */
  add(entries: (JournalEntry & Out)[]): unknown;
  /**
   * Builds the index from your own data, and then stores `rebuild.position` with it. Until then,
   * keep the old index or store 0. To replay the retained entries instead, clear the index and
   * store 0.
   */
  rebuild(rebuild: IndexRebuild): unknown;
}

export interface IndexRebuild {
  /** The id to store with an index that you build from your own data. */
  readonly position: number;
  /**
   * True if entries have expired, or if the index is from before a restore or from another cluster,
   * so that a replay may be incomplete.
   */
  readonly gap: boolean;
  /** Aborts when the feed closes. */
  readonly signal: AbortSignal;
}

export interface IndexFeedOptions {
  /** The maximum number of entries in a batch. Defaults to 100. */
  limit?: number | undefined;
}

export interface IndexProgress {
  /**
   * The state is `current` only while no entry is known to wait. It changes to `catching_up` before
   * `add` is called, and when no node has responded for five seconds.
   */
  state: "rebuilding" | "catching_up" | "current" | "retrying" | "stopped";
  /** The id of the last indexed entry. */
  position: number;
  /** The number of entries that wait for the index, even while one of its methods is blocked. */
  behind: number;
  /** Describes the latest failure until the feed has recovered. */
  error: string | null;
}

interface Step {
  items: JournalEntry[];
  after: number;
  behind: number;
  history: number;
  rebuild?: { position: number; oldest: number; gap: boolean };
}

function failure(message: string, cause?: unknown): CoterieError {
  return new CoterieError("index_failed", message, { cause });
}

/** Calls `check` in the background, about once a second, until `activity` has settled. */
async function checkDuring<T>(
  activity: Promise<T>,
  check: (signal: Signal) => Promise<unknown>,
): Promise<T> {
  const settled = new Scope();
  const repeat = async (): Promise<never> => {
    for (;;) {
      await pause(CHECK_MS, settled, { background: true });
      await check(settled).catch(ignore);
    }
  };
  repeat().catch(ignore);
  try {
    return await activity;
  } finally {
    settled.abort();
  }
}

/** Passes a journal's entries to an index in the background, until it or its client closes. */
export class IndexFeed implements AsyncDisposable {
  readonly #transport: Transport;
  readonly #journal: string;
  readonly #index: Index;
  readonly #limit: number | undefined;
  readonly #changed = new Condition();
  readonly #stop = new Scope();
  readonly #done: Promise<void>;
  #progress: IndexProgress = { state: "catching_up", position: 0, behind: 0, error: null };
  /** When a node last reported how many entries the index lacks. */
  #countedAt = -Infinity;
  /** It is undefined while there is no index. */
  #position: number | undefined;
  /** Whether only the index knows its position. */
  #mustAsk = true;
  /** Whether the node has found no gap after the position. */
  #isVerified = false;
  /** It names the cluster of that node. */
  #history: number | undefined;
  /** Whether the previous step was a rebuild. */
  #wasRebuilt = false;
  /** Whether the node lacked a quorum at the latest check since the last successful step. */
  #lacksQuorum = false;
  /** Whether the node has regained its quorum since the latest step began. */
  #hasRegainedQuorum = false;
  /** These count the calls of `rebuild`. */
  #requested = 0;
  #served = 0;
  #reading: Scope | undefined;

  /** @internal */
  constructor(transport: Transport, journal: string, index: Index, limit: number | undefined) {
    transport.closing.throwIfAborted();
    this.#transport = transport;
    this.#journal = journal;
    this.#limit = limit;
    this.#index = {
      position: inCurrentContext(() => index.position()),
      add: inCurrentContext((entries) => index.add(entries)),
      rebuild: inCurrentContext((rebuild) => index.rebuild(rebuild)),
    };
    const close = (): Promise<void> => this.close();
    transport.workers.add(close);
    // The caller has the feed before the first method of the index runs.
    this.#done = Promise.resolve().then(() => this.#run()).finally(() => {
      transport.workers.delete(close);
      this.#show({ state: "stopped" });
    });
  }

  /** Returns the feed's status, without contacting a node. */
  progress(): IndexProgress {
    const { state } = this.#progress;
    const isOutdated = state === "current" && now() > this.#countedAt + POLL_MS + LATE_MS;
    return { ...this.#progress, state: isOutdated ? "catching_up" : state };
  }

  /** Requests a rebuild and returns at once. A running method of the index finishes first. */
  rebuild(): void {
    ++this.#requested;
    this.#reading?.abort();
    this.#changed.notify();
  }

  /**
   * Waits until the index has every entry that was acknowledged anywhere before this call. Returns
   * false after `timeoutMs`. This needs a quorum. Throws if the feed has stopped.
   */
  async waitCurrent(options: CallOptions = {}): Promise<boolean> {
    rejectUnknown("indexFeed.waitCurrent", options, CALL);
    const deadline = now() + this.#transport.timeoutOf(options);
    let cursor: { last: number; history: number };
    try {
      const request = { path: "cursors", name: this.#journal, returns: ["count"] };
      cursor = await this.#transport.read(request, options);
    } catch (error) {
      options.signal?.throwIfAborted();
      if (isOutage(error)) return false;
      throw error;
    }
    const { last, history } = cursor;
    const isVerified = (): boolean => this.#isVerified && this.#history === history;
    const isSettled = (): boolean => this.#stop.aborted ||
      (isVerified() && this.#served === this.#requested && this.#progress.position >= last);
    const isCurrent = await this.#changed.until(isSettled, deadline - now(), options.signal);
    this.#stop.throwIfAborted();
    return isCurrent;
  }

  /**
   * Stops the feed, and resolves when a running method of the index has returned. Do not await this
   * inside such a method, because that would deadlock.
   */
  close(): Promise<void> {
    this.#end(new CoterieError("closed", "the index feed is closed"));
    return this.#done;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** @internal Stops the feed because of an error that no retry can mend. */
  fail(error: Error): void {
    this.#end(error);
    this.#show({ error: error.message });
    this.#transport.errors.reportFinal(error, error.message, "CoterieCodec");
  }

  #end(why: Error): void {
    this.#stop.abort(why);
    this.#changed.notify();
  }

  #show(changes: Partial<IndexProgress>): void {
    this.#progress = { ...this.#progress, ...changes };
    this.#changed.notify();
  }

  async #run(): Promise<void> {
    const isStopping = (): boolean => this.#stop.aborted;
    for (let backoffMs = 0; !isStopping(); ) {
      try {
        await this.#step();
        if (this.#isVerified) backoffMs = 0;
      } catch (error) {
        if (isStopping()) return;
        this.#isVerified = this.#wasRebuilt = false;
        this.#show({ state: "retrying", error: messageOf(error) });
        this.#transport.errors.report(error);
        backoffMs = Math.min(Math.max(2 * backoffMs, MIN_BACKOFF_MS), MAX_BACKOFF_MS);
        await this.#backOff(backoffMs);
      }
    }
  }

  /** The backoff ends early if the node regains a quorum, because the index may have needed one. */
  async #backOff(ms: number): Promise<void> {
    const seen = this.#requested;
    const isOver = (): boolean =>
      this.#stop.aborted || this.#requested > seen || this.#hasRegainedQuorum;
    void this.#checkQuorum();
    await this.#monitor(this.#changed.until(isOver, ms));
  }

  /** Follows the quorum and the backlog until `activity` has settled. */
  #monitor<T>(activity: Promise<T>, after?: number): Promise<T> {
    return checkDuring(activity,
      (signal) => Promise.all([this.#checkQuorum(), this.#countBacklog(signal, after)]));
  }

  async #checkQuorum(): Promise<void> {
    const { addresses } = this.#transport;
    const hasQuorum = (await addresses.check(addresses.preferred))?.quorum === true;
    this.#hasRegainedQuorum ||= hasQuorum && this.#lacksQuorum;
    this.#lacksQuorum = !hasQuorum;
    this.#changed.notify();
  }

  async #countBacklog(signal: Signal, after = this.#progress.position): Promise<void> {
    const query = { after, limit: 1 };
    const { items, behind, gap } = await this.#transport.json<JournalPage & { behind: number }>(
      { method: "GET", path: "journals", name: this.#journal, query, returns: ["items"] },
      { signal, background: true, singleAttempt: true },
    );
    signal.throwIfAborted();
    // After a gap, the index also lacks entries that the count omits.
    this.#countedAt = gap ? -Infinity : now();
    this.#show({ behind: items.length + behind });
  }

  async #step(): Promise<void> {
    this.#hasRegainedQuorum = false;
    if (this.#mustAsk) {
      const stored = await this.#storedPosition();
      const resumed = (this.#position ?? 0) < 0 ? -stored - 1 : stored; // A replay continues.
      this.#position = stored === 0 ? undefined : resumed;
      this.#mustAsk = false;
    }
    const requested = this.#requested;
    const step = await this.#nextStep(requested > this.#served ? undefined : this.#position);
    if (!step) return;
    this.#countedAt = now();
    await turnToStart();
    if (this.#stop.aborted) return;
    const { items, after, rebuild } = step;
    let { behind } = step;
    if (rebuild) {
      if (this.#wasRebuilt && requested === this.#served) {
        throw failure("the rebuilt index already has a gap: store the position that rebuild " +
          "receives, and keep the retention longer than a rebuild");
      }
      await this.#rebuild(rebuild);
      this.#served = requested;
      return;
    }
    if (items.length > 0) {
      this.#show({ state: "catching_up", behind: items.length + behind });
      await this.#invoke("add", () => this.#index.add(items));
      // More entries may have arrived during the call.
      behind = Math.max(behind, this.#progress.behind - items.length);
    }
    [this.#position, this.#isVerified, this.#wasRebuilt] = [after, true, false];
    [this.#history, this.#lacksQuorum] = [step.history, false];
    const state = behind > 0 ? "catching_up" : "current";
    // A replay may have negative positions.
    this.#show({ state, position: Math.max(after, -after - 1), behind, error: null });
  }

  async #rebuild({ position, oldest, gap }: NonNullable<Step["rebuild"]>): Promise<void> {
    this.#isVerified = false;
    this.#show({ state: "rebuilding", position: 0, behind: 0 });
    const { signal } = this.#stop;
    await this.#invoke("rebuild", () => this.#index.rebuild({ position, gap, signal }), position);
    if (signal.aborted) return;
    this.#position = await this.#storedPosition() || oldest;
    this.#wasRebuilt = true;
  }

  async #storedPosition(): Promise<number> {
    const stored = await this.#invoke("position", async () => {
      const position = await this.#index.position();
      if (Number.isSafeInteger(position) && position >= 0) return position;
      throw new TypeError(`it returned ${position} instead of an id or 0`);
    });
    this.#show({ position: stored });
    return stored;
  }

  /** While the method runs, `behind` counts the entries after `after`, or else after the index. */
  async #invoke<T>(name: string, method: () => T, after?: number): Promise<Awaited<T>> {
    try {
      const handler = { source: { journal: this.#journal }, stop: this.#stop };
      const call = this.#transport.handlers.run(handler, method);
      return await this.#monitor(call, after);
    } catch (cause) {
      this.#mustAsk = true;
      throw failure(`the index's method ${name} failed: ${messageOf(cause)}`, cause);
    }
  }

  /** Returns `undefined` if the feed has to stop or to rebuild instead. */
  async #nextStep(after: number | undefined): Promise<Step | undefined> {
    const transport = this.#transport;
    const signal = this.#reading = new Scope(this.#stop);
    const query = { after, limit: this.#limit };
    const request = {
      method: "GET", path: "index-feeds", name: this.#journal, query, returns: ["items"],
    } as const;
    try {
      if (after === undefined || this.#progress.state !== "current") {
        return await transport.json<Step>(request, { signal });
      }
      const { result } = await preferQuorum(transport, request, { signal }, (poll, turn) => {
        // A retry must not wait beyond the time at which the state would be outdated.
        const dueInMs = Math.max(this.#countedAt + POLL_MS - now(), 0);
        const waitMs = Math.ceil(Math.min(dueInMs, turn.leftMs / 2));
        return turn.endpoint.call({ ...poll, query: { ...query, waitMs }, waitMs }, turn);
      });
      return result.json as Step;
    } catch (error) {
      if (signal.aborted) return undefined;
      throw error;
    } finally {
      signal.leave();
    }
  }
}
