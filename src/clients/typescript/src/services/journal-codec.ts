// Converts journal entries to and from their form in the HTTP API.
import { isUtf8 } from "node:buffer";

import { decodeValue, encodeValue, type Codec } from "../common/codec.js";
import { CoterieError } from "../common/errors.js";
import { contentOf } from "../common/wire.js";
import type { JournalEntry, NewJournalEntry } from "./journal-types.js";

function encodeText(codec: Codec<unknown>, value: unknown): string {
  const data = encodeValue(codec, value);
  if (typeof data === "string") return data;
  if (isUtf8(data)) return Buffer.from(data).toString();
  throw new CoterieError("bad_argument",
    "a journal stores only text, but the codec has returned other bytes: encode them in Base64");
}

/** `type` applies unless the entry has its own. */
export function encodeEntry(
  codec: Codec<unknown> | undefined,
  given: unknown,
  type: string | undefined,
): NewJournalEntry {
  const entry = codec ? encodeText(codec, given) : given as string | NewJournalEntry;
  if (typeof entry === "string") return { message: entry, type };
  return { ...entry, type: entry.type ?? type };
}

/** Adds the entry's `value`. Throws `bad_answer` if the codec refuses its message. */
export function decodeEntry(codec: Codec<unknown>, entry: JournalEntry): JournalEntry {
  const what = `entry ${entry.id} of journal '${entry.journal}'`;
  const value = decodeValue(codec, contentOf(entry.message, undefined), what);
  return Object.assign(entry, { value });
}
