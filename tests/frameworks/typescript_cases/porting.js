// Checks the translations of docs/how-to/moving-from-bullmq.md.
import assert from "node:assert/strict";
import { after, test } from "node:test";

import { LocalCluster } from "coterie/testing";

import { schedule } from "./schedule.mjs";
import { eventually, PATIENT } from "./support.js";

const HOUR_MS = 3_600_000;

const local = await LocalCluster.start();
after(() => local.close());
const cluster = await local.connect(PATIENT);

test("a bulk add without a codec sets the types and options of a typed queue", async () => {
  const entry = { type: "welcome", message: JSON.stringify({ to: "ann" }), delayMs: HOUR_MS };
  const [id] = await cluster.queue("bulk").addAll([entry]);
  const { type, value, state } = await cluster.queue("bulk", "json").entry(id);
  assert.deepEqual([type, value, state], ["welcome", { to: "ann" }, "delayed"]);
});

test("a backoff that equals its maximum is fixed", async () => {
  const queue = cluster.queue("fixed");
  await queue.configure({ backoffMs: HOUR_MS / 4, maxBackoffMs: HOUR_MS / 4 });
  const id = await queue.add("");
  await queue.work(() => Promise.reject(new Error("busy")), { onError: () => undefined });
  for (const failures of [1, 2]) {
    await eventually(async () => (await queue.entry(id)).history.length === failures);
    const { due, history } = await queue.entry(id);
    const hours = (new Date(due) - new Date(history.at(-1).finished)) / HOUR_MS;
    assert.ok(hours > 0.15 && hours < 0.35, `the backoff is ${hours} hours`);
    await queue.retryNow(id);
  }
});

test("a scheduled time whose run has added nothing still gets its entry", async (t) => {
  const queue = cluster.queue("reports", "json");
  const add = t.mock.method(queue, "add", () => Promise.reject(new Error("down")), { times: 1 });
  await schedule(cluster, queue, "report", "0 0 6 1 1 ? 2099", "UTC");
  await cluster.jobs.run("report");
  await eventually(async () => (await queue.entries().next()).value);
  const entries = await Array.fromAsync(queue.entries());
  assert.deepEqual(entries.map(({ value }) => value), [add.mock.calls[0].arguments[0]]);
});
