// The lookup of the coterie program: COTERIE_BIN, then the platform package, then the PATH.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";

const PACKAGE = `coterie-bin-linux-${process.arch}`;
const REPORT_ERRORS = `
  const report = (error) => console.log(error.message.replaceAll("\\n", " "));
  require("coterie").start().catch(report)
    .then(() => require("coterie/testing").LocalCluster.start()).catch(report);`;

test("start and the fixture look for the program in the same order", (t) => {
  const project = mkdtempSync(join(tmpdir(), "coterie-lookup-"));
  t.after(() => rmSync(project, { recursive: true }));
  cpSync("node_modules/coterie", join(project, "node_modules/coterie"), { recursive: true });
  const addProgram = (file, name) => {
    const path = join(project, file);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, `#!/bin/sh\necho ran ${name} >&2; exit 1\n`, { mode: 0o755 });
    return path;
  };
  const bothReport = (expected, variables) => {
    const env = { PATH: join(project, "path"), ...variables };
    const { stdout } =
      spawnSync(process.execPath, ["-e", REPORT_ERRORS], { cwd: project, env, encoding: "utf8" });
    assert.equal(stdout.split("\n").filter((line) => line.includes(expected)).length, 2, stdout);
  };

  bothReport(`install the package ${PACKAGE}`);
  addProgram("path/coterie", "PATH");
  bothReport("ran PATH");
  addProgram(`node_modules/${PACKAGE}/bin/coterie`, "package");
  writeFileSync(join(project, "node_modules", PACKAGE, "package.json"), "{}");
  bothReport("ran package");
  bothReport("ran COTERIE_BIN", { COTERIE_BIN: addProgram("named", "COTERIE_BIN") });
});
