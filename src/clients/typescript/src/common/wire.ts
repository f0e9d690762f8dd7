// How requests and JSON are written: snake_case at the node, camelCase here.
import { CoterieError } from "./errors.js";
import type { Content, Data, Guard } from "./types.js";

/** Of an answer or a line. A batch of 8 MiB fits, even when JSON escapes each byte. */
export const MOST_BYTES = 64 << 20;
/** A node accepts a body of 4 MiB, but proxies often accept only 1 MiB. */
export const MAX_BATCH_BYTES = 1_000_000;
const MAX_CACHED_KEYS = 1_000;

export interface Request {
  /** Doing it twice does no harm, so it is retried after a lost answer. */
  isIdempotent?: true;
  /** The library generated all idempotency keys of this queue add. */
  hasAutomaticKey?: boolean;
  /** Parameters that are omitted for nodes before 0.4.0, which refuse them. */
  newQuery?: Request["query"];
  /** Returns the body with delays in place of absolute times. It is set if there are any. */
  withDelays?: (() => string) | undefined;
  /** Names the feature for the error message, if nodes before `since` refuse this request. */
  feature?: string | undefined;
  /** The first version that has the feature. Defaults to 0.4.0. */
  since?: "0.5.0";
  /** How long the node is expected to delay its response. */
  waitMs?: number;
  method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  /** Below `/v1/`. It is not escaped, so it must not contain user input. */
  path: string;
  name?: string;
  /** Members that are undefined are left out. */
  query?: Record<string, string | number | boolean | undefined>;
  headers?: Record<string, string>;
  body?: Data;
}

/** The keys in these members are the user's. */
const OPAQUE = new Set(["params", "tags", "counters"]);

function renamed(value: unknown, rename: (key: string) => string): unknown {
  if (Array.isArray(value)) return value.map((one) => renamed(one, rename));
  if (typeof value !== "object" || value === null || value instanceof Date) return value;
  const copy: Record<string, unknown> = {};
  for (const key of Object.keys(value)) {
    const one = (value as Record<string, unknown>)[key];
    if (one !== undefined) copy[rename(key)] = OPAQUE.has(key) ? one : renamed(one, rename);
  }
  return copy;
}

function cached(rename: (key: string) => string): (key: string) => string {
  const names = new Map<string, string>();
  return (key) => {
    let name = names.get(key);
    if (name === undefined) {
      if (names.size >= MAX_CACHED_KEYS) names.clear();
      names.set(key, (name = rename(key)));
    }
    return name;
  };
}

const snake = cached((key) => key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`));
const camel = cached((key) => key.replace(/_[a-z]/g, (pair) => pair.charAt(1).toUpperCase()));

export function toJson(value: object): string {
  return JSON.stringify(renamed(value, snake), (key, one: unknown) => {
    if (typeof one !== "number") return one;
    // JSON would make null of it, which the node reads as "not given".
    if (!Number.isFinite(one)) {
      throw new CoterieError("bad_argument", `'${key}' must be a finite number, but is ${one}`);
    }
    return one;
  });
}

export function fromJson(bytes: Buffer): object {
  try {
    const value = renamed(JSON.parse(bytes.toString()), camel);
    if (typeof value === "object" && value !== null) return value;
  } catch {
    // The parser's message would quote what was sent.
  }
  throw new CoterieError("bad_answer", "the response is not a JSON object: check the API address");
}

function encodeParameter(key: string, value: string | number | boolean | undefined): string {
  if (value === undefined) return "";
  const rounded = typeof value === "number" && key.endsWith("Ms") ? Math.ceil(value) : value;
  try {
    return `&${snake(key)}=${encodeURIComponent(rounded)}`;
  } catch {
    throw new CoterieError("bad_name", `'${key}' contains an unpaired Unicode surrogate`);
  }
}

/** The name stands in the query, where nothing on the way changes `..` or `//`. */
function targetOf({ path, name, query = {} }: Request, timeoutMs: number | undefined): string {
  let search = "timeoutMs" in query ? "" : encodeParameter("timeoutMs", timeoutMs);
  for (const key of Object.keys(query)) search += encodeParameter(key, query[key]);
  search += encodeParameter("name", name);
  return `/v1/${path}${name === undefined ? "" : "/"}${search && "?"}${search.slice(1)}`;
}

/** Returns the header lines. Throws `bad_argument` for a value that HTTP cannot carry. */
export function encodeHeaders(headers: Request["headers"]): string {
  if (!headers) return "";
  let lines = "";
  for (const name of Object.keys(headers)) {
    const value = headers[name] ?? "";
    if (/[^ -~\x80-\xff]/.test(value)) {
      throw new CoterieError("bad_argument", `the header ${name} contains invalid characters`);
    }
    lines += `${name}: ${value}\r\n`;
  }
  return lines;
}

/** Returns the whole HTTP request, with additional header lines and a default for `timeoutMs`. */
export function encodeRequest(request: Request, headers: string, timeoutMs?: number): Buffer {
  const body = Buffer.from(request.body ?? "");
  const head = `${request.method} ${targetOf(request, timeoutMs)} HTTP/1.1\r\n` +
    `${headers}${encodeHeaders(request.headers)}Content-Length: ${body.length}\r\n\r\n`;
  const bytes = Buffer.allocUnsafe(head.length + body.length);
  bytes.set(body, bytes.write(head, "latin1"));
  return bytes;
}

/** Headers are written as Latin-1, and HTTP drops spaces at their ends. */
export function headerOf(key: string): string {
  if (/^$|^ | $|\p{Cc}/u.test(key)) {
    throw new CoterieError("bad_argument",
      `invalid idempotency key ${JSON.stringify(key)}: use a non-empty string without ` +
      "control characters or leading or trailing spaces");
  }
  return Buffer.from(key).toString("latin1");
}

export function guardQuery(guard: Guard | undefined): Request["query"] {
  return { lock: guard?.name, fence: guard?.fence };
}

export function hexOf(data: Data): string {
  return Buffer.from(data).toString("hex");
}

export function contentOf(text: string | undefined, hex: string | undefined): Content {
  if (hex === undefined) return { bytes: Buffer.from(text ?? ""), text: text ?? "" };
  const bytes = Buffer.from(hex, "hex");
  return { bytes, text: bytes.toString() };
}
