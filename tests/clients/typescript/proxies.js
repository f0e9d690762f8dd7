// Responses that no node has sent, errors in the background, and a start without a cluster.
import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { performance } from "node:perf_hooks";

import { eventually, finish, gate, open, test } from "./harness.js";
import { mockNode, state, TTL_MS } from "./session-mock.js";

let skippedMs = 0;
const realNow = performance.now.bind(performance);
Object.defineProperty(performance, "now", { value: () => realNow() + skippedMs });

const PROBLEM = { "Content-Type": "application/problem+json" };
const FOREIGN = [
  [429, { "Retry-After": "3600" }, "Too Many Requests"],
  [404, {}, "<html>Not Found</html>\n"],
  [403, PROBLEM, '{"status":403,"title":"Forbidden"}'],
  [302, { Location: "/login" }, ""],
  [200, { ETag: '"5f-a3"' }, "<html>Maintenance</html>\n"],
  [200, {}, '{"message":"maintenance"}\n'],
  [204, {}, ""],
];
const commit = (value) => (call) => call.reply(value, 10);

/** Returns a route that first gives each foreign response once. */
function afterForeign(route) {
  const left = [...FOREIGN];
  return (call) => {
    if (left.length > 0) call.send(...left.shift());
    else route(call);
  };
}

await test("reads, writes, feeds and sessions outlast every foreign response", (use) =>
  Promise.all(FOREIGN.map(async (response) => {
    const routes = {
      "GET values": (call) => (call.query.watch ? call.line({ type: "reset" }) : call.value("v")),
      "PUT values": commit({ revision: 3 }),
    };
    const [proxy, node] = [await mockNode(use), await mockNode(use, routes)];
    for (const route of [...Object.keys(routes), "POST sessions"]) {
      proxy.routes[route] = (call) => call.send(...response);
    }
    const valuesOf = async () => use(await open([proxy.path, node.path])).values;
    assert.equal((await (await valuesOf()).get("k")).text, "v");
    assert.equal(await (await valuesOf()).put("k", ""), 3);
    assert.deepEqual((await (await valuesOf()).watch().next()).value, { type: "reset" });
  })));

await test("the final error names the foreign status", async (use) => {
  for (const response of FOREIGN) {
    const [status] = response;
    const refuse = (call) => call.send(...response);
    const node = await mockNode(use, { "PUT values": refuse });
    const { values } = await node.connect({ sessions: false });
    const expected = { status, message: new RegExp(`HTTP status ${status}`) };
    await assert.rejects(values.put("k", ""), { ...expected, code: "indeterminate" });
    node.routes["GET values"] = (call) => ((skippedMs += TTL_MS), refuse(call));
    await assert.rejects(values.get("k"), { ...expected, code: "unavailable", repeat: "safe" });
  }
});

await test("a proxy's refusals end neither a worker nor its session", async (use) => {
  const node = await mockNode(use, {
    "PUT session/queues": commit({}),
    "POST session/entries": (call, count) =>
      (count <= 2 ? call.send(...FOREIGN[count - 1]) : call.reply({}, 10)),
  });
  const errors = [];
  const cluster = await node.connect();
  await cluster.queue("q").work(() => {}, { onError: (error) => errors.push(error) });
  await node.publish(10, { work: [{ ticket: "t", entry: { id: 1, queue: "q" } }] });
  await eventually(() => node.seen("POST session/entries").length === 3);
  await node.publish(11);
  assert.deepEqual([errors, node.seen("POST session/close")], [[], []]);
});

await test("errors that keep recurring in the background reach onError", async (use) => {
  const RENEW = "POST session/renew";
  const renew = (call) => call.reply({ ...state(9), valid_ms: TTL_MS });
  const node = await mockNode(use, { [RENEW]: afterForeign(renew) }, { ttl_ms: 30 });
  const errors = [];
  const cluster = await node.connect({ onError: (error) => errors.push(error.status) });
  await cluster.instance.register();
  await eventually(() => node.seen(RENEW).length > FOREIGN.length + 1);
  node.routes[RENEW] = (call) => ((skippedMs += 1_000), call.send(...FOREIGN[0]));
  await eventually(() => errors.includes(429));
  const reported = node.seen(RENEW).length;
  await eventually(() => node.seen(RENEW).length > reported + 3);
  assert.deepEqual(errors.filter((status) => status === 429), [429]);
});

await test("with lazyConnect, a worker and a feed start before the cluster", async (use) => {
  const node = await mockNode(use, {
    "PUT session/queues": commit({}),
    "POST session/entries": commit({}),
    "GET values": (call) => call.line({ type: "reset" }),
  });
  const address = `${node.path}.later`;
  const cluster = use(await open(address, { lazyConnect: true, timeoutMs: 10_000 }));
  const worked = gate();
  await cluster.queue("q").work(worked.open);
  const feed = cluster.values.watch();
  await assert.rejects(cluster.values.get("k", { timeoutMs: 20 }), { code: "unavailable" });
  skippedMs += 20_000;
  symlinkSync(node.path, address);
  await node.publish(10, { work: [{ ticket: "t", entry: { id: 1, queue: "q" } }] });
  await Promise.all([worked, feed.ready]);
  await node.publish(11);
});

await finish();
