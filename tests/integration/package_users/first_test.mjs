// A new user's first test: a managed node from the platform package, a lock and a queue.
import assert from "node:assert/strict";
import { test } from "node:test";
import { start } from "coterie";

test("a lock and a queue", async (t) => {
  const cluster = await start();
  t.after(() => cluster.close());
  const held = await cluster.lock("deploy");
  await cluster.queue("mail").add("hello");
  await held.release();
  const entry = await new Promise((resolve) => cluster.queue("mail").work(resolve));
  assert.equal(entry.message, "hello");
});
