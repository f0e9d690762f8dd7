// Types that all services share.

/** A value or message body to send. Strings are encoded as UTF-8. */
export type Data = string | Uint8Array;

/**
 * A received value or message body. `text` is `bytes` decoded as UTF-8, with invalid sequences
 * replaced by U+FFFD.
 */
export interface Content {
  readonly bytes: Uint8Array;
  readonly text: string;
}

export interface CallOptions {
  /** Cancels the call, which throws the signal's reason. A cancelled write may still be applied. */
  signal?: AbortSignal | undefined;
  /** The time limit for this call, including retries. Defaults to the client's `timeoutMs`. */
  timeoutMs?: number | undefined;
}

export interface ReadOptions extends CallOptions {
  /** If true, reads the node's local copy, which needs no quorum but may be out of date. */
  stale?: boolean | undefined;
  /**
   * Reads the node's local copy, but fails if that copy may be more than this many milliseconds
   * old.
   */
  maxAgeMs?: number | undefined;
}

/** A lock name and fencing token, used for fenced writes. Every `Hold` is a `Guard`. */
export interface Guard {
  readonly name: string;
  readonly fence: string;
}

export interface GuardedOptions extends CallOptions {
  /** Makes the write fail with `lock_lost` unless the lock is held with this fencing token. */
  guard?: Guard | undefined;
}

export interface FeedOptions {
  /** Cancels the feed. The loop that reads the feed then throws the signal's reason. */
  signal?: AbortSignal | undefined;
}

/** The status of the responding node and its view of the cluster. */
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
  /** The number of further voters that can fail without loss of quorum. */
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
