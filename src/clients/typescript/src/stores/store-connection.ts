// The client of a framework store. Frameworks create stores synchronously, so it connects lazily.
import { types } from "node:util";

import { inCurrentContext } from "../common/context.js";
import { CoterieError, ignore } from "../common/errors.js";
import { rejectUnknown } from "../common/options.js";
import { Cluster, CONNECT, connect, type ConnectOptions } from "../services/cluster.js";
import type { Values } from "../services/values.js";

export interface StoreOptions {
  /**
   * A client from `start` or `connect` to share, or the options for a client that the store opens
   * on first use. By default, the store calls `connect()` without options.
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
  readonly #connect: () => Promise<Cluster>;
  #cluster: Cluster | undefined;
  #owned: Promise<Cluster> | undefined;
  #isClosed = false;

  constructor(source: Cluster | ConnectOptions = {}) {
    // These have no options, so the store would silently connect to the default cluster.
    if (typeof source !== "object" || types.isPromise(source) || Array.isArray(source)) {
      throw new CoterieError("bad_argument",
        "'cluster' must be the result of `await start()` or `await connect()`, or an object " +
          "with the options of `connect`");
    }
    const [shared, options] = source instanceof Cluster ? [source, {}] : [undefined, source];
    rejectUnknown("a store's cluster", options, CONNECT);
    this.#cluster = shared;
    // The first call finds out whether a node responds, so that it waits for one timeout only.
    this.#connect = inCurrentContext(() => connect({ ...options, lazyConnect: true }));
  }

  /** Returns the client if it is connected and the store is open. */
  get current(): Cluster | undefined {
    return this.#isClosed ? undefined : this.#cluster;
  }

  /** Returns the client. If connecting fails, the next call tries again. */
  async cluster(): Promise<Cluster> {
    if (this.#isClosed) throw new CoterieError("closed", "the store is closed");
    if (this.#cluster) return this.#cluster;
    this.#owned ??= this.#connect().catch((error: unknown) => {
      this.#owned = undefined;
      throw error;
    });
    return (this.#cluster = await this.#owned);
  }

  async values(): Promise<Values> {
    return (this.current ?? await this.cluster()).values;
  }

  /** Closes the client, unless it is shared. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#owned?.then((cluster) => cluster.close(), ignore);
  }
}
