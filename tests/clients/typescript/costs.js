// The work per operation must not grow with sizes. The cases count operations instead of time.
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { mock } from "node:test";

import { Condition } from "../node_modules/coterie/dist/common/waiting.js";
import { CacheStore } from "../node_modules/coterie/dist/services/cache-store.js";
import { Stream } from "../node_modules/coterie/dist/transport/stream.js";
import { all, eventually, finish, range, take, test } from "./harness.js";
import { committed, mockNode } from "./session-mock.js";

const storeOf = (limits) => new CacheStore(
  { maxEntries: Infinity, expireAfterWriteMs: Infinity, expireAfterAccessMs: Infinity, ...limits });

/** Returns the calls of some methods during `action`. */
async function callsDuring(object, methods, action) {
  const spies = methods.map((method) => mock.method(object, method));
  try {
    await action();
  } finally {
    for (const spy of spies) spy.mock.restore();
  }
  return spies.flatMap((spy) => spy.mock.calls);
}

await test("a cache neither scans its entries, nor reinserts them for a hit", async () => {
  const store = storeOf({ maxEntries: 100, expireAfterWriteMs: 1e6 });
  for (const i of range(100)) store.set(`k${i}`, i, [`t${i % 50}`]);
  const countOf = async (methods, action) => (await callsDuring(Map.prototype, methods, action))
    .filter((call) => call.this.has("k99")).length;
  assert.equal(await countOf(["delete"], () => store.get("k0")), 0);
  assert.equal(await countOf(["keys", "values", "entries", Symbol.iterator], () => {
    store.set("new", 0, []);
    store.deleteTagged("t7");
  }), 0);
  assert.equal(store.size, 98);
  store.clear();
});

await test("a cache evicts the same entries as a plain list", () => {
  const store = storeOf({ maxEntries: 8 });
  let [list, seed] = [[], 1];
  const random = (bound) => (seed = seed * 48_271 % 0x7fff_ffff) % bound;
  for (const value of range(5_000)) {
    const [key, tag, choice] = [`k${random(16)}`, `t${random(8)}`, random(100)];
    const [found, others] = [list.find((e) => e.key === key), list.filter((e) => e.key !== key)];
    if (choice < 45) {
      const tags = range(random(3)).map(() => `t${random(8)}`);
      store.set(key, value, tags);
      // The store must not depend on the caller's array.
      list = [...others, { key, value, tags: tags.splice(0) }].slice(-8);
    } else if (choice < 85) {
      assert.equal(store.get(key)?.value, found?.value);
      if (found) list = [...others, found];
    } else if (choice < 92) {
      store.delete(key);
      list = others;
    } else if (choice < 99) {
      store.deleteTagged(tag);
      list = list.filter((e) => !e.tags.includes(tag));
    } else {
      store.clear();
      list = [];
    }
    assert.equal(store.size, list.length);
  }
});

await test("a tag finds its keys however their number grows and shrinks", () => {
  const store = storeOf();
  for (const count of range(40)) {
    for (const kept of range(count + 1)) {
      // JavaScript callers may return tags that are not strings.
      for (const i of range(count)) store.set(`k${i}`, i, ["t", null, "t"]);
      for (const i of range(count - kept)) store.set(`k${i}`, i, range(i).map(String));
      store.set("last", 0, ["t"]);
      store.deleteTagged("t");
      assert.equal(store.size, count - kept);
      store.clear();
    }
  }
});

await test("tags with few keys need no Set, which would enlarge each entry by a third", () => {
  const store = storeOf();
  const { mock: adds } = mock.method(Set.prototype, "add");
  for (const i of range(100)) store.set(`k${i}`, i, [`pair${i % 50}`, `ten${i % 10}`]);
  adds.restore();
  assert.equal(adds.callCount(), 0);
});

await test("an unused cache frees its expired entries, also after it was empty", async () => {
  for (const limit of ["expireAfterWriteMs", "expireAfterAccessMs"]) {
    const store = storeOf({ [limit]: 1 });
    store.set("cleared", 0, []);
    store.clear();
    for (const round of range(2)) {
      for (const key of "abc") store.set(key, round, []);
      await eventually(() => store.size === 0);
    }
  }
});

await test("a write frees expired entries before it evicts another", () => {
  const store = storeOf({ maxEntries: 2, expireAfterWriteMs: 1e6 });
  store.set("expiring", 0, []);
  store.set("live", 1, []);
  store.get("expiring").writtenAt = -Infinity;
  store.set("new", 2, []);
  assert.deepEqual([store.size, store.get("live")?.value], [2, 1]);
  store.clear();
});

await test("large binary content is decoded only if its text is read", async (use) => {
  const bytes = Buffer.alloc(1_000, 0xff);
  const item = { key: "k", revision: 1, value_hex: bytes.toString("hex") };
  const node = await mockNode(use, {
    "GET values"(call) {
      if (call.query.watch) {
        for (const type of ["value", "put"]) call.line({ type, ...item, after: 1 });
      } else if (call.query.name) call.value(bytes);
      else call.reply({ items: [item], next: null });
    },
  });
  const { values } = await node.connect({ sessions: false });
  const received = [];
  const calls = await callsDuring(Buffer.prototype, ["toString"], async () => received.push(
    await values.get("k"), ...await all(values.list()), ...await take(use(values.watch()), 2)));
  assert.equal(calls.filter((call) => bytes.equals(call.this)).length, 0);
  assert.deepEqual(received.map((value) => ({ ...value }).text),
    Array(4).fill("\ufffd".repeat(1_000)));
});

await test("a stream sets no timer for lines that have arrived", async () => {
  const body = new Readable({ read() {} });
  for (const id of range(100)) body.push(`{"type":"entry","id":${id}}\n`);
  const stream = new Stream(body, 0, "node", {});
  const timers = await callsDuring(globalThis, ["setTimeout"], async () => {
    for (const id of range(100)) assert.equal((await stream.next()).id, id);
  });
  assert.equal(timers.length, 0);
});

await test("a write does not wake those who wait for the session's state", async (use) => {
  const node = await mockNode(use,
    { "POST session/locks": committed({ fence: null }), "PUT values": committed({ revision: 1 }) });
  const cluster = await node.connect();
  const stop = new AbortController();
  const { subscribe } = Condition.prototype;
  let wakeUps = 0;
  const spy = mock.method(Condition.prototype, "subscribe", function (listener) {
    return subscribe.call(this, () => (++wakeUps, listener()));
  });
  const waiting = assert.rejects(cluster.lock("l", { signal: stop.signal }), /enough/);
  await node.pending("POST session/poll");
  spy.mock.restore();
  wakeUps = 0;
  await cluster.values.put("k", "");
  const seen = wakeUps;
  node.routes["DELETE session/locks"] = committed({ released: false });
  stop.abort(new Error("enough"));
  await waiting;
  assert.equal(seen, 0);
});

await finish();
