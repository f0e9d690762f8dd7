// Converts a transaction to its request in the HTTP API.
import { CoterieError } from "../common/errors.js";
import { checkName } from "../common/names.js";
import { rejectUnknown } from "../common/options.js";
import { hexOf, toJson, type Request } from "../common/wire.js";
import { encodeEntry, jsonFormOf } from "./queue-codec.js";
import type { QueueDelivery } from "./queue-types.js";
import type { Change, Transaction } from "./transaction-types.js";

function encodeChange(change: Change): object {
  checkName("a key", change.key);
  if (change.op !== "put" || typeof change.value === "string") return change;
  return { ...change, value: undefined, valueHex: hexOf(change.value) };
}

function identify(delivery: QueueDelivery | undefined): QueueDelivery {
  if (delivery?.fence) return { queue: delivery.queue, id: delivery.id, fence: delivery.fence };
  throw new CoterieError("bad_argument",
    "the transaction's delivery has no fencing token: pass the entry that the handler received");
}

function encodeDelivery({ ifCurrent, complete }: Partial<Transaction>): object | undefined {
  const checked = ifCurrent === undefined ? undefined : identify(ifCurrent);
  if (complete === undefined) return checked;
  rejectUnknown("complete", complete, ["delivery", "result"]);
  const completed = identify(complete.delivery);
  if (checked && toJson(checked) !== toJson(completed)) {
    throw new CoterieError("bad_argument", "ifCurrent and complete must name the same delivery");
  }
  return { ...completed, complete: true, resultHex: hexOf(complete.result ?? "") };
}

export function transactionRequest(transaction: Partial<Transaction>): Request {
  const { then = [], enqueue = [], append = [], ifCurrent, complete, ...others } = transaction;
  const { ifExists = [], ...rest } = others;
  if (!Array.isArray(enqueue) || !Array.isArray(append)) {
    throw new CoterieError("bad_argument",
      "'enqueue' and 'append' must be arrays, even for a single entry");
  }
  const delivery = encodeDelivery({ ifCurrent, complete });
  const existing = [ifExists].flat().map((key) => ({ key, exists: true }));
  const conditions = existing.length > 0 ? [...rest.if ?? [], ...existing] : rest.if;
  const fails = enqueue.some((entry) => entry.idempotencyKey && !entry.skipIfDuplicate);
  // Without the header, entries are skipped anyway.
  const entries = enqueue.map(({ skipIfDuplicate, ...entry }) => ({
    ...jsonFormOf(encodeEntry(entry)),
    skipIfDuplicate: fails && entry.idempotencyKey && skipIfDuplicate ? true : undefined,
  }));
  const body = toJson({
    ...rest,
    if: conditions,
    then: then.map(encodeChange),
    enqueue: entries.length > 0 ? entries : undefined,
    append: append.length > 0 ? append : undefined,
    delivery,
  });
  const headers: Request["headers"] = fails ? { "Coterie-If-Duplicate": "fail" } : {};
  return { method: "POST", path: "transactions", headers, body, returns: ["revision"] };
}
