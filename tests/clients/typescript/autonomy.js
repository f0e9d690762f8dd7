// What an instance decides from its own memory: its health, settings, cached values and local jobs.
// The conformance scenarios cover the behaviour that all languages share.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { request } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

import { aborted, eventually, finish, gate, open, range, test, world } from "./harness.js";
import { mockNode } from "./session-mock.js";

const { data } = world.one.s;
const cluster = await open(data);
const DAY_MS = 86_400_000;
const healthOf = ({ instance }) => [instance.ready(), instance.acceptingRequests()];

function send(method, path, body) {
  return new Promise((resolve, reject) => {
    request({ socketPath: `${data}/api.sock`, method, path: `/v1/${path}`, agent: false },
      (response) => resolve(json(response))).on("error", reject).end(body);
  });
}

/** Returns a function that sets this process's wall clock, which otherwise stands still. */
function stopClock(use, time) {
  const { now } = Date;
  Date.now = () => time;
  use({ [Symbol.asyncDispose]: () => (Date.now = now) });
  return (to) => (time = to);
}

await test("an activation does not overtake a passivation in its drain delay", async (use) => {
  const client = use(await open(data, { drainDelayMs: 200 }));
  const states = [];
  client.instance.onState((state) => states.push(state));
  await eventually(() => client.instance.ready());
  const passivating = client.instance.passivate();
  assert.deepEqual(healthOf(client), [false, true]);
  await Promise.all([passivating, client.instance.activate()]);
  assert.deepEqual(states, ["passivating", "passive", "activating", "active"]);
});

await test("a local job that falls due during an activation waits for it", async (use) => {
  const { instance, jobs } = use(await open(data));
  await instance.passivate();
  let job;
  instance.onState(async (state) => {
    if (state !== "activating") return;
    job = await jobs.scheduleLocal("warm", { at: new Date(0) }, () => `${instance.active}`);
    // The job falls due while this listener is running.
    await sleep(20);
  });
  await instance.activate();
  await (await eventually(() => job)).done;
  assert.deepEqual(job.history().map((run) => run.message), ["true"]);
});

await test("a bound function is stopped after the drain or the grace period", async (use) => {
  const client = use(await open(data));
  const { instance } = client;
  const untilStopped = async ({ signal }) => (await aborted(signal)).code;
  const running = instance.run(untilStopped);
  await instance.passivate({ drainMs: 0 });
  assert.equal(await running, "passive");
  await instance.activate();
  const [code] = await Promise.all([instance.run(untilStopped, { graceMs: 0 }), client.close()]);
  assert.equal(code, "closed");
  await assert.rejects(instance.run(assert.fail), { code: "closed" });
});

await test("health, owners, settings and local caches let the process exit", async () => {
  const program = `
    const cluster = await (await import("coterie")).connect({ addresses: process.argv[1] });
    const { instance } = cluster;
    instance.ready();
    await (await cluster.loadingCache("c", String, { local: true })).get(1);
    const owner = await instance.ownerOf("k");
    console.log(owner === instance.name, await cluster.config("missing", 1).get());`;
  const args = ["--input-type=module", "-e", program, data];
  const env = { ...process.env, COTERIE_APP: "exiting" };
  assert.equal((await promisify(execFile)(process.execPath, args, { env })).stdout, "true 1\n");
});

await test("a setting ignores and reports an invalid value", async (use) => {
  const reported = gate();
  const limits = use(await open(data, { onError: reported.open })).config("limits", { max: 1 });
  await limits.set({ max: 2 });
  assert.deepEqual(await limits.get(), { max: 2 });
  await cluster.values.put("limits", "{");
  assert.match((await reported).message, /setting 'limits'/);
  assert.deepEqual(await limits.get(), { max: 2 });
  await assert.rejects(limits.set(undefined), { code: "bad_argument" });
  await limits.close();
  await assert.rejects(limits.get(), { code: "closed" });
  await assert.rejects(cluster.config("", 1).get(), { code: "bad_name" });
});

await test("a failed refresh keeps the value, and only some caches accept a put", async (use) => {
  const reported = gate();
  const client = use(await open(data, { onError: reported.open }));
  let loads = 0;
  const cache = await client.loadingCache("refreshed", () => (++loads > 1 ? assert.fail() : "old"),
    { local: true, refreshAfterWriteMs: 1 });
  await eventually(async () => await cache.get(1) === "old" && loads > 1);
  assert.deepEqual([(await reported).code, cache.peek(1)], ["ERR_ASSERTION", "old"]);
  const clustered = await client.loadingCache("clustered", String);
  await assert.rejects(clustered.put(1, "1"), { code: "bad_argument" });
});

await test("an interval has the times that a node computes, without asking one", async (use) => {
  const { jobs } = await (await mockNode(use)).connect({ sessions: false });
  const from = "2031-12-22T12:00:00.000Z";
  const schedule = {
    begin: "2031-12-01 01:00:00+0100", end: "2031-12-28T00:00:00Z", except: ["12-24", "2031-12-26"],
  };
  const { times } = await send("POST", "schedule",
    JSON.stringify({ ...schedule, every_ms: DAY_MS, from, count: 100 }));
  const setClock = stopClock(use, Date.parse(from));
  const job = await jobs.scheduleLocal("j", { ...schedule, everyMs: DAY_MS }, () => {
    if (job.history().length === 0) throw new Error("broken");
    return "fine";
  }, { onError() {} });
  for (const [i, time] of times.entries()) {
    setClock(Date.parse(time));
    await eventually(() => job.history().length > i);
  }
  await job.done;
  const runs = job.history().reverse();
  assert.deepEqual(runs.map((run) => Date.parse(run.scheduled)), times.map(Date.parse));
  assert.deepEqual(runs.map((run) => `${run.outcome} ${run.message}`),
    ["failed broken", "success fine", "success fine"]);
  for (const bad of [
    {}, { everyMs: 99 }, { everyMs: 100, at: from }, { everyMs: 100, zone: "UTC" },
    { everyMs: 100, except: ["02-30"] }, { at: "2031-12-22" }, { at: new Date(NaN) },
    { at: "2031-02-30T00:00:00Z" },
  ]) await assert.rejects(jobs.scheduleLocal("j", bad, assert.fail), { code: "bad_argument" });
});

await test("a cron job runs on fetched times, and reports when they are used up", async (use) => {
  const start = Date.parse("2031-01-01T00:00:00Z");
  const minutes = ({ body, reply }) => reply({
    times: range(100).map((i) => new Date(Date.parse(body.from) + 60_000 * (i + 1))),
  });
  const node = await mockNode(use, { "POST schedule": minutes });
  const { jobs } = await node.connect({ sessions: false });
  const [setClock, reported] = [stopClock(use, start), gate()];
  const options = { onError: reported.open };
  const job = await jobs.scheduleLocal("j", { cron: "* * * * *" }, String, options);
  const pages = () => node.seen("POST schedule");
  await eventually(() => new Set(pages().map(({ body }) => body.from)).size === 15);
  node.routes["POST schedule"] = (call) => call.cut();
  for (const [runs, time] of [[1, start + DAY_MS / 2], [2, start + 2 * DAY_MS]]) {
    setClock(time);
    await eventually(() => job.history().length === runs);
  }
  assert.match((await reported).message, /used up its cron times/);
  node.routes["POST schedule"] = minutes;
  setClock(start + 3 * DAY_MS);
  await eventually(() => job.history().length > 2);
});

await test("job parameters are refused or arrive exactly", async () => {
  const order = { runner: "none", cron: "0 3 1 1 *" };
  for (const params of [new Map([["a", 1]]), { a: 1n }, { a: [String] }, { a: NaN }, { a: {} }]) {
    await assert.rejects(cluster.jobs.put("exact", { ...order, params }), { code: "bad_argument" });
  }
  const params = '{"id":9007199254740993,"list":[-9007199254740993,0.1234567890123456,1e300],' +
    '"round":1152921504606847000,"text":"\\"} 9007199254740993"}';
  await send("PUT", "jobs/exact", `${JSON.stringify(order).slice(0, -1)},"params":${params}}`);
  assert.deepEqual((await cluster.jobs.get("exact")).params, {
    id: "9007199254740993", list: ["-9007199254740993", 0.1234567890123456, 1e300], round: 2 ** 60,
    text: '"} 9007199254740993',
  });
});

await test("a job's definition can be read and put again", async () => {
  const options = '"runner":"none","every_ms":9000,"begin":"2100-01-01T00:00:00.001Z","retries":2';
  const params = '{"snake_case":1.0,"id":9007199254740993,"text":"$& \\"}"}';
  await send("PUT", "jobs/read", `{${options},"retry_pause_ms":7,"params":${params}}`);
  const { definition } = await cluster.jobs.get("read");
  assert.equal(definition.retryBackoffMs, 7);
  assert(!(await cluster.jobs.put("read", { ...definition })).changed);
  definition.params.text = "new";
  await cluster.jobs.put("read", definition);
  assert.equal((await cluster.jobs.get("read")).params.text, "new");
});

await test("an immediate job runs again only if it is replaced", async () => {
  const { jobs } = cluster;
  const put = (v, options) =>
    jobs.put("migrate", { runner: "migrate", immediately: true, params: { v } }, options);
  const seen = [];
  const runner = await jobs.runner("migrate", ({ params }) => seen.push(params.v));
  await put(1);
  await eventually(async () => (await jobs.history("migrate"))[0]?.outcome === "success");
  assert((await put(2)).changed);
  await put(3, { replace: true });
  await eventually(() => seen.includes(3));
  assert.deepEqual([seen, (await jobs.history("migrate")).length], [[1, 3], 2]);
  await runner.close();
});

await cluster.close();
await finish();
