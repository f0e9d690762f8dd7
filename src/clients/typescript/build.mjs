// Compiles the package. Node.js loads the CommonJS files in dist for both `import` and `require`,
// so a process has one copy of each class. Bundlers use dist/esm for both, because a bundle in the
// ES module format cannot `require` the modules of Node.js.
import { spawnSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";

const tsc = createRequire(import.meta.url).resolve("typescript/bin/tsc");

function compile(...options) {
  const command = [...process.execArgv, tsc, ...options];
  if (spawnSync(process.execPath, command, { stdio: "inherit" }).status !== 0) process.exit(1);
}

rmSync("dist", { recursive: true, force: true });
compile();
compile("--outDir", "dist/esm", "--module", "esnext", "--moduleResolution", "bundler",
  "--declaration", "false", "--noCheck", "--noResolve");
writeFileSync("dist/esm/package.json", '{ "type": "module", "sideEffects": false }\n');
