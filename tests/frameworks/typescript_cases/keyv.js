// coterie/keyv, used through Keyv 4, 5 and 6.
import assert from "node:assert/strict";
import { after, test } from "node:test";

import { CoterieError } from "coterie";
import { KeyvCoterie } from "coterie/keyv";
import { LocalCluster, localCluster } from "coterie/testing";
import Keyv6 from "keyv";
import Keyv4 from "keyv4";
import Keyv5 from "keyv5";

import { eventually, LONG, outputOf, PATIENT } from "./support.js";

const local = await LocalCluster.start();
const cluster = await local.connect(PATIENT);
after(() => local.close());

const keysAt = (prefix) => Array.fromAsync(cluster.values.keys(prefix));

test("the calls for one key take effect in call order", async (t) => {
  const store = new KeyvCoterie({ cluster, prefix: "ordered/" });
  const put = t.mock.method(cluster.values, "put");
  const writes = Array.from({ length: 100 }, (_, i) => store.set("k", String(i)));
  assert.deepEqual(await Promise.all([store.get("k"), store.getMany(["k"])]), ["99", ["99"]]);
  assert.equal(put.mock.callCount(), 2);
  writes.push(store.set("k", "a"), store.set("k", "b"), store.delete("k"), store.set("k", "c"));
  assert.equal(await store.get("k"), "c");
  assert((await Promise.all(writes)).every(Boolean));
});

test("disconnect sends the writes that wait for earlier ones", async () => {
  const store = new KeyvCoterie({ cluster, prefix: "flushed/" });
  await Promise.all([store.set("k", "old"), store.set("k", "new"), store.disconnect()]);
  assert.equal(await new KeyvCoterie({ cluster, prefix: "flushed/" }).get("k"), "new");
});

test("calls do not wait in turn for an unavailable cluster", async (t) => {
  const store = new KeyvCoterie({ cluster, prefix: "ordered/" });
  t.mock.method(cluster.values, "put", () => Promise.reject(new CoterieError("no_quorum", "down")));
  const calls = await Promise.allSettled([store.set("k", ""), store.delete("k"), store.get("k")]);
  assert.deepEqual(calls.map(({ reason }) => reason?.code),
    ["no_quorum", "unavailable", "unavailable"]);
});

for (const [version, Keyv] of [[5, Keyv5], [6, Keyv6]]) {
  const prefix = `v${version}/`;
  const open = (namespace) =>
    new Keyv({ store: new KeyvCoterie({ cluster, prefix }), namespace, throwOnErrors: true });

  test(`Keyv ${version} sets, gets, iterates and deletes`, async () => {
    const keyv = open("basic");
    const value = { text: "é\n\ud800", bytes: Buffer.from([0, 255]) };
    assert.equal(await keyv.set("a", value), true);
    assert.deepEqual(await open("basic").get("a"), value);
    const entries = [{ key: "b", value: 1 }, { key: "b", value: 2 }];
    assert.deepEqual(await keyv.setMany(entries), [true, true]);
    assert.deepEqual(await keyv.getMany(["b", "c"]), [2, undefined]);
    assert.deepEqual(await keyv.hasMany(["b", "c"]), [true, false]);
    assert.deepEqual(await Array.fromAsync(keyv.iterator()), [["a", value], ["b", 2]]);
    assert.deepEqual([await keyv.delete("a"), await keyv.delete("a")], [true, false]);
    await keyv.deleteMany(["b", "c"]);
    assert.deepEqual(await keysAt(`${prefix}basic/`), []);
  });

  test(`Keyv ${version} lets the cluster expire keys`, async () => {
    const keyv = open("ttl");
    const ttls = [undefined, 0, 1e15, 50.5];
    // A TTL of 0 means no expiry in Keyv 5. Keyv 6.3 removes the key instead.
    const kept = [true, version === 5, true, false];
    for (const ttl of ttls) await keyv.set(String(ttl), "value", ttl);
    const count = kept.filter(Boolean).length;
    await eventually(() => keysAt(`${prefix}ttl/`), ({ length }) => length === count);
    assert.deepEqual(await keyv.hasMany(ttls.map(String)), kept);
  });

  test(`Keyv ${version} clears only its own namespace`, async () => {
    const all = [undefined, "a", "a/b", "a:b", "a::b", "ab", "a".repeat(300)].map(open);
    for (const [index, keyv] of all.entries()) await keyv.set("key", index);
    for (const [index, keyv] of all.entries()) {
      assert.equal(await keyv.get("key"), index);
      await keyv.clear();
      assert.equal(await keyv.get("key"), undefined);
    }
  });
}

test("Keyv 4 sets, gets and iterates", async () => {
  const keyv = new Keyv4({ store: new KeyvCoterie({ cluster, prefix: "v4/" }) });
  await keyv.set("a", 1);
  assert.deepEqual(await keyv.get(["a", "b"]), [1, undefined]);
  assert.deepEqual(await Array.fromAsync(keyv.iterator()), [["a", 1]]);
});

test("random keys stay distinct and are returned unchanged", async () => {
  const parts = ["#", "/", "..", "\n", "\0", "\x85", " ", '"', "%", "é", "\ud800", "\udc00"];
  let seed = 1;
  const random = (limit) => (seed = seed * 48_271 % 2_147_483_647) % limit;
  const keys = ["", "k".repeat(62), "k".repeat(63), "é".repeat(32), "k".repeat(10_000), ...parts];
  while (keys.length < 120) {
    keys.push(Array.from({ length: 2 + random(3) }, () => parts[random(parts.length)]).join(""));
  }
  const expected = new Map(keys.map((key, index) => [key, `line\n${index}`]));
  const store = new KeyvCoterie({ cluster, prefix: "p".repeat(128) });
  store.namespace = "n".repeat(64);
  await store.setMany([...expected].map(([key, value]) => ({ key, value })));
  assert.deepEqual(await store.getMany([...expected.keys()]), [...expected.values()]);
  assert.deepEqual(new Map(await Array.fromAsync(store.iterator())), expected);
});

test("a value may have 1 MiB, and a negative TTL removes it", async () => {
  const store = new KeyvCoterie({ cluster });
  const largest = "x".repeat(1 << 20);
  await store.set("key", largest);
  await assert.rejects(store.set("key", `${largest}x`), { code: "limit" });
  await assert.rejects(store.set("key", {}), { code: "bad_argument" });
  assert.equal(await store.get("key"), largest);
  await store.set("key", "value", -1);
  assert.equal(await store.has("key"), false);
});

for (const [count, options] of [[1_500, {}], [10_500, LONG]]) {
  test(`clear removes ${count} keys`, options, async () => {
    const puts =
      Array.from({ length: count }, (_, i) => ({ op: "put", key: `c//${i}`, value: "" }));
    while (puts.length > 0) await cluster.values.transact({ then: puts.splice(0, 1_000) });
    await new KeyvCoterie({ cluster, prefix: "c/" }).clear();
    assert.deepEqual(await keysAt("c/"), []);
  });
}

/** Returns a store with a near cache, and a function that waits until it serves a key. */
async function nearStore(t, nearCache = { maxAgeMs: 3_600_000 }, own = undefined) {
  own ??= await local.connect(PATIENT);
  const store = new KeyvCoterie({ cluster: own, prefix: `${t.name}/`, nearCache });
  const read = t.mock.method(own.values, "get");
  const isHit = async (key) => {
    const before = read.mock.callCount();
    await store.get(key);
    return read.mock.callCount() === before;
  };
  return { store, read, isHit, warm: (key) => eventually(() => isHit(key)) };
}

test("each kind of write evicts a key from all near caches", async (t) => {
  const [a, b] = [await nearStore(t), await nearStore(t)];
  for (const key of ["plain", "\ud800".repeat(300)]) {
    for (const [write, expected] of [
      [() => a.store.set(key, "1"), "1"],
      [() => a.store.delete(key), undefined],
      [() => a.store.setMany([{ key, value: "2" }]), "2"],
      [() => a.store.clear(), undefined],
    ]) {
      await Promise.all([a.warm(key), b.warm(key)]);
      await write();
      assert.deepEqual(await a.store.getMany([key]), [expected]);
      await eventually(async () => await b.store.get(key) === expected);
    }
  }
});

test("a near cache follows other writers and expiry", async (t) => {
  const { store, warm } = await nearStore(t);
  const put = (value, options) => cluster.values.put(`${t.name}//key`, value, options);
  for (const [write, expected] of [
    [() => put("1"), "1"],
    [() => cluster.values.remove(`${t.name}//key`), undefined],
  ]) {
    await warm("key");
    await write();
    await eventually(async () => await store.get("key") === expected);
  }
  await store.set("key", "brief", 1_000);
  await warm("key");
  await eventually(async () => await store.get("key") === undefined);
});

test("a near cache is bypassed without a quorum", async (t) => {
  const three = await localCluster(t, { nodes: 3 });
  const [own, ...others] = three.nodes;
  const client = await three.connect({ addresses: own.address, onError() {} });
  const { read, isHit, warm } = await nearStore(t, undefined, client);
  await warm("key");
  await Promise.all(others.map((node) => node.kill()));
  read.mock.mockImplementation(async () => undefined);
  await eventually(async () => !await isHit("key") && !await isHit("key"));
  await Promise.all(others.map((node) => node.restart()));
  await warm("key");
});

test("a near cache does not keep a value that a write has overtaken", async (t) => {
  const { store, read, warm } = await nearStore(t);
  await warm("other");
  read.mock.mockImplementationOnce(async () => {
    await store.set("key", "new");
    return { text: "old" };
  });
  assert.deepEqual([await store.get("key"), await store.get("key")], ["old", "new"]);
});

test("a near cache is bounded in entries and in age", async (t) => {
  const small = await nearStore(t, { maxEntries: 1, maxAgeMs: 3_600_000 });
  for (const key of ["a", "b"]) await small.warm(key);
  assert.equal(await small.isHit("a"), false);
  const brief = await nearStore(t, { maxAgeMs: 1_000 });
  await brief.warm("key");
  await eventually(async () => !await brief.isHit("key"));
});

test("a near cache does not keep the process alive", async () => {
  const script = `const store = new (require("coterie/keyv").KeyvCoterie)({ nearCache: true });
    store.set("key", "value").then(() => store.get("key")).then(console.log);`;
  assert.equal(await outputOf(process.execPath, ["-e", script], local.env), "value");
});

test("invalid options are rejected", () => {
  for (const options of [
    { prefix: "" }, { prefix: "p".repeat(129) }, { addresses: local.addresses },
    { cluster: Promise.resolve(cluster) }, { cluster: local.addresses[0] },
    { cluster: local.addresses }, { nearCache: 5 }, { nearCache: { maxAgeMs: 0 } },
    { nearCache: { max: 1 } }, { cluster: { address: local.addresses[0] } },
  ]) assert.throws(() => new KeyvCoterie(options), { code: "bad_argument" });
});

test("disconnect closes the store's own client, but not a shared one", async () => {
  for (const source of [cluster, { addresses: local.addresses, application: "own" }]) {
    const store = new KeyvCoterie({ cluster: source });
    await Promise.all([store.set("a", "1"), store.set("b", "2")]);
    assert.equal((await cluster.instances("own")).length, source === cluster ? 0 : 1);
    await store.disconnect();
    await assert.rejects(store.get("a"), { code: "closed" });
    await eventually(() => cluster.instances("own"), ({ length }) => length === 0);
  }
});

test("a store recovers if the cluster is down at its first use", async (t) => {
  const { addresses, nodes: [node] } = await localCluster(t);
  await node.kill();
  const store = new KeyvCoterie({ cluster: { addresses, timeoutMs: 500 } });
  await assert.rejects(store.get("key"), { code: "unavailable" });
  await node.restart();
  await eventually(() => store.set("key", "value").catch(() => false));
  await store.disconnect();
});
