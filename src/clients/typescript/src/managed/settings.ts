// The settings of a managed node, and their form in the protocol of `coterie attach`.
import { fileURLToPath } from "node:url";

import { CoterieError } from "../common/errors.js";
import { CONNECT } from "../services/cluster.js";

/**
 * The settings of a node's configuration file, in camel case. The node validates them. A duration
 * is a number of milliseconds or a string such as "5s", and a path is a string or a file URL.
 */
export interface NodeSettings {
  /** The data directory, on a persistent local disk. It requires `seeds` or `bootstrap`. */
  data?: string | URL | undefined;
  /**
   * If true, the node is a development node, and `data` is an error. If false, `data` is required.
   * If it is unset, `data` is required unless the environment has `COTERIE_DEVELOPMENT=1`.
   */
  development?: boolean | undefined;
  /** The addresses at which the node forms or joins its cluster. Use one list on all machines. */
  seeds?: string | readonly string[] | undefined;
  /** Forms a cluster of one node, which others can join. */
  bootstrap?: "single" | undefined;
  /** The local address on which the node listens for other nodes. Defaults to 127.0.0.1:7400. */
  bind?: string | undefined;
  /** The file with the cluster key, which encrypts the traffic between nodes. */
  keyFile?: string | URL | undefined;
  /** The node's name, which must be unique in the cluster. Defaults to the machine's hostname. */
  name?: string | undefined;
  /** If true, the node never votes, so stopping it cannot cost the cluster its quorum. */
  nonVoter?: boolean | undefined;
  /** A configuration file. Settings in code and `COTERIE_NODE_*` variables override it. */
  config?: string | URL | undefined;
  /** How long the node keeps running after its last process has gone. Defaults to 5 seconds. */
  linger?: number | string | undefined;
  /**
   * By default, the last process waits until the node has handed over its leadership. If true, it
   * also stops the node at once and waits for that. If false, it does not wait at all.
   */
  waitForStop?: boolean | undefined;
  [setting: string]: unknown;
}

const DURATIONS = ["call-timeout", "drain-delay", "linger", "session-ttl", "verify-interval"];
/** Both the node and the client have an option with each of these names. */
const SHARED_NAMES = ["advertise", "jobConcurrency"];

function valueOf(name: string, value: unknown): unknown {
  const isUrl = Object.prototype.toString.call(value) === "[object URL]";
  if (isUrl && String(value).startsWith("file:")) return fileURLToPath(String(value));
  if (typeof value === "number" && DURATIONS.includes(name)) return `${Math.ceil(value)}ms`;
  // JSON would turn NaN into null, so the node would use its default instead of refusing it.
  return typeof value === "number" && !Number.isFinite(value) ? String(value) : value;
}

/** @internal Returns the request line. Throws `bad_argument` if a setting belongs to the client. */
export function requestOf(settings: NodeSettings): string {
  const entries = Object.entries(settings).map(([key, value]) => {
    if (CONNECT.includes(key) && !SHARED_NAMES.includes(key)) {
      throw new CoterieError("bad_argument",
        `'${key}' is an option of the client, not of the node: pass it as client: { ${key} }`);
    }
    const name = key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    return [name, valueOf(name, value)] as const;
  });
  return `${JSON.stringify(Object.fromEntries(entries))}\n`;
}
