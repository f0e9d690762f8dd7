// The options and results whose names differ from those of the HTTP API.
import assert from "node:assert/strict";

import { Retry } from "coterie";

import { all, eventually, finish, open, test, world } from "./harness.js";
import { mockNode, resultsOf } from "./session-mock.js";

const cluster = await open(world.one.s.data);
const SETTINGS =
  { backoffMs: 2_000, maxBackoffMs: 9_000, dedupWindowMs: 7_000, maxEntries: 5, maxBytes: 99_999 };
const HTTP_NAMES =
  { pauseMs: 2_000, longestPauseMs: 9_000, keyWindowMs: 7_000, mostEntries: 5, mostBytes: 99_999 };
const DEFAULTS = { attempts: 10, warnLength: 100_000, warnAgeMs: 3_600_000 };

await test("a queue's details have the client's names only", async () => {
  const queue = cluster.queue("details");
  assert.deepEqual(await queue.configure(SETTINGS), { ...DEFAULTS, ...SETTINGS });
  await queue.addAll(["ready", { message: "delayed", delayMs: 3_600_000 }]);
  const listed = (await cluster.queues()).find((one) => one.name === queue.name);
  for (const info of [await queue.info(), listed]) {
    assert.deepEqual(info.settings, { ...DEFAULTS, ...SETTINGS });
    assert.deepEqual([info.ready, info.blocked, info.delayed, info.active, info.dead],
      [1, 0, 1, 0, 0]);
    const names = ["due", "behind", "later", "taken", "aside", "options"];
    assert.deepEqual(names.filter((name) => name in info), []);
  }
  const changed = { ...listed.settings, backoffMs: 3 };
  assert.deepEqual(await queue.configure(changed), changed);
});

await test("the maximum backoff rises with a long backoff", async () => {
  const { maxBackoffMs } = await cluster.queue("patient").configure({ backoffMs: 86_400_000 });
  assert.equal(maxBackoffMs, 86_400_000);
});

await test("every form of an add or append has an idempotencyKey", async () => {
  const [queue, journal] = [cluster.queue("named.keys"), cluster.journal("named.keys")];
  const options = { idempotencyKey: "k" };
  const id = await queue.add("m", options);
  assert.equal(await queue.add({ message: "m", ...options }), id);
  assert.deepEqual(await queue.addIfAbsent("m", options), { id, duplicate: true });
  const enqueue = [{ queue: queue.name, message: "m", ...options }];
  await assert.rejects(cluster.values.transact({ enqueue }), { code: "exists", id });
  enqueue[0].skipIfDuplicate = true;
  assert.deepEqual((await cluster.values.transact({ enqueue })).enqueued, [id]);
  const delivered = await new Promise((resolve) => queue.work(async (entry) => {
    resolve([entry, await queue.entry(id)]);
  }));
  for (const entry of delivered) {
    assert.deepEqual([{ ...entry }.idempotencyKey, "key" in entry], ["k", false]);
  }
  assert.deepEqual(await queue.addAll(["a"], options), await queue.addAll(["a"], options));
  assert.equal(await journal.append("a", options), await journal.append("a", options));
});

await test("Retry, jobs, tokens and cache events have the client's names", async (use) => {
  const [result] = await resultsOf(use, [new Retry("", { backoffMs: 6.5 })]);
  assert.equal(result.pause_ms, 7);

  const node = await mockNode(use, { "PUT jobs": (call) => call.reply({ version: 1 }, 10) });
  await (await node.connect()).jobs.put("j", { runner: "r", retryBackoffMs: 5 });
  assert.deepEqual(node.seen("PUT jobs")[0].body, { runner: "r", retry_pause_ms: 5 });

  const [before, ttlMs] = [Date.now(), 86_400_000];
  const added = await cluster.admin.addToken("brief", { role: "read", prefixes: ["a."], ttlMs });
  const listed = (await cluster.admin.tokens()).find((one) => one.id === "brief");
  assert.deepEqual([added.prefixes, listed.prefixes, "names" in listed], [["a."], ["a."], false]);
  const created = Date.parse(listed.ends) - ttlMs;
  assert(before <= created && created <= Date.now(), listed.ends);

  const feed = use(cluster.cache("tagged").follow());
  await feed.ready;
  await cluster.cache("tagged").invalidate({ tag: "t" });
  await eventually(async () => (await feed.next()).value.tag === "t");
});

await test("middleware reads and replaces an idempotencyKey", async (use) => {
  const middleware = [0, 1].map((i) =>
    ({ add: (_, entry, next) => next({ ...entry, idempotencyKey: entry.idempotencyKey + i }) }));
  const client = use(await open(world.one.s.data, { middleware }));
  const queue = client.queue("named.middleware");
  await queue.add("m", { idempotencyKey: "add" });
  const enqueue = [{ queue: queue.name, message: "m", idempotencyKey: "transact" }];
  await client.values.transact({ enqueue });
  assert.deepEqual((await all(queue.entries())).map((entry) => entry.idempotencyKey),
    ["add01", "transact01"]);
});

await test("a Retry can be the options of another, and a subclass can set backoffMs", () => {
  class Limited extends Retry {
    constructor(backoffMs) {
      super("limited", { backoffMs });
      this.backoffMs = backoffMs;
    }
  }
  assert.equal(new Retry("again", new Limited(7)).backoffMs, 7);
});

await test("the names of the HTTP API are refused, although a node accepts them", async (use) => {
  const middleware = [{ add: (_, entry, next) => next({ ...entry, key: "k" }) }];
  const [queue, entry] = [cluster.queue("refused"), { message: "m", key: "k" }];
  const intercepted = use(await open(world.one.s.data, { middleware })).queue(queue.name);
  for (const call of [
    ...Object.entries(HTTP_NAMES).map(([name, value]) => () => queue.configure({ [name]: value })),
    () => queue.add(entry),
    () => queue.addAll([entry]),
    () => intercepted.add("m"),
    () => cluster.values.transact({ enqueue: [{ queue: queue.name, ...entry }] }),
    () => cluster.jobs.put("refused", { runner: "r", everyMs: 1e9, retryPauseMs: 1 }),
    () => cluster.admin.addToken("refused", { role: "read", names: ["a."] }),
  ]) await assert.rejects(call, { code: "bad_argument", message: /no field '\w+': use '\w+'$/ });
  await assert.rejects(queue.info(), { code: "not_found" });
});

await cluster.close();
await finish();
