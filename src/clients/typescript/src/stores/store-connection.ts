// The client of a framework store. Frameworks create stores synchronously, so it connects lazily.
import { CoterieError, ignore } from "../common/errors.js";
import { Cluster, connect, type ConnectOptions } from "../services/cluster.js";
import type { Values } from "../services/values.js";

export interface StoreOptions {
  /**
   * A client to share, or the options for a client that the store opens on first use. By default,
   * the store calls `connect()` without options.
   */
  cluster?: Cluster | ConnectOptions | undefined;
  /**
   * The prefix of the store's keys, of 1 to 128 bytes. `clear` removes keys by prefix, so use it
   * for nothing else. Defaults to `keyv/` or `express-session/`.
   */
  prefix?: string | undefined;
}

/** @internal */
export class StoreConnection {
  readonly #source: Cluster | ConnectOptions;
  #owned: Promise<Cluster> | undefined;
  #isClosed = false;

  constructor(source: Cluster | ConnectOptions = {}) {
    // These have no options, so the store would silently connect to the default cluster.
    if (typeof source !== "object" || source instanceof Promise || Array.isArray(source)) {
      throw new CoterieError("bad_argument",
        "'cluster' must be the result of `await connect()`, or an object with its options");
    }
    this.#source = source;
  }

  /** Returns the key-value store. If connecting fails, the next call tries again. */
  async values(): Promise<Values> {
    if (this.#isClosed) throw new CoterieError("closed", "the store is closed");
    if (this.#source instanceof Cluster) return this.#source.values;
    this.#owned ??= connect(this.#source).catch((error: unknown) => {
      this.#owned = undefined;
      throw error;
    });
    return (await this.#owned).values;
  }

  /** Closes the client, unless it is shared. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#owned?.then((cluster) => cluster.close(), ignore);
  }
}
