// Locks, permits and leaderships that belong to a session: acquiring, holding and releasing them.
import {
  CoterieError, hasCode, ignore, indeterminate, mayBeApplied, messageOf, unavailable, unless,
} from "../common/errors.js";
import {
  later, now, onAbort, pause, Scope, Silence, within, type CallLimits,
} from "../common/waiting.js";
import type { Request } from "../common/wire.js";
import type { Participant } from "../session/lifecycle.js";
import { GRACE_MS, type Session } from "../session/session.js";
import type { Sessions } from "../session/sessions.js";
import { Hold } from "./hold.js";
import type { LockOptions, WaitLimits } from "./lock-types.js";

/** How long a node may take to return an unused cached grant. */
const RECALL_MS = 2_000;
/**
 * A lock that is released within this time needs no poll. This only delays the notice of a break or
 * a passivation: the lock's validity depends on renewals.
 */
const POLL_DELAY_MS = 50;

type Acquire = (limits: WaitLimits) => Promise<Hold>;

/** One lock request. It is never carried over to another session. */
class Claim {
  readonly session: Session;
  readonly name: string;
  #number: number | undefined;
  #response = { index: Infinity, fence: null as string | null };
  #withdrawal: Promise<boolean> | undefined;

  constructor(session: Session, name: string) {
    this.session = session;
    this.name = name;
  }

  /** Whether the session's state is new enough to override the response to the request. */
  get isInState(): boolean {
    return this.session.state.index >= this.#response.index;
  }

  /** Returns the fencing token, null while the request waits, or `undefined` once it is gone. */
  fence(): string | null | undefined {
    const { state, ended } = this.session;
    if (ended.aborted || this.#number === undefined) return undefined;
    return this.isInState ? state.locks.get(this.#number) : this.#response.fence;
  }

  async send(lock: LockOptions, tries: boolean, call: CallLimits): Promise<void> {
    const { shared, permits, label, delayMs } = lock;
    const query = { shared, permits, label, delayMs, try: tries || undefined };
    const [name, returns] = [this.name, ["fence", "Coterie-Index"]];
    const request: Request = { method: "POST", path: "session/locks", name, query, returns };
    const onNumber = (number: number): void => { this.#number = number; };
    const answer = await this.session.write(request, { onNumber, ...call }).catch((e: unknown) => {
      if (!mayBeApplied(e)) this.#number = undefined;
      throw e;
    });
    const { fence } = answer.json as { fence: string | null };
    this.#response = { index: answer.index, fence };
  }

  /** Releases the lock, cancels the wait or voids the request. Returns whether it was held. */
  withdraw(): Promise<boolean> {
    return (this.#withdrawal ??= this.#withdraw());
  }

  async #withdraw(): Promise<boolean> {
    if (this.#number === undefined) return false;
    const [name, query, returns] = [this.name, { request: this.#number }, ["released"]];
    const { json } = await this.session.settle(
      { method: "DELETE", path: "session/locks", name, query, returns, isRelease: true });
    return (json as { released: boolean }).released;
  }
}

class SessionHold extends Hold {
  readonly #claim: Claim;
  readonly #delayMs: number;
  /** Aborts when the client no longer needs to track the lock. */
  readonly #finished = new Scope();

  constructor({ transport, lifecycle }: Sessions, claim: Claim, fence: string, delayMs: number) {
    super({ name: claim.name, fence });
    this.#claim = claim;
    this.#delayMs = delayMs;
    const abandon = (): Promise<void> => this.#giveNotice("the client is closed");
    const drain = (why: Error, drainMs: number): Promise<void> => {
      this.announceEnd(why);
      return pause(drainMs, this.#finished);
    };
    const participant: Participant = { drain, surrender: (why) => this.#surrender(why) };
    let unwatch = ignore;
    const timer = later(POLL_DELAY_MS, () => (unwatch = claim.session.watch()));
    const unsubscribe = claim.session.changed.subscribe(() => { this.#update(); });
    transport.holds.add(abandon);
    lifecycle.participants.add(participant);
    onAbort(this.#finished, () => {
      clearTimeout(timer);
      unwatch();
      unsubscribe();
      transport.holds.delete(abandon);
      lifecycle.participants.delete(participant);
    });
  }

  protected override check(): void {
    this.#claim.session.isValid();
  }

  protected override leaseLeftMs(): number {
    return this.#claim.session.leftMs;
  }

  protected override async free(): Promise<void> {
    try {
      if (this.loss) {
        if (this.#claim.fence()) this.#claim.withdraw().catch(ignore);
        throw this.loss;
      }
      if (await within(this.#claim.withdraw(), this.#claim.session.transport.timeoutMs)) return;
      throw new CoterieError("lock_lost", `lost lock ${this.name}: it was broken`);
    } catch (cause) {
      if (!(cause instanceof Silence)) throw cause;
      const message = `the release of lock ${this.name} was not confirmed: ${cause.message}`;
      throw indeterminate(message, cause);
    } finally {
      this.#finished.abort();
    }
  }

  #update(): void {
    if (this.#claim.fence() === this.fence) return;
    const ended = this.#claim.session.ended.reason as Error | undefined;
    this.markLost(ended?.message ?? "it was broken", ended?.cause ?? ended);
    if (!this.releasing) this.#finished.abort();
  }

  /** Signals the loss, and gives the holder time to stop and release the lock. */
  async #giveNotice(why: string, cause?: Error): Promise<void> {
    this.markLost(why, cause);
    await pause(GRACE_MS, this.#finished).catch(ignore);
    await this.releasing?.catch(ignore);
  }

  async #surrender(why: Error): Promise<void> {
    await this.#giveNotice(why.message, why);
    this.#finished.abort();
    if (this.#delayMs === 0 || this.releasing) {
      await this.#claim.withdraw();
      return;
    }
    // A release skips the lock delay, which must apply because the holder may still be working.
    pause(this.#delayMs, this.#claim.session.ended, { background: true })
      .then(() => this.#claim.withdraw()).catch(ignore);
  }
}

/** One call of `lock` or `campaign`, which may span several sessions. */
export class Acquisition {
  /** Whether the cluster has accepted any of the call's requests. */
  wasAccepted = false;
  readonly #sessions: Sessions;
  readonly #name: string;
  readonly #options: LockOptions;
  readonly #until: number;

  constructor(sessions: Sessions, name: string, options: LockOptions) {
    this.#sessions = sessions;
    this.#name = name;
    this.#options = options;
    this.#until = now() + (options.waitMs ?? Infinity);
  }

  /** Returns the hold. Calls `fallback` with the remaining time if sessions are turned off. */
  async run(fallback: Acquire): Promise<Hold> {
    if (Number.isNaN(this.#until)) throw new CoterieError("bad_argument", "waitMs is not a number");
    try {
      return await this.#acquire(fallback);
    } catch (error) {
      if (hasCode(error, "passive")) ++this.#sessions.transport.handlers.lockRefusals;
      throw error;
    }
  }

  async #acquire(fallback: Acquire): Promise<Hold> {
    for (;;) {
      const hold = await this.#sessions.use(this.#options, async (session, call) => {
        if (!session) return fallback({ ...call, waitMs: this.#until - now() });
        // A short wait could end before a node has returned its cached grant, so it tries first.
        if (this.#until - now() < RECALL_MS) {
          const tried = await unless("held", this.#request(session, true, call));
          if (tried !== undefined) return tried;
          if (now() >= this.#until) throw this.#heldError();
        }
        return this.#request(session, false, call);
      });
      if (hold) return hold;
    }
  }

  #heldError(): CoterieError {
    return new CoterieError("held", `lock ${this.#name} is held by another owner`, { status: 409 });
  }

  /** Returns null if the request was accepted but vanished before the caller had the lock. */
  async #request(session: Session, tries: boolean, call: CallLimits): Promise<Hold | null> {
    const claim = new Claim(session, this.#name);
    try {
      await claim.send(this.#options, tries, call);
      this.wasAccepted = true;
      if (claim.fence() === null) {
        const waitMs = tries ? RECALL_MS : this.#until - now();
        await session.changed.until(() => claim.fence() !== null, waitMs, call.signal)
          .finally(session.watch());
      }
      call.signal?.throwIfAborted();
      if (!session.isValid()) return null;
      const fence = claim.fence();
      if (!session.state.active && claim.isInState) {
        const message = `cannot acquire lock ${this.#name}: this instance is passive`;
        throw new CoterieError("passive", message, { repeat: "safe" });
      }
      if (fence) return new SessionHold(this.#sessions, claim, fence, this.#options.delayMs ?? 0);
      if (tries || fence === null) throw this.#heldError();
      return null;
    } catch (error) {
      const withdrawn = claim.withdraw().catch(ignore);
      // A request without a response has used up the call's time.
      const isUnknown = hasCode(error, "indeterminate");
      if (!isUnknown) await within(withdrawn, GRACE_MS, call.signal).catch(ignore);
      call.signal?.throwIfAborted();
      if (!isUnknown) throw error;
      // The withdrawal or the end of the session undoes the request, so a retry is safe.
      session.ended.throwIfAborted();
      throw unavailable(messageOf(error), error);
    }
  }
}
