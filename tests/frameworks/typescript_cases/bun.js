// `start` under Bun, which is on the PATH.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { start } from "coterie";

import { eventually, outputOf } from "./support.js";

writeFileSync("under-bun.mjs", `import { start } from "coterie";
  const cluster = await start(JSON.parse(process.argv[2]));
  const queue = cluster.queue("q", "json");
  await queue.setControls({ resultTtlMs: 60_000 });
  const worker = await queue.work(({ value }, { setResult }) => setResult(value.text.slice(-4)));
  const { result } = await queue.wait(await queue.add({ text: "x".repeat(200_000) + "done" }));
  await worker.close();
  await cluster.values.put("alive", "", { ephemeral: true });
  console.log(result.text);
  if (process.argv[3] === "close") await cluster.close();
  if (process.argv[3] === "exit") process.exit(0);`);

const ENDINGS = { close: "closes its client", exit: "calls exit", idle: "runs out of work" };
for (const [ending, title] of Object.entries(ENDINGS)) {
  test(`a program starts its node under Bun, and ${title}`, { timeout: 120_000 }, async (t) => {
    const data = mkdtempSync(join(tmpdir(), "coterie-bun-"));
    t.after(() => rmSync(data, { recursive: true }));
    const node = { data, bind: "127.0.0.1:0", bootstrap: "single", waitForStop: true };
    const settings = JSON.stringify({ ...node, client: { sessionTtlMs: 600_000 } });
    assert.equal(await outputOf("bun", ["under-bun.mjs", settings, ending]), "done");
    const cluster = await start({ ...node, onLog() {} });
    await eventually(async () => !await cluster.values.get("alive")).finally(() => cluster.close());
  });
}
