// Makes a store's calls for one key take effect in call order, as they do on a Redis connection.
import { hasCode, isOutage, unavailable } from "../common/errors.js";

interface Write {
  result: Promise<unknown>;
  /** Whether the write was made while an earlier one was unfinished. */
  isQueued?: boolean;
  /** The action of a write that has not begun, and that a later write may replace. */
  waiting?: (() => Promise<unknown>) | undefined;
}

/**
 * Waits for an earlier write. If that has found the cluster unavailable, this call fails too, so
 * that the timeouts of a key's calls do not add up.
 */
async function settled({ result }: Write): Promise<void> {
  try {
    await result;
  } catch (cause) {
    if (!isOutage(cause) && !hasCode(cause, "indeterminate")) return;
    const message = "the call was not sent, because an earlier write to its key was not confirmed";
    throw unavailable(message, cause);
  }
}

/** @internal */
export class KeyOrder {
  /** The latest unfinished write of each key. */
  readonly #writes = new Map<string, Write>();

  /** Returns a promise to await before reading the key, if it has an unfinished write. */
  beforeRead(key: string): Promise<void> | undefined {
    const write = this.#writes.get(key);
    return write && settled(write);
  }

  /**
   * Runs a write after the key's earlier ones. Waiting writes that `overwrite` are combined: only
   * the last is sent and all share its outcome, so that a hot key builds no backlog.
   */
  write<T>(key: string, overwrites: boolean, action: () => Promise<T>): Promise<T> {
    const previous = this.#writes.get(key);
    if (overwrites && previous?.waiting) {
      previous.waiting = action;
      return previous.result as Promise<T>;
    }
    const begin = (): Promise<unknown> => {
      const latest = write.waiting ?? action;
      write.waiting = undefined;
      return latest();
    };
    const waiting = overwrites ? action : undefined;
    const write: Write = previous
      ? { result: settled(previous).then(begin), isQueued: true, waiting }
      : { result: action() };
    const forget = (): boolean => this.#writes.get(key) === write && this.#writes.delete(key);
    this.#writes.set(key, write);
    write.result.then(forget, forget);
    return write.result as Promise<T>;
  }

  /** Waits for the queued writes. Without them, their keys would keep an earlier value. */
  async flush(): Promise<void> {
    const queued = [...this.#writes.values()].filter((write) => write.isQueued);
    await Promise.allSettled(queued.map((write) => write.result));
  }
}
