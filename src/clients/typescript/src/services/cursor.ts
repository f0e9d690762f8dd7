// The replicated journal cursor of a named instance, and the loop that processes entries with it.
import { CoterieError, hasCode, ignore, indeterminate, unless } from "../common/errors.js";
import { turnToStart } from "../common/handlers.js";
import {
  backoffMs, onAbort, pause, Scope, Silence, within, type CallLimits,
} from "../common/waiting.js";
import { Watermarks } from "../common/watermarks.js";
import type { JsonRequest, Request } from "../common/wire.js";
import type { Report, WorkLoop } from "../common/work-loop.js";
import type { Feed } from "../transport/feed.js";
import type { Transport } from "../transport/transport.js";
import { ESSENTIAL, type Session } from "../session/session.js";
import type { Gap, JournalEntry, JournalEvent, JournalPage, Position } from "./journal-types.js";
import { lostWork } from "./session-worker.js";
import { perform, type Trade } from "./shift.js";

const RETRY_PAUSE_MS = 1_000;
/** An idle consumer takes its cursor this often, so that the cursor does not expire as unused. */
const IDLE_MS = 600_000;

interface Journal {
  readonly name: string;
  follow(options: { after: number; signal: AbortSignal }): Feed<JournalEvent>;
}

interface CursorState {
  position: number;
  trimmed: number;
  rewinding?: boolean;
}

/** The cluster excludes only other sessions, so the callers within one session take turns here. */
const taken = new WeakMap<Session, Set<string>>();

/** The positions of cursors, by "JOURNAL/CONSUMER". */
export const positions = new Watermarks();
/** The ids of the entries that `waitVisible` has found, by journal. */
export const visibleIds = new Watermarks();

/** The clients whose cursors belong to a data directory, with the cursors whose rewind is over. */
const rewinding = new WeakMap<Transport, Set<string>>();

/** Ties the client's cursors to the data directory of its managed node. */
export function rewindCursors(transport: Transport): void {
  rewinding.set(transport, new Set());
}

/** Returns the parameters that every request for this cursor carries. */
export function cursorQuery(
  transport: Transport,
  journal: string,
  consumer: string,
): Request["query"] {
  const isPending = rewinding.get(transport)?.has(`${journal}/${consumer}`) === false;
  return { consumer, rewind: isPending || undefined };
}

/** Returns the entries after a position. `behind` counts the entries after the page. */
export function pageAfter(
  transport: Transport,
  name: string,
  page: { after: Position["after"]; limit: number | undefined },
  options: CallLimits,
): Promise<JournalPage & { behind: number }> {
  const query = { ...page, visible: visibleIds.raise(transport, name) || undefined };
  const request = { method: "GET", path: "journals", name, query, returns: ["items"] } as const;
  return transport.json(request, options);
}

export class Cursor {
  readonly session: Session;
  readonly journal: Journal;
  readonly #consumer: string;
  readonly #key: string;

  constructor(session: Session, journal: Journal, consumer: string) {
    this.session = session;
    this.journal = journal;
    this.#consumer = consumer;
    this.#key = `${journal.name}/${consumer}`;
  }

  async read(options: CallLimits): Promise<CursorState> {
    return this.#note(await this.session.call(this.#request("GET"), options));
  }

  /**
   * Waits for the cursor, calls `action`, and releases the cursor at the position that `action`
   * returns. The cursor does not move if `action` throws or `signal` aborts first.
   */
  async advance(
    signal: AbortSignal,
    action: (state: CursorState) => Promise<number | "now">,
  ): Promise<number> {
    const key = this.#key;
    const keys = taken.getOrInsertComputed(this.session, () => new Set());
    for (let tries = 0; keys.has(key); ++tries) await pause(backoffMs(tries), signal);
    keys.add(key);
    try {
      let state = await this.#take(signal);
      let position: number | "now" = state.position;
      try {
        signal.throwIfAborted();
        position = await action(state);
      } finally {
        const request = this.#request("PUT", { position, release: true });
        const answer = await this.session.settle({ ...request, isRelease: true });
        state = this.#note(answer.json as CursorState);
      }
      return state.position;
    } finally {
      keys.delete(key);
    }
  }

  /** Moves the cursor to the end of the journal. Throws `held` if it stays in use. */
  async reset({ signal, timeoutMs = Infinity }: CallLimits): Promise<void> {
    const scope = new Scope();
    const message = `timed out while resetting the cursor of consumer ${this.#consumer}`;
    let onTimeout = new CoterieError("held", `${message}, which is in use`);
    const advanced = this.advance(scope.signal, () => {
      onTimeout = indeterminate(message);
      return Promise.resolve("now");
    });
    try {
      await within(advanced, timeoutMs, signal);
    } catch (error) {
      scope.abort();
      throw error instanceof Silence ? onTimeout : error;
    }
  }

  /** The write is never abandoned, because the session might then hold the cursor unknowingly. */
  async #take(signal: AbortSignal): Promise<CursorState> {
    for (let tries = 0; ; ++tries) {
      const taking = this.session.write(this.#request("POST"), ESSENTIAL);
      const answer = await unless("held", taking).catch((error: unknown) => {
        if (hasCode(error, "internal_error")) this.session.lapse(error.message, error);
        throw error;
      });
      if (answer) return this.#note(answer.json as CursorState);
      await pause(backoffMs(tries), signal);
    }
  }

  #note(state: CursorState): CursorState {
    if (state.rewinding === false) rewinding.get(this.session.transport)?.add(this.#key);
    positions.raise(this.session.transport, this.#key, state.position);
    return state;
  }

  #request(method: Request["method"], more?: Request["query"]): JsonRequest {
    const { name } = this.journal;
    const query = { ...cursorQuery(this.session.transport, name, this.#consumer), ...more };
    return { method, path: "session/cursors", name, query, returns: ["position"] };
  }
}

/** A consumer receives either a batch or a gap. */
export type BatchTrade = Trade<{ entries: JournalEntry[] } | Gap>;

/** Holds the cursor for one batch at a time, so processes that share a name can take turns. */
export class CursorWorker implements WorkLoop {
  readonly occupied = 1;
  readonly #cursor: Cursor;
  readonly #trade: BatchTrade;
  readonly #limit: number | undefined;
  readonly #report: Report;
  readonly #finished: Scope;
  #stop: Scope | undefined;
  /** The pause before the next batch, or `undefined` if the consumer has caught up. */
  #pauseMs: number | undefined;

  constructor(cursor: Cursor, trade: BatchTrade, limit: number | undefined, report: Report) {
    this.#cursor = cursor;
    this.#trade = trade;
    this.#limit = limit;
    this.#report = report;
    this.#finished = new Scope(cursor.session.ended);
  }

  async run(): Promise<void> {
    const { session } = this.#cursor;
    const { signal } = this.#finished;
    const listening = onAbort(session.ended, () => { this.stopAll(lostWork(session)); });
    try {
      for (;;) {
        signal.throwIfAborted();
        const position = await this.#cursor.advance(signal, (state) => this.#process(state));
        if (this.#pauseMs === undefined) await this.#awaitEntries(position);
        else await pause(this.#pauseMs, signal);
      }
    } catch (error) {
      if (hasCode(error, "internal_error")) throw error;
      if (session.ended.aborted) throw lostWork(session);
      if (error !== signal.reason) throw error;
    } finally {
      listening.remove();
      this.#finished.leave();
    }
  }

  finish(): void {
    this.#finished.abort();
  }

  stopAll(why: Error): void {
    this.#stop?.abort(why);
  }

  /** Handles one gap or batch, and returns the cursor's new position. */
  async #process({ position, trimmed }: CursorState): Promise<number> {
    const { signal } = this.#finished;
    const options = { signal, timeoutMs: Infinity };
    const { session: { transport }, journal: { name } } = this.#cursor;
    const page = await pageAfter(transport, name, { after: position, limit: this.#limit }, options);
    if (page.gap) ({ trimmed } = await this.#cursor.read(options));
    const gap = trimmed > position ? { first: position + 1, last: trimmed } : undefined;
    this.#pauseMs = !gap && page.next === null ? undefined : 0;
    const last = gap?.last ?? page.items.at(-1)?.id;
    if (last === undefined) return position;
    await turnToStart();
    if (!this.#cursor.session.isValid() || signal.aborted) return position;
    this.#stop = new Scope();
    const work = gap ?? { entries: page.items };
    const result = await perform(transport, this.#trade, work, this.#stop, this.#report);
    this.#stop = undefined;
    if (result.what === "done") return result.upto ?? last;
    this.#pauseMs = result.pauseMs ?? RETRY_PAUSE_MS;
    return result.upto ?? position;
  }

  async #awaitEntries(after: number): Promise<void> {
    const feed = this.#cursor.journal.follow({ after, signal: this.#finished.signal });
    const firstEntry = async (): Promise<void> => {
      for await (const event of feed) if (event.type === "entry") return;
    };
    try {
      await within(firstEntry(), IDLE_MS);
    } catch (error) {
      if (!(error instanceof Silence) && !hasCode(error, "unavailable", "no_quorum")) throw error;
    } finally {
      await feed.close().catch(ignore);
    }
  }
}
