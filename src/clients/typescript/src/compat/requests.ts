// Adapts requests to older nodes, and explains the errors with which they refuse newer features.
import { unavailable, Unsupported, type CoterieError } from "../common/errors.js";
import { toJson, type Request } from "../common/wire.js";
import type { Fallbacks, Subject } from "./fallbacks.js";

/** Nodes before 0.4.0 refuse these fields of a queue entry. */
const NEW_FIELDS = ["binary", "handlerTimeoutMs", "traceparent"] as const;
/** The refusal of a later version's field or parameter by a node of 0.4.0 or later. */
const LACKS_LATEST =
  /^unknown parameter or field '(attempts|exists|not_before|on_failure|view|watch)'/;
/** Before 0.6.0, only this wording shows a low level. A forming cluster names no node. */
const LOW_LEVEL = /until all nodes run a version(?!.*upgrade the other nodes)/;
/** The default of the queue setting `maxBackoffMs`. */
const MAX_BACKOFF_MS = 3_600_000;

interface TimedEntry {
  notBefore?: string;
  delayMs?: number;
}

type Send<T> = (request: Request) => Promise<T>;

/** Sends requests to one node with their newer parameters and fields, unless it refuses them. */
export class NewParameters {
  readonly #fallbacks: Fallbacks;
  readonly #subject: Subject = { kind: "parameters" };
  readonly #latestSubject: Subject = { kind: "latest_parameters" };
  readonly #fieldsSubject: Subject = { kind: "older_fields" };

  constructor(fallbacks: Fallbacks) {
    this.#fallbacks = fallbacks;
  }

  negotiate<T>(request: Request, send: Send<T>): Promise<T> {
    const { forOlderNodes } = request;
    if (forOlderNodes) {
      return this.#fallbacks.negotiate(this.#fieldsSubject, ["bad_argument"],
        () => send(request), () => send({ ...request, ...forOlderNodes() }));
    }
    if (!request.newQuery && !request.latestQuery) return send(request);
    return this.#offer(this.#latestSubject, request.latestQuery, request, (adapted) =>
      this.#offer(this.#subject, request.newQuery, adapted, send));
  }

  /** The node may have been upgraded, and a stream would keep the older parameters indefinitely. */
  negotiateAfresh<T>(request: Request, send: Send<T>): Promise<T> {
    if (request.newQuery) this.#fallbacks.end(this.#subject);
    return this.negotiate(request, send);
  }

  #offer<T>(subject: Subject, more: Request["query"], request: Request, send: Send<T>): Promise<T> {
    if (Object.values(more ?? {}).every((value) => value === undefined)) return send(request);
    return this.#fallbacks.negotiate(subject, ["bad_argument"],
      () => send({ ...request, query: { ...request.query, ...more } }), () => send(request));
  }
}

/** Returns whether a node before `since` has refused a route, method or field that it lacks. */
function isUnsupported({ code, message }: CoterieError, since: Request["since"]): boolean {
  // The second wording is that of 0.4.0 and later, which have all features of that version.
  const lacksField = /^'\w+' is not known here/.test(message) ||
    (since !== undefined && LACKS_LATEST.test(message));
  return code === "other_method" ||
    (code === "not_found" && message.startsWith("there is no such route")) ||
    (code === "bad_argument" && lacksField);
}

/** Returns an error that asks for an upgrade or another node, if the request needs that. */
export function explainUnsupported(
  error: CoterieError,
  requiredLevel: number | undefined,
  { feature, since }: Request,
): CoterieError | undefined {
  if (error.message.startsWith("unknown parameter or field 'rewind'")) {
    const message = "only the managed node can rewind this cursor: wait until it responds";
    return unavailable(message, error, { status: 503 });
  }
  const isLevelLow = requiredLevel !== undefined || LOW_LEVEL.test(error.message);
  if (!feature) return isLevelLow ? new Unsupported(error.message, error) : undefined;
  if (!isLevelLow && !isUnsupported(error, since)) return undefined;
  return new Unsupported(`the ${isLevelLow ? "cluster" : "node"} does not support ${feature}: ` +
    `upgrade all nodes to ${since ?? "0.4.0"}`, error);
}

/** Returns `feature` and `since` for a request that adds these queue entries. */
export function featureOf(
  entries: Partial<Record<(typeof NEW_FIELDS)[number] | "attempts", unknown>>[],
): Pick<Request, "feature" | "since"> | undefined {
  if (entries.some((entry) => entry.attempts !== undefined)) {
    return { feature: "'attempts' on a queue entry", since: "0.5.0" };
  }
  const newField = NEW_FIELDS.find((field) => entries.some((entry) => entry[field] !== undefined));
  return newField && { feature: `'${newField}' on a queue entry` };
}

/** Returns the body of a result. An older node refuses the failure of a run, which is optional. */
export function resultBody(
  result: Record<string, unknown>,
): Pick<Request, "body" | "forOlderNodes"> {
  const forOlderNodes = (): Pick<Request, "body"> =>
    ({ body: toJson({ ...result, failure: undefined }) });
  return { body: toJson(result), ...(result.failure !== undefined && { forOlderNodes }) };
}

/** Returns the maximum that keeps nodes before 0.5.0 from shortening a long backoff. */
export function maxBackoffFor(pauseMs = 0): number | undefined {
  return pauseMs > MAX_BACKOFF_MS ? pauseMs : undefined;
}

function toDelay({ notBefore, ...entry }: TimedEntry): TimedEntry {
  if (notBefore === undefined) return entry;
  return { ...entry, delayMs: Math.max(Date.parse(notBefore) - Date.now(), 0) };
}

/** Returns `withDelays` for a request whose body `bodyOf` builds from these entries. */
export function delayedBody(
  entries: TimedEntry[],
  bodyOf: (entries: TimedEntry[]) => object,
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
