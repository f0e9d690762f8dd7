// Locates the first node's data directory and shared directory, and creates folders in them.
import { access, mkdir } from "node:fs/promises";
import { join } from "node:path";

import { CoterieError, messageOf, unavailable } from "../common/errors.js";
import { CALL, rejectUnknown } from "../common/options.js";
import type { CallOptions } from "../common/types.js";
import type { Transport } from "../transport/transport.js";

const FOLDERS = {
  data: ["logs", "tmp", "caches"],
  shared: ["data", "caches", "export", "import", "plugins"],
} as const;

export type DataFolder = (typeof FOLDERS.data)[number];
export type SharedFolder = (typeof FOLDERS.shared)[number];

type Roots = Record<keyof typeof FOLDERS, string | null>;

/** The directories do not change while the node runs, so each client asks only once. */
const known = new WeakMap<Transport, Roots>();

/** @internal */
export async function directoryOf(
  transport: Transport,
  kind: "data" | "shared",
  folder: string | undefined,
  options: CallOptions,
): Promise<string> {
  rejectUnknown(`${kind}Directory`, options, CALL);
  if (folder !== undefined && !FOLDERS[kind].some((one) => one === folder)) {
    const message = `unknown folder '${folder}': expected one of ${FOLDERS[kind].join(", ")}`;
    throw new CoterieError("bad_argument", message);
  }
  const roots = known.get(transport) ?? await transport.json<Roots>(
    { method: "GET", path: "directories", returns: ["data", "shared"] },
    { ...options, endpoint: transport.first },
  );
  known.set(transport, roots);
  const root = roots[kind];
  if (root === null) {
    const code = kind === "shared" ? "no_shared_home" : "unavailable";
    throw new CoterieError(code, `the first node has no ${kind} directory`);
  }
  try {
    await access(kind === "shared" ? join(root, ".coterie-home") : root);
    if (folder === undefined) return root;
    await mkdir(join(root, folder), { recursive: true });
    return join(root, folder);
  } catch (cause) {
    const message = `the ${kind} directory is not mounted or not accessible: ${messageOf(cause)}`;
    throw unavailable(message, cause);
  }
}
