// The entry point coterie/express-session: a session store for Express.
/// <reference lib="esnext.disposable" preserve="true" />
import { Store, type SessionData } from "express-session";

import { messageOf } from "./errors.js";
import { KeySpace } from "./key-space.js";
import { checkInteger, rejectUnknown } from "./options.js";
import { StoreConnection, type StoreOptions } from "./store-connection.js";

export interface SessionStoreOptions extends StoreOptions {
  /** The TTL of a session whose cookie has no `maxAge`. Defaults to one day. */
  ttlMs?: number | undefined;
  /** If true, only a change to a session renews its TTL, which saves other requests a write. */
  disableTouch?: boolean | undefined;
}

type Callback<T = void> = (error: unknown, result?: T) => void;

function warn(error: unknown): void {
  if (error) process.emitWarning(`the session store failed: ${messageOf(error)}`, "CoterieStore");
}

/** Passes the outcome to the callback outside the promise, which would catch its exceptions. */
function run<T>(callback: Callback<T> | undefined, operation: () => Promise<T>): void {
  operation().then(
    (result) => { process.nextTick(callback ?? warn, null, result); },
    (error: unknown) => { process.nextTick(callback ?? warn, error); },
  );
}

/**
 * Stores Express sessions in the cluster as JSON: `session({ store: new CoterieStore(), ... })`.
 * A failed call passes its error to the callback, or emits a process warning if there is none.
 */
export class CoterieStore extends Store {
  readonly #connection: StoreConnection;
  readonly #keys: KeySpace;
  readonly #ttlMs: number;
  readonly #disableTouch: boolean;

  constructor(options: SessionStoreOptions = {}) {
    super();
    rejectUnknown("CoterieStore", options, ["cluster", "prefix", "ttlMs", "disableTouch"]);
    checkInteger("ttlMs", options.ttlMs, 1);
    this.#connection = new StoreConnection(options.cluster);
    this.#keys = KeySpace.at(this.#connection, options.prefix ?? "express-session/");
    this.#ttlMs = options.ttlMs ?? 86_400_000;
    this.#disableTouch = options.disableTouch ?? false;
  }

  override get(id: string, callback: Callback<SessionData | null>): void {
    run(callback, async () => JSON.parse(await this.#keys.get(id) ?? "null") as SessionData | null);
  }

  override set(id: string, session: SessionData, callback?: Callback): void {
    run(callback, async () => this.#keys.set(id, JSON.stringify(session), this.#ttlOf(session)));
  }

  /** Renews the TTL. It neither overwrites a concurrent change nor revives a destroyed session. */
  override touch(id: string, session: SessionData, callback?: Callback): void {
    run(callback, async () => {
      if (!this.#disableTouch) await this.#keys.touch(id, this.#ttlOf(session));
    });
  }

  override destroy(id: string, callback?: Callback): void {
    run(callback, async () => { await this.#keys.remove(id); });
  }

  /** Loads all sessions into an array. Each has its session id in the property `id`. */
  override all(callback: Callback<(SessionData & { id: string })[]>): void {
    run(callback, async () => {
      const sessions = [];
      for await (const [id, text] of this.#keys.entries()) {
        sessions.push({ ...JSON.parse(text) as SessionData, id });
      }
      return sessions;
    });
  }

  override length(callback: Callback<number>): void {
    run(callback, () => this.#keys.count());
  }

  override clear(callback?: Callback): void {
    run(callback, () => this.#keys.clear());
  }

  /** Closes the store, and its client unless that is shared. */
  close(): Promise<void> {
    return this.#connection.close();
  }

  // `touch` does not update the stored `cookie.expires`, so that time can pass in a live session.
  #ttlOf({ cookie }: Partial<SessionData>): number {
    const maxAge = cookie?.originalMaxAge;
    return typeof maxAge === "number" && !Number.isNaN(maxAge) ? maxAge : this.#ttlMs;
  }
}
