// Sends requests to a node that has a quorum, because an isolated node does not see any changes.
import { hasCode, type CoterieError } from "../common/errors.js";
import type { CallLimits, Signal } from "../common/waiting.js";
import { requiringQuorum, type Request } from "../common/wire.js";
import type { Answer } from "./reply.js";
import type { Course, Transport, Turn } from "./transport.js";

/** An address may be a load balancer, so a single refusal does not describe all nodes. */
const MIN_ATTEMPTS = 3;

/** Sends an idempotent request. Throws `no_quorum` if no address has a quorum in time. */
export async function sendWithQuorum(
  transport: Transport,
  request: Request,
  { signal, timeoutMs }: CallLimits,
): Promise<Answer> {
  let refusal: CoterieError | undefined;
  try {
    return await transport.persist({ kind: "keyed", signal, timeoutMs }, (turn) =>
      turn.endpoint.call(requiringQuorum(request), turn).catch((error: unknown) => {
        if (hasCode(error, "no_quorum")) refusal = error;
        throw error;
      }));
  } catch (error) {
    signal?.throwIfAborted();
    // The last attempt may have gone to a node that is down, which says less than a refusal.
    throw refusal && hasCode(error, "unavailable", "indeterminate", "timeout") ? refusal : error;
  }
}

/**
 * Opens a stream or makes a long poll at a node that has a quorum. If no address has one, it uses
 * any node, and also returns a signal that aborts when an address has a quorum again.
 */
export function preferQuorum<T>(
  transport: Transport,
  request: Request,
  course: Omit<Course, "kind">,
  attempt: (request: Request, turn: Turn) => Promise<T>,
): Promise<{ result: T; fallback?: Signal }> {
  const { addresses, endpoints, fallbacks } = transport;
  // Counting whole rounds from the first refusal leads back to that node, which is reachable.
  const attempts = endpoints.length * Math.ceil(MIN_ATTEMPTS / endpoints.length);
  let failures = 0;
  return transport.persist({ ...course, kind: "free" }, async (turn) => {
    if (failures >= attempts) {
      failures = 0;
      const result = await attempt(request, turn);
      return { result, fallback: fallbacks.begin("quorum", () => addresses.seekQuorum()) };
    }
    try {
      const result = await attempt(requiringQuorum(request), turn);
      fallbacks.end("quorum");
      return { result };
    } catch (error) {
      if (failures > 0 || hasCode(error, "no_quorum")) ++failures;
      throw error;
    }
  });
}
