// Interprets the response to one request, and recognizes a response that no node has sent.
import { errorOf, markCommitted, Unsupported, type Problem } from "../common/errors.js";
import { fromJson, type Request } from "../common/wire.js";
import type { Head } from "./response-parser.js";

const NO_JSON = Object.freeze({});
/** A missing value is not an error, because creating one would cost more than the whole call. */
const MISSING: Answer = { revision: 0, index: 0, body: Buffer.alloc(0), json: NO_JSON };

/** A whole HTTP response, or one frame of the response to a batch. */
export interface Reply {
  status: number;
  etag: string | undefined;
  index: string | undefined;
  retryAfter: string | undefined;
  body: Buffer;
}

/** A node's successful response. It has everything that the request's `returns` lists. */
export interface Answer {
  /** The revision of a stored value, or 0 if it is missing. */
  revision: number;
  /** The log index at which a session's write was committed, or 0. */
  index: number;
  body: Buffer;
  /** The parsed body. It is empty for a response without content, and for a stored value. */
  json: object;
}

/** A response from a proxy or another server. It does not say whether a node got the request. */
export class ForeignResponse extends Error {
  readonly status: number;

  constructor(status: number, detail = "") {
    super(`received HTTP status ${status}${detail} from a proxy or a server other than coterie`);
    this.status = status;
  }
}

export function replyOf({ status, headers }: Head, body: Buffer): Reply {
  const [etag, index] = [headers.get("etag"), headers.get("coterie-index")];
  return { status, etag, index, retryAfter: headers.get("retry-after"), body };
}

/** Returns the answer, the node's refusal, or a `ForeignResponse`. */
export function outcomeOf(reply: Reply, request: Request): Answer | Error {
  const { status, body } = reply;
  if (status === 404 && request.returns === "value") {
    const problem = problemOf(body);
    if (problem?.code === "not_found" && problem.requiredLevel === undefined) return MISSING;
  }
  if (status >= 300) return refusalOf(reply);
  const index = Number(reply.index ?? 0) || 0;
  if (request.returns === "value") {
    const revision = Number(/^(?:W\/)?"(\d+)"$/.exec(reply.etag ?? "")?.[1]);
    if (revision) return { revision, index, body, json: NO_JSON };
    return new ForeignResponse(status, " without a revision");
  }
  const json = body.length === 0 && (status === 202 || status === 204) ? NO_JSON : fromJson(body);
  if (!json) return new ForeignResponse(status, " without a JSON object");
  for (const field of request.returns ?? []) {
    if (field === "Coterie-Index" ? index > 0 : field in json) continue;
    return new ForeignResponse(status, ` without '${field}'`);
  }
  return { revision: 0, index, body, json };
}

/** Returns the error for a response that is not the expected success. */
export function refusalOf({ status, index, retryAfter, body }: Reply): Error {
  const problem = problemOf(body);
  if (status < 400 || !problem) return new ForeignResponse(status);
  const retryAfterMs = retryAfter === undefined ? undefined : 1_000 * (Number(retryAfter) || 1);
  const refusal = errorOf(problem, retryAfterMs);
  const isLevelLow = problem.requiredLevel !== undefined;
  const error = isLevelLow ? new Unsupported(refusal.message, refusal) : refusal;
  if (index !== undefined) markCommitted(error);
  return error;
}

/** Returns a node's problem document. Those of other servers lack these two fields. */
function problemOf(body: Buffer): Problem | undefined {
  const problem = fromJson(body) as Partial<Problem> | undefined;
  const isFromNode = typeof problem?.code === "string" && typeof problem.repeat === "string";
  return isFromNode ? problem as Problem : undefined;
}
