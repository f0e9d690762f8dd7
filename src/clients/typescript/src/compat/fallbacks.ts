// The fallbacks that a client uses for older or unready nodes, and the one timer that ends them.
// It does not know what any of them replaces.
import { hasCode, ignore, Unsupported, type ErrorCode } from "../common/errors.js";
import { Scope, type Signal } from "../common/waiting.js";

const CHECK_INTERVAL_MS = 30_000;

const WARNINGS = {
  sessions: "the cluster does not support sessions yet: locks and work are bound to one node, " +
    "and journal consumers use their node's cursor, until all nodes run version 0.4.0",
  leases: "the node does not support cache leases: loading caches rely on its invalidation stream",
  parameters: "a node is older than version 0.4.0, and cannot tell its clients apart",
  latest_parameters: "a node is older than version 0.5.0, so messages and requests do not name " +
    "their instance, and invalidations are not ordered with copies",
  older_fields: "a node is older than version 0.6.0, so a near cache notices only the writes of " +
    "other near caches, waitVisible does not cover a failover to that node, and failed job runs " +
    "have no stack",
  not_before: "notBefore is sent as a delay until all nodes run version 0.5.0",
  batches: "a node is older than version 0.5.0, so each call to it needs its own request",
  shared_polls: "a node is older than version 0.5.0, so each cache needs its own connection",
  copies: "a node is older than version 0.5.0, so a put only invalidates the key of other caches",
  quorum: "no address has a quorum: feeds and workers may miss changes until one has",
};

type Kind = keyof typeof WARNINGS;

/** A fallback applies to the whole client, or to the node or cache that owns such an object. */
export type Subject = Kind | { kind: Kind };

/** Returns whether the cause of a fallback has ended. An error counts as false. */
type Check = () => Promise<boolean>;

interface Fallback {
  ended: Scope;
  check: Check | undefined;
  isChecking: boolean;
}

export class Fallbacks {
  readonly #active = new Map<Subject, Fallback>();
  readonly #warned = new Set<Kind>();
  #timer: NodeJS.Timeout | undefined;

  /** Returns a signal that aborts when the fallback ends, or `undefined` if it is not in use. */
  get(subject: Subject): Signal | undefined {
    return this.#active.get(subject)?.ended;
  }

  /**
   * Starts the fallback unless it is in use, and returns its signal. Without `check`, it ends at
   * the next check, so that the next request finds out whether it is still needed. The first
   * fallback of each kind emits a process warning.
   */
  begin(subject: Subject, check?: Check): Signal {
    const kind = typeof subject === "string" ? subject : subject.kind;
    if (!this.#warned.has(kind)) process.emitWarning(WARNINGS[kind], "CoterieFallback");
    this.#warned.add(kind);
    const fallback = this.#active.get(subject) ?? { ended: new Scope(), check, isChecking: false };
    this.#active.set(subject, fallback);
    this.#timer ??= setInterval(() => { this.#checkAll(); }, CHECK_INTERVAL_MS).unref();
    return fallback.ended;
  }

  end(subject: Subject): void {
    const fallback = this.#active.get(subject);
    this.#active.delete(subject);
    if (this.#active.size === 0) this.close();
    fallback?.ended.abort();
  }

  /** Calls `current`, and falls back to `older` if that is unsupported or gets one of the codes. */
  async negotiate<T>(
    subject: Subject,
    codes: ErrorCode[],
    current: () => Promise<T>,
    older: () => Promise<T>,
  ): Promise<T> {
    if (this.#active.has(subject)) return older();
    try {
      return await current();
    } catch (error) {
      if (!(error instanceof Unsupported) && !hasCode(error, ...codes)) throw error;
    }
    // The refusal may have had another cause, which the older request then reports.
    const result = await older();
    this.begin(subject);
    return result;
  }

  /** Stops the checks. */
  close(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #checkAll(): void {
    for (const [subject, fallback] of this.#active) {
      if (fallback.isChecking) continue;
      fallback.isChecking = true;
      void (fallback.check?.() ?? Promise.resolve(true)).then((isOver) => {
        if (isOver && this.#active.get(subject) === fallback) this.end(subject);
      }, ignore).finally(() => (fallback.isChecking = false));
    }
  }
}
