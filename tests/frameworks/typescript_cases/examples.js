// Runs the programs of the how-to pages for Node.js, which the runner has extracted.
import assert from "node:assert/strict";
import { after, test } from "node:test";

import { LocalCluster } from "coterie/testing";

import { browser, eventually, outputOf, startProgram } from "./support.js";

const local = await LocalCluster.start({ managed: true });
after(() => local.close());

test("the worker processes an entry and stops on SIGTERM", async (t) => {
  const add = ["queue", "add", "mail", "welcome", "ann@example.com"];
  await outputOf(process.env.COTERIE_BIN, add, local.env);
  const { child, exited, line } = await startProgram(t, ["worker.mjs"], local.env);
  assert.equal(line, "sent to ann@example.com");
  child.kill("SIGTERM");
  assert.deepEqual(await exited, [0, null]);
});

test("the server counts visits", async (t) => {
  const env = { ...local.env, PORT: "0", SESSION_SECRET: "secret" };
  const [port] = /\d+$/.exec((await startProgram(t, ["server.mjs"], env)).line);
  const visit = browser();
  assert.deepEqual([await visit(port), await visit(port)], ["visit 1", "visit 2"]);
});

test("the health endpoint fails before the server stops", async (t) => {
  const { child, exited, line } = await startProgram(t, ["web.mjs"], { ...local.env, PORT: "0" });
  const get = (path) => globalThis.fetch(`http://127.0.0.1:${/\d+$/.exec(line)[0]}${path}`)
    .then(async (response) => (await response.text(), response.status), () => undefined);
  await eventually(async () => await get("/health") === 200);
  assert.equal(await get("/"), 200);
  child.kill("SIGTERM");
  await eventually(async () => await get("/health") !== 200);
  assert.deepEqual(await exited, [0, null]);
});

test("the example for users of BullMQ returns its result", async () => {
  const output = await outputOf(process.execPath, ["welcome.mjs"], local.env);
  assert.equal(output, "completed sent to ann@example.com");
});

test("the cache returns its value", async () => {
  assert.equal(await outputOf(process.execPath, ["cache.mjs"], local.env), "{ name: 'Ann' }");
});
