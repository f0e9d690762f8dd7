// Sessions and instances on a real node. The last test passivates that node.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";

import { Retry } from "coterie";

import { aborted, collect, eventually, finish, gate, open, order, test, world } from "./harness.js";

const { data, url } = world.one.s;
const cluster = await open(data);
const { admin } = cluster;

function statesOf(client) {
  const states = [];
  client.instance.onState((state) => states.push(state));
  return states;
}

await test("instances are listed and watched, and their ephemeral keys end", async (use) => {
  const lists = collect(use(cluster.watchInstances("shop")));
  const tags = { rack_name: "7" };
  const web = use(await open(url, { application: "shop", instance: "w", tags, advertise: "w:80" }));
  await web.instance.register();
  await web.values.put("online/w", "", { ephemeral: true });
  const held = await web.lock("listed");
  const [info] = await cluster.instances("shop");
  assert.deepEqual([typeof info.session, info.instance, info.address, info.tags, info.locks],
    ["number", "w", "w:80", tags, ["listed"]]);
  await eventually(() => lists.at(-1)?.length === 1);
  await held.release();
  await web.close();
  await eventually(() => lists.at(-1).length === 0);
  assert.equal(await cluster.values.get("online/w"), undefined);
});

await test("the session lasts until the application's exit listeners have finished", async () => {
  const program = `
    const { values } = await (await import("coterie")).connect({ addresses: process.argv[1] });
    process.once("beforeExit", async () => {
      await new Promise((resolve) => setTimeout(resolve, 100));
      console.log((await values.get("exiting"))?.text);
    });
    await values.put("exiting", "still here", { ephemeral: true });`;
  const args = ["--input-type=module", "-e", program, data];
  assert.equal((await promisify(execFile)(process.execPath, args)).stdout, "still here\n");
  await eventually(async () => await cluster.values.get("exiting") === undefined);
});

await test("each named instance processes every journal entry", async (use) => {
  const journalOf = async (instance) => use(await open(data, { instance })).journal("named");
  const [a, twin, b, c] = await Promise.all(["a", "a", "b", "c"].map(journalOf));
  await a.appendAll(["1", "2", "3"]);
  const seen = { a: [], b: [] };
  const record = (name, batch) => seen[name].push(batch.map((one) => one.message).join(""));
  for (const journal of [a, a, twin]) {
    await journal.process("index", (batch) => record("a", batch), { limit: 1 });
  }
  await b.process("index", (batch, { doneUpTo }) => {
    doneUpTo(batch[0].id);
    if (record("b", batch) === 1) throw new Retry("not yet", { pauseMs: 1 });
  });
  await eventually(() => seen.b.length === 2);
  await a.append("4");
  await eventually(async () => (await a.count("index")) + (await b.count("index")) === 0);
  assert.deepEqual(seen, { a: ["1", "2", "3", "4"], b: ["123", "23", "4"] });
  assert.deepEqual([await c.count("index"), (await c.peek("index"))[0].message], [4, "1"]);
  await c.reset("index");
  assert.deepEqual(await c.peek("index"), []);
});

await test("workers share a queue, and clients share a runner's name", async (use) => {
  const queue = cluster.queue("send-email");
  const done = [];
  const start = (concurrency) => queue.work(({ id }) => done.push(id), { concurrency });
  const [first] = (await Promise.all([start(5), start(20)])).map(use);
  assert.equal((await queue.info()).places, 25);
  const adding = Promise.all(Array.from({ length: 300 }, () => queue.add("m")));
  await eventually(() => done.length);
  await first.close();
  await eventually(async () => (await queue.info()).totals.done === 300);
  assert.deepEqual([done.sort(), (await queue.info()).places], [(await adding).sort(), 20]);

  for (const site of ["x", "y"]) {
    await use(await open(data, { tags: { site } })).jobs.runner("shared", () => site);
  }
  await cluster.jobs.put("tagged", { runner: "shared", cron: "0 3 1 1 *", tags: { site: "y" } });
  await cluster.jobs.run("tagged");
  const message = await eventually(async () => (await cluster.jobs.history("tagged"))[0]?.message);
  assert.equal(message, "y");
});

await test("workers accept numbers from the environment, as in 0.3.0", async (use) => {
  use(await cluster.queue("numeric").work(String, { concurrency: "12" }));
  assert.equal((await cluster.queue("numeric").info()).places, 12);
  const [journal, batch] = [cluster.journal("numeric"), gate()];
  await journal.appendAll(["1", "2", "3"]);
  use(await journal.process("index", batch.open, { limit: "2" }));
  assert.equal((await batch).length, 2);
});

await test("an invalid backoff does not end the session", async (use) => {
  const held = use(await cluster.lock("backoff"));
  const queue = cluster.queue("backoff");
  await queue.configure({ pauseMs: 3_600_000 });
  await queue.addAll(["1e15", "-1", "NaN"]);
  use(await queue.work(({ message }) => {
    throw new Retry("not yet", { pauseMs: Number(message) });
  }));
  await eventually(async () => (await queue.info()).later === 3);
  assert(held.valid);
});

await test("an entry is due at its absolute time", async () => {
  const queue = cluster.queue("absolute");
  const notBefore = new Date(Date.now() + 86_400_000);
  const entry = { message: "m", notBefore };
  const ids = [
    await queue.add("m", { notBefore }),
    ...await Promise.all([queue.add(entry), queue.add(entry)]),
    ...await queue.addAll([entry]),
    ...(await cluster.values.transact({ enqueue: [{ queue: queue.name, ...entry }] })).enqueued,
  ];
  for (const id of ids) assert.deepEqual(new Date((await queue.entry(id)).due), notBefore);
  const overdue = await queue.add("m", { notBefore: new Date(0) });
  assert.equal((await queue.entry(overdue)).state, "ready");
  for (const bad of [{ notBefore: new Date(NaN) }, { notBefore: 5 }, { notBefore, delayMs: 1 }]) {
    await assert.rejects(queue.add("m", bad), { code: "bad_argument" });
  }
});

await test("a runner also receives its node's local jobs", async (use) => {
  const ran = gate();
  use(await cluster.jobs.runner("local", ({ job }) => ran.open(job)));
  await order("run", "s", "job", "add", "tidy", "--local", "--every", "1s", "--runner", "local");
  assert.equal(await ran, "tidy");
  await cluster.jobs.remove("tidy");
});

await test("every instance is asked", async (use) => {
  for (const instance of ["x", "y"]) {
    await use(await open(data, { instance })).channel("all").answer(() => instance);
  }
  const answers = await cluster.channel("all").askInstances("", { patienceMs: 50_000 });
  assert.deepEqual(answers.map((one) => `${one.instance} ${one.text}`).sort(),
    ["default/x x", "default/y y"]);
});

await test("an invalidation can wait for loading caches", async (use) => {
  const cache = use(await cluster.loadingCache("waited", String));
  await eventually(async () => (await cache.get(1)) === cache.peek(1));
  await cluster.cache("waited").invalidate({ key: "1", wait: true });
  assert.equal(cache.peek(1), undefined);
});

await test("directories", async () => {
  assert.equal(await cluster.dataDirectory("tmp"), `${data}/tmp`);
  await assert.rejects(cluster.dataDirectory("other"), { code: "bad_argument" });
  await assert.rejects(cluster.sharedDirectory(), { code: "no_shared_home" });
});

await test("an instance's local jobs run, replace each other and pause", async (use) => {
  const { jobs, instance } = use(await open(data));
  const runs = [];
  const first = await jobs.scheduleLocal("j", { everyMs: 1_000 }, () => runs.push("every"));
  await eventually(() => runs.length >= 2);
  const once = async (name) =>
    (await jobs.scheduleLocal("j", { at: new Date() }, () => runs.push(name))).done;
  await Promise.all([once("active"), first.done]);
  await instance.passivate();
  await once("passive");
  assert.deepEqual(runs.slice(-2), ["every", "active"]);
  await assert.rejects(jobs.scheduleLocal("j", { cron: "x" }, String), { code: "bad_cron" });
});

await test("passivation drains and releases, and activation clears caches", async (use) => {
  const client = use(await open(data, { instance: "standby" }));
  const events = statesOf(client);
  const cache = await client.loadingCache("standby", String);
  const held = await client.lock("standby");
  held.lost.addEventListener("abort", () => events.push("lost"));
  const waiting = assert.rejects(client.lock("standby"), { code: "passive" });
  const begun = gate();
  await client.queue("standby").work(async ({ message }) => {
    begun.open();
    await aborted(held.ending);
    events.push(message);
  });
  await cluster.queue("standby").addAll(["first", "second"]);
  await begun;
  const passivated = client.instance.passivate();
  await Promise.all([waiting, eventually(() => events.includes("first"))]);
  await held.release();
  await passivated;
  assert.deepEqual(events.splice(0), ["passivating", "first", "passive"]);
  await (await cluster.tryLock("standby")).release();
  await assert.rejects(client.lock("another"), { code: "passive" });

  const { instance: restarted } = use(await open(data, { instance: "standby" }));
  await restarted.register();
  assert(!restarted.active);
  await cache.get(1);
  await admin.activateInstance("default", "standby");
  await eventually(() => events.length === 3);
  assert.deepEqual([events, cache.peek(1)], [["activating", "active", "second"], undefined]);
});

await test("an unnamed instance stays passive in its next session", async (use) => {
  const client = use(await open(data, { application: "unnamed" }));
  const states = statesOf(client);
  await client.instance.register();
  await admin.passivateInstance("unnamed", client.instance.name);
  await eventually(() => states.length === 2);
  const [{ session }] = await cluster.instances("unnamed");
  await admin.revokeSession(session);
  const next = await eventually(async () =>
    (await cluster.instances("unnamed")).find((one) => one.session !== session));
  assert.deepEqual([next.instance, next.state], [client.instance.name, "passive"]);
  await client.instance.activate();
  assert.deepEqual(states, ["passivating", "passive", "activating", "active"]);
});

await test("clients pause while their node is passive", async (use) => {
  const client = use(await open(data));
  const held = await client.lock("paused");
  await admin.updateNode({ active: false, drainMs: 0 });
  assert.equal((await aborted(held.ending)).code, "passive");
  await held.release();
  const follower = use(await open(data, { followNode: true }));
  assert(!client.instance.active && !follower.instance.active);
  const worked = gate();
  await follower.queue("paused").work(worked.open);
  await admin.updateNode({ active: true });
  await cluster.queue("paused").add("m");
  await worked;
  await eventually(() => client.instance.active && follower.instance.active);
  await (await follower.lock("paused")).release();
});

await cluster.close();
await finish();
