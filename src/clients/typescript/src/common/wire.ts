// How requests and JSON are written: snake_case at the node, camelCase here.
import { isUtf8 } from "node:buffer";
import { types } from "node:util";

import { CoterieError } from "./errors.js";
import { checkName } from "./names.js";
import type { Content, Data, Guard } from "./types.js";

/** Of an answer or a line. A batch of 8 MiB fits, even when JSON escapes each byte. */
export const MOST_BYTES = 64 << 20;
/** A node accepts a body of 4 MiB, but proxies often accept only 1 MiB. */
export const MAX_BATCH_BYTES = 1_000_000;
const MAX_CACHED_KEYS = 1_000;
/** Fewer bytes are decoded sooner than an accessor is defined. */
const MIN_LAZY_BYTES = 512;

export interface Request {
  /** Doing it twice does no harm, so it is retried after a lost answer. */
  isIdempotent?: true;
  /** The library generated all idempotency keys of this queue add or journal append. */
  hasAutomaticKey?: boolean;
  /** How long the node is expected to delay its response. It implies `hasOwnConnection`. */
  waitMs?: number;
  /** The request waits for an event or keeps a session alive, so it is never queued or batched. */
  hasOwnConnection?: boolean | undefined;
  /** The request frees a lock or reports a result, so it overtakes the client's other calls. */
  isRelease?: true;
  /** The request leaves a node that is cut off from the majority, but needs no quorum. */
  followsMajority?: boolean;
  /**
   * What distinguishes a node's success from a proxy's: a stored value with its revision, or these
   * JSON fields. The list may also name the header "Coterie-Index".
   */
  returns?: "value" | readonly string[];
  method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  /** Below `/v1/`. It is not escaped, so it must not contain user input. */
  path: string;
  name?: string;
  /** Members that are undefined are left out. */
  query?: Record<string, string | number | boolean | undefined>;
  headers?: Record<string, string> | undefined;
  body?: Data;
}

export type JsonRequest = Request & { returns: readonly string[] };

export function requiringQuorum<R extends Request>(request: R): R {
  return { ...request, headers: { ...request.headers, "Coterie-Require-Quorum": "true" } };
}

/** The keys in these members are the user's. */
const OPAQUE = new Set(["params", "tags", "counters", "plugins"]);

function renamed(value: unknown, rename: (key: string) => string): unknown {
  if (Array.isArray(value)) return value.map((one) => renamed(one, rename));
  if (typeof value !== "object" || value === null || types.isDate(value)) return value;
  const copy: Record<string, unknown> = {};
  for (const key of Object.keys(value)) {
    let one = (value as Record<string, unknown>)[key];
    // A node accepts only whole milliseconds.
    if (typeof one === "number" && one % 1 > 0 && key.endsWith("Ms")) one = Math.ceil(one);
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

function requireFinite(key: string, value: unknown): unknown {
  if (typeof value !== "number" || Number.isFinite(value)) return value;
  throw new CoterieError("bad_argument", `'${key}' must be a finite number, but is ${value}`);
}

export function toJson(value: object): string {
  const fields = renamed(value, snake);
  const json = JSON.stringify(fields);
  // NaN and Infinity become null, which a node reads as "not given". The check for them is slow.
  return json.includes("null") ? JSON.stringify(fields, requireFinite) : json;
}

const STRING = String.raw`"[^"\\]*(?:\\.[^"\\]*)*"`;
const PARAMS = new RegExp(String.raw`"params":\{(?:${STRING}|[^"}])*\}`, "g");
const TOKEN = new RegExp(String.raw`${STRING}|[-+.\deE]+`, "g");

/** Turns the integers among a job's parameters into strings if `JSON.parse` would round them. */
function keepParamsExact(json: string): string {
  if (!json.includes('"params":{')) return json;
  return json.replace(PARAMS, (params) => params.replace(TOKEN, (token) =>
    /^-?\d{16,}$/.test(token) && String(Number(token)) !== token ? `"${token}"` : token));
}

/** Returns the member `"params":{...}` of the JSON as it is written there. */
export function paramsIn(json: string): string | undefined {
  return json.match(PARAMS)?.[0];
}

/** Returns `undefined` unless the bytes are a JSON object. */
export function fromJson(bytes: Buffer): object | undefined {
  try {
    const value = renamed(JSON.parse(keepParamsExact(bytes.toString())), camel);
    return typeof value === "object" && value !== null ? value : undefined;
  } catch {
    return undefined;
  }
}

function encodeParameter(key: string, value: string | number | boolean): string {
  const rounded = typeof value === "number" && key.endsWith("Ms") ? Math.ceil(value) : value;
  try {
    return `${snake(key)}=${encodeURIComponent(rounded)}`;
  } catch {
    throw new CoterieError("bad_name", `'${key}' contains an unpaired Unicode surrogate`);
  }
}

/** The name stands in the query, where nothing on the way changes `..` or `//`. */
export function targetOf({ path, name, query }: Request): string {
  let target = name === undefined ? `/v1/${path}` : `/v1/${path}/?${encodeParameter("name", name)}`;
  let separator = name === undefined ? "?" : "&";
  for (const key in query) {
    const value = query[key];
    if (value === undefined) continue;
    target += separator + encodeParameter(key, value);
    separator = "&";
  }
  return target;
}

/**
 * Returns the headers as in a batch, each after a tab. Throws `bad_argument` for a value that HTTP
 * cannot carry.
 */
export function fieldsOf(headers: Request["headers"]): string {
  let fields = "";
  for (const name in headers) {
    const value = headers[name] ?? "";
    if (/[^ -~\x80-\xff]/.test(value)) {
      throw new CoterieError("bad_argument", `the header ${name} contains invalid characters`);
    }
    fields += `\t${name}: ${value}`;
  }
  return fields;
}

/** Headers are written as Latin-1, and HTTP drops spaces at their ends. */
export function headerOf(key: string): string {
  checkName("an idempotency key", key);
  if (/^$|^ | $|\p{Cc}/u.test(key)) {
    throw new CoterieError("bad_argument",
      `invalid idempotency key ${JSON.stringify(key)}: use a non-empty string without ` +
      "control characters or leading or trailing spaces");
  }
  return Buffer.from(key).toString("latin1");
}

/** Throws `bad_argument` for an array or a promise of guards, which would guard nothing. */
export function guardQuery(guard: Guard | undefined): Request["query"] {
  if (guard && !guard.name && !guard.fence) {
    throw new CoterieError("bad_argument",
      "'guard' has no name and fencing token: pass one lock that you hold");
  }
  return { lock: guard?.name, fence: guard?.fence };
}

export function hexOf(data: Data): string {
  return Buffer.from(data).toString("hex");
}

/** Adds the bytes and their text. Invalid UTF-8 is slow to decode, so that waits for a reader. */
export function withContent<T extends object>(fields: T, bytes: Buffer): T & Content {
  if (bytes.length < MIN_LAZY_BYTES || isUtf8(bytes)) {
    return Object.assign(fields, { bytes, text: bytes.toString() });
  }
  let text: string | undefined;
  return Object.defineProperty(Object.assign(fields, { bytes }), "text", {
    get: () => (text ??= bytes.toString()),
    set: (value: string) => (text = value),
    enumerable: true,
    configurable: true,
  }) as T & Content;
}

/** Adds the content of a JSON response to `fields`. Spreading the result would decode its text. */
export function contentOf<T extends object = object>(
  text: string | undefined,
  hex: string | undefined,
  fields = {} as T,
): T & Content {
  if (hex !== undefined) return withContent(fields, Buffer.from(hex, "hex"));
  return Object.assign(fields, { bytes: Buffer.from(text ?? ""), text: text ?? "" });
}
