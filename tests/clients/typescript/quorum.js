// Streams, long polls and waiting invalidations at scripted nodes that lose their quorum.
import assert from "node:assert/strict";

import { checkFallbacks, collect, eventually, finish, open, test } from "./harness.js";
import { mockNode, TTL_MS } from "./session-mock.js";

const NO_QUORUM = { status: 503, code: "no_quorum", repeat: "safe", title: "no quorum" };

/** Returns a client and its two nodes, which refuse to confirm a quorum while `isIsolated`. */
async function twoNodes(use, routes, options) {
  const all = Object.entries({ "GET status": (call) => call.reply({ node: "n" }), ...routes });
  const nodes = [await mockNode(use), await mockNode(use)];
  for (const node of nodes) {
    for (const [route, respond] of all) {
      node.routes[route] = (call) => node.isIsolated && call.needsQuorum
        ? call.refuse(503, "no_quorum", "safe")
        : respond(call, node);
    }
  }
  const addresses = nodes.map((node) => node.path);
  return [use(await open(addresses, { sessionTtlMs: TTL_MS, ...options })), ...nodes];
}

/** Isolates a node, and ends its stream as a real node does. */
async function isolate(node, route) {
  const stream = await node.pending(route);
  node.isIsolated = true;
  if (stream.needsQuorum) stream.end(NO_QUORUM);
}

await test("each feed of replicated state moves silently, from its position", async (use) => {
  const put = (after) => ({ type: "put", key: "k", revision: after, value: "", after });
  const feeds = {
    "GET values": [(cluster) => cluster.values.watch(), put, "1"],
    "GET journals": [(cluster) => cluster.journal("j").follow(),
      (after) => ({ type: "entry", after, entry: {} }), "1"],
    "GET elections": [(cluster) => cluster.election("e").watch(),
      (fence) => ({ type: "leader", leader: { fence } })],
    "GET instances": [(cluster) => cluster.watchInstances(),
      (session) => ({ type: "instances", items: [{ session }] })],
  };
  for (const [route, [follow, lineOf, position]] of Object.entries(feeds)) {
    const [cluster, a, b] = await twoNodes(use, {
      [route]: (call) => call.line(call.query.after ? { type: "beat" } : lineOf(1)),
    });
    const feed = follow(cluster);
    await feed.next();
    await isolate(a, route);
    const next = feed.next();
    const moved = await b.pending(route);
    assert.deepEqual([moved.needsQuorum, moved.query.after], [true, position]);
    moved.line(lineOf(2));
    const events = [await next];
    moved.line(lineOf(3));
    events.push(await feed.next());
    if (!position) assert.match(JSON.stringify(events), /2.*3/, "the first state was repeated");
  }
});

await test("a feed goes on locally, until an address has a quorum again", async (use) => {
  const WATCH = "GET journals";
  const [cluster, a, b] = await twoNodes(use, { [WATCH]: (call) => call.line({ type: "beat" }) });
  const events = collect(cluster.journal("j").follow());
  b.isIsolated = true;
  await isolate(a, WATCH);
  const local = await eventually(() => a.seen(WATCH).find((call) => !call.needsQuorum));
  local.line({ type: "entry", after: 7, entry: { id: 7 } });
  await eventually(() => events.length);
  checkFallbacks();
  await eventually(() => b.seen("GET status").length);
  assert(local.isOpen());

  b.isIsolated = false;
  await eventually(() => checkFallbacks() === 0);
  const moved = await b.pending(WATCH);
  assert.deepEqual([moved.needsQuorum, moved.query.after], [true, "7"]);
  await eventually(() => !local.isOpen());
  assert.deepEqual(events, [{ type: "entry", entry: { id: 7 } }]);
});

await test("a wait for an entry prefers a node that has a quorum", async (use) => {
  const [cluster, a, b] = await twoNodes(use, {
    "GET entry": (call, node) => call.reply({ state: "dead", worker: node.path }),
  });
  a.isIsolated = true;
  assert.equal((await cluster.queue("q").wait(1)).worker, b.path);
  b.isIsolated = true;
  assert.equal((await cluster.queue("q").wait(1)).state, "dead");
});

await test("a queue worker without a session leaves an isolated node silently", async (use) => {
  const WORK = "POST work/queues";
  const [cluster, a, b] = await twoNodes(use, {
    [WORK]: (call) => call.line({ type: "ready", ticket: "w.0" }),
    "POST results": (call, node) => (call.reply({}), node.seen(WORK).at(-1).end(null)),
  }, { sessions: false });
  const errors = [];
  await cluster.queue("q").work(assert.fail, { onError: (error) => errors.push(error) });
  await isolate(a, WORK);
  assert.deepEqual([(await b.pending(WORK)).needsQuorum, errors], [true, []]);
});

await test("a session's poll leaves an isolated node", async (use) => {
  const [cluster, a, b] = await twoNodes(use, { "POST session/poll": () => {} });
  a.isIsolated = true;
  await cluster.instance.register();
  assert((await b.pending("POST session/poll")).needsQuorum);
});

await test("only a node that has a quorum confirms a waiting invalidation", async (use) => {
  const INVALIDATE = "DELETE caches";
  const [cluster, a, b] = await twoNodes(use, { [INVALIDATE]: (call) => call.reply({}) });
  const cache = cluster.cache("c");
  a.isIsolated = true;
  await cache.invalidate();
  assert.deepEqual(b.seen(INVALIDATE), []);
  await cache.invalidate({ wait: true });
  assert(b.seen(INVALIDATE)[0].needsQuorum);

  // The second node's failure is the last one before the deadline.
  const { performance } = globalThis;
  const now = performance.now.bind(performance);
  use({ [Symbol.asyncDispose]: () => delete performance.now });
  const refused = a.seen(INVALIDATE).length;
  b.routes[INVALIDATE] = (call) => {
    if (a.seen(INVALIDATE).length > refused) {
      const value = () => now() + TTL_MS;
      Object.defineProperty(performance, "now", { value, configurable: true });
    }
    call.cut();
  };
  await assert.rejects(cache.invalidate({ wait: true }), { code: "no_quorum" });
});

await finish();
