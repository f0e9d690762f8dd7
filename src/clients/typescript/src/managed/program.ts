// Finds the coterie program for managed nodes and test clusters.
import { realpathSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";

const PACKAGE = `coterie-bin-${process.platform}-${process.arch}`;

/** @internal The advice in errors about a missing program. */
export const FIND_PROGRAM = process.platform === "linux"
  ? `install the package ${PACKAGE} (also beside a bundle), add the coterie CLI to PATH, ` +
    "or set COTERIE_BIN to its path"
  : "nodes run only on Linux, so use connect()";

/** Returns the program of the platform package that the module in `file` can import, if any. */
function packagedProgram(file: string | undefined): string | undefined {
  if (file === undefined) return undefined;
  try {
    const manifest = createRequire(realpathSync(file)).resolve(`${PACKAGE}/package.json`);
    return join(dirname(manifest), "bin", "coterie");
  } catch {
    return undefined;
  }
}

/** @internal Returns COTERIE_BIN, or the platform package's program, or a name for the PATH. */
export function findProgram(env: NodeJS.ProcessEnv): string {
  if (env.COTERIE_BIN) return env.COTERIE_BIN;
  // A bundle in the ES module format has no __filename, so the main script stands in for it.
  const thisFile = typeof __filename === "string" ? __filename : undefined;
  return packagedProgram(thisFile) ?? packagedProgram(process.argv[1]) ?? "coterie";
}
