// Signals, timeouts and the turns of the event loop in combined adds, results and batches.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers";

import {
  all, eventually, finish, gate, open, outcomes, range, test, timingTest, world,
} from "./harness.js";
import { committed, delivery, mockNode, POLL, QUEUES, RESULTS } from "./session-mock.js";

const [ADD, PUT] = ["POST queue-batches", "PUT values"];
/** The scripted node uses each message as its entry's id. */
const accept = (call) => call.reply({ ids: call.body.entries.map((e) => parseInt(e.message)) }, 10);

/** Returns a queue whose client has a session, and has made one write in it. */
async function mockQueue(use, route) {
  const node = await mockNode(use, { [ADD]: route, [PUT]: committed({ revision: 1 }) });
  const cluster = await node.connect();
  await cluster.values.put("k", "");
  // Under load, the client may repeat any attempt.
  const requests = () => [...new Map(node.seen(ADD).map((call) => [call.key, call])).values()];
  const resume = () => {
    node.routes[ADD] = accept;
    node.seen(ADD).at(-1).cut();
  };
  return { node, requests, resume, queue: cluster.queue("q") };
}

await test("an invalid add fails alone", async (use) => {
  const queue = use(await open(world.one.s.data)).queue("batched");
  const fields = [{}, { delayMs: NaN }, {}, { unknown: 1 }, { message: "x".repeat(2 << 20) }, {}];
  const ids = await outcomes(fields.map((more, i) => queue.add({ message: `${i}`, ...more })));
  assert.deepEqual(range(6).filter((i) => typeof ids[i] === "string"), [1, 3, 4]);
  assert.deepEqual((await all(queue.entries())).map(({ id }) => id), [ids[0], ids[2], ids[5]]);
});

/** Starts an add, and returns a function that makes it time out and returns its promise. */
function addWithManualTimeout(queue, message) {
  const original = globalThis.setTimeout;
  let expire;
  globalThis.setTimeout = (callback, ms) => original((expire = callback), ms);
  const added = queue.add(message);
  globalThis.setTimeout = original;
  return () => (expire(), added);
}

await test("an unsent add reports a full queue only if that delayed it", async (use) => {
  const { node, queue, resume } = await mockQueue(use);
  const sent = outcomes([queue.add("1"), queue.add("2")]);
  const batch = await node.pending(ADD);
  const delayed = addWithManualTimeout(queue, "3");
  node.routes[ADD] = (call) => call.body.entries.length > 1 && call.refuseAsFull();
  batch.refuseAsFull();
  await eventually(() => node.seen(ADD).at(-1).body.entries.length === 1);
  const later = addWithManualTimeout(queue, "4");
  assert.deepEqual(await outcomes([delayed(), later()]), ["limit", "unavailable"]);
  resume();
  assert.deepEqual(await sent, [1, 2]);
});

await test("add ignores the index that Array.map passes as its options", async (use) => {
  const { queue } = await mockQueue(use, accept);
  assert.deepEqual(await Promise.all(["1", "2"].map(queue.add, queue)), [1, 2]);
});

await test("a caller can leave a batch, whose keys are then kept", async (use) => {
  const { node, queue, requests, resume } = await mockQueue(use);
  const stop = new AbortController();
  const [cancelled, patient] = [queue.add("1", { signal: stop.signal }), queue.add("2")];
  // The batch leaves in the next turn of the event loop, before any timeout can take effect.
  const late = await queue.add("3", { timeoutMs: 1 }).catch((error) => error);
  const { key } = await node.pending(ADD);
  assert.deepEqual([late.code, late.key], ["indeterminate", `${key}/2`]);
  await assert.rejects(queue.add("4", { timeoutMs: 1 }), { code: "unavailable", repeat: "safe" });
  const unsent = queue.add("5", { signal: stop.signal });
  stop.abort(new Error("enough"));
  await Promise.all([cancelled, unsent].map((call) => assert.rejects(call, /enough/)));
  resume();
  assert.deepEqual([await patient, await queue.add("6")], [2, 6]);
  assert.deepEqual(requests().map(({ body, sequence }) => [body.entries.length, sequence]),
    [[3, "2 1 0 automatic"], [1, "3 2 2 automatic"]]);
});

await test("a response with too few ids fails its batch", async (use) => {
  const { queue } = await mockQueue(use, committed({ ids: [1] }));
  assert.deepEqual(await outcomes([queue.add("1"), queue.add("2")]), ["bad_answer", "bad_answer"]);
});

await test("a result does not wait for the previous result's commit", async (use) => {
  const node = await mockNode(use, { ...QUEUES, [RESULTS]() {} });
  const mayEnd = gate();
  await (await node.connect()).queue("q").work(({ id }) => id && mayEnd, { concurrency: 2 });
  await node.publish(10, { work: [delivery(0), delivery(1)] });
  await node.pending(RESULTS);
  mayEnd.open();
  await eventually(() => node.results().t1);
  node.routes[RESULTS] = QUEUES[RESULTS];
  for (const call of node.seen(RESULTS)) call.cut();
  await node.publish(11);
});

await timingTest("closing a worker replaces the long poll with short ones", async (use) => {
  const node = await mockNode(use, QUEUES);
  const cluster = await node.connect();
  const [worker] = await Promise.all(["a", "b"].map((name) => cluster.queue(name).work(() => {})));
  await node.pending(POLL);
  const closed = worker.close();
  await eventually(() => node.seen(POLL).at(-1).body.wait_ms === 5);
  assert.equal((await node.publish(9)).body.wait_ms, 5);
  assert.equal((await node.publish(10)).body.wait_ms, 1_000);
  await closed;
});

/** Returns a client without a session that knows that its node accepts batches. */
async function batchingClient(use) {
  const node = await mockNode(use, { "GET values": (call) => call.value("") });
  const { values } = await node.connect({ sessions: false });
  await eventually(async () => {
    await values.getMany([..."abcdefghi"]);
    return node.seen("POST batch").some(({ body }) => body !== "");
  });
  return { node, values, written: () => node.seen(PUT).map(({ query }) => query.name) };
}

await test("a signal cancels only its own call, before or after its batch is sent", async (use) => {
  const { node, values, written } = await batchingClient(use);
  const [early, late] = [new AbortController(), new AbortController()];
  // This runs just before the batch is written.
  setImmediate(() => early.abort(new Error("early")));
  const calls = [values.put("a", "", early), values.put("b", "", late), values.put("c", "")];
  await assert.rejects(calls[0], /early/);
  await eventually(() => written().includes("c"));
  late.abort(new Error("late"));
  await assert.rejects(calls[1], /late/);
  node.seen(PUT).at(-1).reply({ revision: 1 });
  assert.deepEqual([await calls[2], written()], [1, ["b", "c"]]);
});

await test("a call that times out in its lane is never sent", async (use) => {
  const { node, values, written } = await batchingClient(use);
  const puts = [];
  for (const key of "abcd") {
    puts.push(values.put(key, ""));
    await eventually(() => written().includes(key));
  }
  await assert.rejects(values.put("late", "", { timeoutMs: 20 }),
    { code: "unavailable", repeat: "safe" });
  node.routes[PUT] = committed({ revision: 1 });
  node.seen(PUT).forEach(node.routes[PUT]);
  await Promise.all([...puts, values.put("e", "")]);
  assert.deepEqual(written(), [..."abcde"]);
});

await finish();
