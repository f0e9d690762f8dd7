// Calls a queue handler with its context, and collects its result.
import { types } from "node:util";

import type { Codec } from "../common/codec.js";
import { CoterieError, messageOf } from "../common/errors.js";
import { Reject } from "../common/outcomes.js";
import type { Data } from "../common/types.js";
import type { Report, WorkSource } from "../common/work-loop.js";
import type { Transport } from "../transport/transport.js";
import { decodeEntry, valueOf, type NodeEntry } from "./queue-codec.js";
import { Progress } from "./queue-progress.js";
import type { QueueHandler } from "./queue-types.js";
import type { Trade } from "./shift.js";

/** One byte above the limit, so that the cluster still discards a larger result and records why. */
const MAX_SENT_BYTES = 65_537;

/** Copies a result. It does not throw for an invalid one, because that would repeat the work. */
function copyResult(value: unknown, report: Report): Data | undefined {
  // Bytes are sent in hexadecimal, which doubles their size.
  if (typeof value === "string" && Buffer.byteLength(value) < MAX_SENT_BYTES) {
    return value || undefined;
  }
  const bytes = typeof value === "string" ? Buffer.from(value.slice(0, MAX_SENT_BYTES)) : value;
  if (types.isUint8Array(bytes)) {
    // An array whose buffer was transferred is empty, and `subarray` would throw.
    return bytes.length === 0 ? undefined : Buffer.from(bytes.subarray(0, MAX_SENT_BYTES));
  }
  report(new CoterieError("bad_argument",
    `a result of type ${typeof value} was discarded: pass a string or a Uint8Array to setResult`));
  return undefined;
}

export function sourceOf({ entry: { queue, id, attempt } }: { entry: NodeEntry }): WorkSource {
  return { queue, id, attempt };
}

/** Returns a handler that adds each entry's `value`, or rejects an entry that has none. */
export function decoding(codec: Codec<unknown>, handler: QueueHandler): QueueHandler {
  return (entry, context) => {
    try {
      Object.assign(entry, { value: valueOf(codec, entry) });
    } catch (error) {
      throw new Reject(messageOf(error), { cause: (error as CoterieError).cause });
    }
    return handler(entry, context);
  };
}

/** Returns the function that a worker calls for each delivery. */
export function adaptHandler(
  transport: Transport,
  handler: QueueHandler,
  report: Report,
): Trade<{ entry: NodeEntry }>["perform"] {
  // A lasting fault would otherwise be reported for every progress text.
  let lastMessage: string | undefined;
  const reportOnce: Report = (error, source) => {
    if (messageOf(error) !== lastMessage) report(error, source);
    lastMessage = messageOf(error);
  };
  return async ({ entry }, stop, outcome) => {
    let progress: Progress | undefined;
    let isRunning = true;
    try {
      // The return value is ignored. An arrow function often returns one by accident, and it may be
      // large or confidential.
      await handler(decodeEntry(entry), {
        get signal() {
          return stop.signal;
        },
        progress(text) {
          if (!isRunning) return;
          progress ??= new Progress(transport, entry, (error) => {
            reportOnce(error, sourceOf({ entry }));
          });
          progress.set(text);
        },
        setResult(result) {
          if (!isRunning) return;
          outcome.message = copyResult(result, (error) => { report(error, sourceOf({ entry })); });
        },
      });
    } finally {
      isRunning = false;
      progress?.close();
    }
  };
}
