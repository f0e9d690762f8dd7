// How requests and JSON are written: snake_case at the node, camelCase here.
import { CoterieError } from "./errors.js";
import type { Content, Data, Guard } from "./types.js";

/** Of an answer or a line. A batch of 8 MiB fits, even when JSON escapes each byte. */
export const MOST_BYTES = 64 << 20;

export interface Request {
  /** Doing it twice does no harm, so it is retried after a lost answer. */
  isIdempotent?: true;
  /** The library generated all idempotency keys of this queue add. */
  hasAutomaticKey?: boolean;
  /** Parameters that are omitted for nodes before 0.4.0, which refuse them. */
  newQuery?: Request["query"];
  /** Names the feature for the error message, if nodes before 0.4.0 refuse this request. */
  feature?: string | undefined;
  /** How long the node is expected to delay its response. */
  waitMs?: number;
  method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  /** Below `/v1/`. */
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
  const members = Object.entries<unknown>(value as Record<string, unknown>);
  return Object.fromEntries(
    members.map(([key, one]) => [rename(key), OPAQUE.has(key) ? one : renamed(one, rename)]),
  );
}

function snake(key: string): string {
  return key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

function camel(key: string): string {
  return key.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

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

/** The name stands in the query, where nothing on the way changes `..` or `//`. */
export function targetOf({ path, name, query }: Request): string {
  const parts: string[] = [];
  const all: NonNullable<Request["query"]> = { ...query, name };
  for (const [key, value] of Object.entries(all)) {
    if (value === undefined) continue;
    const said = typeof value === "number" && key.endsWith("Ms") ? Math.ceil(value) : value;
    try {
      parts.push(`${snake(key)}=${encodeURIComponent(said)}`);
    } catch {
      throw new CoterieError("bad_name", `'${key}' contains an unpaired Unicode surrogate`);
    }
  }
  return `/v1/${path}${name === undefined ? "" : "/"}${parts.length ? "?" : ""}${parts.join("&")}`;
}

/** Node.js writes headers as Latin-1, and HTTP drops spaces at their ends. */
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
