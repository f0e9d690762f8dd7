// Runs the programs of docs/how-to/nodejs-applications.md, which the runner has extracted.
import assert from "node:assert/strict";
import { after, test } from "node:test";

import { LocalCluster } from "coterie/testing";

import { browser, outputOf, startProgram } from "./support.js";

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

test("the cache returns its value", async () => {
  assert.equal(await outputOf(process.execPath, ["cache.mjs"], local.env), "{ name: 'Ann' }");
});
