// Concurrent adds and results, against a real node and a scripted one.
import assert from "node:assert/strict";

import { all, eventually, finish, gate, open, test, world } from "./harness.js";
import { mockNode } from "./session-mock.js";

const ADD = "POST queues";
/** The scripted node uses each message as its entry's id. */
const accept = (call) => call.reply({ ids: call.body.entries.map((e) => parseInt(e.message)) }, 10);
const range = (length) => Array.from({ length }, (_, i) => i);
const outcomes = (calls) => Promise.all(calls.map((call) => call.catch((error) => error.code)));

/** Returns a queue whose client has a session, and has made one write in it. */
async function mockQueue(use, route) {
  const put = (call) => call.reply({ revision: 1 }, 10);
  const node = await mockNode(use, { [ADD]: route, "PUT values": put });
  const cluster = await node.connect();
  await cluster.values.put("k", "");
  // Under load, the client may repeat any attempt.
  const requests = () => [...new Map(node.seen(ADD).map((call) => [call.key, call])).values()];
  const resume = () => {
    node.routes[ADD] = accept;
    node.seen(ADD).at(-1).cut();
  };
  return { node, cluster, requests, resume, queue: cluster.queue("q") };
}

await test("concurrent adds keep their order, ids, keys, traces and errors", async (use) => {
  const cluster = use(await open(world.one.s.data));
  const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
  const special = {
    5: { traceparent }, 9: { type: "x".repeat(300) }, 12: { delayMs: NaN }, 14: { unknown: 1 },
    20: { key: "same" }, 21: { key: "same" }, 25: { message: "x".repeat(2 << 20) },
  };
  const ids = await outcomes(
    range(40).map((i) => cluster.queue("batched").add({ message: `${i}`, ...special[i] })));
  const invalid = [9, 12, 14, 25];
  assert.deepEqual(range(40).filter((i) => typeof ids[i] === "string"), invalid);
  assert.equal(ids[21], ids[20]);
  const entries = await all(cluster.queue("batched").entries());
  const [keyed] = entries.splice(entries.findIndex(({ id }) => id === ids[20]), 1);
  assert.equal(keyed.message, "20");
  assert.deepEqual(
    entries.map((entry) => [entry.id, entry.message, entry.traceparent]),
    range(40).filter((i) => !special[i]?.key && !invalid.includes(i))
      .map((i) => [ids[i], `${i}`, special[i]?.traceparent]));
});

await test("an add that waits for room does not block the adds that fit", async (use) => {
  const queue = use(await open(world.one.s.data)).queue("nearly_full");
  await queue.configure({ mostBytes: 100_000 });
  const adds = ["a", "x".repeat(200_000), "b", "c"].map((message) => queue.add(message));
  await adds[3];
  assert.deepEqual((await all(queue.entries())).map(({ message }) => message), ["a", "b", "c"]);
  await queue.configure({});
  assert((await adds[1]) > (await adds[3]));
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
  node.routes[ADD] = (call) => call.body.entries.length > 1 && call.refuseAsFull(10);
  batch.refuseAsFull(10);
  await eventually(() => node.seen(ADD).at(-1).body.entries.length === 1);
  const later = addWithManualTimeout(queue, "4");
  assert.deepEqual(await outcomes([delayed(), later()]), ["limit", "unavailable"]);
  resume();
  assert.deepEqual(await sent, [1, 2]);
});

await test("batches are bounded in entries and in bytes", async (use) => {
  const { queue, requests } = await mockQueue(use, accept);
  assert.deepEqual(await outcomes(range(1_002).map((i) => queue.add(`${i}`))), range(1_002));
  const large = range(3).map((i) => queue.add(i + "é".repeat(200_000), { key: `k${i}` }));
  assert.deepEqual(await outcomes(large), range(3));
  assert.deepEqual(requests().map(({ body, sequence }) => [body.entries.length, sequence]),
    [[1_000, "2 1 0 automatic"], [2, "3 2 0 automatic"], [2, "4 3 0"], [1, "5 4 0"]]);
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

await test("a batch without callers does not block later adds", async (use) => {
  const { queue } = await mockQueue(use, (call) => call.body.entries.length > 1 || accept(call));
  await outcomes(["1", "2"].map((message) => queue.add(message, { timeoutMs: 1 })));
  assert.equal(await queue.add("3"), 3);
});

await test("a batch continues in the next session with the same keys", async (use) => {
  const { queue, requests } = await mockQueue(use, (call) => {
    if (call.handle === "h1") call.refuse(410, "session_ended", "no");
    else if (call.body.entries[0].message === "3") call.refuse(403, "not_allowed", "no");
    else accept(call);
  });
  assert.deepEqual(await outcomes(range(4).map((i) => queue.add(`${i}`))),
    [0, 1, 2, "indeterminate"]);
  const [first, ...retries] = requests();
  assert.deepEqual(retries.flatMap(({ body }) => body.entries.map(({ key }) => key)),
    range(4).map((i) => `${first.key}/${i}`));
  assert(retries.every(({ sequence }) => !sequence.includes("automatic")));
  assert.deepEqual([...new Set(retries.map(({ query }) => query.resent_after))], ["10"]);
});

await test("adds are resent only after their lapsed session is closed", async (use) => {
  const CLOSE = "POST session/close";
  const closes = [[410, "session_ended", "no"], [403, "not_allowed", "no"]];
  await Promise.all(closes.flatMap((close) => [[1], [1, 2]].map(async (ids) => {
    const { node, queue } = await mockQueue(use, (call) =>
      call.handle === "h1" ? call.refuse(410, "session_ended", "no") : accept(call));
    node.routes[CLOSE] = (call, count) =>
      count === 1 ? call.refuse(400, "bad_argument", "no") : call.refuse(...close);
    const results = await outcomes(ids.map((id) => queue.add(`${id}`)));
    const isClosed = close[0] === 410;
    assert.deepEqual(results, ids.map((id) => (isClosed ? id : "indeterminate")));
    assert.equal(node.seen(ADD).some(({ handle }) => handle !== "h1"), isClosed);
  })));
});

await test("a refused resend is indeterminate, and spares the later adds", async (use) => {
  for (const refusal of [[504, "indeterminate", "same_key", 10], [400, "bad_argument", "no"]]) {
    const { node, queue, requests } = await mockQueue(use);
    const add = (message) => queue.add(message, { key: message });
    const sent = [add("1"), add("2"), add("3")];
    const batch = await node.pending(ADD);
    const codes = outcomes([...sent, add("4"), add("5")]);
    node.routes[ADD] = (call) => {
      if (call.handle === "h1") call.refuse(410, "session_ended", "no");
      else if (call.query.resent_after) call.refuse(...refusal);
      else accept(call);
    };
    batch.cut();
    assert.deepEqual(await codes, [...Array(3).fill("indeterminate"), 4, 5]);
    assert.equal(requests().at(-1).query.resent_after, undefined);
  }
});

await test("adds outlast a lost quorum, and a short response fails its batch", async (use) => {
  const { node, queue } = await mockQueue(use, (call, count) =>
    count <= 3 ? call.refuse(503, "no_quorum", "safe") : accept(call));
  assert.deepEqual(await outcomes(range(4).map((i) => queue.add(`${i}`))), range(4));
  node.routes[ADD] = (call) => call.reply({ ids: [1] }, 10);
  assert.deepEqual(await outcomes([queue.add("1"), queue.add("2")]), ["bad_answer", "bad_answer"]);
});

await test("closing the client fails sent and unsent adds differently", async (use) => {
  const { node, cluster, queue } = await mockQueue(use);
  const sent = [queue.add("1"), queue.add("2")];
  await node.pending(ADD);
  const codes = outcomes([...sent, queue.add("3"), queue.add("4")]);
  await cluster.close();
  assert.deepEqual(await codes, ["indeterminate", "indeterminate", "closed", "closed"]);
});

await test("a result does not wait for the previous result's commit", async (use) => {
  const RESULTS = "POST session/entries";
  const commit = (call) => call.reply({}, 10);
  const node = await mockNode(use, { "PUT session/queues": commit });
  const mayEnd = gate();
  await (await node.connect()).queue("q").work(({ id }) => id && mayEnd, { concurrency: 2 });
  const work = range(2).map((id) => ({ ticket: `t${id}`, entry: { id, queue: "q" } }));
  await node.publish(10, { work });
  await node.pending(RESULTS);
  mayEnd.open();
  await eventually(() => node.seen(RESULTS).some(({ body }) => body.results[0].ticket === "t1"));
  node.routes[RESULTS] = commit;
  for (const call of node.seen(RESULTS)) call.cut();
  await node.publish(11);
});

await test("closing a worker replaces the long poll with short ones", async (use) => {
  const POLL = "POST session/poll";
  const node = await mockNode(use, { "PUT session/queues": (call) => call.reply({}, 10) });
  const cluster = await node.connect();
  const [worker] = await Promise.all(["a", "b"].map((name) => cluster.queue(name).work(() => {})));
  await node.pending(POLL);
  const closed = worker.close();
  await eventually(() => node.seen(POLL).at(-1).body.wait_ms === 5);
  assert.equal((await node.publish(9)).body.wait_ms, 5);
  assert.equal((await node.publish(10)).body.wait_ms, 1_000);
  await closed;
});

await finish();
