// Every call that takes options refuses unknown ones. The declarations say which calls those are.
import assert from "node:assert/strict";

import { Retry, start } from "coterie";
import { LocalCluster } from "coterie/testing";

import { exportsOf } from "./declarations.js";
import { finish, test } from "./harness.js";
import { mockNode } from "./session-mock.js";

const code = "bad_argument";
const INDEX = { position: () => 0, add() {}, rebuild() {} };

/** A valid argument for each parameter that does not take a string. */
const ARGUMENTS = {
  all: ["m"], amount: 1, change: {}, controls: {}, filter: {}, folder: undefined, handler: String,
  index: INDEX, keys: ["k"], loader: String, order: { runner: "r" }, revision: 0,
  schedule: { everyMs: 1e6 }, settings: {}, token: { role: "read" }, transaction: {},
  values: { k: "" }, work: String, "{ name, fence }": { name: "l", fence: "1" },
};

async function objectsOf(cluster, local) {
  const journal = cluster.journal("j");
  return {
    Admin: cluster.admin,
    Cache: cluster.cache("c"),
    CachedReference: await cluster.cachedReference("r", String, { local: true }),
    Channel: cluster.channel("c"),
    Cluster: cluster,
    Config: cluster.config("c", 0),
    Election: cluster.election("e"),
    IndexFeed: journal.indexFeed(INDEX),
    Instance: cluster.instance,
    Jobs: cluster.jobs,
    Journal: journal,
    LoadingCache: await cluster.loadingCache("c", String, { local: true }),
    LocalCluster: local,
    Locks: cluster.locks,
    Queue: cluster.queue("q"),
    Values: cluster.values,
  };
}

await test("each method refuses an unknown option, and a number as its options", async (use) => {
  const node = await mockNode(use);
  const objects = await objectsOf(await node.connect(), use(await LocalCluster.start()));
  const methods = exportsOf("node_modules/coterie").flatMap(({ name: type, members }) =>
    members.filter(({ parameters }) => parameters.at(-1) === "options")
      .map((method) => ({ ...method, owner: type })));
  assert(methods.length > 100, `${methods.length} methods`);
  for (const { owner, name, parameters, type } of methods) {
    const given = parameters.slice(0, -1).map((one) => (one in ARGUMENTS ? ARGUMENTS[one] : "x"));
    for (const [options, message] of [[{ ttl: 1 }, /has no option 'ttl'/], [5, /are a number/]]) {
      const call = () => objects[owner][name](...given, options);
      // A method that returns a promise must not throw. An iterator may throw at its first step.
      const outcome = /=> Promise<(?!.*=>)/.test(type) ? call() : (async () => call().next())();
      await assert.rejects(outcome, { code, message }, `${owner}.${name}`);
    }
  }
  assert.deepEqual(node.seen("POST sessions"), []);
});

await test("the other calls refuse unknown options too", async (use) => {
  const node = await mockNode(use);
  const cluster = await node.connect();
  for (const call of [
    () => node.connect({ timeout: 1 }),
    () => start({ client: { timeout: 1 } }),
    () => LocalCluster.start({ node: 3 }),
    () => cluster.cache("c").invalidate({ mark: "m" }),
    () => cluster.queue("q").add("m", { key: "k" }),
    () => cluster.queue("q").addAll(["m"], { key: "k" }),
    () => cluster.queue("q").work(String, { atATime: 2 }),
    () => cluster.journal("j").append("m", { key: "k" }),
    () => cluster.values.compareAndSet("k", 0, "v", { ifRevision: 1 }),
    async () => new Retry("", { pauseMs: 1 }),
  ]) await assert.rejects(call, { code, message: /has no option '\w+': expected one of / });
  await assert.rejects(start("data"), { code, message: /as an object/ });
});

await test("a controller, a cause, a numeric key and a signal's name are accepted", async (use) => {
  const node = await mockNode(use, { "DELETE caches": (call) => call.reply({}) });
  const cluster = await node.connect();
  assert.equal((await cluster.status(new AbortController())).node, "n");
  assert.equal(new Retry("later", { cause: 7 }).cause, 7);
  await cluster.cache("c").invalidate(17);
  assert.equal(node.seen("DELETE caches")[0].query.key, "17");
  await cluster.close("SIGTERM", 15);
  await assert.rejects(cluster.status(), { code: "closed" });
});

await finish();
