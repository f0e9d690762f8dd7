// The cluster's members, and the stream of their changes.
import type { Cut, Source } from "../transport/feed.js";

/** A faulty link from one member to the live member `to`. */
export interface BrokenLink {
  to: string;
  /** Whether TCP works. */
  tcp: boolean;
  /** Whether UDP works. */
  udp: boolean;
  /** Whether the opposite direction works. */
  oneWay: boolean;
  /** A description of the fault for people. */
  text: string;
}

/**
 * A node that is a member of the cluster. `address` is its address for node-to-node traffic, not
 * the HTTP API address that clients use.
 */
export interface Member {
  name: string;
  id: string;
  address: string;
  state: string;
  role: string;
  since: string | null;
  rttMs: number | null;
  tags: Record<string, string>;
  version: string;
  leader: boolean;
  self: boolean;
  passive: boolean;
  log: number;
  parent: string | null;
  depth: number;
  /**
   * The number of committed log entries that the member lacks, if known. The changes of a feed
   * omit this field and `brokenLinks`.
   */
  lag?: number | null;
  /** The faulty links from this member. */
  brokenLinks?: BrokenLink[];
  /**
   * The codes of the health conditions that name this member, except for notices. The changes of a
   * feed omit this field.
   */
  conditions?: string[];
}

export type MemberState = "alive" | "suspect" | "stopping" | "unreachable" | "failed" | "left";

/** A member's role in consensus. It is empty if the reporting node has no replicated log. */
export type MemberRole = "voter" | "standby" | "observer" | "";

/** A member whose state and role have precise types. */
export interface TypedMember extends Member {
  state: MemberState;
  role: MemberRole;
}

/** The kinds of change. Later versions may add kinds; treat an unknown one like "updated". */
export type MemberChange =
  | "joined"
  | "left"
  | "failed"
  | "recovered"
  | "tags_changed"
  | "updated"
  | "leader_elected"
  | "leader_lost";

/**
 * A snapshot has all members that have not left, and replaces everything that earlier events have
 * reported. Any other event has one member as it is after the change.
 */
export type MemberEvent =
  | { type: "snapshot"; members: TypedMember[] }
  | { type: MemberChange; member: TypedMember };

/** The plugin sets of a cluster. Each set maps the names of plugins to their versions. */
export interface Plugins {
  /** The set of the node that has responded. */
  plugins: Record<string, string>;
  /** Each distinct set of the live nodes, that node's first. It is null until it is received. */
  sets: { plugins: Record<string, string> | null; nodes: string[] }[];
  /** The nodes that have declared no plugins. */
  silent: string[];
}

/** @internal */
export type MemberLine =
  | { type: "members"; items: TypedMember[] }
  | { type: "member"; change: MemberChange; member: TypedMember };

/** @internal Each connection starts with a snapshot, so the stream needs no position. */
export const memberSource: Source<MemberLine, MemberEvent> = {
  isReplicated: true,
  request: () => ({ path: "members", query: { watch: true } }),
  *hear(line: MemberLine | Cut) {
    if (line.type === "members") yield { type: "snapshot", members: line.items };
    if (line.type === "member") yield { type: line.change, member: line.member };
  },
};
