// Invalidations of a cache. What it holds stays with the program.
import { Feed, type Cut } from "./feed.js";
import type { Transport } from "./transport.js";
import type { CallOptions, FeedOptions } from "./types.js";
import { contentOf } from "./wire.js";

export interface InvalidateOptions extends CallOptions {
  /** Only this key. With neither key nor mark everything is forgotten. */
  key?: string | undefined;
  /** Only the entries with this mark. */
  tag?: string | undefined;
  /** Alias of `tag`. */
  mark?: string | undefined;
  /** Returns when all live nodes have passed it on. */
  wait?: boolean | undefined;
}

/**
 * `reset`: forget everything. `verified`: whether each invalidation would be heard. The cache is
 * not to be believed before the first `verified`, nor while the last one is false.
 */
export type CacheEvent =
  | { type: "reset" }
  | { type: "invalidated"; key: string; mark?: undefined }
  | { type: "invalidated"; key?: undefined; mark: string }
  | { type: "verified"; is: boolean };

type CacheLine =
  | { type: "reset" }
  | { type: "invalidated"; key?: string; keyHex?: string; mark?: string; markHex?: string }
  | { type: "verified"; is: boolean };

export class Cache {
  readonly name: string;
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport, name: string) {
    this.name = name;
    this.#transport = transport;
  }

  async invalidate(options: InvalidateOptions = {}): Promise<void> {
    const { name } = this;
    const query = { key: options.key, mark: options.tag ?? options.mark, wait: options.wait };
    const request = { method: "DELETE", path: "caches", name, query, isIdempotent: true } as const;
    await this.#transport.send(request, options);
  }

  follow(options: FeedOptions = {}): Feed<CacheEvent> {
    let isNew = true;
    return Feed.open(this.#transport, options, {
      request: () => ({ path: "caches", name: this.name }),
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
              ? { type: "invalidated", mark: contentOf(line.mark, line.markHex).text }
              : { type: "invalidated", key: contentOf(line.key, line.keyHex).text };
        }
      },
    });
  }
}
