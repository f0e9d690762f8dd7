// The public types of locks and elections.
import type { CallOptions } from "../common/types.js";
import type { CallLimits } from "../common/waiting.js";

export interface WaitOptions extends CallOptions {
  /**
   * Abort this signal to stop waiting for the lock or leadership. Aborting has no effect after the
   * acquisition has succeeded.
   */
  signal?: AbortSignal | undefined;
  /**
   * How long to retry while no node is available. Time spent waiting for someone else to release
   * the lock or leadership does not count toward this limit.
   */
  timeoutMs?: number | undefined;
  /**
   * How long to wait for the lock or leadership to become free before failing with the error code
   * `held`. By default, `lock` and `campaign` wait indefinitely.
   */
  waitMs?: number | undefined;
  /**
   * A description of this client, e.g. its address. Other clients can see it while this client
   * holds the lock or leadership.
   */
  label?: string | undefined;
}

export interface LockOptions extends WaitOptions {
  /** If true, acquires a shared (read) lock, which several clients can hold at once. */
  shared?: boolean | undefined;
  /**
   * Treats the lock as a semaphore with this many permits, and acquires one of them. All clients of
   * the semaphore must specify the same number.
   */
  permits?: number | undefined;
  /** How long the lock stays unavailable if its holder disappears without releasing it. */
  delayMs?: number | undefined;
}

export interface LockInfo {
  name: string;
  mode: "exclusive" | "shared" | "semaphore";
  /** `instance` is "APPLICATION/INSTANCE". Nodes set it for client sessions. */
  holders: { node: string; fence: string; label: string; instance?: string }[];
  /** The number of callers that currently hold the lock. */
  held: number;
  waiters: number;
  acquired: string | null;
  /** True if no client holds the lock, but a node still has it cached for fast reacquisition. */
  idle: boolean;
  /**
   * True if the lock is temporarily unavailable because its holder disappeared without releasing
   * it. This lasts for the `delayMs` that the holder specified.
   */
  delayed: boolean;
  permits?: number;
}

/** The leader of an election. `node` is null if there is none. `instance` is as for a lock. */
export type Leader =
  | {
    name: string; node: string; label: string; fence: string; since: string; candidates: number;
    instance?: string;
  }
  | { name: string; node: null; label?: undefined; fence?: undefined; instance?: undefined };

/** @internal */
export type WaitLimits = CallLimits & Pick<WaitOptions, "waitMs">;
