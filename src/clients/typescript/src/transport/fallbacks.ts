// The fallbacks that a client uses for gossip-only nodes or without a quorum, and the one timer
// that ends them. It does not know what any of them replaces.
import { ignore } from "../common/errors.js";
import { Scope, type Signal } from "../common/waiting.js";

const CHECK_INTERVAL_MS = 30_000;

const WARNINGS = {
  sessions: "the node does not support sessions because it is gossip-only",
  leases: "the node does not support cache leases because it is gossip-only: loading caches " +
    "rely on its invalidation stream",
  quorum: "no address has a quorum: feeds and workers may miss changes until one has",
};

type Kind = keyof typeof WARNINGS;

/** A fallback applies to the whole client, or to the cache that owns such an object. */
export type Subject = Kind | { kind: Kind };

/** Returns whether the cause of a fallback has ended. An error counts as false. */
type Check = () => Promise<boolean>;

interface Fallback {
  ended: Scope;
  check: Check;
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
   * Starts the fallback unless it is in use, and returns its signal. The first fallback of each
   * kind emits a process warning.
   */
  begin(subject: Subject, check: Check): Signal {
    const kind = typeof subject === "string" ? subject : subject.kind;
    if (!this.#warned.has(kind)) process.emitWarning(WARNINGS[kind], "CoterieFallback");
    this.#warned.add(kind);
    const fallback = this.#active.getOrInsertComputed(subject,
      () => ({ ended: new Scope(), check, isChecking: false }));
    this.#timer ??= setInterval(() => { this.#checkAll(); }, CHECK_INTERVAL_MS).unref();
    return fallback.ended;
  }

  end(subject: Subject): void {
    const fallback = this.#active.get(subject);
    this.#active.delete(subject);
    if (this.#active.size === 0) this.close();
    fallback?.ended.abort();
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
      void fallback.check().then((isOver) => {
        if (isOver && this.#active.get(subject) === fallback) this.end(subject);
      }, ignore).finally(() => (fallback.isChecking = false));
    }
  }
}
