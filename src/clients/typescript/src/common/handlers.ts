// The application's running handlers, and the pace at which they start. It knows no service.
import { ignore } from "./errors.js";
import { Condition, later, nextTurn, now, type Scope } from "./waiting.js";
import type { WorkSource } from "./work-loop.js";

const GRACE_MS = 10_000;
/** How long the client keeps calling the application within one turn of the event loop. */
export const SLICE_MS = 5;
/** After a long handler, a renewal needs several turns and a round trip, so the next one waits. */
const REST = { share: 0.02, maxMs: 100 };

export interface Handler {
  /** It is empty for a function of `instance.run`. */
  readonly source: WorkSource;
  readonly stop: Scope;
}

/** The handlers of one client that have started and not yet returned. */
export class Handlers {
  /** Notified when a handler has returned. */
  readonly changed = new Condition();
  readonly running = new Set<Handler>();
  /** The number of the client's lock calls that a drain has failed. */
  lockRefusals = 0;

  async run<T>(handler: Handler, call: () => T): Promise<Awaited<T>> {
    this.running.add(handler);
    try {
      return await call();
    } finally {
      this.running.delete(handler);
      this.changed.notify();
    }
  }
}

/** Names a handler's work in a log message. */
export function nameOf({ queue, id, job, journal, channel }: WorkSource): string {
  if (queue !== undefined) return `entry ${String(id)} of queue ${queue}`;
  if (job !== undefined) return `run of job ${job}`;
  if (journal !== undefined) return `batch of journal ${journal}`;
  return channel === undefined ? "function of instance.run" : `request on channel ${channel}`;
}

/** Waits until `work` has settled, and calls `stop` if that outlasts the grace period. */
export async function awaitWithGrace(
  work: Promise<unknown>,
  stop: () => void,
  graceMs = GRACE_MS,
): Promise<void> {
  const grace = later(graceMs, stop);
  await work.catch(ignore);
  clearTimeout(grace);
}

/** When the first handler of this turn started. All clients share it, as they do the event loop. */
let sliceStart: number | undefined;

/** The rest uses no timer, because the tests of applications often fake those. */
async function runSlice(start: number): Promise<void> {
  sliceStart = start;
  await nextTurn();
  const tookMs = now() - start;
  const restEnd = now() + (tookMs > SLICE_MS * 10 ? Math.min(tookMs * REST.share, REST.maxMs) : 0);
  while (now() < restEnd) await nextTurn();
  sliceStart = undefined;
}

/**
 * Resolves when a handler may start, so that a backlog of blocking handlers cannot hold up renewals
 * and results. The caller must then check whether its work is still valid.
 *
 * Each caller resumes in its own macrotask. The time of a handler therefore counts even if it first
 * awaits a settled promise. Quick handlers share a turn, and so their results share a request.
 */
export async function turnToStart(): Promise<void> {
  do await nextTurn();
  while (sliceStart !== undefined && now() >= sliceStart + SLICE_MS);
  if (sliceStart === undefined) void runSlice(now());
}
