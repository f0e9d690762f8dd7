// Finds the nodes of this machine by their links in the control directories.
import { lstatSync, readdirSync, realpathSync, statSync } from "node:fs";
import { basename, isAbsolute, join } from "node:path";

import { CoterieError, unavailable } from "../common/errors.js";
import type { Status } from "../common/types.js";
import { Scope } from "../common/waiting.js";
import { Endpoint } from "./endpoint.js";

const PATIENCE_MS = 10_000;
const PACKAGED = "/run/coterie";

function orNone<T>(look: () => T): T | undefined {
  try {
    return look();
  } catch {
    return undefined;
  }
}

function pathsIn(directory: string): string[] {
  return (orNone(() => readdirSync(directory)) ?? []).sort().map((name) => join(directory, name));
}

/** The same places as the command looks at. */
export function controlDirectories(): string[] {
  const user = process.geteuid?.();
  if (user === undefined) return [];
  const ofService = process.env.RUNTIME_DIRECTORY?.split(":")[0] ?? "";
  const parents = [
    process.env.XDG_RUNTIME_DIR ?? "",
    ofService,
    `/run/user/${user}`,
    "/run",
    ...pathsIn("/run").filter((path) => !((orNone(() => statSync(path).mode) ?? 0o002) & 0o002)),
  ];
  const all = [
    ...parents.map((parent) => join(parent, "coterie")),
    ...(basename(ofService) === "coterie" ? [ofService] : []),
    `/tmp/coterie-${user}`,
  ];
  return [...new Set(all.filter((path) => isAbsolute(path)))];
}

/** Returns whether only this user, or for root the packaged node, can have put a link there. */
function isTrusted(directory: string): boolean {
  const found = orNone(() => lstatSync(directory));
  if (!found?.isDirectory()) return false;
  const user = process.geteuid?.();
  if (user === 0 && directory === PACKAGED) return !(found.mode & 0o022);
  return found.uid === user && !(found.mode & 0o077);
}

async function statusAt(socket: string, signal: AbortSignal): Promise<Status | undefined> {
  const endpoint = new Endpoint(socket);
  try {
    const attempt = { signal, leftMs: PATIENCE_MS, connectMs: PATIENCE_MS, silenceMs: PATIENCE_MS };
    return (await endpoint.call({ method: "GET", path: "status" }, attempt)).json as Status;
  } catch {
    return undefined;
  } finally {
    endpoint.close();
  }
}

/** The sockets of the nodes that answer. Unlike its links, a socket's path outlasts a restart. */
export async function discover(directories: string[], signal?: AbortSignal): Promise<string[]> {
  const links = directories.filter(isTrusted).flatMap(pathsIn)
    .filter((path) => /^[^.].*-\d+\.api$/.test(basename(path)));
  const sockets = [...new Set(links.flatMap((link) => orNone(() => realpathSync(link)) ?? []))];
  const scope = new Scope(signal);
  const answers = await Promise.all(sockets.map((socket) => statusAt(socket, scope.signal)));
  scope.leave();
  signal?.throwIfAborted();

  const live = sockets.flatMap((socket, i) => (answers[i] ? { ...answers[i], socket } : []));
  if (live.length === 0) {
    const message = "no node of this user responds: start one with `coterie dev`, or set " +
      "COTERIE_API to the addresses of your nodes";
    throw unavailable(message);
  }
  const names = new Set(live.map((one) => one.cluster));
  const ids = new Set(live.flatMap((one) => one.clusterId ?? []));
  if (names.size > 1 || ids.size > 1) {
    const all = live.map((one) => `${one.socket} (${one.cluster} ${one.clusterId ?? "unformed"})`);
    throw new CoterieError(
      "bad_argument",
      `found several clusters locally; set COTERIE_API to one cluster's nodes: ${all.join(", ")}`,
    );
  }
  return live.map((one) => one.socket);
}
