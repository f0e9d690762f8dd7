// Exit handling, options and local jobs of a client with a session, at a real node.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";

import { Retry } from "coterie";

import { eventually, finish, gate, open, order, test, world } from "./harness.js";

const { data } = world.one.s;
const cluster = await open(data);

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

await test("workers accept numbers from the environment", async (use) => {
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
  await queue.configure({ backoffMs: 3_600_000 });
  await queue.addAll(["1e15", "-1", "NaN"]);
  use(await queue.work(({ message }) => {
    throw new Retry("not yet", { backoffMs: Number(message) });
  }));
  await eventually(() => queue.info(), ({ delayed }) => delayed === 3);
  assert(held.valid);
});

await test("a runner also receives its node's local jobs", async (use) => {
  const ran = gate();
  use(await cluster.jobs.runner("local", ({ job }) => ran.open(job)));
  await order("run", "s", "job", "add", "tidy", "--local", "--every", "1s", "--runner", "local");
  assert.equal(await ran, "tidy");
  await cluster.jobs.remove("tidy");
});

await test("an unknown or unconfigured directory is refused", async () => {
  await assert.rejects(cluster.dataDirectory("other"), { code: "bad_argument" });
  await assert.rejects(cluster.sharedDirectory(), { code: "no_shared_home" });
});

await test("local jobs run, replace each other and wait while passive", async (use) => {
  const { jobs, instance } = use(await open(data));
  const runs = [];
  const first = await jobs.scheduleLocal("j", { everyMs: 1_000 }, () => runs.push("every"));
  await eventually(() => runs.length >= 2);
  const once = async (name) =>
    (await jobs.scheduleLocal("j", { at: new Date() }, () => runs.push(name))).done;
  await Promise.all([once("active"), first.done]);
  await instance.passivate();
  const late = await jobs.scheduleLocal("j", { at: new Date() }, () => runs.push(instance.active));
  await jobs.get("j"); // The job's time passes during this call.
  assert.deepEqual(runs.slice(-2), ["every", "active"]);
  await instance.activate();
  await late.done;
  assert.equal(runs.at(-1), true);
  await assert.rejects(jobs.scheduleLocal("j", { cron: "x" }, String), { code: "bad_cron" });
});

await cluster.close();
await finish();
