// The list of an application's instances, and the owners of keys among them.
import { createHash } from "node:crypto";

import type { Cut, Source } from "../transport/feed.js";

/** One open session of an application's instance. Processes that share a name have one each. */
export interface InstanceInfo {
  session: number;
  application: string;
  instance: string;
  /** The instance's `advertise` option. */
  address: string;
  tags: Record<string, string>;
  state: "active" | "passive" | "revoked";
  /** The node through which the session was opened. */
  node: string;
  ttlMs: number;
  opened: string;
  locks: string[];
  queues: string[];
  runners: string[];
  /** The number of queue entries that the session is processing. */
  entries: number;
  /** The number of job runs that the session is executing. */
  runs: number;
}

/** @internal */
export interface InstanceLine {
  type: "instances";
  items: InstanceInfo[];
}

/** @internal Yields the whole list, first and after each change. */
export function instanceSource(application?: string): Source<InstanceLine, InstanceInfo[]> {
  let previous: string | undefined;
  return {
    isReplicated: true,
    request: () => ({ path: "instances", query: { application, watch: true } }),
    *hear(line: InstanceLine | Cut) {
      if (line.type !== "instances") return;
      // Each stream starts with the whole list, which is no change after a reconnection.
      const list = JSON.stringify(line.items);
      if (list === previous) return;
      previous = list;
      yield line.items;
    },
  };
}

/** @internal Yields the names of the active instances, from the first list that includes `own`. */
export async function* activeNames(
  lists: AsyncIterable<InstanceInfo[]>,
  own: string,
): AsyncGenerator<Set<string>, void> {
  let isListed = false;
  for await (const list of lists) {
    isListed ||= list.some(({ instance, state }) => instance === own && state !== "revoked");
    const active = list.filter(({ state }) => state === "active");
    if (isListed) yield new Set(active.map(({ instance }) => instance));
  }
}

/** @internal Chooses by rendezvous hashing, in the same way as the other languages. */
export function ownerAmong(names: Iterable<string>, key: string): string | null {
  let [owner, highest]: [string | null, string] = [null, ""];
  for (const name of names) {
    const score = createHash("sha256").update(`${name}\0${key}`).digest("hex");
    if (score > highest) [owner, highest] = [name, score];
  }
  return owner;
}
