// Ties the application's own work to the instance's passivation and to the closing of the client.
import { CoterieError } from "../common/errors.js";
import { awaitWithGrace } from "../common/handlers.js";
import { Scope } from "../common/waiting.js";
import type { Transport } from "../transport/transport.js";
import type { WorkContext } from "./worker.js";

/** Calls `work` as a handler. `ownGraceMs` applies if the client closes without a drain time. */
export async function runBound<T>(
  { handlers, workers }: Transport,
  work: (context: WorkContext) => T | Promise<T>,
  ownGraceMs: number | undefined,
): Promise<T> {
  const stop = new Scope();
  const { promise: ended, resolve: onEnd } = Promise.withResolvers<void>();
  const abort = (): void => { stop.abort(new CoterieError("closed", "the client is closed")); };
  const close = (graceMs = ownGraceMs): Promise<void> => awaitWithGrace(ended, abort, graceMs);
  workers.add(close);
  try {
    return await handlers.run({ source: {}, stop }, () => work({ signal: stop.signal }));
  } finally {
    workers.delete(close);
    onEnd();
  }
}
