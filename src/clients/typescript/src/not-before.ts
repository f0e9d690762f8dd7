// The absolute times of queue entries, and the delays that replace them for older clusters.
import { types } from "node:util";

import { CoterieError } from "./errors.js";
import type { Fallbacks } from "./fallbacks.js";
import type { EncodedEntry } from "./queue-codec.js";
import type { NewQueueEntry } from "./queue-types.js";
import { toJson, type Request } from "./wire.js";

type Timing = Pick<NewQueueEntry, "notBefore" | "delayMs">;

/** Returns the time in RFC 3339. Throws `bad_argument` if it is invalid or there is a delay too. */
export function encodeNotBefore({ notBefore, delayMs }: Timing): string | undefined {
  if (notBefore === undefined) return undefined;
  if (!types.isDate(notBefore) || Number.isNaN(notBefore.getTime())) {
    const message = `notBefore must be a valid Date, but is ${String(notBefore)}`;
    throw new CoterieError("bad_argument", message);
  }
  if (delayMs === undefined) return notBefore.toISOString();
  throw new CoterieError("bad_argument", "an entry cannot have both notBefore and delayMs");
}

function toDelay({ notBefore, ...entry }: EncodedEntry): EncodedEntry {
  if (notBefore === undefined) return entry;
  return { ...entry, delayMs: Math.max(Date.parse(notBefore) - Date.now(), 0) };
}

/** Returns `withDelays` for a request whose body `bodyOf` builds from these entries. */
export function delayedBody(
  entries: EncodedEntry[],
  bodyOf: (entries: EncodedEntry[]) => object,
): Request["withDelays"] {
  if (entries.every((entry) => entry.notBefore === undefined)) return undefined;
  return () => toJson(bodyOf(entries.map(toDelay)));
}

/** Sends the request, and sends it again with delays if the cluster is older than 0.5.0. */
export function withDueTimes<T>(
  fallbacks: Fallbacks,
  request: Request,
  send: (request: Request) => Promise<T>,
): Promise<T> {
  const { withDelays } = request;
  if (!withDelays) return send(request);
  return fallbacks.negotiate("not_before", ["bad_argument", "not_found"],
    () => send(request), () => send({ ...request, body: withDelays() }));
}
