// Converts queue entries and filters to and from their form in the HTTP API.
import { isUtf8 } from "node:buffer";
import { types } from "node:util";

import { Aliases, IDEMPOTENCY_KEY } from "../common/aliases.js";
import { decodeValue, type Codec } from "../common/codec.js";
import { CoterieError } from "../common/errors.js";
import { rejectUnknown } from "../common/options.js";
import type { Data } from "../common/types.js";
import { contentOf, type Request } from "../common/wire.js";
import type {
  EntryFilter, EntryStatus, NewQueueEntry, QueueConfiguration, QueueDetails, QueueEntry, QueueInfo,
  QueueSettings, ReceivedEntry,
} from "./queue-types.js";

const TRACEPARENT =
  /^(?!ff|00.{53}-)[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}(-[^,]*)?$/;
const SETTINGS = new Aliases({
  backoffMs: "pauseMs", maxBackoffMs: "longestPauseMs", dedupWindowMs: "keyWindowMs",
  maxEntries: "mostEntries", maxBytes: "mostBytes",
});

export type EncodedEntry =
  Omit<NewQueueEntry, "notBefore"> & { binary?: true; notBefore?: string };
export type EncodedStatus =
  Omit<EntryStatus, "bytes" | "result"> & { result?: string; resultHex?: string };

/** Converts a bare message to an entry, and removes an empty key. */
export function entryOf(entry: Data | NewQueueEntry<Data>): NewQueueEntry<Data> {
  if (typeof entry === "string" || types.isUint8Array(entry)) return { message: entry };
  // An empty key would replace the key of the request, so a retry would add the entry again.
  if (entry.idempotencyKey === "") return { ...entry, idempotencyKey: undefined };
  return entry.key === "" ? { ...entry, key: undefined } : entry;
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

export function encodeEntry(entry: NewQueueEntry<Data>): EncodedEntry {
  const { message, ...given } = IDEMPOTENCY_KEY.toOlder(entry);
  const traceparent = validTraceparent(given.traceparent);
  const fields = { ...given, traceparent, notBefore: encodeNotBefore(given) };
  // A delay that was computed from a target time is negative once that time has passed.
  if (fields.delayMs !== undefined && fields.delayMs < 0) fields.delayMs = 0;
  if (!types.isUint8Array(message)) return { message, ...fields };
  const bytes = Buffer.from(message);
  if (isUtf8(bytes)) return { ...fields, message: bytes.toString() };
  return { ...fields, message: bytes.toString("hex"), binary: true };
}

/** Adds `bytes`. It is not enumerable, so that a logged or serialized entry has one message. */
export function decodeEntry<E extends QueueEntry>(entry: E): E & ReceivedEntry {
  const { message, binary } = entry;
  let bytes: Uint8Array | undefined;
  return Object.defineProperty(IDEMPOTENCY_KEY.addStandard(entry), "bytes", {
    get: () => (bytes ??= Buffer.from(message, binary ? "hex" : "utf8")),
    set: (value: Uint8Array) => (bytes = value),
  }) as E & ReceivedEntry;
}

/** Returns an entry's decoded message. Throws `bad_answer` if the codec refuses it. */
export function valueOf(codec: Codec<unknown>, entry: ReceivedEntry): unknown {
  const text = entry.binary ? Buffer.from(entry.bytes).toString() : entry.message;
  return decodeValue(codec, { bytes: entry.bytes, text }, `entry ${entry.id}`);
}

export function decodeStatus({ result, resultHex, ...status }: EncodedStatus): EntryStatus {
  const isCompleted = status.state === "completed";
  return decodeEntry({ ...status, result: isCompleted ? contentOf(result, resultHex) : null });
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

export function encodeSettings(given: Partial<QueueSettings>): Partial<QueueSettings> {
  return SETTINGS.toOlder(given);
}

export function decodeSettings(settings: object): QueueSettings & QueueConfiguration {
  return SETTINGS.addStandard({ ...settings }) as QueueSettings & QueueConfiguration;
}

/** Adds the counts and the settings under their standard names. */
export function decodeInfo(info: QueueInfo): QueueDetails {
  const { due: ready, behind: blocked, later: delayed, taken: active, aside: dead } = info;
  const options = decodeSettings(info.options);
  const settings = SETTINGS.toStandard(options) as QueueConfiguration;
  return { ready, blocked, delayed, active, dead, ...info, options, settings };
}
