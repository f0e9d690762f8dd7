// The parts of each service's API that the conformance driver does not reach. This file runs with
// sessions and without.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { getEventListeners, once } from "node:events";

import { Reject, Retry } from "coterie";

import { aborted, all, eventually, finish, gate, open, take, test, world } from "./harness.js";

const { data, url } = world.one.s;
const cluster = await open(data);
const { values, locks, jobs } = cluster;
const binary = Buffer.from([0, 255, 10, 128]);

await test("locks: try, wait, abort, release, guard", async () => {
  const waiting = new AbortController();
  const held = await cluster.lock("l", { label: "first", signal: waiting.signal });
  assert.equal(getEventListeners(waiting.signal, "abort").length, 0);
  assert.equal(await cluster.tryLock("l"), undefined);
  await assert.rejects(cluster.lock("l", { waitMs: 20.5 }), { code: "held" });
  const givenUp = cluster.lock("l", waiting);
  await eventually(() => locks.info("l"), ({ waiters }) => waiters === 1);
  waiting.abort(new Error("enough"));
  await assert.rejects(givenUp, /enough/);
  await eventually(() => locks.info("l"), ({ waiters }) => waiters === 0);
  assert(held.valid);
  assert((await all(locks.list())).some((lock) => lock.holders[0].label === "first"));

  await held.release();
  await held.release();
  assert(!held.valid && !held.lost.aborted);
  await assert.rejects(cluster.journal("j").append("x", { guard: held }), { code: "lock_lost" });
});

await test("a child process does not keep the lock of a holder that is killed", async (use) => {
  const program = `import { connect } from "coterie"; import { spawn } from "node:child_process";
    await (await connect({ addresses: process.argv[1] })).lock("inherited");
    console.log(spawn("sleep", ["200"], { stdio: "ignore" }).pid);`;
  const stdio = ["ignore", "pipe", "inherit"];
  const holder = spawn(process.execPath, ["--input-type=module", "-e", program, data], { stdio });
  const [child] = await once(holder.stdout, "data");
  holder.kill("SIGKILL");
  use({ [Symbol.asyncDispose]: () => process.kill(Number(child)) });
  use(await cluster.lock("inherited"));
});

await test("values", async () => {
  assert.equal(await values.get("v"), undefined);
  assert.equal(await values.remove("v"), false);
  const revision = await values.compareAndSet("v", 0, binary);
  assert.deepEqual((await values.get("v", { stale: true })).bytes, binary);
  assert.equal(await values.compareAndSet("v", 0, "again"), undefined);
  await assert.rejects(values.remove("v", { ifRevision: revision + 1 }), { key: "v", revision });
  assert(await values.remove("v", { ifRevision: revision }));
  await assert.rejects(values.put("v", "", { ttlMs: NaN }), { code: "bad_argument" });
  await assert.rejects(values.put("\ud800", ""), { code: "bad_name" });
});

await test("putMany takes pairs, and getMany keeps the order of its keys", async () => {
  const revisions = await values.putMany([["pair/a", ""], ["pair/b", binary]]);
  const found = await values.getMany(["pair/b", "pair/none", "pair/a"]);
  assert.deepEqual([...found].map(([key, { bytes, revision }]) => [key, bytes, revision]), [
    ["pair/b", binary, revisions.get("pair/b")],
    ["pair/a", Buffer.alloc(0), revisions.get("pair/a")],
  ]);
  await assert.rejects(values.getMany("key"), { code: "bad_argument" });
});

await test("transactions, and lists of several pages", async () => {
  for (const part of ["a", "b"]) {
    const put = (_, i) => ({ op: "put", key: `many/${part}${i}`, value: binary });
    await values.transact({ then: Array.from({ length: 600 }, put) });
  }
  const listed = await all(values.list("many/"));
  assert.equal(new Set(listed.map((one) => one.key)).size, 1_200);
  assert.deepEqual(listed[0].bytes, binary);
  const then = [{ op: "remove_prefix", key: "many/" }, { op: "add", key: "sum", amount: -3 }];
  const unmet = { if: [{ key: "many/a0", revision: 0 }], then };
  await assert.rejects(values.transact(unmet), { code: "other_revision", key: "many/a0" });
  assert.equal((await values.transact({ then })).result, -3);
});

await test("a condition that would have no effect is refused", async () => {
  const then = [{ op: "put", key: "unguarded", value: "v" }];
  const guard = { name: "lost", fence: "1" };
  const code = "bad_argument";
  for (const options of [{ guard: [guard, guard] }, { guard: Promise.resolve(guard) },
    { if: [{ key: "unguarded", revision: 1 }] }, { ifExists: "unguarded" }]) {
    await assert.rejects(values.transact({ then }, options), { code });
  }
  await assert.rejects(values.transact({ then, guard }), { code });
  await assert.rejects(values.put("unguarded", "v", { guard: [guard] }), { code });
  assert.deepEqual(await all(values.keys("unguarded")), []);
});

await test("compareAndSet refuses a missing revision", async () => {
  for (const missing of [undefined, null]) {
    await assert.rejects(values.compareAndSet("seat", missing, "ann"),
      { code: "bad_argument", message: /or 0 if the key must not exist/ });
  }
  assert.equal(await values.get("seat"), undefined);
});

await test("watches, and how they end", async () => {
  const after = await values.put("w/a", "1");
  const feed = values.watch("w/");
  assert.deepEqual((await take(feed, 3)).map((one) => one.type), ["reset", "value", "listed"]);
  const then = [{ op: "remove", key: "w/a" }, { op: "put", key: "w/b", value: binary }];
  const { revision } = await values.transact({ then });
  const [removed, put] = await take(feed, 2);
  assert.deepEqual(removed, { type: "removed", key: "w/a", revision, ended: false });
  assert.deepEqual([put.bytes, put.after], [binary, revision]);
  const waiting = feed.next();
  await feed.close();
  assert((await waiting).done);

  const stop = new AbortController();
  const ofKey = values.watchKey("w/b", { after, signal: stop.signal });
  assert.deepEqual(await take(ofKey, 1), [put]);
  stop.abort(new Error("enough"));
  await assert.rejects(ofKey.next(), /enough/);
  await values.watch("w/").close();
});

await test("a queue's settings, dead letters and removal", async () => {
  const queue = cluster.queue("q");
  assert.equal((await queue.configure({ attempts: 1, backoffMs: 1 })).attempts, 1);
  const id = await queue.add({ message: "first", idempotencyKey: "größe", priority: 9 });
  assert.equal(await queue.add({ message: "twice", idempotencyKey: "größe" }), id);
  const other = await queue.add("second");
  const worker = await queue.work(({ message }) => assert.fail(message), { onError() {} });
  await eventually(() => queue.info(), ({ dead }) => dead === 2);
  await worker.close();
  assert.deepEqual((await all(queue.deadLetters())).map(({ error }) => error), ["first", "second"]);
  assert((await queue.retry(id)) && (await queue.remove(other)));
  await queue.drop();
  await assert.rejects(queue.info(), { code: "not_found" });
});

await test("return values are ignored, and no result repeats the work", async (use) => {
  const queue = cluster.queue("results");
  await queue.setControls({ resultTtlMs: 3_600_000 });
  const circular = { big: 1n };
  circular.self = circular;
  const cases = [
    ...["secret", binary, circular, Symbol(), null].map((value) => [() => value, ""]),
    [(set) => set(circular), ""],
    [(set) => set("a\ud800"), "a\ufffd"],
    [(set, reused = Buffer.from(binary)) => (set(reused), reused.fill(0)), binary],
    [(set) => set("ä".repeat(32_768)), "ä".repeat(32_768)],
    [(set) => set(Buffer.alloc(5 << 20)), "", /discarded/],
  ];
  const [seen, errors] = [[], []];
  use(await queue.work((entry, { setResult }) => {
    seen.push(entry);
    return cases[entry.message][0](setResult);
  }, { concurrency: 10, onError: (error) => errors.push(error.code) }));
  for (const id of await queue.addAll(Object.keys(cases))) {
    const { state, message, result, error } = await queue.wait(id).catch((refusal) => {
      assert.deepEqual([refusal.code, refusal.repeat], ["limit", "no"]);
      return queue.entry(id);
    });
    const [, expected, note = /^$/] = cases[message];
    assert.deepEqual([state, result.bytes], ["completed", Buffer.from(expected)]);
    assert.match(error ?? "", note);
  }
  assert.deepEqual([seen.length, errors], [cases.length, ["bad_argument"]]);
  assert.deepEqual(JSON.parse(JSON.stringify(seen)), seen);
});

await test("malformed filters and deliveries change nothing", async () => {
  const queue = cluster.queue("malformed");
  const id = await queue.add("kept", { traceparent: "not\nvalid" });
  const code = "bad_argument";
  for (const filter of [id, [], null, { state: "dead" }, { states: [] }, { group: "" }]) {
    await assert.rejects(queue.purge(filter), { code });
  }
  for (const name of ["states", "failed", "group", "type", "search"]) {
    await assert.rejects(queue.purge({ [name]: undefined }), { code });
    await assert.rejects(queue.purge({ [name]: null }), { code });
  }
  await assert.rejects(queue.cancel(undefined), { code });
  const delivery = { queue: queue.name, id, fence: "1" };
  const different = { ifCurrent: { ...delivery, fence: "2" }, complete: { delivery } };
  const enqueue = [{ queue: queue.name, message: "added" }];
  for (const part of [{ ifCurrent: null }, { complete: {} }, { complete: delivery }, different]) {
    await assert.rejects(values.transact({ enqueue, ...part }), { code });
  }
  const append = [{ journal: "malformed", message: "appended" }];
  await assert.rejects(values.transact({ enqueue: enqueue[0], append }), { code });
  await assert.rejects(values.transact({ enqueue, append: append[0] }), { code });
  const left = await all(queue.entries());
  assert.deepEqual(left.map((one) => [one.id, one.traceparent]), [[id, undefined]]);
});

await test("a worker has its concurrency, and obeys Retry and Reject", async (use) => {
  const queue = cluster.queue("outcomes");
  await queue.add("entry");
  use(await queue.work(({ attempt }) => {
    throw attempt === 1 ? new Retry("not yet", { backoffMs: 1 }) : new Reject(`attempt ${attempt}`);
  }, { concurrency: 3 }));
  await eventually(() => queue.info(), ({ places }) => places === 3);
  const dead = await eventually(async () => (await all(queue.deadLetters()))[0]);
  assert.equal(dead.error, "attempt 2");
});

await test("a worker that closes finishes its entry, or hands it back", async () => {
  const queue = cluster.queue("closing");
  await queue.addAll(["first", "second"]);
  const [begun, mayEnd, begunAgain] = [gate(), gate(), gate()];
  const patient = await queue.work(() => (begun.open(), mayEnd), { graceMs: Infinity });
  await begun;
  const closed = patient.close();
  mayEnd.open();
  await closed;
  const hasty = await queue.work(async (_, { signal }) => {
    begunAgain.open();
    throw await aborted(signal);
  }, { graceMs: 0 });
  await begunAgain;
  await hasty.close();
  await hasty.done;
  await eventually(() => queue.info(), ({ active }) => active === 0);
  const { ready, totals } = await queue.info();
  assert.deepEqual([ready, totals.done, totals.failed], [1, 1, 0]);
});

await test("journals", async (use) => {
  const journal = cluster.journal("log");
  const options = { idempotencyKey: "größe 🔒" };
  const ids = await journal.appendAll(["a", { type: "t", message: "b" }], options);
  assert.deepEqual(await journal.appendAll(["a", "b"], options), ids);
  const page = await journal.read({ limit: 1 });
  assert.equal((await journal.read({ after: page.after })).items[0].type, "t");
  const feed = use(journal.follow({ after: "now" }));
  await feed.ready;
  await journal.append("c");
  assert.equal((await feed.next()).value.entry.message, "c");
});

await test("messages and questions", async (use) => {
  const channel = cluster.channel("c");
  const feed = use(channel.listen());
  await feed.ready;
  await channel.publish(binary);
  await cluster.channel("another").publish("between");
  await channel.publish("");
  assert.deepEqual((await take(feed, 2)).map((one) => one.bytes), [binary, Buffer.alloc(0)]);

  const ask = async (body, patienceMs = 50_000) => (await channel.ask(body, { patienceMs }))[0];
  assert.equal((await ask("")).result, "nobody");
  use(await channel.answer(async ({ text, bytes }, { signal }) => {
    if (text === "slow") throw await aborted(signal);
    if (text === "bad") throw new Error("no idea");
    return bytes;
  }, { onError() {} }));
  await assert.rejects(channel.answer(() => ""), { code: "exists" });
  assert.notEqual((await ask("slow", 20)).result, "answered");
  assert.deepEqual((await ask(binary)).bytes, binary);
  const { result, text } = await ask("bad");
  assert.deepEqual([result, text], ["failed", "no idea"]);
});

await test("caches", async (use) => {
  const cache = cluster.cache("k");
  const feed = use(cache.follow());
  assert.deepEqual(await take(feed, 2), [{ type: "reset" }, { type: "verified", is: true }]);
  for (const what of [{ key: "a b" }, { tag: "m" }, undefined]) {
    await cache.invalidate({ ...what, wait: true });
    const event = await eventually(async () => {
      const { value } = await feed.next();
      return value.type !== "verified" && value;
    });
    assert.deepEqual(event, what ? { type: "invalidated", ...what } : { type: "reset" });
  }
});

await test("jobs", async (use) => {
  const params = { snake_case: [1, 2.5], camelCase: true };
  const runs = [];
  use(await jobs.runner("r", async (run, { signal }) => {
    if (runs.push(run) === 2) throw await aborted(signal);
    return "all well";
  }));
  const order = { runner: "r", everyMs: 3_600_000, begin: new Date(Date.now() + 1e9), params };
  assert((await jobs.put("job", order)).changed);
  assert(!(await jobs.put("job", { ...order, params: {} }, { replace: false })).changed);
  await assert.rejects(jobs.put("bad", { runner: "r", cron: "x" }), { code: "bad_cron" });
  await jobs.pause("job");
  assert((await jobs.get("job")).paused);
  await jobs.resume("job");
  assert.deepEqual((await all(jobs.list({ runner: "r" }))).map((job) => job.paused), [false]);

  await jobs.run("job");
  await eventually(async () => (await jobs.history("job"))[0]?.message === "all well");
  assert.deepEqual(runs[0].params, params);
  assert.equal((await jobs.output("job")).run.fence, runs[0].fence);
  await jobs.run("job");
  await eventually(() => runs.length === 2);
  await jobs.cancel("job");
  await eventually(async () => (await jobs.history("job"))[0].outcome === "aborted");
  await jobs.remove("job");
  assert.equal(await jobs.get("job"), undefined);
});

await test("a journal's cursor and settings", async () => {
  const journal = cluster.journal("cursor");
  await journal.setRetention(3_600_000);
  await journal.setMaxMessageLength(5_000);
  const ids = await journal.appendAll(["a", "b", "c".repeat(5_000)]);
  assert.deepEqual((await journal.peek("c", { limit: 2 })).map((one) => one.message), ["a", "b"]);
  assert.equal(await journal.count("c"), 3);
  await journal.reset("c");
  assert.deepEqual(await journal.consumers(), [{ name: "c", cursor: ids[2], count: 0 }]);
  await journal.removeConsumer("c");
  assert.deepEqual(await journal.consumers(), []);
});

await test("the options of a queue add, and empty keys", async () => {
  const queue = cluster.queue("keys");
  const id = await queue.add("m", { idempotencyKey: "k", delayMs: 3_600_000 });
  assert.equal(await queue.add({ message: "m", idempotencyKey: "k" }), id);
  const batch = [{ message: "a", idempotencyKey: "" }, { message: "b", idempotencyKey: "" }];
  const ids = await queue.addAll(batch, { idempotencyKey: "batch" });
  assert.deepEqual(await queue.addAll(batch, { idempotencyKey: "batch" }), ids);
  await queue.addAll(batch, { idempotencyKey: "" });
  await queue.addAll(batch, { idempotencyKey: "" });
  const info = (await cluster.queues()).find((one) => one.name === "keys");
  assert.deepEqual([info.ready, info.delayed], [6, 1]);
});

await test("a counter above 2^53 is exact", async () => {
  await values.put("huge", "9007199254740992");
  const { exactResult } = await values.transact({ then: [{ op: "add", key: "huge" }] });
  assert.equal(exactResult, "9007199254740993");
});

await test("loading caches and cached references", async (use) => {
  const load = (id) => (id < 0 ? Promise.reject(new Error("no such user")) : `user ${id}`);
  const users = use(await cluster.loadingCache("users", load, { tags: (id) => [`t${id}`] }));
  const other = use(await cluster.loadingCache("users", load, { encodeKey: ({ id }) => `${id}` }));
  for (const evict of [() => other.invalidate({ id: 7 }), () => other.invalidateTag("t7")]) {
    await eventually(async () => (await users.get(7)) === users.peek(7));
    await evict();
    await eventually(() => !users.peek(7));
  }
  await assert.rejects(users.get(-1), /no such user/);
  await assert.rejects(users.get({}), { code: "bad_argument" });
  const brief = use(await cluster.loadingCache("brief", load, { expireAfterWriteMs: 50 }));
  await brief.get(1);
  await eventually(() => brief.stats().size === 0);

  let theme = "dark";
  const reference = use(await cluster.cachedReference("theme", () => theme));
  assert.equal(await reference.get(), "dark");
  theme = "light";
  await reference.reset();
  assert.equal(await reference.get(), "light");
});

await test("administration", async () => {
  const { admin } = cluster;
  assert.match((await admin.addToken("made", { role: "read" })).token, /^cot_made_/);
  assert.equal((await admin.tokens()).find((one) => one.id === "made").role, "read");
  await admin.removeToken("made");
  const members = cluster.watchMembers();
  assert.equal((await members.next()).value.members[0].name, "s");
  await admin.updateNode({ tags: { rackName: "7" } });
  for await (const event of members) if (event.type === "tags_changed") break;
  await eventually(async () => (await cluster.members())[0].tags.rackName === "7");
  assert.equal((await admin.updateCluster({ holdLevel: false })).node, "s");
  await assert.rejects(admin.removeMember("nobody"), { code: "not_found" });
  const [first, second] = await admin.events();
  assert.deepEqual((await admin.events(first.index))[0], second);
  const held = await cluster.lock("broken");
  await admin.breakLock(held);
  assert.equal((await aborted(held.lost)).code, "lock_lost");
});

await test("connect refuses an invalid option", async () => {
  for (const options of [{ sessionTtlMs: 15 }, { application: "a/b" }, { instance: "" }]) {
    await assert.rejects(open(data, options), { code: "bad_argument" });
  }
});

await test("close ends all, and tells an owner before another gets the lock", async (use) => {
  const other = await open(url);
  const held = await other.lock("closing");
  const worker = await other.queue("idle").work(() => {});
  const feed = other.values.watch("none/", { after: "now" });
  await feed.ready;
  const events = all(feed);
  const waiting = assert.rejects(other.lock("closing"), { code: "closed" });
  const next = cluster.lock("closing").then((hold) => [use(hold), held.lost.aborted]);
  await Promise.all([other.close(), worker.done, waiting]);
  assert.deepEqual([await events, (await next)[1]], [[], true]);
  await assert.rejects(other.values.put("late", ""), { code: "closed" });
  await assert.rejects(other.values.watch().next(), { code: "closed" });
});

await cluster.close();
await finish();
