// The guide's programs in a bundle, under hot reloading and in Jest. The tools are on the PATH.
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { localCluster } from "coterie/testing";

import { eventually, outputOf } from "./support.js";

const PACKAGE = `coterie-bin-linux-${process.arch}`;

for (const format of ["esm", "cjs"]) {
  test(`an esbuild bundle (${format}) starts its node from the platform package`, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "coterie-bundle-"));
    t.after(() => rmSync(folder, { recursive: true }));
    const bundle = join(folder, format === "esm" ? "app.mjs" : "app.cjs");
    writeFileSync("bundled.mjs", `import { start } from "coterie";
      start({ data: "${folder}/data", bind: "127.0.0.1:0", bootstrap: "single", linger: "0s" })
        .then((c) => c.queue("q").add("m").then(console.log).then(() => c.close()))
        .catch((error) => console.log(error.message));`);
    await outputOf("esbuild", ["bundled.mjs", "--bundle", "--minify", "--platform=node",
      `--format=${format}`, `--outfile=${bundle}`]);
    const run = () => outputOf(process.execPath, [bundle], { PATH: folder, HOME: folder });
    assert.match(await run(), /also beside a bundle/);

    mkdirSync(join(folder, "node_modules", PACKAGE, "bin"), { recursive: true });
    writeFileSync(join(folder, "node_modules", PACKAGE, "package.json"), "{}");
    symlinkSync(process.env.COTERIE_BIN, join(folder, "node_modules", PACKAGE, "bin/coterie"));
    assert.equal(await run(), "1");
  });
}

test("reloading the guide's module leaves one client and one worker", async (t) => {
  const local = await localCluster(t, { managed: true });
  Object.assign(process.env, local.env);
  const clients = new Set();
  for (const query of [1, 2, 3]) clients.add((await import(`./reloadable.mjs?${query}`)).cluster);
  const [cluster] = clients;
  try {
    assert.equal(clients.size, 1);
    await eventually(() => cluster.queue("mail").info(), ({ places }) => places === 8);
  } finally {
    await cluster.close();
  }
});

test("Jest runs a worker, and a call to a dead node fails there", async () => {
  writeFileSync("jest.test.cjs", `const { LocalCluster } = require("coterie/testing");
    test("work", async () => {
      const local = await LocalCluster.start();
      try {
        const cluster = await local.connect();
        const queue = cluster.queue("q");
        await queue.setControls({ resultTtlMs: 60_000 });
        const worker = await queue.work(() => {
          throw new TypeError("fetch failed", { cause: new Error("ECONNREFUSED") });
        }, { onError() {} });
        const { failure } = await queue.wait(await queue.add("m", { attempts: 1 }));
        expect(failure.causes[0].message).toBe("ECONNREFUSED");
        await worker.close();
        await (await local.leader()).kill();
        await expect(queue.pause({ timeoutMs: 500 })).rejects.toHaveProperty("code");
      } finally {
        await local.close();
      }
    }, 120_000);`);
  const report = await outputOf("jest", ["--json", "--config", '{"testRegex":"jest.test.cjs"}']);
  assert.equal(JSON.parse(report).numPassedTests, 1);
});
