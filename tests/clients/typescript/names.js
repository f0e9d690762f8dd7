// The standard names of options and results, and their older forms.
import assert from "node:assert/strict";

import { Retry } from "coterie";

import { all, eventually, finish, open, test, world } from "./harness.js";
import { mockNode, resultsOf } from "./session-mock.js";

const cluster = await open(world.one.s.data);
const SETTINGS =
  { backoffMs: 2_000, maxBackoffMs: 9_000, dedupWindowMs: 7_000, maxEntries: 5, maxBytes: 99_999 };
const OLDER =
  { pauseMs: 2_000, longestPauseMs: 9_000, keyWindowMs: 7_000, mostEntries: 5, mostBytes: 99_999 };
const DEFAULTS = { attempts: 10, warnLength: 100_000, warnAgeMs: 3_600_000 };

await test("a queue's settings can be passed and read under either name", async () => {
  for (const [name, given] of Object.entries({ standard: SETTINGS, older: OLDER })) {
    const queue = cluster.queue(`settings.${name}`);
    const result = await queue.configure(given);
    const listed = (await cluster.queues()).find((one) => one.name === queue.name);
    for (const { settings, options } of [await queue.info(), listed]) {
      assert.deepEqual(settings, { ...DEFAULTS, ...SETTINGS });
      assert.deepEqual([options, result], Array(2).fill({ ...DEFAULTS, ...OLDER }));
      for (const [key, value] of Object.entries(SETTINGS)) {
        assert.deepEqual([options[key], result[key]], [value, value]);
      }
    }
  }
});

await test("settings that were read can be changed and passed back", async () => {
  const queue = cluster.queue("settings.changed");
  await queue.configure(SETTINGS);
  const { settings, options } = await queue.info();
  const changed = [{ ...settings, backoffMs: 3 }, { ...options, pauseMs: 3 }, options];
  options.backoffMs = 3;
  for (const given of changed) {
    assert.deepEqual(await queue.configure(given), { ...DEFAULTS, ...OLDER, pauseMs: 3 });
  }
});

await test("idempotencyKey and key name the same key", async () => {
  const [queue, journal] = [cluster.queue("named.keys"), cluster.journal("named.keys")];
  const id = await queue.add("m", { key: "k" });
  assert.equal(await queue.add("m", { idempotencyKey: "k" }), id);
  assert.equal(await queue.add({ message: "m", idempotencyKey: "k" }), id);
  assert.deepEqual(await queue.addIfAbsent("m", { idempotencyKey: "k" }), { id, duplicate: true });
  const enqueue = [{ queue: queue.name, message: "m", idempotencyKey: "k" }];
  assert.deepEqual((await cluster.values.transact({ enqueue })).enqueued, [id]);
  const { key, idempotencyKey } = await queue.entry(id);
  assert.deepEqual([key, idempotencyKey], ["k", "k"]);
  assert.deepEqual(
    await queue.addAll(["a"], { idempotencyKey: "b" }), await queue.addAll(["a"], { key: "b" }));
  assert.equal(
    await journal.append("a", { idempotencyKey: "k" }), await journal.append("a", { key: "k" }));
});

await test("Retry, jobs, tokens and cache events have the standard names", async (use) => {
  const retries = [new Retry("", { backoffMs: 6.5 }), new Retry("", { pauseMs: 7 })];
  assert.deepEqual(retries.flatMap((one) => [one.backoffMs, one.pauseMs]), [7, 7, 7, 7]);
  assert.deepEqual((await resultsOf(use, retries)).map((one) => one.pause_ms), [7, 7]);

  const node = await mockNode(use, { "PUT jobs": (call) => call.reply({ version: 1 }, 10) });
  await (await node.connect()).jobs.put("j", { runner: "r", retryBackoffMs: 5 });
  assert.deepEqual(node.seen("PUT jobs")[0].body, { runner: "r", retry_pause_ms: 5 });

  const [before, ttlMs] = [Date.now(), 86_400_000];
  const added = await cluster.admin.addToken("brief", { role: "read", prefixes: ["a."], ttlMs });
  const listed = (await cluster.admin.tokens()).find((one) => one.id === "brief");
  assert.deepEqual([added.prefixes, listed.prefixes, listed.names], Array(3).fill(["a."]));
  const created = Date.parse(listed.ends) - ttlMs;
  assert(before <= created && created <= Date.now(), listed.ends);

  const feed = use(cluster.cache("tagged").follow());
  await feed.ready;
  await cluster.cache("tagged").invalidate({ tag: "t" });
  await eventually(async () => (await feed.next()).value.tag === "t");
});

await test("middleware reads and replaces a key under either name", async (use) => {
  const middleware = ["key", "idempotencyKey", "key"].map((name, i) =>
    ({ add: (_, entry, next) => next({ ...entry, [name]: `${entry[name]}${i}` }) }));
  const client = use(await open(world.one.s.data, { middleware }));
  const queue = client.queue("named.middleware");
  for (const name of ["key", "idempotencyKey"]) {
    await queue.add("m", { [name]: `add ${name} ` });
    await client.values.transact({ enqueue: [{ queue: queue.name, message: "m", [name]: name }] });
  }
  assert.deepEqual((await all(queue.entries())).map(({ key }) => key),
    ["add key 012", "key012", "add idempotencyKey 012", "idempotencyKey012"]);
});

await test("a Retry can be the options of another, and a subclass can set backoffMs", () => {
  class Limited extends Retry {
    constructor(backoffMs) {
      super("limited", { pauseMs: backoffMs });
      this.backoffMs = backoffMs;
    }
  }
  assert.equal(new Retry("again", new Limited(7)).backoffMs, 7);
});

await test("an option under both of its names is refused", async () => {
  const queue = cluster.queue("both");
  await queue.configure({});
  const keys = { idempotencyKey: "a", key: "a" };
  for (const call of [
    ...Object.entries(SETTINGS).map((pair) => () =>
      queue.configure({ ...OLDER, ...Object.fromEntries([pair]) })),
    () => queue.add("m", keys),
    () => queue.add({ message: "m", key: "a" }, { idempotencyKey: "b" }),
    () => queue.addAll(["m"], keys),
    () => cluster.journal("both").append("m", keys),
    () => cluster.jobs.put("both", { runner: "r", retryBackoffMs: 1, retryPauseMs: 1 }),
    () => cluster.admin.addToken("both", { role: "read", prefixes: [], names: [] }),
    async () => new Retry("", { backoffMs: 1, pauseMs: 1 }),
  ]) await assert.rejects(call, { code: "bad_argument", message: /both given: pass only '\w+'$/ });
  assert.deepEqual(await all(queue.entries()), []);
});

await cluster.close();
await finish();
