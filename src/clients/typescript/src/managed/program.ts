// Finds the coterie program for managed nodes and test clusters, or the node that replaces it.
import { realpathSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";

import { CoterieError } from "../common/errors.js";

const PACKAGE = `coterie-bin-${process.platform}-${process.arch}`;

/** @internal The advice in errors about a missing program. */
export const FIND_PROGRAM = `install the package ${PACKAGE} (also beside a bundle), ` +
  "add the coterie CLI to PATH, or set COTERIE_BIN to its path";

const PLATFORMS: Partial<Record<string, string>> = { darwin: "macOS", win32: "Windows" };

/**
 * @internal Returns the address in COTERIE_EXTERNAL_NODE, or `undefined` if the caller has to run
 * the program. Throws `unavailable` if this system cannot run it.
 */
export function externalNode(env: NodeJS.ProcessEnv): string | undefined {
  const address = env.COTERIE_EXTERNAL_NODE?.trim();
  if (address) {
    if (/^https?:\/\//.test(address)) return address;
    throw new CoterieError("bad_argument",
      "COTERIE_EXTERNAL_NODE must be http://HOST:PORT or https://HOST:PORT");
  }
  if (process.platform === "linux") return undefined;
  throw new CoterieError("unavailable",
    `cannot start a node on ${PLATFORMS[process.platform] ?? process.platform}, because a node ` +
    "runs only on Linux: run one in a container, and set COTERIE_EXTERNAL_NODE to its address. " +
    'See "Develop on macOS or Windows" in docs/how-to/install.md');
}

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
