// The entry point coterie/express-session: a session store for Express.
/// <reference lib="esnext.disposable" preserve="true" />
import { Store, type SessionData } from "express-session";

import { CoterieError, messageOf } from "./common/errors.js";
import { checkInteger, rejectUnknown } from "./common/options.js";
import { KeySpace } from "./stores/key-space.js";
import { StoreConnection, type StoreOptions } from "./stores/store-connection.js";

/** Converts sessions to and from strings. It must keep all fields of the session's `cookie`. */
export interface SessionSerializer {
  stringify(session: SessionData): string;
  parse(text: string): SessionData | Promise<SessionData>;
}

export interface SessionStoreOptions extends StoreOptions {
  /** The TTL of a session whose cookie has no `maxAge`. Defaults to one day. */
  ttlMs?: number | undefined;
  /** Returns each session's TTL in milliseconds, in place of the cookie's `maxAge` and `ttlMs`. */
  ttlOf?: ((session: SessionData) => number) | undefined;
  /** Defaults to `JSON`. */
  serializer?: SessionSerializer | undefined;
  /** If true, only a change to a session renews its TTL, which saves other requests a write. */
  disableTouch?: boolean | undefined;
}

type Callback<T = void> = (error: unknown, result?: T) => void;

/** A session that version 2.0.0 or earlier has stored may also have its expiry time. */
interface Stored {
  cookie?: { storeExpires?: number };
}

/** Returns null if the session has expired. */
async function decode(serializer: SessionSerializer, text: string): Promise<SessionData | null> {
  const session = await serializer.parse(text) as Stored;
  if ((session.cookie?.storeExpires ?? Infinity) <= Date.now()) return null;
  delete session.cookie?.storeExpires;
  return session as SessionData;
}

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
  readonly #customTtl: SessionStoreOptions["ttlOf"];
  readonly #serializer: SessionSerializer;
  readonly #disableTouch: boolean;

  constructor(options: SessionStoreOptions = {}) {
    super();
    rejectUnknown("CoterieStore", options,
      ["cluster", "prefix", "ttlMs", "ttlOf", "serializer", "disableTouch"]);
    checkInteger("ttlMs", options.ttlMs, 1);
    this.#connection = new StoreConnection(options.cluster);
    this.#keys = KeySpace.at(this.#connection, options.prefix ?? "express-session/");
    this.#ttlMs = options.ttlMs ?? 86_400_000;
    this.#customTtl = options.ttlOf;
    this.#serializer = options.serializer ?? JSON;
    this.#disableTouch = options.disableTouch ?? false;
  }

  override get(id: string, callback: Callback<SessionData | null>): void {
    run(callback, async () => {
      const text = await this.#keys.get(id);
      return text === undefined ? null : decode(this.#serializer, text);
    });
  }

  override set(id: string, session: SessionData, callback?: Callback): void {
    run(callback, async () => {
      const ttlMs = this.#ttlOf(session);
      await this.#keys.set(id, this.#encode(session), ttlMs);
    });
  }

  /** Postpones the expiry. It neither overwrites a concurrent change nor revives a session. */
  override touch(id: string, session: SessionData, callback?: Callback): void {
    run(callback, async () => {
      if (this.#disableTouch) return;
      const ttlMs = this.#ttlOf(session);
      await this.#keys.update(id, ttlMs, async (text) => {
        const stored = await decode(this.#serializer, text);
        return stored ? this.#encode(stored) : undefined;
      });
    });
  }

  override destroy(id: string, callback?: Callback): void {
    run(callback, async () => { await this.#keys.remove(id); });
  }

  /** Loads all sessions into an array. Each has its session id in the property `id`. */
  override all(callback: Callback<(SessionData & { id: string })[]>): void {
    run(callback, async () => {
      const sessions = [];
      for await (const [id, session] of this.#sessions()) sessions.push({ ...session, id });
      return sessions;
    });
  }

  /** Lists the ids of all sessions. */
  ids(callback: Callback<string[]>): void {
    run(callback, () => this.#ids());
  }

  override length(callback: Callback<number>): void {
    run(callback, async () => (await this.#ids()).length);
  }

  override clear(callback?: Callback): void {
    run(callback, () => this.#keys.clear());
  }

  /** Closes the store, and its client unless that is shared. */
  async close(): Promise<void> {
    await this.#keys.flush();
    await this.#connection.close();
  }

  /** The serializer gets the cookie as plain data, and not as an object of Express's class. */
  #encode(session: Partial<SessionData>): string {
    const cookie: unknown = JSON.parse(JSON.stringify(session.cookie ?? {}));
    return this.#serializer.stringify({ ...session, cookie } as SessionData);
  }

  async *#sessions(): AsyncGenerator<[string, SessionData], void> {
    for await (const [id, text] of this.#keys.entries()) {
      const session = await decode(this.#serializer, text);
      if (session) yield [id, session];
    }
  }

  async #ids(): Promise<string[]> {
    return Array.fromAsync(this.#sessions(), ([id]) => id);
  }

  // `touch` does not update the stored `cookie.expires`, so that time can pass in a live session.
  #ttlOf(session: SessionData): number {
    if (this.#customTtl) {
      const ttlMs: unknown = this.#customTtl(session);
      if (typeof ttlMs === "number" && !Number.isNaN(ttlMs)) return ttlMs;
      throw new CoterieError("bad_argument", "ttlOf must return a number of milliseconds");
    }
    const maxAge = (session as Partial<SessionData>).cookie?.originalMaxAge;
    return typeof maxAge === "number" && !Number.isNaN(maxAge) ? maxAge : this.#ttlMs;
  }
}
