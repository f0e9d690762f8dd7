// How handlers share the event loop, and how they end when the client closes.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { clearInterval, setInterval } from "node:timers";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

import { failureNotice, Retry } from "coterie";

import {
  aborted, eventually, finish, gate, open, range, test, timingTest, warningsOf, world,
} from "./harness.js";
import { committed, delivery, mockNode, QUEUES } from "./session-mock.js";

const { data } = world.one.s;
const COUNT = 5;
const RUNNERS = { "PUT session/runners": committed({}), "DELETE session/runners": committed({}) };

const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
const runOf = (id) => ({ ticket: `r${id}`, runner: "r", run: { job: `j${id}` } });
const stream = (lineOf) => (call) => range(COUNT).forEach((id) => call.line(lineOf(id)));
const workStream = (fields) => stream((id) => ({ type: "work", ticket: `w.${id}`, ...fields }));

/** Each function delivers a backlog of `COUNT` items to the handler. */
const BACKLOGS = {
  async "queue entries"(use, handler) {
    const node = await mockNode(use, QUEUES);
    await (await node.connect()).queue("q").work(handler, { concurrency: COUNT });
    await node.publish(11, { work: range(COUNT).map((id) => delivery(id)) });
    await node.publish(12);
  },
  async "job runs"(use, handler) {
    const node = await mockNode(use, { ...RUNNERS, "POST session/runs": committed({}) });
    await (await node.connect()).jobs.runner("r", handler);
    await node.publish(11, { work: range(COUNT).map(runOf) });
    await node.publish(12);
  },
  async "entries without a session"(use, handler) {
    const queue = use(await open(data, { sessions: false })).queue("blocking");
    await queue.addAll(range(COUNT).map(String));
    await queue.work(handler, { concurrency: COUNT });
  },
  async requests(use, handler) {
    const question = { patience_ms: 1e6 };
    const node = await mockNode(use, {
      "POST work/questions": workStream({ question }),
      "POST results": (call) => call.send(204, {}, ""),
    });
    await (await node.connect()).channel("c").answer(handler, { onError() {} });
    use({ [Symbol.asyncDispose]: node.seen("POST work/questions").at(-1).cut });
  },
  async "local jobs"(use, handler) {
    const { jobs } = use(await open(data));
    const at = new Date();
    await Promise.all(range(COUNT).map((id) => jobs.scheduleLocal(`j${id}`, { at }, handler)));
  },
  async "a feed's events"(use, handler) {
    const lines = stream((id) => ({ type: "entry", entry: { id } }));
    const feed = (await (await mockNode(use, { "GET journals": lines })).connect())
      .journal("j").follow();
    for await (const { entry } of feed) if (await handler(), entry.id === COUNT - 1) break;
  },
};

for (const [kind, deliver] of Object.entries(BACKLOGS)) {
  await test(`the event loop turns between blocking handlers of ${kind}`, async (use) => {
    // A timer fires at most once in each turn.
    let turn = 0;
    const timer = setInterval(() => ++turn, 1);
    use({ [Symbol.asyncDispose]: () => clearInterval(timer) });
    const turns = [];
    await deliver(use, async () => {
      await null;
      turns.push(turn);
      block(10);
    });
    await eventually(() => turns.length === COUNT);
    assert.equal(new Set(turns).size, COUNT);
  });
}

await test("a handler that blocks beyond its timeout is reported", async (use) => {
  const node = await mockNode(use, { ...QUEUES, "POST session/entries": undefined });
  await (await node.connect()).queue("q").work(String);
  const warnings = await warningsOf(async () => {
    await node.publish(11, { work: [delivery(1)] });
    await eventually(() => node.results().t1);
    for (const index of [12, 13]) await node.publish(index, { stop: ["t1"], timed_out: ["t1"] });
  });
  Object.assign(node.routes, QUEUES);
  // No attempt is open if the client is just about to repeat its report.
  node.seen("POST session/entries").at(-1).reply({}, 14);
  assert.match(warnings.map(([text]) => text).join("\n"), /^.*entry 1 of queue q timed out.*$/);
});

await timingTest("a Retry sets the backoff after a timeout, but not after a close", async (use) => {
  const node = await mockNode(use, QUEUES);
  const started = [];
  const worker = await (await node.connect()).queue("q").work(async ({ id }, { signal }) => {
    started.push(id);
    await aborted(signal);
    throw new Retry("later", { backoffMs: 7 });
  }, { concurrency: 2, graceMs: 0 });
  await node.publish(11, { work: [delivery(1), delivery(2)] });
  await eventually(() => started.length === 2);
  await warningsOf(() => node.publish(12, { stop: ["t1"], timed_out: ["t1"] }));
  await worker.close();
  assert.deepEqual(Object.values(node.results()).map((one) => [one.what, one.pause_ms]),
    [["retry", 7], ["requeue", undefined]]);
});

/** Starts one handler of each kind, with a grace period of 0. Returns their signals. */
async function startHandlers(client, name, until) {
  const [signals, options] = [[], { graceMs: 0 }];
  const handler = async (_, { signal }) => (signals.push(signal), await until(signal), "");
  await client.queue(name).add("");
  await client.queue(name).work(handler, options);
  await client.journal(name).append("");
  await client.journal(name).process("c", handler, options);
  await client.channel(name).answer(handler, options);
  client.channel(name).ask("", { patienceMs: 50_000 }).catch(() => {});
  await client.jobs.scheduleLocal(name, { at: new Date() }, handler, options);
  void client.instance.run((context) => handler(null, context), options);
  await eventually(() => signals.length === 5);
  return signals;
}

await test("the drain time of close overrides each grace period, also if repeated", async (use) => {
  const [client, mayEnd] = [use(await open(data)), gate()];
  const signals = await startHandlers(client, "patient", () => mayEnd);
  const closed = Promise.all([client.close({ drainMs: 600_000 }), client.close()]);
  // This timer fires after those of the grace periods would have.
  await sleep(1);
  mayEnd.open();
  await closed;
  assert.deepEqual(signals.filter((signal) => signal.aborted), []);
});

await test("a drain and close name the handlers that ignore their signal", async (use) => {
  const ACTIVE = "entry ID of queue NAME, run of job NAME, function of instance.run";
  const ALL = `${ACTIVE}, batch of journal NAME, request on channel NAME`;
  for (const [name, end, expected] of [
    ["drained", (client) => client.instance.passivate({ drainMs: 0 }), ACTIVE],
    ["closed", (client) => client.close(), ALL],
  ]) {
    const [client, mayEnd] = [use(await open(data, { application: name })), gate()];
    await startHandlers(client, name, () => mayEnd);
    const [{ session }] = await client.instances(name);
    let ended;
    const [[text]] = await warningsOf(async (warnings) => {
      ended = end(client);
      await eventually(() => warnings.length > 0);
    });
    mayEnd.open();
    await ended;
    const [, names, id] = /stop: (.*)\. To .* `coterie instance revoke (\d+)`$/.exec(text);
    const named = names.replaceAll(name, "NAME").replace(/\d+/, "ID").split(", ").sort();
    assert.deepEqual([named, id], [expected.split(", ").sort(), String(session)]);
  }
});

await test("a discarded declaration is printed even if the process exits at once", async () => {
  const program = `
    const options = { addresses: process.argv[1], lazyConnect: true, timeoutMs: 10 };
    const cluster = await (await import("coterie")).connect(options);
    await cluster.jobs.put("nightly", { runner: "r", everyMs: 1_000 });
    await cluster.close();
    process.exit();`;
  const args = ["--input-type=module", "-e", program, `${data}/missing.sock`];
  assert.match((await promisify(execFile)(process.execPath, args)).stderr, /discard.*nightly/);
});

await test("failureNotice refuses other entries, and ignores newer fields", () => {
  const notice = { queue: "q", id: 1, cause: "lost", attempt: 1, group: "", error: "" };
  const entry = { type: "coterie.failure", message: JSON.stringify({ ...notice, newer: 1 }) };
  assert.deepEqual(failureNotice(entry), notice);
  for (const other of [{ type: "mail" }, { message: "null" }, { message: '{"queue":"q"}' }]) {
    assert.throws(() => failureNotice({ ...entry, ...other }), { code: "bad_argument" });
  }
});

await finish();
