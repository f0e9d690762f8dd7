// Ties the application's own work to the instance's passivation and to the closing of the client.
import { CoterieError, ignore } from "../common/errors.js";
import { later, Scope, within } from "../common/waiting.js";
import type { Participant } from "../session/lifecycle.js";
import type { Sessions } from "../session/sessions.js";
import { STOP_MS } from "./session-worker.js";
import type { WorkContext } from "./worker.js";

/**
 * Calls `work`, and makes a passivation and the closing of the client wait for it. They abort
 * `stop` after the drain time and after `graceMs`, respectively.
 */
export async function runBound<T>(
  { lifecycle, transport }: Sessions,
  work: (context: WorkContext) => T | Promise<T>,
  graceMs = 10_000,
  stop = new Scope(),
): Promise<T> {
  let onEnd = ignore;
  const ended = new Promise<void>((resolve) => (onEnd = resolve));
  const participant: Participant = {
    drain: (_, drainMs) => within(ended, drainMs),
    surrender(why) {
      stop.abort(why);
      return within(ended, STOP_MS);
    },
  };
  const close = async (): Promise<void> => {
    const why = new CoterieError("closed", "the client is closed");
    const grace = later(graceMs, () => { stop.abort(why); });
    await ended;
    clearTimeout(grace);
  };
  lifecycle.participants.add(participant);
  transport.workers.add(close);
  try {
    return await work({ signal: stop.signal });
  } finally {
    lifecycle.participants.delete(participant);
    transport.workers.delete(close);
    onEnd();
  }
}
