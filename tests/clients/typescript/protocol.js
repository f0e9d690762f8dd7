// Sessions against a scripted node: the cases that need a fake clock, or an API that the driver in
// tests/conformance does not reach.
import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { performance } from "node:perf_hooks";

import {
  aborted, eventually, fallbackWarnings, finish, gate, open, test, timingTest,
} from "./harness.js";
import {
  committed, delivery, mockNode, POLL, QUEUES, RESULTS, state, TTL_MS,
} from "./session-mock.js";

// A test advances the clock to simulate a frozen process.
let skippedMs = 0;
const realNow = performance.now.bind(performance);
Object.defineProperty(performance, "now", { value: () => realNow() + skippedMs });

const RENEW = "POST session/renew";

await test("a fallback warns once", async (use) => {
  const node = await mockNode(use, {
    "POST sessions": (call) => call.refuse(404, "not_found", "no"),
  });
  const { instance } = await node.connect();
  for (let i = 0; i < 3; ++i) await assert.rejects(instance.register(), { code: "unavailable" });
  await eventually(() => fallbackWarnings.length > 0);
  assert.match(fallbackWarnings.join("\n"), /^.* does not support sessions .*$/);
});

/** Returns a function that makes the client check its fallbacks, as it does every 30 seconds. */
function captureCheck(use) {
  const original = globalThis.setInterval;
  let check;
  globalThis.setInterval = (callback, ms) =>
    original(ms === 30_000 ? (check = callback) : callback, ms);
  use({ [Symbol.asyncDispose]: () => void (globalThis.setInterval = original) });
  return () => check();
}

await test("a cache keeps its stream until a check finds leases", async (use) => {
  const [check, LEASES] = [captureCheck(use), "POST leases/caches"];
  const node = await mockNode(use, {
    [LEASES]: (call) => call.refuse(404, "not_found", "no"),
    "GET caches": (call) => call.line({ type: "reset" }),
  });
  const cache = await (await node.connect()).loadingCache("c", String);
  await eventually(async () => (await cache.get(1)) === cache.peek(1));
  await eventually(() => (check(), node.seen(LEASES).length > 3));
  assert.equal(cache.peek(1), "1");
  node.routes[LEASES] = (call) => call.body.caches[0].leases.length > 0 ||
    call.reply({ items: [{ lease: "1", position: 1, valid_ms: TTL_MS, invalidated: [] }] });
  await eventually(() => (check(), node.seen("GET caches").every((call) => !call.isOpen())));
  await eventually(async () => (await cache.get(2)) === cache.peek(2));
  assert.equal(cache.peek(1), undefined);
});

await test("a session is renewed at once after its poll has reconnected", async (use) => {
  const node = await mockNode(use);
  await (await node.connect()).instance.register();
  (await node.pending(POLL)).cut();
  await node.publish(11);
  await node.pending(RENEW);
});

await test("validity counts from the send, and `valid` reads the clock", async (use) => {
  const routes = { "POST session/locks": committed({ fence: "7" }) };
  const node = await mockNode(use, routes, { ttl_ms: 30 });
  const held = await (await node.connect()).lock("l");
  const renewed = gate();
  node.routes[RENEW] = (call) => {
    node.routes[RENEW] = renewed.open;
    skippedMs += TTL_MS / 2;
    call.reply({ ...state(9), valid_ms: TTL_MS });
  };
  await renewed;
  assert(held.valid, "a state from before the grant says nothing about it");
  skippedMs += TTL_MS / 2;
  assert(!held.valid && held.lost.aborted);
});

await timingTest("a lapse with punctual timers does not blame the event loop", async (use) => {
  const routes = { "POST session/locks": committed({ fence: "7" }) };
  const node = await mockNode(use, routes, { valid_ms: 1_000 });
  const held = await (await node.connect()).lock("l");
  assert.match((await aborted(held.lost)).message, /not renewed in time$/);
});

await test("a renewal's recurring error reaches onError once", async (use) => {
  const refuse = (call) => ((skippedMs += 1_000), call.send(429, {}, "Too Many Requests"));
  const node = await mockNode(use, { [RENEW]: refuse }, { ttl_ms: 30 });
  const errors = [];
  const cluster = await node.connect({ onError: (error) => errors.push(error.status) });
  await cluster.instance.register();
  await eventually(() => errors.includes(429));
  const reported = node.seen(RENEW).length;
  await eventually(() => node.seen(RENEW).length > reported + 3);
  assert.deepEqual(errors.filter((status) => status === 429), [429]);
});

await test("surplus work is requeued, and the results of one tick share a request", async (use) => {
  const node = await mockNode(use, QUEUES);
  const mayEnd = gate();
  await (await node.connect()).queue("q").work(() => mayEnd, { concurrency: 2 });
  await node.publish(20, { work: [delivery(1), delivery(2), delivery(3)] });
  assert.equal((await eventually(() => node.results().t3)).what, "requeue");
  mayEnd.open();
  await eventually(() => node.results().t2);
  const done = ["t1", "t2"].map((ticket) => ({ ticket, what: "done" }));
  assert.deepEqual(node.seen(RESULTS).findLast(({ body }) => body.results[1]).body.results, done);
});

await test("work does not start after a lapse during a blocked event loop", async (use) => {
  const node = await mockNode(use, QUEUES);
  const [started, errors] = [[], []];
  await (await node.connect()).queue("q").work(async ({ id }, { signal }) => {
    started.push(id);
    skippedMs += TTL_MS;
    throw await aborted(signal);
  }, { concurrency: 2, onError: (error) => errors.push(error) });
  const work = { ...state(11), work: [delivery(1), delivery(2)], tickets: ["t1", "t2"] };
  node.routes[POLL] = (call) => call.handle === "h1" && call.reply(work);
  await eventually(() => node.seen("PUT session/queues").at(-1).handle === "h2");
  const codes = errors.map(({ code }) => code);
  assert.deepEqual([started, codes, node.results()], [[1], ["lock_lost"], {}]);
  assert.match(errors[0].message, /event loop was blocked.* sessionTtlMs, which is 600000$/);
});

await test("with lazyConnect, a worker and a feed outlast the call timeout", async (use) => {
  const routes = { ...QUEUES, "GET values": (call) => call.line({ type: "reset" }) };
  const node = await mockNode(use, routes);
  const address = `${node.path}.later`;
  const cluster = use(await open(address, { lazyConnect: true, timeoutMs: 10_000 }));
  const worked = gate();
  await cluster.queue("q").work(worked.open);
  const feed = cluster.values.watch();
  await assert.rejects(cluster.values.get("k", { timeoutMs: 20 }), { code: "unavailable" });
  skippedMs += 20_000;
  symlinkSync(node.path, address);
  await node.publish(10, { work: [delivery(1)] });
  await Promise.all([worked, feed.ready]);
  await node.publish(11);
});

await test("an empty key is no key, and an indeterminate write keeps its key", async (use) => {
  const node = await mockNode(use, {
    "POST queue-batches": committed({ ids: [1] }),
    "POST journal-batches": (call) => call.handle === "h1"
      ? call.refuse(410, "session_ended", "no")
      : call.refuse(403, "not_allowed", "no"),
  });
  const cluster = await node.connect();
  await cluster.queue("q").addAll([{ message: "m", idempotencyKey: "" }], { idempotencyKey: "" });
  const [{ body, sequence }] = node.seen("POST queue-batches");
  assert.deepEqual([body.entries, sequence], [[{ message: "m" }], "1 0 0 automatic"]);
  const appended = cluster.journal("j").append("m", { idempotencyKey: "k" });
  await assert.rejects(appended, { code: "indeterminate", key: "k" });
});

await test("a wait for an entry continues without a quorum, and can be cancelled", async (use) => {
  const node = await mockNode(use, {
    "GET entry": (call) =>
      call.needsQuorum ? call.refuse(503, "no_quorum", "safe") : call.reply({ state: "dead" }),
  });
  const queue = (await node.connect()).queue("q");
  assert.equal((await queue.wait(1, { timeoutMs: Infinity })).state, "dead");
  const stop = new AbortController();
  node.routes["GET entry"] = () => stop.abort(new Error("enough"));
  await assert.rejects(queue.wait(1, { signal: stop.signal }), /enough/);
});

await test("a low feature level fails the call at once, and causes no fallback", async (use) => {
  const problem = { status: 404, code: "not_found", repeat: "no", required_level: 99 };
  const refuse = (call) => call.send(404, {}, JSON.stringify({ ...problem, title: "upgrade" }));
  const node = await mockNode(use, { "POST sessions": refuse, "GET values": refuse });
  const { values } = await node.connect();
  for (const call of [() => values.get("k"), () => values.put("k", "")]) {
    await assert.rejects(call, { code: "unavailable", repeat: "no", message: "upgrade" });
  }
  assert.deepEqual(node.seen("PUT values"), []);
});

await test("a cursor's gap is reported before the cursor moves", async (use) => {
  let position = 2;
  const cursor = (call) => {
    position = Number(call.query.position ?? position);
    call.reply({ position, trimmed: 5 }, 10);
  };
  const node = await mockNode(use, {
    ...Object.fromEntries(["GET", "POST", "PUT"].map((how) => [`${how} session/cursors`, cursor])),
    "GET journals": (call) => call.query.watch || call.reply({ items: [{ id: 6 }], next: null }),
  });
  const journal = (await node.connect({ instance: "i" })).journal("j");
  const error = new Error("the rebuild has failed");
  const onGap = () => Promise.reject(error);
  const failing = await journal.process("c", assert.fail, { onGap, onError() {} });
  await assert.rejects(failing.done, error);
  const events = [];
  await journal.process("c", (batch) => events.push(batch), { onGap: (gap) => events.push(gap) });
  await eventually(() => position === 6);
  assert.deepEqual(events, [{ first: 3, last: 5 }, [{ id: 6 }]]);
});

await timingTest("a loading cache evicts by size, by age and by last access", async (use) => {
  const node = await mockNode(use, {
    "POST leases/caches": (call) => call.refuse(404, "not_found", "no"),
    "GET caches": (call) => call.line({ type: "reset" }),
  });
  const limits = { maxEntries: 2, expireAfterWriteMs: 3 * TTL_MS, expireAfterAccessMs: 2 * TTL_MS };
  const cache = await (await node.connect()).loadingCache("c", Number, limits);
  for (const key of [1, 2, 1, 3]) await cache.get(key);
  assert.deepEqual([1, 2, 3].map((key) => cache.peek(key)), [1, undefined, 3]);
  for (const [key, value] of [[1, 1], [3, undefined], [1, undefined]]) {
    skippedMs += TTL_MS;
    assert.equal(cache.peek(key), value);
    cache.peek(1);
  }
  assert.deepEqual(await Promise.all([cache.get(4), cache.get(4)]), [4, 4]);
  assert.deepEqual(cache.stats(), { size: 1, hits: 1, misses: 5, loads: 4, loadFailures: 0 });
});

await test("peek returns nothing after the end of the lease, or after close", async (use) => {
  const LEASES = "POST leases/caches";
  const grant = (position) => (call) => call.body.caches[0].leases[0]?.position === position ||
    call.reply({ items: [{ lease: "1", position, valid_ms: TTL_MS, invalidated: [] }] });
  const node = await mockNode(use, { [LEASES]: grant(1) });
  const cache = await (await node.connect()).loadingCache("c", String);
  await eventually(async () => (await cache.get(1)) === cache.peek(1));
  skippedMs += TTL_MS;
  assert.equal(cache.peek(1), undefined);
  node.routes[LEASES] = grant(2);
  await eventually(async () => (await cache.get(2)) === cache.peek(2));
  await cache.close();
  assert.equal(cache.peek(2), undefined);
});

await test("without a lease, a call does not share a load that began before it", async (use) => {
  const node = await mockNode(use, {
    "POST leases/caches": (call) => call.reply({ items: [{ lease: null }] }),
  });
  const mayEnd = gate();
  let loads = 0;
  const cache = await (await node.connect()).loadingCache("c", async () => {
    const value = ++loads;
    await mayEnd;
    return value;
  });
  const early = cache.get("k");
  await eventually(() => loads);
  const values = Promise.all([early, cache.get("k"), cache.get("k")]);
  mayEnd.open();
  assert.deepEqual(await values, [1, 2, 2]);
});

await finish();
