// Invalidations of a cache. What it holds stays with the program.
import { checkName } from "../common/names.js";
import { CALL, FEED, rejectUnknown } from "../common/options.js";
import type { CallOptions, FeedOptions } from "../common/types.js";
import { contentOf, type Request } from "../common/wire.js";
import { Feed, type Cut } from "../transport/feed.js";
import { sendWithQuorum } from "../transport/quorum.js";
import type { Transport } from "../transport/transport.js";

/** Selects the entries to invalidate. Without `key` or `tag`, the whole cache is invalidated. */
export interface InvalidateOptions extends CallOptions {
  /** Invalidates only this key. */
  key?: string | undefined;
  /** Invalidates only the entries that have this cache tag. */
  tag?: string | undefined;
  /**
   * If true, the call resolves only after all live nodes have received the invalidation. It fails
   * with the code `no_quorum` if it cannot reach a node that has a quorum in time.
   */
  wait?: boolean | undefined;
}

/**
 * An event that tells you how to update your local cache. On a `reset` event, clear the cache. On
 * an `invalidated` event, evict the entry named in `key`, or all entries with the cache tag in
 * `tag`.
 *
 * A `verified` event reports in its `is` field whether invalidations are being delivered reliably.
 * Bypass the cache until you receive one with `is: true`, and again whenever `is` becomes false.
 */
export type CacheEvent =
  | { type: "reset" }
  | { type: "invalidated"; key: string; tag?: undefined }
  | { type: "invalidated"; key?: undefined; tag: string }
  | { type: "verified"; is: boolean };

type CacheLine =
  | { type: "reset" }
  | { type: "invalidated"; key?: string; keyHex?: string; mark?: string; markHex?: string }
  | { type: "verified"; is: boolean };

/** @internal Sends a change to all users of a cache. */
export async function broadcast(
  transport: Transport,
  change: Pick<Request, "method" | "name" | "query" | "body">,
  options: CallOptions & { wait?: boolean | undefined },
): Promise<void> {
  const query = { ...change.query, wait: options.wait };
  const request = { ...change, path: "caches", query, isIdempotent: true } as const;
  if (options.wait) {
    await sendWithQuorum(transport, { ...request, hasOwnConnection: true }, options);
  } else {
    await transport.send({ ...request, followsMajority: true }, options);
  }
}

/** Cluster-wide invalidation for a cache. Your application stores the cached values itself. */
export class Cache {
  readonly name: string;
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport, name: string) {
    this.name = name;
    this.#transport = transport;
  }

  /**
   * Notifies all users of this cache, cluster-wide, to evict one key, all entries with a tag, or
   * everything. A string is short for `{ key }`.
   */
  async invalidate(what: InvalidateOptions | string = {}): Promise<void> {
    if (Array.isArray(what) || (what as unknown) === null) checkName("a cache key", what);
    const options = typeof what === "object" ? what : { key: what };
    rejectUnknown("cache.invalidate", options, [...CALL, "key", "tag", "wait"]);
    const query = { key: options.key, mark: options.tag };
    if (query.key !== undefined) checkName("a cache key", query.key);
    if (query.mark !== undefined) checkName("a cache tag", query.mark);
    await broadcast(this.#transport, { method: "DELETE", name: this.name, query }, options);
  }

  /**
   * Returns a feed of this cache's invalidations. The first event is a `reset`, which tells you to
   * clear your local cache.
   */
  follow(options: FeedOptions = {}): Feed<CacheEvent> {
    rejectUnknown("cache.follow", options, FEED);
    let isNew = true;
    return Feed.open(this.#transport, options, {
      request: () => ({ path: "caches", name: this.name, followsMajority: true }),
      *hear(line: CacheLine | Cut): Iterable<CacheEvent> {
        switch (line.type) {
          case "cut here":
            isNew = true;
            yield { type: "verified", is: false };
            break;
          case "reset":
            yield { type: "reset" };
            if (isNew) yield { type: "verified", is: true };
            isNew = false;
            break;
          case "verified":
            isNew = false;
            yield { type: "verified", is: line.is };
            break;
          case "invalidated":
            yield (line.key ?? line.keyHex) === undefined
              ? { type: "invalidated", tag: contentOf(line.mark, line.markHex).text }
              : { type: "invalidated", key: contentOf(line.key, line.keyHex).text };
        }
      },
    });
  }
}
