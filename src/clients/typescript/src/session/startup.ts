// Lets a client with `lazyConnect` start without a quorum.
// See "Start without a quorum" in docs/reference/session-protocol.md.
import {
  CoterieError, hasCode, ignore, isCommitted, messageOf, unavailable,
} from "../common/errors.js";
import { Condition, pause, type CallLimits } from "../common/waiting.js";
import type { JsonRequest, Request } from "../common/wire.js";
import type { Answer } from "../transport/reply.js";
import { isFinal, type Transport } from "../transport/transport.js";
import type { Identity } from "./identity.js";
import type { Lifecycle } from "./lifecycle.js";

const MAX_DEFERRED = 1_000;
/** The time that one attempt to reach a node gets. */
export const ATTEMPT_MS = 2_000;
const RETRY_MS = 1_000;

/** The part of `Sessions` that is used here. */
interface Sessions {
  readonly transport: Transport;
  readonly identity: Identity;
  readonly lifecycle: Lifecycle;
  readonly isStarting: boolean;
  startTimeLeftMs(): number;
  get(options: CallLimits): Promise<unknown>;
  write(request: Request, options: CallLimits): Promise<Answer>;
}

/** `onAnswer` receives the response, even if the write was deferred. */
type Declaration = Request & { onAnswer?: (answer: Answer) => void };

/** An instance's state in the replica of the responding node. */
export interface KnownState {
  passive: boolean;
  nodeActive: boolean;
}

export function stateRequest({ fields }: Identity): JsonRequest {
  return {
    method: "GET", path: "instances", name: `${fields.application}/${fields.instance}`,
    hasOwnConnection: true, returns: ["passive"],
  };
}

function nameOf({ method, path, name }: Request): string {
  return `${method} ${path}/${String(name)}`;
}

export class Startup {
  /** Whether the first address is the client's managed node. */
  hasManagedNode = false;
  readonly #sessions: Sessions;
  readonly #deferred: Declaration[] = [];
  readonly #changed = new Condition();

  constructor(sessions: Sessions) {
    this.#sessions = sessions;
  }

  /** Waits for the first session, and returns whether the caller has to continue without it. */
  async isAlone(options: CallLimits): Promise<boolean> {
    const sessions = this.#sessions;
    options.signal?.throwIfAborted();
    sessions.transport.closed.throwIfAborted();
    if (sessions.isStarting && this.#deferred.length === 0) {
      const waitMs = Math.max(sessions.startTimeLeftMs(), ATTEMPT_MS);
      const timeoutMs = Math.min(waitMs, sessions.transport.timeoutOf(options));
      await sessions.get({ signal: options.signal, timeoutMs }).catch((error: unknown) => {
        if (isFinal(error) || sessions.transport.closed.aborted) throw error;
      });
    }
    return sessions.isStarting;
  }

  /** Sends an idempotent write, or keeps it for later and returns `undefined`. */
  async declare(request: Declaration, options: CallLimits): Promise<Answer | undefined> {
    const isAlone = this.#sessions.isStarting && await this.isAlone(options);
    if (!isAlone || this.#deferred.length >= MAX_DEFERRED) return this.write(request, options);
    if (this.#deferred.push(request) === 1) {
      this.#sessions.transport.detach(() => this.#sendDeferred()).catch(ignore);
    }
    return undefined;
  }

  /** Sends a write that must not overtake the deferred ones. */
  async write(request: Declaration, options: CallLimits): Promise<Answer> {
    const isDone = (): boolean => this.#deferred.length === 0;
    const timeoutMs = this.#sessions.transport.timeoutOf(options);
    if (!isDone() && !await this.#changed.until(isDone, timeoutMs, options.signal)) {
      throw unavailable("no node accepted the writes deferred at startup in time");
    }
    return this.#send(request, options);
  }

  /** Puts the instance into service if it gets no session in time, and was last known as active. */
  async startAlone(): Promise<void> {
    const sessions = this.#sessions;
    const { transport, identity } = sessions;
    const request = stateRequest(identity);
    const endpoint = identity.followsNode || this.hasManagedNode ? transport.first : undefined;
    const course = { endpoint, background: true, timeoutMs: 2 * ATTEMPT_MS };
    const isNeeded = (): boolean => sessions.isStarting && !sessions.lifecycle.isKnown;
    for (let waitMs = sessions.startTimeLeftMs(); isNeeded(); waitMs = RETRY_MS) {
      await pause(waitMs, transport.closing, course);
      if (!isNeeded()) break;
      const state = await transport.json<KnownState>(request, course).catch(() => undefined);
      if (state && !state.passive && state.nodeActive && isNeeded()) sessions.lifecycle.markKnown();
    }
  }

  /** Warns about each write that is still deferred when the client closes. */
  async discard(): Promise<void> {
    if (this.#deferred.length === 0) return;
    for (const request of this.#deferred.splice(0)) {
      process.emitWarning(`close() has discarded ${nameOf(request)}, which was deferred at ` +
        "startup, because no node with a quorum has confirmed it", "Coterie");
    }
    this.#changed.notify();
    // Node.js prints warnings in the next tick, and the caller may exit at once.
    await new Promise((resolve) => { process.nextTick(resolve); });
  }

  async #send(request: Declaration, options: CallLimits): Promise<Answer> {
    const answer = await this.#sessions.write(request, options);
    request.onAnswer?.(answer);
    return answer;
  }

  async #sendDeferred(): Promise<void> {
    const { closed, errors } = this.#sessions.transport;
    for (let request; (request = this.#deferred[0]); ) {
      try {
        await this.#send(request, {});
      } catch (error) {
        if (closed.aborted) return;
        if (!isFinal(error) && !isCommitted(error)) {
          await pause(RETRY_MS, closed).catch(ignore);
          continue;
        }
        if (!hasCode(error, "exists")) {
          const message =
            `${nameOf(request)}, which was deferred at startup, has failed: ${messageOf(error)}`;
          const code = error instanceof CoterieError ? error.code : "bad_argument";
          errors.reportFinal(new CoterieError(code, message, { cause: error }), message, "Coterie");
        }
      }
      this.#deferred.shift();
    }
    this.#changed.notify();
  }
}
