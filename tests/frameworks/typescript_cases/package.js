// The package's entry points, with `import` and with `require`.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";

import { LONG, outputOf } from "./support.js";

const require = createRequire(import.meta.url);
const EXPORTS = {
  "coterie": [
    "CoterieError", "Postpone", "Reject", "Retry", "atomicRead", "atomicWrite", "connect",
    "failureNotice", "start",
  ],
  "coterie/express-session": ["CoterieStore"],
  "coterie/keyv": ["KeyvCoterie"],
  "coterie/testing": ["LocalCluster", "localCluster"],
};

async function checkExports(loader, flags) {
  const script = `Promise.all(${JSON.stringify(Object.keys(EXPORTS))}.map((id) => ${loader}(id)))
    .then((all) => console.log(JSON.stringify(all.map((one) => Object.keys(one).sort()))))`;
  const output = await outputOf(process.execPath, [...flags, "-e", script]);
  assert.deepEqual(JSON.parse(output), Object.values(EXPORTS));
}

test("import and require return the same classes and functions", async () => {
  for (const [id, names] of Object.entries(EXPORTS)) {
    for (const name of names) assert.equal((await import(id))[name], require(id)[name]);
  }
});

test("require works where it cannot load ES modules, as in Jest", () =>
  checkExports("require", ["--no-require-module"]));

test("bundlers get ES modules with the same exports", LONG, () =>
  checkExports("import", ["--conditions=module"]));
