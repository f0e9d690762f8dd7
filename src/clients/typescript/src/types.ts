// Types that all services share.

/** Text is sent as UTF-8. */
export type Data = string | Uint8Array;

/** A value or a message. Where `bytes` is not UTF-8, `text` has replacement characters. */
export interface Content {
  readonly bytes: Uint8Array;
  readonly text: string;
}

export interface CallOptions {
  /** Ends the call with the signal's reason. A change that was under way may still be made. */
  signal?: AbortSignal | undefined;
  /** How long the call may take with all its repetitions, in place of the cluster's. */
  timeoutMs?: number | undefined;
}

export interface ReadOptions extends CallOptions {
  /** As the node has it, without asking a majority. */
  stale?: boolean | undefined;
  /** As `stale`, but refused when the answer may be older. */
  maxAgeMs?: number | undefined;
}

/** A lock with its fence. A `Hold` is one. */
export interface Guard {
  readonly name: string;
  readonly fence: string;
}

export interface GuardedOptions extends CallOptions {
  /** The change fails with `lock_lost` unless that lock is held by that fence. */
  guard?: Guard | undefined;
}

export interface FeedOptions {
  /** Ends the feed: its loop throws the signal's reason. */
  signal?: AbortSignal | undefined;
}

/** Of the node that has answered. */
export interface Status {
  cluster: string;
  clusterId: string | null;
  node: string;
  nodeId: string;
  state: string;
  ready: boolean;
  viewId: number;
  leader: string | null;
  term: number;
  commitIndex: number;
  appliedIndex: number;
  quorum: boolean;
  readLeaseMs: number;
  warnings: string[];
  voters: number;
  votersInContact: number;
  mayFail: number | null;
  role: string;
  parent: string | null;
  depth: number;
  children: number;
  boot: number;
  version: string;
  passive: string[];
  counters: Record<string, number>;
  level: number;
  levelSupported: number;
  levelWaitsFor: string[];
  otherClusters: Record<string, unknown>[];
}
