// Clients without a session while a node is frozen or killed. Load may end any lease at any time.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, symlinkSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";

import { aborted, eventually, finish, gate, open, order, test, world } from "./harness.js";

const { a, b, c } = world.three;
const quiet = { onError() {} };

/** Returns an array that fills as the feed continues. */
function collect(feed) {
  const items = [];
  (async () => {
    for await (const item of feed) items.push(item);
  })();
  return items;
}

/** A client that is at `first` for sure, for it can't reach the other node before `widen()`. */
async function openAt(first, other) {
  const link = join(mkdtempSync(join(tmpdir(), "link-")), "node");
  return [await open([first, link]), () => symlinkSync(other.data, link)];
}

/** Resolves to what `held` knew of itself when another got its lock. */
async function succeed(cluster, held) {
  const next = await cluster.lock(held.name);
  const knew = { valid: held.valid, lost: held.lost.aborted };
  await next.release().catch(() => {});
  return { ...knew, later: BigInt(next.fence) > BigInt(held.fence) };
}
const TOLD = { valid: false, lost: true, later: true };

await test("a responder works behind a load balancer", async (use) => {
  let connections = 0;
  const balancer = createServer((client) => {
    const { port, hostname } = new URL([a, b, c][connections++ % 3].url);
    pipeline(client, connect(port, hostname), client, () => {});
  });
  await once(balancer.listen(0, "127.0.0.1"), "listening");
  use({ [Symbol.asyncDispose]: () => balancer.close() });
  const address = `https://127.0.0.1:${balancer.address().port}`;
  const channel = use(await open(address, { sessions: true })).channel("balanced");
  await channel.answer(() => "here", quiet);
  await eventually(async () => (await channel.ask()).some((one) => one.text === "here"));
});

await test("a frozen node: its holder and its worker are told first", async (use) => {
  const [cluster, widen] = await openAt(a.data, c);
  const other = use(await open(b.url));
  use(cluster);
  const held = await cluster.lock("frozen");
  const signals = [];
  const worker = await cluster.queue("frozen").work(async (_, { signal }) => {
    signals.push(signal);
    throw await aborted(signal);
  }, { ...quiet, graceMs: 0 });
  await other.queue("frozen").add("long");
  await eventually(() => signals.length);

  await order("SIGSTOP", "a");
  try {
    widen();
    const [first] = signals;
    const taken = gate();
    await other.queue("frozen").work(() => taken.open(), quiet);
    assert.deepEqual(await succeed(other, held), TOLD);
    await Promise.all([aborted(first), taken]);
    assert.equal((await cluster.status()).node, "c");
    await assert.rejects(held.release(), { code: "lock_lost" });
  } finally {
    await order("SIGCONT", "a");
  }
  await worker.close();
  assert(!held.valid);
});

await test("a killed node: holds, feeds and workers", async (use) => {
  const [cluster, widen] = await openAt(b.url, c);
  const other = use(await open(a.data));
  use(cluster);
  const feeds = [
    cluster.values.watch("n/"),
    cluster.journal("killed").follow(),
    cluster.channel("killed").listen(),
    cluster.cache("killed").follow(),
  ];
  await Promise.all(feeds.map((feed) => feed.ready));
  const [changes, entries, messages, invalidations] = feeds.map(collect);
  const processed = new Set();
  await cluster.journal("killed").process("reader", (batch) => {
    for (const entry of batch) processed.add(entry.id);
  }, quiet);

  let isKilled = false;
  const [stopped, done] = [[], new Set()];
  await cluster.queue("killed").work(async ({ id }, { signal }) => {
    if (isKilled) return done.add(id);
    stopped.push(aborted(signal));
    throw await stopped.at(-1);
  }, { ...quiet, concurrency: 2 });
  await other.queue("killed").addAll(["1", "2", "3", "4", "5"]);

  const ids = [];
  const write = async (at) => {
    const then = ["n/x", "n/y"].map((key) => ({ op: "add", key }));
    await at.values.transact({ then }).catch((error) => assert.equal(error.code, "indeterminate"));
    ids.push(await at.journal("killed").append("entry"));
  };
  const writing = (async () => {
    while (!isKilled) await write(cluster);
  })();
  await eventually(() => stopped.length && changes.length > 8 && processed.size);
  const held = await cluster.lock("killed");
  const [own, others] = [succeed(cluster, held), succeed(other, held)];

  await order("SIGKILL", "b");
  isKilled = true;
  widen();
  await writing;
  await write(other);
  assert.deepEqual([await own, await others], [TOLD, TOLD]);
  await assert.rejects(held[Symbol.asyncDispose](), { code: "lock_lost" });
  await Promise.all(stopped);
  await eventually(() => done.size === 5);

  const last = await other.values.get("n/y");
  await eventually(() => changes.some((one) => one.key === "n/y" && one.revision >= last.revision));
  const counts = new Map();
  for (const { type, key, text } of changes) {
    if (type === "reset") counts.clear();
    if (type === "put") assert.equal(Number(text), (counts.get(key) ?? 0) + 1);
    if (key) counts.set(key, Number(text));
  }
  await eventually(() => entries.length >= ids.length);
  assert.deepEqual(entries.map((one) => one.entry.id), ids);
  await eventually(() => messages.some((one) => one.type === "gap"));
  await eventually(() => invalidations.filter((one) => one.type === "reset").length > 1);
  assert(invalidations.some((one) => one.is === false));

  assert(!processed.has(ids.at(-1)), "the consumer went to a node with another position");
  await order("start", "b");
  await eventually(() => ids.every((id) => processed.has(id)));
});

await test("answerers spread over the nodes", async (use) => {
  const channel = use(await open([a.data, b.data, c.data])).channel("who");
  for (const text of "123") await channel.answer(() => text, quiet);
  await assert.rejects(channel.answer(() => "4"), { code: "exists" });
  const said = async () => (await channel.ask()).map((one) => one.text).sort().join("");
  await eventually(async () => (await said()) === "123");
});

await finish();
