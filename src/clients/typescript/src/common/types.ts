// Types that all services share.

/** A value or message body to send. Strings are encoded as UTF-8. */
export type Data = string | Uint8Array;

/**
 * A received value or message body. `text` is `bytes` decoded as UTF-8, with invalid sequences
 * replaced by U+FFFD. Large binary content is decoded only when you first read `text`.
 */
export interface Content {
  readonly bytes: Uint8Array;
  readonly text: string;
}

export interface CallOptions {
  /**
   * Abort this signal to cancel the call. The call then throws the signal's `reason`. A cancelled
   * write may still be applied.
   */
  signal?: AbortSignal | undefined;
  /** The time limit for this call, including retries. Defaults to the client's `timeoutMs`. */
  timeoutMs?: number | undefined;
}

export interface ReadOptions extends CallOptions {
  /**
   * If true, the node answers from its local replica. Such a read works without a quorum, but may
   * return outdated data.
   */
  stale?: boolean | undefined;
  /**
   * Allows a stale read from the node's local replica. The read fails unless the replica is known
   * to be at most this many milliseconds out of date.
   */
  maxAgeMs?: number | undefined;
}

/**
 * A lock name and fencing token. Pass it as a write's `guard` option to make the write fail if you
 * no longer hold the lock. You can use the `Hold` that `Cluster.lock` returns as a `Guard`.
 */
export interface Guard {
  readonly name: string;
  readonly fence: string;
}

export interface GuardedOptions extends CallOptions {
  /**
   * A lock that you hold, usually the result of `Cluster.lock`. The write fails with the error code
   * `lock_lost` if the lock is no longer held with the same fencing token.
   */
  guard?: Guard | undefined;
}

export interface FeedOptions {
  /**
   * Abort this signal to close the event stream. The `for await` loop that reads it then throws the
   * signal's reason.
   */
  signal?: AbortSignal | undefined;
}

/** The lifecycle states of an instance, which it passes through in this order. */
export type InstanceState = "activating" | "active" | "passivating" | "passive";

/** A problem of the cluster, or of some of its nodes, queues or jobs. */
export interface HealthCondition {
  /** The stable code, such as "disk_full". Later versions may add codes. */
  code: string;
  severity: "notice" | "warning" | "critical";
  /** One of "cluster", "node", "application", "queue", "job" and "token". */
  subjectType: string;
  /** The names of the first 50 affected subjects. */
  subjects: string[];
  /** The number of all subjects. */
  count: number;
  /** A description of the problem for people. */
  summary: string;
  /** What an operator can do. */
  remedy: string;
}

/** The status of one node, and the state of the cluster as that node sees it. */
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
  /** The most severe come first. */
  conditions?: HealthCondition[];
  voters: number;
  votersInContact: number;
  /** The number of additional voting nodes that can fail without the cluster losing its quorum. */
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
