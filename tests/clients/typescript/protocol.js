// The races of the session protocol, against a scripted node.
import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { performance } from "node:perf_hooks";

import {
  aborted, all, checkFallbacks, eventually, finish, gate, open, take, test,
} from "./harness.js";
import { mockNode, state, TTL_MS } from "./session-mock.js";

// A test advances the clock to simulate a frozen process.
let skippedMs = 0;
const realNow = performance.now.bind(performance);
Object.defineProperty(performance, "now", { value: () => realNow() + skippedMs });

const [ACQUIRE, RELEASE] = ["POST session/locks", "DELETE session/locks"];
const [RENEW, RESULTS, CLOSE] = ["renew", "entries", "close"].map((to) => `POST session/${to}`);
const committed = (value, index = 10) => (call) => call.reply(value, index);
const LOCKS = { [ACQUIRE]: committed({ fence: "7" }), [RELEASE]: committed({ released: true }) };
const QUEUES = { "PUT session/queues": committed({}), [RESULTS]: committed({}) };
const entry = (id) => ({ ticket: `t${id}`, entry: { id, queue: "q" } });
/** Under load, the client may repeat any attempt. */
const distinct = (calls, field) => [...new Set(calls.map((call) => call[field]))];
const resends = (calls) =>
  [...new Set(calls.map(({ handle, query }) => `${handle} ${query.resent_after}`))];
const outcomes = (node) => Object.fromEntries(
  node.seen(RESULTS).flatMap(({ body }) => body.results.map((one) => [one.ticket, one.what])));

await test("an ambiguous write is retried with its number until it has an outcome", async (use) => {
  const script = [(call) => call.cut(), (call) => call.refuse(503, "no_quorum", "safe")];
  const outcome = (call) => call.refuse(412, "other_revision", "no", 10);
  const node = await mockNode(use, { "PUT values": (call) => (script.shift() ?? outcome)(call) });
  const { values } = await node.connect();
  await assert.rejects(values.put("k", ""), { code: "other_revision" });
  node.routes["PUT values"] = (call) => {
    node.routes["PUT values"] = (retry) => retry.refuse(403, "not_allowed", "no");
    call.cut();
  };
  await assert.rejects(values.put("k", ""), { code: "indeterminate" });
  await assert.rejects(values.put("k", ""), { code: "not_allowed" });
  assert.deepEqual(distinct(node.seen("PUT values"), "sequence"), ["1 0 0", "2 1 0", "3 2 2"]);
});

await test("only unsent writes continue in the next session", async (use) => {
  const node = await mockNode(use, {
    "PUT values": (call) => call.handle === "h1"
      ? call.refuse(410, "session_ended", "no")
      : call.reply({ revision: 5 }, 10),
  }, { window: 1 });
  const { values } = await node.connect();
  const [sent, unsent] = await Promise.allSettled([values.put("a", ""), values.put("b", "")]);
  assert.deepEqual([sent.reason.code, unsent.value], ["indeterminate", 5]);
  const writes = node.seen("PUT values").map(({ handle, query }) => handle + query.name);
  assert.deepEqual([...new Set(writes)], ["h1a", "h2b"]);
  assert.match((await eventually(() => node.seen(CLOSE)[0])).sequence, /^0 \d 1$/);
});

await test("a write with a key continues in the next session", async (use) => {
  const endsIn = (handle, otherwise) => (call) =>
    call.handle === handle ? call.refuse(410, "session_ended", "no") : otherwise(call);
  const node = await mockNode(use, {
    "POST queues": endsIn("h1", committed({ ids: [3] })),
    "POST journals": endsIn("h2", (call) => call.refuse(403, "not_allowed", "no")),
  });
  const cluster = await node.connect();
  assert.equal(await cluster.queue("q").add("m"), 3);
  assert.deepEqual(distinct(node.seen("POST queues"), "sequence"), ["1 0 0 automatic", "1 0 0"]);
  assert.equal(distinct(node.seen("POST queues"), "key").length, 1);
  assert.deepEqual(resends(node.seen("POST queues")), ["h1 undefined", "h2 1"]);
  const appended = cluster.journal("j").append("m", { key: "k" });
  await assert.rejects(appended, { code: "indeterminate", key: "k" });
  assert.deepEqual(resends(node.seen("POST journals")), ["h2 undefined", "h3 10"]);
});

await test("a resend keeps its first index, and a refused one is indeterminate", async (use) => {
  const refusals = [[504, "indeterminate", "same_key", 10], [400, "bad_argument", "no"],
    [404, "not_found", "no"]];
  const grant = { ttl_ms: TTL_MS, valid_ms: TTL_MS, window: 1, active: true };
  for (const refusal of refusals) {
    const node = await mockNode(use, {
      "POST sessions": (call, id) => call.reply({ ...grant, id, handle: call.body.key }),
      "POST journals": (call) => distinct(node.seen("POST journals"), "handle").length < 3
        ? call.refuse(410, "session_ended", "no")
        : call.refuse(...refusal),
    });
    const appended = (await node.connect()).journal("j").append("m", { key: "k" });
    await assert.rejects(appended, { code: "indeterminate", key: "k" });
    const [first, second, third] = resends(node.seen("POST journals")).map((s) => s.split(" ")[1]);
    assert.deepEqual([first, second > 0, third], ["undefined", true, second]);
  }
});

await test("a client that has had a session never falls back", async (use) => {
  const node = await mockNode(use, {
    "PUT values": (call) => call.refuse(410, "session_ended", "no"),
    "GET session/cursors": committed({ position: 0, trimmed: 0 }),
    "GET journals": committed({ items: [], behind: 3 }),
    "GET cursors": committed({ count: 9 }),
  });
  const cluster = await node.connect({ instance: "i" });
  await assert.rejects(cluster.values.put("k", ""), { code: "indeterminate" });
  const grant = node.routes["POST sessions"];
  node.routes["POST sessions"] = (call) => {
    node.routes["POST sessions"] = grant;
    call.refuse(404, "not_found", "no");
  };
  assert.equal(await cluster.journal("j").count("c"), 3);
});

await test("a named instance runs no local job before it knows its state", async (use) => {
  const schedule = (call) => call.reply({ times: call.body.from < "2000" ? [call.body.at] : [] });
  await Promise.all([true, false].map(async (active) => {
    const node = await mockNode(use, { "POST schedule": schedule }, { active });
    const grant = node.routes["POST sessions"];
    node.routes["POST sessions"] = (call) => call.refuse(503, "no_quorum", "safe");
    const { jobs } = await node.connect({ instance: "i" });
    let runs = 0;
    const job = await jobs.scheduleLocal("j", { at: new Date() }, () => ++runs);
    const refused = node.seen("POST sessions").length;
    await eventually(() => node.seen("POST sessions").length > refused + 1);
    assert.equal(runs, 0);
    node.routes["POST sessions"] = grant;
    await job.done;
    assert.equal(runs, active ? 1 : 0);
  }));
});

await test("a held lock gets the whole drain time", async (use) => {
  const node = await mockNode(use, { ...LOCKS, "PATCH session": committed({}, 20) });
  const cluster = await node.connect();
  const held = await cluster.lock("l");
  const { setTimeout } = globalThis;
  let endDrain;
  globalThis.setTimeout = (action, ms) => {
    if (ms === 777_000) endDrain = action;
    return setTimeout(action, ms);
  };
  use({ [Symbol.asyncDispose]: () => (globalThis.setTimeout = setTimeout) });
  const passivated = cluster.instance.passivate({ drainMs: 777_000 });
  await node.publish(20, { active: false, locks: [{ request: 1, fence: "7" }] });
  await aborted(held.ending);
  assert(held.valid);
  endDrain();
  assert.equal((await aborted(held.lost)).cause.code, "passive");
  await assert.rejects(held.release(), { code: "lock_lost" });
  await passivated;
});

await test("a grant that arrives after a passivation is released", async (use) => {
  const node = await mockNode(use, { [RELEASE]: LOCKS[RELEASE] });
  const cluster = await node.connect();
  cluster.instance.onState(() => {});
  const acquired = cluster.lock("l");
  await node.pending(ACQUIRE);
  await node.publish(20, { active: false, locks: [{ request: 1, fence: "7" }] });
  node.routes[ACQUIRE] = LOCKS[ACQUIRE];
  node.seen(ACQUIRE).at(-1).cut();
  await assert.rejects(acquired, { code: "passive" });
  assert.equal((await eventually(() => node.seen(RELEASE)[0])).query.request, "1");
});

await test("a permanently refused release ends the session", async (use) => {
  const refuse = (call) => call.refuse(403, "not_allowed", "no");
  const node = await mockNode(use, { ...LOCKS, [RELEASE]: refuse });
  await assert.rejects((await (await node.connect()).lock("l")).release());
  assert.equal((await eventually(() => node.seen(CLOSE)[0])).handle, "h1");
});

await test("reads and writes leave a silent node, and return to it", async (use) => {
  const first = await mockNode(use);
  const second = await mockNode(use, {
    "PUT values": committed({ revision: 2 }),
    "GET members": committed({ items: ["second"] }),
  });
  const connect = async () => use(await open([first.path, second.path]));
  const [writer, reader] = [await connect(), await connect()];
  const results = await Promise.all([writer.values.put("k", ""), reader.members()]);
  assert.deepEqual(results, [2, ["second"]]);
  first.routes["GET members"] = committed({ items: ["first"] });
  skippedMs += 5_000;
  await eventually(async () => (await reader.members())[0] === "first");
});

await test("a session is renewed at once after its poll has reconnected", async (use) => {
  const node = await mockNode(use);
  await (await node.connect()).instance.register();
  (await node.pending("POST session/poll")).cut();
  await node.publish(11);
  await node.pending(RENEW);
});

await test("a late renewal does not revive a session", async (use) => {
  const node = await mockNode(use, LOCKS, { ttl_ms: 30 });
  const held = await (await node.connect()).lock("l");
  node.routes[RENEW] = (call) => {
    skippedMs += TTL_MS;
    call.reply({ ...state(9), valid_ms: 10 * TTL_MS });
  };
  assert.match((await aborted(held.lost)).message, /not renewed/);
  await assert.rejects(held.release(), { code: "lock_lost" });
  assert.deepEqual((await eventually(() => node.seen(CLOSE)[0])).body, { started: [] });
  assert.deepEqual(node.seen(RELEASE), []);
});

await test("validity counts from the send, and `valid` reads the clock", async (use) => {
  const node = await mockNode(use, LOCKS, { ttl_ms: 30 });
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

await test("a state that arrives before the response overrides it", async (use) => {
  const node = await mockNode(use, { [RELEASE]: LOCKS[RELEASE] });
  const cluster = await node.connect();
  cluster.instance.onState(() => {});
  const acquired = cluster.lock("l");
  await node.pending(ACQUIRE);
  await node.publish(20, { locks: [{ request: 2, fence: "8" }] });
  // Request 1 was granted and then broken. Request 2 waited and was then granted.
  node.routes[ACQUIRE] = (call) => call.reply({ fence: call.sequence[0] === "1" ? "7" : null }, 10);
  node.seen(ACQUIRE).at(-1).cut();
  const held = await acquired;
  assert.equal(held.fence, "8");
  node.routes[RESULTS] = QUEUES[RESULTS];
  assert.equal((await node.publish(15, { work: [entry(1)] })).body.after, 20);
  assert(held.valid, "an older state is ignored");
  await node.publish(21);
  assert.match(held.lost.reason.message, /broken/);
});

await test("an abandoned acquire is voided", async (use) => {
  const stop = new AbortController();
  const node = await mockNode(use, {
    [ACQUIRE]: () => stop.abort(new Error("enough")),
    [RELEASE]: (call, count) => (count === 1 ? call.cut() : call.reply({ released: false }, 10)),
  });
  await assert.rejects((await node.connect()).lock("l", stop), /enough/);
  const retry = await eventually(() => node.seen(RELEASE)[1]);
  assert.deepEqual([retry.query.request, retry.sequence], ["1", "2 1 1"]);
});

await test("a wait continues in the next session, and a release does not", async (use) => {
  const waits = (call) => call.handle === "h1" && call.query.name === "busy";
  const node = await mockNode(use, {
    [ACQUIRE]: (call) => call.reply({ fence: waits(call) ? null : "7" }, 10),
    [RELEASE]: (call) => call.refuse(410, "session_ended", "no"),
  });
  const cluster = await node.connect();
  const waiting = cluster.lock("busy");
  await assert.rejects((await cluster.lock("free")).release(), { code: "indeterminate" });
  assert((await waiting).valid);
  assert.deepEqual(distinct(node.seen(RELEASE), "handle"), ["h1"]);
});

await test("results are batched, and stopped or surplus work does not start", async (use) => {
  const node = await mockNode(use, QUEUES);
  const [started, mayEnd] = [[], gate()];
  const handler = ({ id }) => (started.push(id), mayEnd);
  await (await node.connect()).queue("q").work(handler, { concurrency: 3 });
  await node.publish(20, { stop: ["t1"] });
  await node.publish(15, { work: [entry(1)] });
  await node.publish(21, { work: [2, 3, 4, 5].map(entry) });
  await eventually(() => outcomes(node).t5);
  mayEnd.open();
  await eventually(() => outcomes(node).t4);
  assert.deepEqual(started, [2, 3, 4]);
  assert.deepEqual([outcomes(node).t1, outcomes(node).t5], ["requeue", "requeue"]);
  const done = ["t2", "t3", "t4"].map((ticket) => ({ ticket, what: "done" }));
  assert.deepEqual(node.seen(RESULTS).at(-1).body.results, done);
});

await test("a delivery that arrives after its worker has stopped is requeued", async (use) => {
  const node = await mockNode(use, QUEUES);
  const closed = (await (await node.connect()).queue("q").work(assert.fail)).close();
  await node.publish(9, { work: [entry(1)] });
  assert.equal(await eventually(() => outcomes(node).t1), "requeue");
  await closed;
});

await test("a lapse stops handlers, counts their work, and registers again", async (use) => {
  const node = await mockNode(use, QUEUES);
  const [started, errors] = [[], []];
  await (await node.connect()).queue("q").work(async ({ id }, { signal }) => {
    started.push(id);
    skippedMs += TTL_MS;
    throw await aborted(signal);
  }, { concurrency: 2, onError: (error) => errors.push(error.code) });
  const work = { ...state(11), work: [entry(1), entry(2)], tickets: ["t1", "t2"] };
  node.routes["POST session/poll"] = (call) => call.handle === "h1" && call.reply(work);
  assert.deepEqual((await eventually(() => node.seen(CLOSE)[0])).body, { started: ["t1"] });
  await eventually(() => node.seen("PUT session/queues").at(-1).handle === "h2");
  assert.deepEqual([started, errors, outcomes(node)], [[1], ["lock_lost"], {}]);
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
  const careless = await journal.process("c", assert.fail, { onError() {} });
  await assert.rejects(careless.done, { code: "retention_gap" });
  const events = [];
  await journal.process("c", (batch) => events.push(batch), { onGap: (gap) => events.push(gap) });
  await eventually(() => position === 6);
  assert.deepEqual(events, [{ first: 3, last: 5 }, [{ id: 6 }]]);
});

await test("only generated keys are automatic, and an empty key is no key", async (use) => {
  const node = await mockNode(use, { "POST queues": committed({ ids: [1] }) });
  const queue = (await node.connect()).queue("q");
  const last = () => node.seen("POST queues").at(-1);
  await queue.addAll([{ message: "m", key: "" }], { key: "" });
  assert.deepEqual([last().body.entries, last().sequence], [[{ message: "m" }], "1 0 0 automatic"]);
  assert.equal(last().key.length, 36);
  await queue.addAll(["m", { message: "m", key: "own" }]);
  assert.equal(last().sequence, "2 1 0");
  await queue.addAll(["m"], { key: "own" });
  assert.deepEqual([last().key, last().sequence], ["own", "3 2 0"]);
  node.routes["POST queues"] = (call) => call.handle === "h1"
    ? call.refuse(410, "session_ended", "no")
    : call.refuse(403, "not_allowed", "no");
  await assert.rejects(queue.add("m"), ({ key }) => key === `${last().key}/0`);
});

await test("the client falls back for a node without sessions, and asks again", async (use) => {
  const node = await mockNode(use, {
    "PUT values": committed({ revision: 1 }),
    "POST messages": (call) =>
      call.query.client ? call.refuse(400, "bad_argument", "no") : call.reply({}),
  });
  const upgraded = node.routes["POST sessions"];
  node.routes["POST sessions"] = (call) => call.refuse(404, "not_found", "no");
  const cluster = await node.connect();
  await cluster.channel("c").publish("");
  assert.deepEqual(node.seen("POST sessions"), []);
  await assert.rejects(cluster.values.put("k", "", { ephemeral: true }), /requires sessions/);
  node.routes["POST sessions"] = upgraded;
  await cluster.values.put("k", "");
  await eventually(() => checkFallbacks() === 0);
  await cluster.values.put("k", "");
  assert.deepEqual(distinct(node.seen("PUT values"), "sequence"), [undefined, "1 0 0"]);
});

await test("an omitted own message is not a gap", async (use) => {
  const lines = [["message", 1], ["omitted", 2], ["message", 3], ["omitted", 5]];
  const node = await mockNode(use, {
    "GET messages": (call) =>
      lines.forEach(([type, seq]) => call.line({ type, seq, sender: "a", boot: "1" })),
  });
  const events = await take((await node.connect()).channel("c").listen({ remote: true }), 3);
  assert.deepEqual(events.map((one) => one.seq ?? one.type), [1, 3, "gap"]);
});

await test("a loading cache is bounded, and discards what may be stale", async (use) => {
  const node = await mockNode(use, {
    "POST leases/caches": (call) => call.refuse(404, "not_found", "no"),
    "GET caches": (call) => call.line({ type: "reset" }),
  });
  const send = (line) => node.seen("GET caches").at(-1).line(line);
  const slow = gate();
  const limits = { maxEntries: 2, expireAfterWriteMs: 3 * TTL_MS, expireAfterAccessMs: 2 * TTL_MS };
  const load = (key) => (key === 0 ? slow : key);
  const cache = await (await node.connect()).loadingCache("c", load, limits);
  for (const key of [1, 2, 1, 3]) await cache.get(key);
  assert.deepEqual([1, 2, 3].map((key) => cache.peek(key)), [1, undefined, 3]);
  for (const [key, value] of [[1, 1], [3, undefined], [1, undefined]]) {
    skippedMs += TTL_MS;
    assert.equal(cache.peek(key), value);
    cache.peek(1);
  }
  await cache.get(4);
  const loads = Promise.all([cache.get(0), cache.get(0)]);
  for (const key of ["0", "4"]) send({ type: "invalidated", key });
  await eventually(() => !cache.peek(4));
  slow.open("old");
  assert.deepEqual(await loads, ["old", "old"]);
  assert.deepEqual(cache.stats(), { size: 0, hits: 1, misses: 6, loads: 5, loadFailures: 0 });
  await cache.get(5);
  node.routes["GET caches"] = () => {}; // The cache may reconnect, and must stay unverified.
  send({ type: "verified", is: false });
  await eventually(() => !cache.peek(5));
  assert.deepEqual([await cache.get(5), cache.peek(5)], [5, undefined]);
});

await test("a cache is bypassed when its lease ends, and cleared by a late one", async (use) => {
  const POLL = "POST leases/caches";
  const grant = (position) => (call) => call.body.caches[0].leases[0]?.position === position ||
    call.reply({ items: [{ lease: "1", position, valid_ms: TTL_MS, invalidated: [] }] });
  const node = await mockNode(use, { [POLL]: grant(1) });
  const cache = await (await node.connect()).loadingCache("c", String);
  await eventually(async () => (await cache.get(1)) === cache.peek(1));
  skippedMs += TTL_MS;
  assert.equal(cache.peek(1), undefined);
  node.routes[POLL] = grant(2);
  await eventually(async () => (await cache.get(2)) === cache.peek(2));
  assert.equal(cache.peek(1), undefined);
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

await test("the shared directory must be mounted", async (use) => {
  const node = await mockNode(use);
  const shared = dirname(node.path);
  node.routes["GET directories"] = (call) => call.reply({ data: null, shared });
  const cluster = await node.connect();
  await assert.rejects(cluster.sharedDirectory("export"), { code: "unavailable" });
  writeFileSync(`${shared}/.coterie-home`, "");
  assert.equal(await cluster.sharedDirectory("export"), `${shared}/export`);
  assert(existsSync(`${shared}/export`));
});

await test("large results are split into batches that a proxy accepts", async (use) => {
  const node = await mockNode(use, QUEUES);
  const queue = (await node.connect()).queue("q");
  const work = Array.from({ length: 10 }, (_, id) => entry(id));
  use(await queue.work((_, { setResult }) => setResult("\0".repeat(65_536)), { concurrency: 10 }));
  await node.publish(10, { work });
  await eventually(() => Object.keys(outcomes(node)).length === work.length);
  for (const { body } of node.seen(RESULTS)) assert(JSON.stringify(body).length < 1 << 20);
  await node.publish(11);
});

await test("progress keeps the latest text, and does not delay the outcome", async (use) => {
  const PROGRESS = "PUT progress";
  const node = await mockNode(use, QUEUES);
  const [begun, mayEnd] = [gate(), gate()];
  use(await (await node.connect()).queue("q").work((_, { progress }) => {
    for (let i = 0; i <= 100; ++i) progress(`${i}%`);
    begun.open(progress);
    return mayEnd;
  }));
  await node.publish(10, { work: [entry(1)] });
  (await node.pending(PROGRESS)).reply({});
  await eventually(() => node.seen(PROGRESS).at(-1).body === "100%");
  mayEnd.open();
  await eventually(() => outcomes(node).t1 === "done");
  (await begun)("late");
  await node.publish(11);
  assert.deepEqual(node.seen(PROGRESS).filter(({ body }) => !/^(0|100)%$/.test(body)), []);
});

await test("listings and bulk changes continue after an empty page", async (use) => {
  const page = (call) => call.reply(call.query.after
    ? { count: 1, items: [{ id: 7 }], next: null }
    : { count: 0, items: [], next: "5-9" });
  const node = await mockNode(use, { "GET entries": page, "POST entries": page });
  const queue = (await node.connect()).queue("q");
  assert.deepEqual((await all(queue.entries())).map(({ id }) => id), [7]);
  assert.equal(await queue.purge(), 1);
});

await test("wait polls again after a lost connection, and can be cancelled", async (use) => {
  const script = [(call) => call.cut(), (call) => call.reply({ state: "active" })];
  const dead = (call) => call.reply({ state: "dead" });
  const node = await mockNode(use, { "GET entry": (call) => (script.shift() ?? dead)(call) });
  const queue = (await node.connect()).queue("q");
  assert.equal((await queue.wait(1, { timeoutMs: Infinity })).state, "dead");
  assert.deepEqual([...new Set(node.seen("GET entry").map((c) => c.query.wait_ms))], ["5000"]);
  const stop = new AbortController();
  node.routes["GET entry"] = () => stop.abort(new Error("enough"));
  await assert.rejects(queue.wait(1, { signal: stop.signal }), /enough/);
});

await test("a feature that a node lacks is not mistaken for a missing entry", async (use) => {
  const refuses = (status, code, text) => (call) => call.refuse(status, code, "no", 0, text);
  const node = await mockNode(use, {
    "GET entry": refuses(404, "not_found", "there is no such route: /v1/openapi.json has all"),
    "PATCH queues": refuses(405, "other_method"),
    "POST queues": refuses(400, "bad_argument", "'binary' is not known here; these are: type"),
  });
  const queue = (await node.connect({ sessions: false })).queue("q");
  const calls = [queue.entry(1), queue.wait(1), queue.pause(), queue.add(Buffer.of(255))];
  const expected = { code: "unavailable", message: /upgrade all nodes/ };
  await Promise.all(calls.map((call) => assert.rejects(call, expected)));
});

await finish();
