// Chooses how a cache receives its invalidations: with the poll that all caches share, with a poll
// of its own before version 0.5.0, or from a stream before version 0.4.0.
import { lacksSupport, unless } from "../common/errors.js";
import type { Signal } from "../common/waiting.js";
import type { Fallbacks, Subject } from "./fallbacks.js";

/** The polls throw if the node or the cluster does not support them. */
export interface CacheSource {
  pollShared(): Promise<never>;
  /** Polls once. */
  pollAlone(): Promise<true>;
  /** Follows the stream until the signal aborts. */
  followStream(until: Signal): Promise<void>;
}

export class CacheFallbacks {
  readonly #fallbacks: Fallbacks;
  readonly #source: CacheSource;
  readonly #withoutLeases: Subject = { kind: "leases" };

  constructor(fallbacks: Fallbacks, source: CacheSource) {
    this.#fallbacks = fallbacks;
    this.#source = source;
  }

  /** Receives invalidations in the best available way, until it is time to choose again. */
  async receive(): Promise<void> {
    const [fallbacks, source] = [this.#fallbacks, this.#source];
    const withoutLeases = fallbacks.get(this.#withoutLeases);
    if (withoutLeases) return source.followStream(withoutLeases);
    const triesShared = !fallbacks.get("shared_polls");
    if (triesShared) await unless(lacksSupport, source.pollShared());
    const pollAlone = async (): Promise<boolean> =>
      await unless(lacksSupport, source.pollAlone()) ?? false;
    if (!await pollAlone()) fallbacks.begin(this.#withoutLeases, pollAlone);
    else if (triesShared) fallbacks.begin("shared_polls");
  }

  close(): void {
    this.#fallbacks.end(this.#withoutLeases);
  }
}
