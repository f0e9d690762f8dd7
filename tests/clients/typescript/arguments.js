// Wrong names, empty batches, counters, and what a failed or doubtful call tells its caller.
import assert from "node:assert/strict";

import { connect } from "coterie";

import { all, eventually, finish, open, range, test, warningsOf, world } from "./harness.js";
import { mockNode } from "./session-mock.js";

const cluster = await open(world.one.s.data);
const { admin, jobs, values } = cluster;
const code = "bad_argument";

await test("connect takes a string or an array as its addresses", async (use) => {
  await values.put("addressed", "here");
  for (const addresses of [world.one.s.data, [world.one.s.data]]) {
    assert.equal((await use(await connect(addresses)).values.get("addressed")).text, "here");
  }
});

await test("an array, a plain object, null or undefined is refused as a name", async (use) => {
  const node = await mockNode(use);
  const client = await node.connect();
  const [journal, local] = [client.journal("j"), { local: true }];
  const callsOf = (target, names, ...rest) =>
    names.split(" ").map((name) => [name, (wrong) => target[name](wrong, ...rest)]);
  const handles = [
    ...callsOf(client, "election queue journal channel cache config"),
    ...callsOf(client.values, "watchKey"),
  ];
  const calls = [
    ...callsOf(client, "lock tryLock"),
    ...callsOf(client, "loadingCache cachedReference", String, local),
    ...callsOf(client.locks, "info"),
    ...callsOf(client.values, "get remove add"),
    ...callsOf(client.values, "put", "v"),
    ...callsOf(client.values, "compareAndSet", 0, "v"),
    ...callsOf(client.jobs, "get pause resume run cancel remove history output"),
    ...callsOf(client.jobs, "put", { runner: "r" }),
    ...callsOf(client.jobs, "runner", String),
    ...callsOf(client.jobs, "scheduleLocal", { everyMs: 1e6 }, String),
    ...callsOf(client.queue("q"), "releaseKey"),
    ...callsOf(client.instance, "ownerOf"),
    ...callsOf(client.admin, "removeMember removeToken"),
    ...callsOf(client.admin, "addToken", { role: "read" }),
    ...callsOf(client.admin, "activateInstance passivateInstance", "i"),
    ...callsOf(journal, "peek count reset removeConsumer"),
    ...callsOf(journal, "process", String),
    ...callsOf(use(await client.loadingCache("c", String, local)), "invalidateTag"),
    ["getMany", (wrong) => client.values.getMany([wrong])],
    ["putMany", (wrong) => client.values.putMany([["good", ""], [wrong, ""]])],
    ["transact", (key) => client.values.transact({ then: [{ op: "remove_prefix", key }] })],
  ];
  const optional = [
    ["list", (wrong) => all(client.values.list(wrong))],
    ["invalidate", (key) => client.cache("c").invalidate({ key })],
    ["invalidate a key", (key) => client.cache("c").invalidate(key === null ? key : [key])],
  ];
  const refusal = { code, message: /must be a string, but is / };
  for (const wrong of [["a", "b"], { a: 1 }, Object.create(null), null, undefined]) {
    for (const [name, call] of handles) assert.throws(() => call(wrong), refusal, name);
    for (const [name, call] of wrong === undefined ? calls : [...calls, ...optional]) {
      await assert.rejects(call(wrong), refusal, name);
    }
  }
  assert.deepEqual([...node.seen("POST sessions"), ...node.seen("GET values")], []);
});

await test("a number or an object with a string of its own is still a name", async (use) => {
  class Id {
    toString() { return "17"; }
  }
  use(await cluster.lock(17));
  assert.equal(await cluster.tryLock(new Id()), undefined);
  assert.equal(await cluster.tryLock({ toString: () => "17" }), undefined);
  assert.equal(await values.add(17), 1);
  assert.equal((await values.get(new Id())).text, "1");
  assert.equal((await cluster.queue("17").entry(await cluster.queue(17).add("m"))).message, "m");
});

await test("empty batches succeed", async () => {
  assert.deepEqual(await cluster.queue("empty").addAll([]), []);
  assert.deepEqual(await cluster.journal("empty").appendAll([]), []);
  assert.deepEqual([await values.getMany([]), await values.putMany({})], [new Map(), new Map()]);
});

await test("a counter returns each sum once, and obeys its conditions", async () => {
  const sums = await Promise.all(range(20).map(() => values.add("hits")));
  assert.deepEqual(sums.sort((a, b) => a - b), range(21).slice(1));
  assert.equal(await values.add("hits", -25, { ttlMs: 1 }), -5);
  await values.add("brief", 1, { ttlMs: 1 });
  await eventually(async () => !await values.get("brief"));
  await assert.rejects(values.add("hits", 1, { ifRevision: 0 }), { code: "other_revision" });
  const guard = { name: "lost", fence: "1" };
  await assert.rejects(values.add("hits", 1, { guard }), { code: "lock_lost" });
  for (const rest of [[0.5], ["1"], [{ ttlMs: 1 }], [1, 60_000], [1, { ttl: 1 }]]) {
    await assert.rejects(values.add("hits", ...rest), { code });
  }
  assert.equal((await values.get("hits")).text, "-5");
  assert.equal(await values.add("large", Number.MAX_SAFE_INTEGER), Number.MAX_SAFE_INTEGER);
  await assert.rejects(values.add("large", 2), { code: "bad_answer" });
  assert.equal((await values.get("large")).text, "9007199254740993");
});

await test("a node's warning about a cron expression is logged once for each job", async (use) => {
  const [cron, warning] = ["0 0 9 ? * 2", "use weekday names"];
  const times = range(100).map((i) => new Date(Date.now() + 1e6 + i * 1e3));
  const node = await mockNode(use, {
    "PUT jobs": (call) => call.reply({ version: 1, ...(call.body.cron && { warning }) }, 10),
    "POST schedule": (call) =>
      call.reply({ times: node.seen("POST schedule").length < 3 ? times : [], warning }),
  });
  const warnings = await warningsOf(async () => {
    const client = await node.connect({ sessions: false });
    for (const id of ["a", "a", "b"]) await client.jobs.put(id, { runner: "r", cron });
    await client.jobs.put("c", { runner: "r", everyMs: 1_000 });
    use(await client.jobs.scheduleLocal("d", { cron }, String));
    await eventually(() => node.seen("POST schedule").length >= 3);
  });
  assert.deepEqual(warnings, ["job 'a'", "job 'b'", "local job 'd'"]
    .map((job) => [`the schedule '${cron}' of ${job}: ${warning}`, "CoterieSchedule"]));
});

await test("an error's stack names the application's function", async (use) => {
  use(await cluster.lock("stack"));
  for (const call of [
    () => values.put("stack", "", { ifRevision: 1 }), () => values.get("stack", { maxAgeMs: -1 }),
    () => cluster.lock("stack", { waitMs: 0 }), () => cluster.queue("Upper").add("m"),
    () => cluster.journal("Upper").append("m"), () => jobs.run("none"),
    () => admin.removeMember("none"),
  ]) {
    const handleRequest = async () => void await call();
    await assert.rejects(handleRequest, { stack: /at async handleRequest/ }, String(call));
  }
});

await cluster.close();
await finish();
