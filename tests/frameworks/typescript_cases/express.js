// coterie/express-session, used by Express servers.
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, test } from "node:test";
import { promisify } from "node:util";

import { CoterieStore } from "coterie/express-session";
import { LocalCluster, localCluster } from "coterie/testing";
import express from "express";
import session from "express-session";

import { browser, eventually, LONG, PATIENT } from "./support.js";

const local = await LocalCluster.start();
const cluster = await local.connect(PATIENT);
after(() => local.close());

const HOUR = { cookie: { originalMaxAge: 3_600_000 } };
const BRIEF = { cookie: { originalMaxAge: 1 } };

const call = (target, method, ...args) => promisify(target[method]).apply(target, args);
const storeOf = (t, options) => new CoterieStore({ cluster, prefix: `${t.name}/`, ...options });

async function serve(t, store) {
  const app = express();
  const cookie = { maxAge: 3_600_000 };
  app.use(session({ store, cookie, secret: "secret", resave: false, saveUninitialized: false }));
  app.get("/", (req, res) => res.json(req.session.count ?? 0));
  app.get("/add", (req, res) => res.json(req.session.count = (req.session.count ?? 0) + 1));
  app.get("/:method", async (req, res) => res.send(await call(req.session, req.params.method)));
  app.use((error, req, res, next) => (res.headersSent ? next(error) : res.send(error.code)));
  const server = app.listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => {
    server.close();
    server.closeAllConnections();
  });
  return server.address().port;
}

test("two servers share, regenerate and destroy a session", async (t) => {
  const store = storeOf(t);
  const [first, second, visit] = [await serve(t, store), await serve(t, storeOf(t)), browser()];
  assert.equal(await visit(first, "/add"), "1");
  assert.equal(await visit(second, "/add"), "2");
  assert.equal(await browser()(first), "0");
  const [{ id, count }] = await call(store, "all");
  assert.equal(count, 2);
  await visit(first, "/regenerate");
  assert.equal(await call(store, "get", id), null);
  assert.equal(await visit(second, "/add"), "1");
  await visit(second, "/destroy");
  assert.equal(await call(store, "length"), 0);
});

test("saving keeps a session that has outlived its stored expiry time", async (t) => {
  const store = storeOf(t);
  const [port, visit] = [await serve(t, store), browser()];
  await visit(port, "/add");
  const [{ id, cookie }] = await call(store, "all");
  await call(store, "set", id, { count: 7, cookie: { ...cookie, expires: new Date(0) } });
  await visit(port, "/save");
  assert.equal(await visit(port), "7");
});

test("a session expires with its cookie, or after the default TTL", async (t) => {
  const store = storeOf(t, { ttlMs: 1 });
  await call(store, "set", "kept", HOUR);
  await call(store, "set", "default", { cookie: { originalMaxAge: null } });
  for (const originalMaxAge of [1, 0, -1]) {
    await call(store, "set", `age ${originalMaxAge}`, HOUR);
    await call(storeOf(t), "set", `age ${originalMaxAge}`, { cookie: { originalMaxAge } });
  }
  await eventually(() => Array.fromAsync(cluster.values.keys(t.name)), (all) => all.length === 1);
  assert.deepEqual(await call(store, "all"), [{ ...HOUR, id: "kept" }]);
  await call(store, "clear");
  assert.equal(await call(store, "length"), 0);
});

test("a stored expiry time is honoured and hidden, and touch removes it", async (t) => {
  const store = storeOf(t);
  const outdated = { cookie: { ...HOUR.cookie, expires: new Date(0).toISOString() } };
  await call(store, "set", "plain", outdated);
  for (const [id, storeExpires] of [["expired", 1], ["live", Date.now() + 3_600_000]]) {
    const stored = { cookie: { ...HOUR.cookie, storeExpires } };
    await cluster.values.put(`${t.name}/${id}`, JSON.stringify(stored));
  }
  assert.deepEqual(await call(store, "all"),
    [{ ...HOUR, id: "live" }, { ...outdated, id: "plain" }]);
  for (const id of ["expired", "live"]) await call(store, "touch", id, HOUR);
  assert.equal(await call(store, "get", "expired"), null);
  assert.deepEqual(JSON.parse((await cluster.values.get(`${t.name}/live`)).text), HOUR);
  assert.equal(await call(store, "length"), 2);
});

test("touch does not undo a concurrent change or removal", async (t) => {
  const store = storeOf(t);
  const changed = { ...HOUR, count: 1 };
  for (const [method, ...values] of [["set", changed], ["destroy"]]) {
    await call(store, "set", "id", HOUR);
    const read = t.mock.method(cluster.values, "get", async (key) => {
      read.mock.restore();
      const found = await cluster.values.get(key);
      await call(store, method, "id", ...values);
      return found;
    });
    await call(store, "touch", "id", HOUR);
    assert.deepEqual(await call(store, "get", "id"), values[0] ?? null);
  }
});

test("touch changes only the expiry of an existing session", async (t) => {
  const store = storeOf(t);
  for (const id of ["kept", "expiring"]) await call(store, "set", id, HOUR);
  await call(store, "touch", "destroyed", HOUR);
  await call(store, "touch", "kept", { ...HOUR, outdated: true });
  await call(storeOf(t, { disableTouch: true }), "touch", "kept", BRIEF);
  await call(store, "touch", "expiring", BRIEF);
  await eventually(async () => await call(store, "get", "expiring") === null);
  assert.deepEqual(await call(store, "all"), [{ ...HOUR, id: "kept" }]);
});

test("a store can have its own serializer and TTLs, and lists its ids", async (t) => {
  const serializer = {
    stringify: (data) => `v1 ${JSON.stringify(data)}`,
    parse: async (text) => JSON.parse(text.slice(3)),
  };
  const store = storeOf(t, { serializer, ttlOf: ({ ttlMs }) => ttlMs });
  await call(store, "set", "kept", { ...BRIEF, ttlMs: 3_600_000 });
  await call(store, "set", "brief", { ...HOUR, ttlMs: 1 });
  await call(store, "touch", "kept", { ttlMs: 7_200_000 });
  await eventually(async () => String(await call(store, "ids")) === "kept");
  assert.deepEqual(await call(store, "get", "kept"), { ...BRIEF, ttlMs: 3_600_000 });
  assert.match((await cluster.values.get(`${t.name}/kept`)).text, /^v1 /);
  await assert.rejects(call(store, "set", "kept", HOUR), { code: "bad_argument" });
});

test("errors reach the callback, or become warnings", async (t) => {
  const store = storeOf(t);
  await cluster.values.put(`${t.name}/damaged`, "{");
  await assert.rejects(call(store, "get", "damaged"), SyntaxError);
  assert.ok(await new Promise((done) => store.set("id", { big: 1n }, done)) instanceof TypeError);
  await store.close();
  store.destroy("id");
  assert.match((await once(process, "warning"))[0].message, /the store is closed/);
});

test("an outage fails requests, and logs nobody out", async (t) => {
  const own = await localCluster(t);
  const visit = browser();
  const patient = await serve(t, storeOf(t, { cluster: await own.connect() }));
  const hasty =
    await serve(t, storeOf(t, { cluster: { addresses: own.addresses, timeoutMs: 50 } }));
  await visit(patient, "/add");
  await own.nodes[0].kill();
  assert.equal(await visit(hasty), "unavailable");
  await own.nodes[0].restart();
  assert.equal(await visit(patient), "1");
});

test("no request fails while each node is killed in turn", LONG, async (t) => {
  const three = await localCluster(t, { nodes: 3 });
  const port = await serve(t, storeOf(t, { cluster: await three.connect() }));
  const visitors = Array.from({ length: 16 }, browser);
  let count = 0;
  const visitAll = async () => {
    const pages = await Promise.all(visitors.map((visit) => visit(port, "/add")));
    assert.deepEqual(new Set(pages), new Set([String(++count)]));
  };
  for (const node of three.nodes) {
    await visitAll();
    await Promise.all([visitAll(), node.kill()]);
    await node.restart();
    await three.leader();
  }
  await visitAll();
});
