// Converts queue entries and filters to and from their form in the HTTP API.
import { isUtf8 } from "node:buffer";
import { types } from "node:util";

import { decodeValue, type Codec } from "../common/codec.js";
import { CoterieError } from "../common/errors.js";
import { HttpNames } from "../common/http-names.js";
import { rejectUnknown } from "../common/options.js";
import type { Data } from "../common/types.js";
import { contentOf, hexOf, withContent, type Request } from "../common/wire.js";
import type {
  EntryFilter, EntryState, EntryStatus, NewQueueEntry, QueueConfiguration, QueueDetails, QueueEntry,
  ReceivedEntry,
} from "./queue-types.js";

const TRACEPARENT =
  /^(?!ff|00.{53}-)[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}(-[^,]*)?$/;
/** A shorter message costs the same in JSON. */
const MIN_PLAIN_LENGTH = 1_024;
/** `traceparent` is missing because a proxy that traces requests replaces that header. */
const STRING_FIELDS = ["type", "key", "group", "notBefore"];
const NUMBER_FIELDS = ["priority", "delayMs", "expiresMs", "handlerTimeoutMs", "attempts"];
/** A string that both a header and a query can carry. */
const HEAD_VALUE = /^(?! )[^\p{Cc}\p{Cs}]{1,200}(?<! )$/u;
const ENTRY = new HttpNames("a queue entry", { idempotencyKey: "key" });
const SETTINGS = new HttpNames("a queue's configuration", {
  backoffMs: "pauseMs", maxBackoffMs: "longestPauseMs", dedupWindowMs: "keyWindowMs",
  maxEntries: "mostEntries", maxBytes: "mostBytes",
});
const INFO = new HttpNames("a queue", {
  ready: "due", blocked: "behind", delayed: "later", active: "taken", dead: "aside",
  settings: "options",
});

/** Its message is a string unless it is not UTF-8. */
export interface EncodedEntry extends Omit<NewQueueEntry<Data>, "idempotencyKey" | "notBefore"> {
  key?: string | undefined;
  notBefore?: string | undefined;
}
/** An entry as a node sends it. */
export type NodeEntry = Omit<QueueEntry, "idempotencyKey">;
export type EncodedStatus = NodeEntry & { state: EntryState; result?: string; resultHex?: string };

/** Converts a bare message to an entry, and removes an empty key. */
export function entryOf(entry: Data | NewQueueEntry<Data>): NewQueueEntry<Data> {
  if (typeof entry === "string" || types.isUint8Array(entry)) return { message: entry };
  // An empty key would replace the key of the request, so a retry would add the entry again.
  return entry.idempotencyKey === "" ? { ...entry, idempotencyKey: undefined } : entry;
}

/**
 * Returns `undefined` for an invalid value, which W3C Trace Context requires to be ignored. A later
 * version with additional fields becomes version 00, and keeps only its sampled flag.
 */
export function validTraceparent(value = ""): string | undefined {
  const match = TRACEPARENT.exec(value);
  if (!match?.[1]) return match?.[0];
  return `00${value.slice(2, 53)}0${parseInt(value.slice(53, 55), 16) & 1}`;
}

type Timing = Pick<NewQueueEntry, "notBefore" | "delayMs">;

/** Returns the time in RFC 3339. Throws `bad_argument` if it is invalid or there is a delay too. */
function encodeNotBefore({ notBefore, delayMs }: Timing): string | undefined {
  if (notBefore === undefined) return undefined;
  if (!types.isDate(notBefore) || Number.isNaN(notBefore.getTime())) {
    const message = `notBefore must be a valid Date, but is ${String(notBefore)}`;
    throw new CoterieError("bad_argument", message);
  }
  if (delayMs === undefined) return notBefore.toISOString();
  throw new CoterieError("bad_argument", "an entry cannot have both notBefore and delayMs");
}

export function encodeEntry({ message, ...given }: NewQueueEntry<Data>): EncodedEntry {
  const fields = ENTRY.encode(given) as Omit<EncodedEntry, "message">;
  fields.traceparent = validTraceparent(given.traceparent);
  fields.notBefore = encodeNotBefore(given);
  // A delay that was computed from a target time is negative once that time has passed.
  if (fields.delayMs !== undefined && fields.delayMs < 0) fields.delayMs = 0;
  if (!types.isUint8Array(message)) return { message, ...fields };
  const bytes = Buffer.from(message);
  return { ...fields, message: isUtf8(bytes) ? bytes.toString() : bytes };
}

/** Returns the entry as a member of a JSON body. */
export function jsonFormOf(entry: EncodedEntry): object {
  const { message } = entry;
  return types.isUint8Array(message) ? { ...entry, message: hexOf(message), binary: true } : entry;
}

/**
 * Returns whether the message should be the body of a request, which spares the node its JSON. The
 * other fields then travel in the request's head, which must not change their meaning.
 */
export function suitsPlainBody({ message, ...fields }: EncodedEntry): boolean {
  const isData = typeof message === "string" ? message.isWellFormed() : types.isUint8Array(message);
  return isData && message.length >= MIN_PLAIN_LENGTH &&
    Object.entries<unknown>(fields).every(([name, value]) => value === undefined ||
      (typeof value === "string"
        ? STRING_FIELDS.includes(name) && HEAD_VALUE.test(value)
        : NUMBER_FIELDS.includes(name) && Number.isFinite(value)));
}

/** Adds `bytes`. It is not enumerable, so that a logged or serialized entry has one message. */
export function withBytes(entry: QueueEntry): ReceivedEntry {
  const { message, binary } = entry;
  let bytes: Uint8Array | undefined;
  return Object.defineProperty(entry, "bytes", {
    get: () => (bytes ??= Buffer.from(message, binary ? "hex" : "utf8")),
    set: (value: Uint8Array) => (bytes = value),
  }) as ReceivedEntry;
}

export function decodeEntry(entry: NodeEntry): ReceivedEntry {
  return withBytes(ENTRY.decode(entry) as QueueEntry);
}

/** Returns an entry's decoded message. Throws `bad_answer` if the codec refuses it. */
export function valueOf(codec: Codec<unknown>, entry: ReceivedEntry): unknown {
  const { binary, bytes, message } = entry;
  const content = binary ? withContent({}, Buffer.from(bytes)) : { bytes, text: message };
  return decodeValue(codec, content, `entry ${entry.id}`);
}

export function decodeStatus({ result, resultHex, ...status }: EncodedStatus): EntryStatus {
  const isCompleted = status.state === "completed";
  const withResult = { ...status, result: isCompleted ? contentOf(result, resultHex) : null };
  return decodeEntry(withResult) as EntryStatus;
}

/** Throws `bad_argument` for a malformed filter, which would otherwise select every entry. */
export function encodeFilter(filter: EntryFilter, defaultState: "all" | "dead"): Request["query"] {
  if (Object.prototype.toString.call(filter) !== "[object Object]") {
    throw new CoterieError("bad_argument", 'the filter must be an object, e.g. { type: "mail" }');
  }
  const known = ["states", "failed", "group", "type", "search", "newestFirst"];
  rejectUnknown("the filter", filter, known);
  for (const [name, value] of Object.entries(filter)) {
    if (name === "newestFirst" || (value !== undefined && value !== null)) continue;
    throw new CoterieError("bad_argument",
      `the filter's '${name}' is ${String(value)}: pass a value, or omit the condition`);
  }
  const { states = [defaultState], failed, group, type, search } = filter;
  if (!Array.isArray(states) || states.length === 0) {
    throw new CoterieError("bad_argument", "'states' must be an array of at least one state");
  }
  return { state: states.join(), failed, group, type, search };
}

export function encodeSettings(settings: Partial<QueueConfiguration>): object {
  return SETTINGS.encode(settings);
}

export function decodeSettings(settings: object): QueueConfiguration {
  return SETTINGS.decode(settings) as QueueConfiguration;
}

export function decodeInfo(record: object): QueueDetails {
  const info = INFO.decode(record) as QueueDetails;
  return { ...info, settings: decodeSettings(info.settings) };
}
