// coterie/testing: isolation, faults, startup errors and cleanup.
import assert from "node:assert/strict";
import { existsSync, mkdirSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { test } from "node:test";

import { start } from "coterie";
import { KeyvCoterie } from "coterie/keyv";
import { LocalCluster, localCluster } from "coterie/testing";

import { eventually, outputOf, PATIENT, startProgram } from "./support.js";

function setEnvironment(t, variables) {
  const before = { ...process.env };
  Object.assign(process.env, variables);
  t.after(() => {
    for (const name of Object.keys(variables)) delete process.env[name];
    Object.assign(process.env, before);
  });
}

test("parallel clusters are separate, and are removed with their test", async (t) => {
  let client, pid, address, local;
  await t.test("the owner", async (owner) => {
    const both = await Promise.all([localCluster(owner), localCluster(owner)]);
    [local] = both;
    [{ pid, address }] = local.nodes;
    client = await local.connect();
    await client.values.put("key", "value");
    assert.equal(await (await both[1].connect()).values.get("key"), undefined);
    local.nodes[0].freeze();
  });
  assert.throws(() => process.kill(pid, 0), { code: "ESRCH" });
  assert.equal(existsSync(dirname(address)), false);
  await assert.rejects(client.status(), { code: "closed" });
  await assert.rejects(local.connect(), { code: "closed" });
  await assert.rejects(local.nodes[0].restart(), { code: "closed" });
});

test("the developer's settings and a long TMPDIR have no effect", async (t) => {
  const missing = resolve("missing");
  const TMPDIR = resolve("long".repeat(40));
  mkdirSync(TMPDIR, { recursive: true });
  setEnvironment(t, {
    TMPDIR, COTERIE_API: missing, COTERIE_NODE: missing, COTERIE_CA: missing,
    COTERIE_TOKEN: "not a token", COTERIE_SESSIONS: "off", COTERIE_APP: "x", COTERIE_INSTANCE: "x",
  });
  const local = await localCluster(t);
  const client = await local.connect();
  await client.values.put("key", "value", { ephemeral: true });
  assert.notEqual((await client.instances("default"))[0].instance, "x");
  assert.equal(local.env.COTERIE_TOKEN, undefined);
  const get = ["--timeout", "60s", "kv", "get", "key"];
  assert.equal(await outputOf(process.env.COTERIE_BIN, get, local.env), "value");
});

test("three nodes keep their data through kill, freeze and a restart of all", async (t) => {
  const local = await localCluster(t, { nodes: 3 });
  const killed = await local.leader();
  await killed.kill();
  assert.notEqual(await local.leader(), killed);
  const { values } = await local.connect(PATIENT);
  await values.put("key", "value");
  await Promise.all([killed.restart(), killed.restart()]);

  const frozen = await local.leader();
  frozen.freeze();
  assert.notEqual(await local.leader(), frozen);
  frozen.thaw();
  assert.equal((await (await local.connect({ addresses: frozen.address })).status()).voters, 3);

  await Promise.all(local.nodes.map((node) => node.kill()));
  await Promise.all(local.nodes.map((node) => node.restart()));
  await local.leader();
  assert.equal((await values.get("key")).text, "value");
});

test("closing stops a worker whose node is down, without waiting for its session", async () => {
  const local = await LocalCluster.start();
  const client = await local.connect({ sessionTtlMs: 600_000 });
  const worker = await client.queue("idle").work(() => {});
  await local.nodes[0].kill();
  await local.close();
  await worker.done;
});

test("a failed start reports its reason", async (t) => {
  await assert.rejects(LocalCluster.start({ nodes: 2 }), { code: "bad_argument" });
  await assert.rejects(LocalCluster.start({ size: 3 }), { code: "bad_argument" });
  await assert.rejects(LocalCluster.start({ args: ["--bogus"] }), /n1 exited with .*--bogus/s);
  await assert.rejects(LocalCluster.start({ nodes: 3, args: ["--max-voters", "1"], timeoutMs: 1 }),
    { code: "timeout", message: /log of n1/ });
  setEnvironment(t, { COTERIE_BIN: "", PATH: resolve("missing") });
  await assert.rejects(LocalCluster.start(), /set COTERIE_BIN/);
});

for (const ending of ["is killed", "exits without closing"]) {
  test(`nothing is left of a frozen node if the test process ${ending}`, async (t) => {
    const { child, line } = await startProgram(t, ["-e", `
      require("coterie/testing").LocalCluster.start().then(({ nodes: [node] }) => {
        node.freeze();
        console.log(node.address);
        process.stdin.resume();
      })`]);
    assert.ok(existsSync(line));
    if (ending === "is killed") child.kill("SIGKILL");
    else child.stdin.end();
    await eventually(() => !existsSync(dirname(line)));
    await eventually(async () => !(await outputOf("ps", ["-Awwo", "args"])).includes(line));
  });
}

test("with the option managed, start() uses the first node", async (t) => {
  const local = await localCluster(t, { managed: true });
  setEnvironment(t, local.env);
  const cluster = await start({ onLog() {} });
  const store = new KeyvCoterie({ cluster });
  await store.set("key", "value").finally(() => cluster.close());
  assert.equal(await new KeyvCoterie({ cluster: await local.connect() }).get("key"), "value");
});
