// Clients that start before an upgrade has finished, and must switch once it has.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";

import {
  aborted, checkFallbacks, eventually, fallbackWarnings, finish, gate, open, test, world,
} from "./harness.js";
import { mockNode } from "./session-mock.js";

const { data } = world.one.s;
const direct = await open(data);
const PROBLEM = JSON.stringify({ status: 404, code: "not_found", repeat: "no", title: "too old" });
const REFUSAL = "HTTP/1.1 404 Not Found\r\nContent-Type: application/problem+json\r\n" +
  `Content-Length: ${PROBLEM.length}\r\n\r\n${PROBLEM}`;

/** Returns a client whose real node seems to lack sessions and leases until `upgrade` is called. */
async function beforeUpgrade(use, options) {
  let isUpgraded = false;
  const server = createServer((client) => {
    const node = connect(join(data, "api.sock"));
    node.pipe(client);
    client.on("data", (bytes) => {
      if (isUpgraded || !/^POST \/v1\/(sessions|leases)/.test(bytes)) node.write(bytes);
      else client.write(REFUSAL);
    });
    for (const socket of [client, node]) socket.on("error", () => {});
    client.on("close", () => node.destroy());
  });
  const path = join(mkdtempSync(join(tmpdir(), "relay-")), "api.sock");
  await once(server.listen(path), "listening");
  use({ [Symbol.asyncDispose]: () => server.close() });
  const upgrade = () => {
    isUpgraded = true;
    return eventually(() => checkFallbacks() === 0);
  };
  return [use(await open(path, options)), upgrade];
}

const sessionOf = async (application) => (await direct.instances(application))[0];

await test("a worker and a runner move to a session while their handlers go on", async (use) => {
  const [cluster, upgrade] = await beforeUpgrade(use, { application: "moving" });
  const [queue, started, errors, mayEnd] = [cluster.queue("moving"), [], [], gate()];
  use({ [Symbol.asyncDispose]: mayEnd.open });
  const handle = async (name, signal) => {
    started.push(name);
    if (name.startsWith("long")) await mayEnd;
    signal.throwIfAborted();
  };
  const onError = (error) => errors.push(error);
  await queue.work(({ message }, { signal }) => handle(message, signal),
    { concurrency: 2, onError });
  await cluster.jobs.runner("moving", ({ job }, { signal }) => handle(job, signal), { onError });
  const run = async (job) => {
    await direct.jobs.put(job, { runner: "moving", cron: "0 3 1 1 *" });
    await direct.jobs.run(job);
  };
  await Promise.all([queue.add("long entry"), run("long-run")]);
  await eventually(() => started.length === 2);
  assert.equal(checkFallbacks(), 1, "one timer checks all fallbacks of a client");
  assert.match(fallbackWarnings.join("\n"), /^.* does not support sessions .*$/);

  await upgrade();
  const slots = async () => (await queue.info()).workers
    .find(({ name }) => name.includes(cluster.instance.name))?.concurrency;
  await eventually(async () => await slots() && (await sessionOf("moving")).runners.length);
  assert.equal(await slots(), 1, "the running handler keeps its slot");
  await Promise.all([queue.add("short entry"), run("short-run")]);
  await eventually(() => started.length === 4);
  mayEnd.open();
  await eventually(async () => await slots() === 2 && (await queue.info()).totals.done === 2);
  const outcome = await eventually(async () => (await direct.jobs.history("long-run"))[0].outcome);
  assert.deepEqual([outcome, errors, started.sort()],
    ["success", [], ["long entry", "long-run", "short entry", "short-run"]]);
});

await test("a named consumer moves to its own cursor, and misses no entry", async (use) => {
  const seen = { a: [], b: [] };
  const start = async (instance) => {
    const [cluster, upgrade] = await beforeUpgrade(use, { application: "consumers", instance });
    const consume = (name) => cluster.journal(name).process("index",
      (batch) => seen[instance].push(...batch.map(({ message }) => `${name} ${message}`)));
    return { cluster, consume, upgrade };
  };
  const append = async (name, message, instance) => {
    await direct.journal(name).append(message);
    await eventually(() => seen[instance].includes(`${name} ${message}`));
  };
  const [a, b] = [await start("a"), await start("b")];
  const other = await b.consume("split");
  await append("split", "1", "b");
  await other.close();
  await Promise.all(["split", "sole"].map(a.consume));
  await append("split", "2", "a");
  for (const message of "12") await append("sole", message, "a");
  await Promise.all([a.upgrade(), b.upgrade()]);
  await eventually(() => seen.a.includes("split 1"));
  for (const name of ["split", "sole"]) await append(name, "3", "a");
  await eventually(async () => await a.cluster.journal("sole").count("index") === 0);
  const of = (name) => seen.a.filter((one) => one.startsWith(name)).map((one) => one.at(-1));
  assert.deepEqual([of("sole"), of("split")], [[..."123"], [..."2123"]]);
});

await test("a wait for a lock moves to the session, and an older hold drains", async (use) => {
  const [cluster, upgrade] = await beforeUpgrade(use, { application: "waiting" });
  const [other, older] = [await direct.lock("moving"), await cluster.lock("moving-older")];
  const waiting = cluster.lock("moving");
  await eventually(async () => (await direct.locks.info("moving")).waiters);
  await upgrade();
  await other.release();
  const held = await waiting;
  assert.deepEqual((await sessionOf("waiting")).locks, ["moving"]);
  await held.release();
  const passivated = cluster.instance.passivate();
  assert.equal((await aborted(older.ending)).code, "passive");
  await older.release();
  await passivated;
});

await test("a cache moves from the stream to its own poll, and to the shared one", async (use) => {
  const grant = { lease: "1", position: 1, valid_ms: 1e6, reset: false, invalidated: [] };
  const node = await mockNode(use, {
    "POST leases/caches": (call) => call.refuse(404, "not_found", "no"),
    "GET caches": (call) => call.line({ type: "reset" }),
  });
  const cache = await (await node.connect()).loadingCache("c", String);
  const stream = await node.pending("GET caches");
  node.routes["POST leases/caches"] = (call) => call.body.caches
    ? call.refuse(404, "not_found", "no")
    : call.body.leases.length || call.reply(grant);
  await eventually(() => checkFallbacks() === 0 && !stream.isOpen());
  assert.equal((await node.pending("POST leases/caches")).body.leases[0].lease, "1");
  assert.equal(await cache.get(1), cache.peek(1));

  node.routes["POST leases/caches"] = (call) => call.body.caches || call.reply(grant);
  (await node.pending("POST leases/caches")).reply(grant);
  await eventually(() => (checkFallbacks(), node.seen("POST leases/caches").at(-1).body.caches));
  assert.equal(cache.peek(1), "1");
});

await test("a stream that reconnects to an upgraded node uses its new parameters", async (use) => {
  const LISTEN = "GET messages";
  const accept = (call) => call.line({ type: "beat" });
  const node = await mockNode(use, {
    [LISTEN]: (call) => (call.query.client ? call.refuse(400, "bad_argument", "no") : accept(call)),
  });
  const feed = (await node.connect()).channel("c").listen({ remote: true });
  await feed.ready;
  node.routes[LISTEN] = accept;
  (await node.pending(LISTEN)).cut();
  await feed.next();
  void feed.next();
  assert((await node.pending(LISTEN)).query.client);
});

await test("an absolute time becomes a delay until the cluster supports it", async (use) => {
  for (const refusal of [[400, "bad_argument", "no"], [404, "not_found", "no"]]) {
    let isUpgraded = false;
    const added = [];
    const add = (call) => {
      const entries = call.body.entries ?? call.body.enqueue;
      if (!isUpgraded && entries.some((entry) => entry.not_before)) return call.refuse(...refusal);
      added.push(...entries);
      call.reply({ ids: entries.map(() => 1), revision: 1 }, 10);
    };
    const node = await mockNode(use, { "POST queues": add, "POST transactions": add });
    const cluster = await node.connect();
    const entry = { message: "m", notBefore: new Date(Date.now() + 3_600_000) };
    const queue = cluster.queue("q");
    for (const send of [
      () => queue.add(entry),
      () => Promise.all([queue.add(entry), queue.add(entry)]),
      () => queue.addAll([entry]),
      () => cluster.values.transact({ enqueue: [{ queue: "q", ...entry }] }),
    ]) {
      await send();
      await eventually(() => checkFallbacks() === 0);
    }
    assert(added.every((one) => one.delay_ms > 3_000_000 && one.delay_ms <= 3_600_000));
    isUpgraded = true;
    await queue.add(entry);
    assert.deepEqual(added.at(-1), { message: "m", not_before: entry.notBefore.toISOString() });
  }
});

await test("an older node is told to raise the maximum for a long backoff", async (use) => {
  const node = await mockNode(use, {
    "PUT queues": (call) => call.reply({ ...call.body, attempts: 1 }, 10),
  });
  const queue = (await node.connect()).queue("q");
  const maximumOf = async (settings) => (await queue.configure(settings)).longestPauseMs;
  assert.equal(await maximumOf({ pauseMs: 86_400_000 }), 86_400_000);
  assert.equal(await maximumOf({ pauseMs: 86_400_000, longestPauseMs: 1e9 }), 1e9);
  assert.equal(await maximumOf({ pauseMs: 1_000 }), undefined);
});

await direct.close();
await finish();
