// The callers of one client share the poll of their caches, but not their asynchronous contexts.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";

import { eventually, finish, open, range, test, timingTest, world } from "./harness.js";
import { mockNode, TTL_MS } from "./session-mock.js";

const { data } = world.one.s;
const fill = (cache) => eventually(async () => (await cache.get(1)) === cache.peek(1));

await test("two caches with one name are both invalidated, and close separately", async (use) => {
  const cluster = use(await open(data));
  const twins = await Promise.all(range(2).map(() => cluster.loadingCache("twins", String)));
  await assert.rejects(cluster.loadingCache("\ud800", String), { code: "bad_name" });
  await Promise.all(twins.map(fill));
  await cluster.cache("twins").invalidate({ wait: true });
  assert.deepEqual(twins.map((cache) => cache.peek(1)), [undefined, undefined]);
  await twins[0].close();
  await fill(twins[1]);
});

await timingTest("a new cache does not wait for the poll, and is refused alone", async (use) => {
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
  await journal.append("1");
  await cluster.channel("context").ask("", { patienceMs: 50_000 });
  await eventually(() => seen.length >= 7);

  const standby = use(await open(data));
  register("listener", (note) => standby.instance.onState(note));
  await standby.instance.passivate();
  const names = ["consumer", "listener", "local", "onError", "responder", "runner", "worker"];
  assert.deepEqual([...new Set(seen)].sort(), names.map((name) => `${name} in ${name}`));
});

await finish();
