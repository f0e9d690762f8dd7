// Addresses, the environment, control directories, TLS and tokens.
import assert from "node:assert/strict";
import { chmodSync, chownSync, mkdtempSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import tls from "node:tls";
import { inspect } from "node:util";

import { connect } from "coterie";

// The tests name the directories, for those of the machine have the nodes of others.
import { controlDirectories, discover } from "../node_modules/coterie/dist/transport/discovery.js";
import { aborted, finish, open, order, test, world } from "./harness.js";

const { one, three, token, caFile } = world;
const folder = () => mkdtempSync(join(tmpdir(), "finding-"));

await test("the nodes in a control directory", async (use) => {
  process.env.XDG_RUNTIME_DIR = dirname(three.control);
  assert(controlDirectories().includes(three.control));
  const found = await discover([three.control, three.control, join(folder(), "none")]);
  assert.deepEqual(found, [three.a, three.b, three.c].map(({ data }) => `${data}/api.sock`));
  assert.equal((await use(await connect({ addresses: found })).members()).length, 3);
});

await test("several clusters, none, dead links, a directory that others can write", async () => {
  await assert.rejects(discover([one.control, three.control]), /several clusters.*COTERIE_API/);
  const directory = folder();
  symlinkSync(join(directory, "gone"), join(directory, "x-1.api"));
  await assert.rejects(discover([directory]), /no node.*coterie dev/);
  symlinkSync(`${one.s.data}/api.sock`, join(directory, "s-2.api"));
  assert.equal((await discover([directory])).length, 1);
  if (process.geteuid() === 0) {
    chownSync(directory, 54_321, 54_321);
    await assert.rejects(discover([directory]), { code: "unavailable" });
    chownSync(directory, 0, 0);
  }
  chmodSync(directory, 0o777);
  await assert.rejects(discover([directory]), { code: "unavailable" });
});

await test("TLS with a token from the environment, behind a dead address", async (use) => {
  const api = `${join(folder(), "gone.sock")}, ${one.s.url}`;
  Object.assign(process.env, { COTERIE_API: api, COTERIE_TOKEN: `${token}\n`, COTERIE_CA: caFile });
  const cluster = use(await connect());
  for (const name of ["COTERIE_API", "COTERIE_TOKEN", "COTERIE_CA"]) delete process.env[name];
  const held = use(await cluster.lock("tls"));
  await cluster.values.put("tls", "yes", { guard: held });
  assert(!inspect([cluster, held], { depth: 20, showHidden: true }).includes(token));
});

await test("a TLS connection is reused after a fast response", async (use) => {
  const cluster = use(await open(one.s.url, { token, caFile }));
  const connects = mock.method(tls, "connect");
  for (let i = 0; i < 50; i++, await sleep(2)) {
    const reading = cluster.values.get("tls");
    // The response arrives before the event loop has confirmed the write.
    process.nextTick(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5));
    await reading;
  }
  mock.reset();
  assert(connects.mock.callCount() < 10, `${connects.mock.callCount()} handshakes`);
});

await test("what is wrong is said, without the token", async () => {
  const refused = async (code, addresses, options) => {
    const error = await open(addresses, options).then(assert.fail, (e) => e);
    assert.equal(error.code, code, error.stack);
    assert(!inspect(error, { depth: 20 }).includes(token.slice(12, 40)));
  };
  await refused("no_token", one.s.url, { token: `${token}0` });
  await refused("no_token", one.s.url, { token: undefined });
  await refused("bad_certificate", one.s.url, { caFile: undefined });
  await refused("bad_argument", one.s.url, { token: `${token}\nmore` });
  await refused("bad_argument", one.s.url, { caFile: join(folder(), "none.pem") });
  await refused("bad_argument", one.s.url.replace("//", `//me:${token}@`));
  await refused("bad_argument", one.s.url.replace("https://", ""));
  await refused("bad_argument", `${one.s.url}/a?b`);
  await refused("bad_argument", []);
  await refused("unavailable", folder(), { timeoutMs: 100 });
});

await test("removing a token ends holds, feeds and workers without a session", async (use) => {
  const made =
    await order("run", "s", "token", "add", "short", "--role", "write", "--prefixes", "t.");
  const cluster = use(await open(one.s.url, { token: /cot_\S+/.exec(made)[0], sessions: false }));
  await assert.rejects(cluster.values.put("other", ""), { code: "not_allowed" });
  const held = await cluster.lock("t.lock");
  const feed = cluster.channel("t.news").listen();
  await feed.ready;
  const worker = await cluster.queue("t.work").work(() => {}, { onError() {} });
  await order("run", "s", "token", "remove", "short");
  assert.equal((await aborted(held.lost)).cause.code, "no_token");
  await assert.rejects(held[Symbol.asyncDispose](), { code: "lock_lost" });
  // The feed is interrupted, and only its new request shows that the token was not just narrowed.
  assert.deepEqual((await feed.next()).value, { type: "gap" });
  await assert.rejects(feed.next(), { code: "no_token" });
  await assert.rejects(worker.done, { code: "no_token" });
});

await finish();
