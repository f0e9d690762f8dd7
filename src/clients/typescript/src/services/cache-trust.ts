// Receives a cache's invalidations, and knows until when the cache may be used. It polls for
// leases, and falls back to the invalidation stream if the cluster does not support them.
import { leaseTime } from "../common/clock.js";
import { CoterieError, ignore, messageOf, unless } from "../common/errors.js";
import { pause, Scope, type Signal } from "../common/waiting.js";
import { contentOf, fromJson, toJson, type Request } from "../common/wire.js";
import type { Subject } from "../compat/fallbacks.js";
import type { Door } from "../transport/door.js";
import { isFinal, type Transport } from "../transport/transport.js";
import { Cache } from "./caches.js";

const MAX_LEASES = 64;
const RETRY_MS = 100;

/** Evicts a key, the entries that have a tag, or everything. */
type Evict = (what?: { key?: string; mark?: string }) => void;

interface Renewal {
  lease: string | null;
  position: number;
  validMs: number;
  reset: boolean;
  invalidated: { key?: string; keyHex?: string; mark?: string; markHex?: string }[];
}

export class CacheTrust {
  /** Resolves after the first attempt to obtain a lease. Rejects on a permanent error. */
  readonly ready: Promise<void>;
  /** Resolves when the cache no longer receives invalidations. */
  readonly done: Promise<void>;
  readonly #transport: Transport;
  readonly #name: string;
  readonly #maxStalenessMs: number;
  readonly #evict: Evict;
  readonly #scope: Scope;
  readonly #leases = new Map<string, { position: number; until: number }>();
  readonly #withoutLeases: Subject = { kind: "leases" };
  #validUntil = 0;
  /** Whether the invalidation stream, which replaces leases in the fallback, is reliable. */
  #isVerified = false;
  /** The node that granted the last lease. Changing the node would clear the cache. */
  #door: Door | undefined;
  #onReady: () => void = ignore;

  constructor(transport: Transport, name: string, maxStalenessMs: number, evict: Evict) {
    this.#transport = transport;
    this.#name = name;
    this.#maxStalenessMs = Math.min(maxStalenessMs, 2_000);
    this.#evict = evict;
    this.#scope = new Scope(transport.closed);
    const responded = new Promise<void>((resolve) => (this.#onReady = resolve));
    const close = (): Promise<void> => this.close();
    transport.holds.add(close);
    const running = this.#run();
    this.ready = Promise.race([responded, running]);
    this.ready.then(() => running, ignore).catch((error: unknown) => {
      if (this.#scope.signal.aborted) return;
      process.emitWarning(`cache ${name} is disabled: ${messageOf(error)}`, "CoterieCache");
    });
    this.done = running.catch(() => this.#release()).finally(() => transport.holds.delete(close));
  }

  get isValid(): boolean {
    return this.#isVerified || leaseTime() < this.#validUntil;
  }

  close(): Promise<void> {
    this.#scope.abort();
    return this.done;
  }

  async #run(): Promise<never> {
    const { fallbacks } = this.#transport;
    for (;;) {
      try {
        const fallback = fallbacks.get(this.#withoutLeases);
        if (fallback) await this.#followStream(fallback);
        else if (await this.#poll()) this.#onReady();
        else fallbacks.begin(this.#withoutLeases, () => this.#poll());
      } catch (error) {
        this.#scope.throwIfAborted();
        this.#door = undefined;
        if (isFinal(error)) throw error;
        await pause(RETRY_MS, this.#scope.signal);
        this.#onReady();
      }
    }
  }

  #request(release?: true): Request {
    for (const [lease, { until }] of this.#leases) {
      if (until <= leaseTime() || this.#leases.size > MAX_LEASES) this.#leases.delete(lease);
    }
    const leases = [...this.#leases].map(([lease, { position }]) => ({ lease, position }));
    const body = toJson({ leases, maxStalenessMs: this.#maxStalenessMs, release });
    const waitMs = this.#maxStalenessMs / 4;
    return { method: "POST", path: "leases/caches", name: this.#name, body, waitMs };
  }

  /** Obtains or renews a lease. Returns false if the node does not support leases. */
  #poll(): Promise<boolean> {
    const { signal } = this.#scope;
    const course = { signal, door: this.#door, singleAttempt: true, timeoutMs: Infinity };
    return this.#transport.persist({ ...course, kind: "free" }, async (turn) => {
      const sentAt = leaseTime();
      const answer = await unless("not_found", this.#transport.attempt(this.#request(), turn));
      if (answer) this.#apply(fromJson(answer.body) as Renewal, sentAt);
      this.#door = answer && turn.door;
      return answer !== undefined;
    });
  }

  #apply({ lease, position, validMs, reset, invalidated }: Renewal, sentAt: number): void {
    if (lease === null) {
      throw new CoterieError("unavailable", "the node cannot grant a lease", { repeat: "safe" });
    }
    const before = this.#leases.get(lease)?.until ?? 0;
    if (reset || before <= leaseTime()) this.#evict();
    for (const { key, keyHex, mark, markHex } of invalidated) {
      if ((key ?? keyHex) === undefined) this.#evict({ mark: contentOf(mark, markHex).text });
      else this.#evict({ key: contentOf(key, keyHex).text });
    }
    const until = Math.max(before, sentAt + validMs);
    this.#leases.set(lease, { position, until });
    this.#validUntil = Math.max(this.#validUntil, until);
  }

  /** Applies the invalidation stream until the fallback ends, which means that there is a lease. */
  async #followStream(fallback: Signal): Promise<void> {
    const scope = new Scope(this.#scope, fallback);
    const { signal } = scope;
    this.#leases.clear();
    this.#validUntil = 0;
    try {
      for await (const event of new Cache(this.#transport, this.#name).follow({ signal })) {
        if (event.type !== "verified") {
          this.#evict(event.type === "reset" ? {} : event);
          continue;
        }
        if (event.is !== this.#isVerified) this.#evict();
        this.#isVerified = event.is;
        this.#onReady();
      }
    } catch (error) {
      if (!fallback.aborted) throw error;
    } finally {
      this.#isVerified = false;
      scope.leave();
    }
    this.#scope.throwIfAborted();
  }

  async #release(): Promise<void> {
    this.#scope.leave();
    this.#transport.fallbacks.end(this.#withoutLeases);
    this.#validUntil = 0;
    this.#evict();
    if (!this.#door) return;
    const course = { door: this.#door, singleAttempt: true, tidies: true, timeoutMs: 500 };
    await this.#transport.send(this.#request(true), course).catch(ignore);
  }
}
