// The automatic batches of short calls, against scripted nodes.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers";

import { FrameParser } from "../node_modules/coterie/dist/transport/batch-codec.js";
import { checkFallbacks, eventually, finish, open, test } from "./harness.js";
import { mockNode, TTL_MS } from "./session-mock.js";

const [GET, PUT, BATCH] = ["GET values", "PUT values", "POST batch"];
const range = (length) => Array.from({ length }, (_, i) => `${i}`);
const echo = (call) => call.value(call.query.name);
const commit = (call) => call.reply({ revision: 1 }, 10);
const outcomes = (calls) => Promise.all(calls.map((call) => call.catch((error) => error.code)));
const readAll = (values, keys) =>
  Promise.all(keys.map(async (key) => (await values.get(key)).text));
const batches = (node) => node.seen(BATCH).filter(({ body }) => body !== "");
const namesOf = (calls) => [...new Set(calls.map(({ query }) => query.name))];

/** Returns a client that has a session, and knows that its first node accepts batches. */
async function warmClient(use, { grant, others = [], ...options } = {}) {
  const node = await mockNode(use, { [GET]: echo, [PUT]: commit }, { window: 4_096, ...grant });
  const addresses = [node, ...others].map(({ path }) => path);
  const cluster = use(await open(addresses, { sessionTtlMs: TTL_MS, ...options }));
  await cluster.values.put("warm", "");
  await eventually(async () => (await readAll(cluster.values, range(9)), batches(node).length));
  return { node, cluster, values: cluster.values };
}

/** Occupies all slots of the write lane, and returns a function that frees them. */
async function blockWrites(node, values) {
  node.routes[PUT] = (call) => call.query.name.startsWith("block") || commit(call);
  const puts = [];
  for (const i of range(4)) {
    puts.push(values.put(`block${i}`, "").catch((error) => error.code));
    await eventually(() => namesOf(node.seen(PUT)).includes(`block${i}`));
  }
  return () => {
    node.routes[PUT] = commit;
    for (const call of node.seen(PUT)) if (call.isOpen()) commit(call);
    return Promise.all(puts);
  };
}

await test("fuzzing: frames parse equally however they are split or damaged", () => {
  let seed = 69;
  const random = (limit) => (seed = (seed * 48_271) % 2_147_483_647) % limit;
  const noise = (length) => Array.from({ length }, () => "\n\t02 :\xff"[random(7)]).join("");
  const parse = (text, nextSize = () => text.length) => {
    const frames = [];
    const parser = new FrameParser((index, { status, etag, body }) =>
      frames.push([index, status, etag, body.toString("latin1")]));
    try {
      for (let at = 0; at < text.length; ) {
        parser.push(Buffer.from(text.slice(at, (at += nextSize())), "latin1"));
      }
    } catch (error) {
      assert.match(error.message, /malformed|exceeds/);
      frames.push("error");
    }
    return frames;
  };
  for (let i = 0; i < 1_000; ++i) {
    const frames = Array.from({ length: 1 + random(4) },
      () => [random(256), 200 + random(305), [undefined, '"7"'][random(2)], noise(random(20))]);
    const text = frames.map(([index, status, etag, body]) =>
      `${index} ${status} ${body.length}${etag ? `\tA: b\tETag: ${etag}` : ""}\n${body}`).join("");
    const [split, at] = [() => 1 + random(20), random(text.length)];
    assert.deepEqual(parse(text, split), frames);
    assert(parse(text.slice(0, at)).length < frames.length);
    const damaged = text.slice(0, at) + noise(random(3)) + text.slice(at + random(3));
    assert.deepEqual(parse(damaged, split), parse(damaged));
  }
  assert.deepEqual([parse("0".repeat(5_000)), parse("0 200 999999999\n")], [["error"], ["error"]]);
});

await test("a lone call travels alone, and a burst in bounded batches", async (use) => {
  const { node, values } = await warmClient(use);
  const before = batches(node).length;
  await values.get("lone");
  assert.equal(batches(node).length, before);
  const sizes = [...Array(12).fill(60_000), 70_000, 1];
  const puts = sizes.map((size) => values.put(`${size}`, "x".repeat(size)));
  assert.deepEqual(await readAll(values, range(1_000)), range(1_000));
  await Promise.all(puts);
  const bodies = batches(node).map(({ body }) => body);
  assert.equal(Math.max(...bodies.map((body) => body.split("\n").length - 1)), 256);
  assert(bodies.every((body) => body.length < 270_000 && !body.includes("name=70000")));
  assert(node.connections <= 16, `${node.connections} connections`);
});

await test("each item has its own outcome, as soon as its frame arrives", async (use) => {
  const { node, values } = await warmClient(use, { sessions: false });
  node.routes[PUT] = (call) => ({
    good: commit,
    refused: () => call.refuse(412, "other_revision", "no"),
  })[call.query.name]?.(call);
  const stop = new AbortController();
  const [lost, cancelled] = [values.put("lost", ""), values.put("cancelled", "", stop)];
  assert.deepEqual(await outcomes(["good", "refused"].map((key) => values.put(key, ""))),
    [1, "other_revision"]);
  stop.abort(new Error("enough"));
  await assert.rejects(cancelled, /enough/);
  (await node.pending(PUT)).response.end();
  await assert.rejects(lost, { code: "indeterminate" });
});

await test("a problem for the whole batch is the outcome of each call", async (use) => {
  const { node, values } = await warmClient(use);
  node.routes[BATCH] = (call) => call.refuse(403, "not_allowed", "no");
  assert.deepEqual(await outcomes(range(2).map((key) => values.put(key, ""))),
    ["not_allowed", "not_allowed"]);
});

await test("a call that ends in the queue was never sent", async (use) => {
  const { node, values } = await warmClient(use, { sessions: false });
  const unblock = await blockWrites(node, values);
  const stop = new AbortController();
  const [cancelled, patient] = [values.put("cancelled", "", stop), values.put("patient", "")];
  await assert.rejects(values.put("late", "", { timeoutMs: 20 }),
    { code: "unavailable", repeat: "safe" });
  stop.abort(new Error("enough"));
  await assert.rejects(cancelled, /enough/);
  assert.deepEqual([await unblock(), await patient], [[1, 1, 1, 1], 1]);
  assert.deepEqual(namesOf(node.seen(PUT)).slice(5), ["patient"]);
});

await test("a call that is cancelled just before its batch is written is left out", async (use) => {
  const { node, values } = await warmClient(use, { sessions: false });
  const stop = new AbortController();
  setImmediate(() => stop.abort(new Error("enough")));
  const [cancelled, other] = [values.put("cancelled", "", stop), values.put("other", "")];
  await assert.rejects(cancelled, /enough/);
  await other;
  assert.deepEqual(namesOf(node.seen(PUT)), ["warm", "other"]);
});

await test("reads, renewals and releases do not wait behind writes", async (use) => {
  const { node, cluster, values } = await warmClient(use, { grant: { window: 8, ttl_ms: 30 } });
  node.routes["POST session/locks"] = (call) => call.reply({ fence: "7" }, 10);
  node.routes["DELETE session/locks"] = (call) => call.reply({ released: true }, 10);
  const [first, second] = [await cluster.lock("a"), await cluster.lock("b")];
  const unblock = await blockWrites(node, values);
  await Promise.all([first.release(), values.get("k"), node.pending("POST session/renew")]);

  // The window is full now, so the release gets its reserved last number.
  const puts = range(100).map((key) => values.put(key, ""));
  await values.get("k");
  const released = second.release();
  await Promise.all([unblock(), released, ...puts]);
  assert.equal(parseInt(node.seen("DELETE session/locks").at(-1).sequence), 11);
});

await test("queued calls move on when their node fails", async (use) => {
  const other = await mockNode(use, { [PUT]: commit });
  const { node, values } = await warmClient(use, { sessions: false, others: [other] });
  const unblock = await blockWrites(node, values);
  const queued = range(3).map((key) => values.put(key, ""));
  other.routes[GET] = echo;
  node.routes[GET] = (call) => call.cut();
  await Promise.all([values.get("k"), ...queued]);
  assert.deepEqual(namesOf(other.seen(PUT)).sort(), range(3));
  await unblock();
});

await test("an older node gets single requests, until it is upgraded", async (use) => {
  const { node, values } = await warmClient(use, { sessions: false });
  const accept = node.routes[BATCH];
  const refuse = (call) => call.refuse(404, "not_found", "no");
  // The first batches meet the older node unexpectedly. After that, it resets their connections.
  for (const route of [refuse, (call) => (call.body ? call.cut() : refuse(call))]) {
    node.routes[BATCH] = route;
    const before = node.seen(PUT).length;
    await Promise.all(range(50).map((key) => values.put(key, "")));
    assert.equal(node.seen(PUT).length - before, 50);
    checkFallbacks();
  }
  node.routes[BATCH] = accept;
  const before = batches(node).length;
  await eventually(async () => {
    checkFallbacks();
    await readAll(values, range(20));
    return batches(node).length > before;
  });
});

await test("getMany and putMany are bounded, and stop at an error", async (use) => {
  const { node, values } = await warmClient(use);
  node.routes[PUT] = (call) => call.refuse(403, "not_allowed", "no");
  const { signal } = new AbortController();
  const entries = range(5_000).map((key) => [key, ""]);
  await assert.rejects(values.putMany(entries, { signal }), { code: "not_allowed" });
  assert(namesOf(node.seen(PUT)).length <= 513);
  await assert.rejects(values.getMany("key"), { code: "bad_argument" });
});

await finish();
