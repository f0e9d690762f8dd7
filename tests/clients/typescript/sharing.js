// What the callers of one client share, at a real node: connections, the poll of their caches, and
// the session. They do not share their asynchronous contexts.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";

import { eventually, finish, open, test, world } from "./harness.js";
import { mockNode, TTL_MS } from "./session-mock.js";

const { data, url } = world.one.s;
const range = (length) => Array.from({ length }, (_, i) => i);
const fill = (cache) => eventually(async () => (await cache.get(1)) === cache.peek(1));

/** Returns a client, and a function that returns how many connections it has opened. */
async function counted(use, options) {
  let connections = 0;
  const server = createServer((client) => {
    ++connections;
    pipeline(client, connect(new URL(url).port, "127.0.0.1"), client, () => {});
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  use({ [Symbol.asyncDispose]: () => server.close() });
  const address = `https://127.0.0.1:${server.address().port}`;
  return [use(await open(address, options)), () => connections];
}

await test("a burst of calls shares a few connections", async (use) => {
  const [{ values }, connections] = await counted(use);
  const keys = range(2_000).map((i) => `burst/größe ${i}`);
  const revisions = await values.putMany(keys.map((key) => [key, `${key}\n`]));
  const found = await Promise.all(keys.map((key) => values.get(key)));
  assert.deepEqual(found.map(({ text, revision }) => [text, revision]),
    keys.map((key) => [`${key}\n`, revisions.get(key)]));
  const mixed = await Promise.allSettled([keys[0], "k".repeat(20_000)].map((k) => values.get(k)));
  assert.deepEqual(mixed.map(({ reason }) => reason?.code), [undefined, "limit"]);
  // Under load, attempts time out and take their connections with them.
  assert(connections() < 100, `${connections()} connections`);
});

await test("getMany and putMany", async (use) => {
  const { values } = use(await open(data));
  const binary = Buffer.from([0, 255, 10]);
  const revisions = await values.putMany({ "many/b": binary, "many/a": "" }, { ttlMs: 3_600_000 });
  const found = await values.getMany(["many/a", "many/none", "many/b", "many/a"]);
  assert.deepEqual([...found].map(([key, { bytes, revision }]) => [key, bytes, revision]), [
    ["many/a", Buffer.alloc(0), revisions.get("many/a")],
    ["many/b", binary, revisions.get("many/b")],
  ]);
  assert.deepEqual([await values.getMany([]), await values.putMany([])], [new Map(), new Map()]);
  await assert.rejects(values.getMany(["many/a", ""]), { code: "bad_name" });
});

await test("many caches share a poll, and each gets its own invalidations", async (use) => {
  const [cluster, connections] = await counted(use);
  const caches = [];
  for (const i of range(200)) caches.push(await cluster.loadingCache(`shared.${i}`, String));
  const twin = await cluster.loadingCache("shared.7", String);
  await assert.rejects(cluster.loadingCache("\ud800", String), { code: "bad_name" });
  await Promise.all([caches[7], twin].map(fill));
  await cluster.cache("shared.7").invalidate({ wait: true });
  assert.deepEqual([caches[7].peek(1), twin.peek(1)], [undefined, undefined]);
  await caches[7].close();
  await fill(twin);
  for (const cache of caches) await cache.close();
  assert(connections() < 50, `${connections()} connections`);
});

await test("a new cache does not wait for the open poll, and is refused alone", async (use) => {
  const POLL = "POST leases/caches";
  const itemOf = ({ name }) => (name === "forbidden"
    ? { error: { status: 403, code: "not_allowed", repeat: "no", title: "no" } }
    : { lease: name, position: 0, valid_ms: TTL_MS, invalidated: [] });
  const isLong = ({ body }) => body.caches.every(({ leases, release }) => leases[0] && !release);
  const node = await mockNode(use, {
    [POLL]: (call) => isLong(call) || call.reply({ items: call.body.caches.map(itemOf) }),
  });
  const cluster = await node.connect();
  const first = await cluster.loadingCache("first", String);
  await node.pending(POLL);
  const [second, forbidden] = await Promise.allSettled(
    ["second", "forbidden"].map((name) => cluster.loadingCache(name, String)));
  assert.equal(forbidden.reason.code, "not_allowed");
  await Promise.all([first, second.value].map(fill));
  const poll = await eventually(() =>
    node.seen(POLL).find((call) => isLong(call) && call.isOpen() && call.body.caches.length === 2));

  // The node grants the closed cache another lease, for which invalidations would have to wait.
  await first.close();
  poll.reply({ items: [{ name: "late" }, { name: "second" }].map(itemOf) });
  const released = () => node.seen(POLL).flatMap(({ body }) => body.caches)
    .filter(({ release }) => release).map(({ leases }) => leases[0].lease);
  await eventually(() => released().length === 2);
  assert.deepEqual(released(), ["first", "late"]);

  await Promise.all(range(1_100).map((i) => cluster.loadingCache(`${i}`, String)));
  assert(node.seen(POLL).every(({ body }) => body.caches.length <= 1_024));
});

await test("each callback runs in the context of its own registration", async (use) => {
  const context = new AsyncLocalStorage();
  const cluster = use(await open(data));
  const seen = [];
  const register = (name, start) => context.run(name, () => start(() => {
    seen.push(`${name} in ${context.getStore()}`);
    context.enterWith("an earlier call");
    return "";
  }));
  await context.run("a request", async () => use(await cluster.lock("context")));
  const [queue, journal] = [cluster.queue("context"), cluster.journal("context")];
  await register("worker", (note) => queue.work(note));
  await register("onError", (onError) =>
    cluster.queue("context.failing").work(() => assert.fail("failed"), { onError }));
  await register("runner", (note) => cluster.jobs.runner("context", note));
  await register("local", (note) => cluster.jobs.scheduleLocal("j", { at: new Date() }, note));
  await register("consumer", (note) => journal.process("c", note));
  await register("responder", (note) => cluster.channel("context").answer(note));
  await cluster.jobs.put("context", { runner: "context", at: new Date() });
  await Promise.all([queue.addAll(["1", "2"]), cluster.queue("context.failing").add("1")]);
  await Promise.all([journal.append("1"), cluster.channel("context").ask()]);
  await eventually(() => seen.length >= 7);

  const standby = use(await open(data));
  register("listener", (note) => standby.instance.onState(note));
  await standby.instance.passivate();
  const names = ["consumer", "listener", "local", "onError", "responder", "runner", "worker"];
  assert.deepEqual([...new Set(seen)].sort(), names.map((name) => `${name} in ${name}`));
});

await finish();
