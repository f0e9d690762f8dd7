// A second copy of the package, as in Next.js, which runs in a realm of its own, as in Jest.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import { resolve } from "node:path";
import { compileFunction, createContext, runInContext } from "node:vm";

import * as own from "coterie";

import { finish, test } from "./harness.js";
import { mockNode, resultsOf } from "./session-mock.js";

// The realm has its own JavaScript classes, and shares the globals and modules of Node.js.
const realm = createContext();
const builtIns = runInContext("Object.getOwnPropertyNames(globalThis)", realm);
for (const name of Object.getOwnPropertyNames(globalThis)) {
  if (!builtIns.includes(name)) Object.defineProperty(realm, name, { get: () => globalThis[name] });
}
const modules = new Map();

function load(name, parent = import.meta.url) {
  const require = createRequire(parent);
  if (isBuiltin(name)) return require(name);
  const path = require.resolve(name);
  if (!modules.has(path)) {
    const module = { exports: {} };
    modules.set(path, module);
    const parameters = ["module", "exports", "require"];
    compileFunction(readFileSync(path, "utf8"), parameters, { parsingContext: realm })(
      module, module.exports, (other) => load(other, path));
  }
  return modules.get(path).exports;
}

const other = load("coterie");
// No node listens at the default address.
process.env.COTERIE_API = resolve("missing.sock");

await test("calls fail if a socket's error comes from another realm", async (use) => {
  const cluster = await other.connect({ lazyConnect: true, timeoutMs: 200, onError() {} });
  use({ [Symbol.asyncDispose]: () => cluster.close() });
  for (const call of [
    () => cluster.values.get("k"), () => cluster.values.remove("k"),
    () => cluster.queue("q").pause(), () => cluster.channel("c").publish("x"),
  ]) await assert.rejects(call, { name: "CoterieError", code: "unavailable", repeat: "safe" });
});

await test("a worker obeys the errors of another copy", async (use) => {
  const errors = [
    new other.Reject("bad"), new other.Postpone(5, "busy"),
    new other.Retry("soon", { backoffMs: 7 }), runInContext("new TypeError('broken')", realm),
  ];
  const results = await resultsOf(use, errors);
  assert.deepEqual(results.map((one) => [one.what, one.message, one.pause_ms]), [
    ["reject", "bad", undefined], ["postpone", "busy", 5], ["retry", "soon", 7],
    ["retry", "broken", undefined],
  ]);
});

await test("instanceof matches the same class of any copy, and nothing else", () => {
  const names = ["CoterieError", "Postpone", "Reject", "Retry"];
  const matches = (value) => names.filter((name) => value instanceof own[name]);
  for (const name of names) assert.deepEqual(matches(new other[name](1)), [name]);
  const lookalike = Object.assign(new Error(), { name: "Reject" });
  for (const value of [null, undefined, "Reject", Object.create(null), lookalike]) {
    assert.deepEqual(matches(value), []);
  }
  class Invalid extends own.Reject {}
  assert(new Invalid() instanceof Invalid && new Invalid() instanceof other.Reject);
  assert(!(new own.Reject() instanceof Invalid));
});

await test("a store shares a client of another copy, and refuses a promise", async (use) => {
  const { KeyvCoterie } = load("coterie/keyv");
  const node = await mockNode(use, { "GET values": (call) => call.value("stored") });
  const cluster = node.connect();
  const store = new KeyvCoterie({ cluster: await cluster });
  assert.equal(await store.get("k"), "stored");
  assert.throws(() => new KeyvCoterie({ cluster }), { code: "bad_argument" });
});

await test("a Date from another realm is sent as a time", async (use) => {
  const node = await mockNode(use, { "PUT jobs": (call) => call.refuse(400, "bad_name", "no") });
  const at = runInContext("new Date(0)", realm);
  const { jobs } = await node.connect({ sessions: false });
  await assert.rejects(jobs.put("j", { at }), { code: "bad_name" });
  assert.match(JSON.stringify(node.seen("PUT jobs")[0].body), /"at":"1970-01-01T00:00:00.000Z"/);
});

await finish();
