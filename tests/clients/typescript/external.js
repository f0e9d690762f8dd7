// `start` and the fixture on a system that cannot run a node. Only the platform's name is replaced.
import assert from "node:assert/strict";

import { connect, start } from "coterie";
import { LocalCluster } from "coterie/testing";

import { finish, test, world } from "./harness.js";

const { url } = world.one.s;
const { env } = process;
Object.assign(env, { PATH: "missing", COTERIE_BIN: "", COTERIE_API: "missing" });
const setPlatform = (value) => Object.defineProperty(process, "platform", { value });

await test("without an external node, the error names the platform and a way", async () => {
  for (const [platform, name] of [["darwin", "macOS"], ["win32", "Windows"], ["aix", "aix"]]) {
    setPlatform(platform);
    const message = new RegExp(`^cannot start a node on ${name}, .*only on Linux: .*container.*` +
      'COTERIE_EXTERNAL_NODE.*"Develop on macOS or Windows" in docs/how-to/install.md$');
    await assert.rejects(start(), { code: "unavailable", message });
    await assert.rejects(LocalCluster.start(), { code: "unavailable", message });
  }
});

await test("a wrong address or token fails at once", async () => {
  Object.assign(env, { COTERIE_EXTERNAL_NODE: new URL(url).host, COTERIE_CA: world.caFile });
  await assert.rejects(start(), { code: "bad_argument", message: /^COTERIE_EXTERNAL_NODE must/ });
  env.COTERIE_EXTERNAL_NODE = url;
  await assert.rejects(start(), { code: "no_token" });
  await assert.rejects(LocalCluster.start(), { code: "no_token" });
  env.COTERIE_TOKEN = world.token;
});

for (const platform of ["linux", "darwin", "win32"]) {
  await test(`on ${platform}, start and the fixture use the external node`, async (use) => {
    setPlatform(platform);
    const settings = { data: "unused", seeds: "unused", client: { application: "external" } };
    const cluster = use(await start(settings));
    const held = use(await cluster.lock("external"));
    await cluster.values.put("external", platform, { guard: held });
    assert.equal(cluster.instance.application, "external");

    const local = await LocalCluster.start({ managed: true });
    const client = await local.connect();
    assert.deepEqual([(await local.leader()).name, local.addresses], ["s", [url]]);
    assert.equal((await client.values.get("external")).text, platform);
    Object.assign(env, local.env);
    assert.equal((await use(await connect()).status()).node, "s");
    await local.close();
    await assert.rejects(client.status(), { code: "closed" });
    assert.equal((await cluster.values.get("external")).text, platform);
  });
}

await test("the fixture refuses what needs nodes of its own", async (use) => {
  const { nodes: [node] } = use(await LocalCluster.start());
  for (const call of [
    () => LocalCluster.start({ nodes: 3 }), () => LocalCluster.start({ args: ["--log", "debug"] }),
    () => node.kill(), () => node.restart(), async () => node.freeze(),
  ]) await assert.rejects(call, { code: "bad_argument", message: /COTERIE_EXTERNAL_NODE/ });
});

await finish();
