// Pauses a client's sessions while its nodes are passive, and carries the passive state of an
// unnamed instance from one session to the next.
import { ignore } from "../common/errors.js";
import type { Status } from "../common/types.js";
import { pause } from "../common/waiting.js";
import { toJson, type Request } from "../common/wire.js";
import { BRIEF_STATUS } from "../transport/addresses.js";
import type { Transport } from "../transport/transport.js";
import type { Identity } from "./identity.js";
import { ESSENTIAL, type Session } from "./session.js";

const SURVEY_INTERVAL_MS = 1_000;
/** An address may be a load balancer, so it is asked on several connections before a pause. */
const SURVEY_ROUNDS = 5;

export function patchSession(change: { passive: boolean } | { paused: boolean }): Request {
  return { method: "PATCH", path: "session", body: toJson(change), returns: ["Coterie-Index"] };
}

export class Pausing {
  /** Whether the instance was last known to be passive. A pause hides changes by operators. */
  isPassive = false;
  readonly #transport: Transport;
  readonly #identity: Identity;
  #nodesArePassive = false;

  constructor(transport: Transport, identity: Identity) {
    this.#transport = transport;
    this.#identity = identity;
  }

  get startsPaused(): boolean {
    return this.#nodesArePassive || this.#restoresPassive;
  }

  /** Reads the first node's state, so that the first session can start paused. */
  async readFirstNode(signal: AbortSignal | undefined): Promise<void> {
    const course = { endpoint: this.#transport.first, singleAttempt: true, signal };
    const status = await this.#transport.json<Status>(BRIEF_STATUS, course).catch(() => undefined);
    signal?.throwIfAborted();
    this.#nodesArePassive = status?.state === "passive";
  }

  /** Manages a session that was opened with `startsPaused`, until it ends. */
  async attach(session: Session, signal: AbortSignal): Promise<void> {
    if (this.#restoresPassive) {
      const options = { ...ESSENTIAL, signal };
      await session.write(patchSession({ passive: true }), options);
      if (!this.#nodesArePassive) await session.write(patchSession({ paused: false }), options);
    }
    this.#follow(session, this.#nodesArePassive).catch(ignore);
  }

  get #restoresPassive(): boolean {
    return this.isPassive && !this.#identity.fields.named;
  }

  async #follow(session: Session, isPaused: boolean): Promise<never> {
    let unpausedAt = isPaused ? Infinity : 0;
    session.changed.subscribe(() => {
      if (session.state.index < unpausedAt) return;
      unpausedAt = session.state.index + 1;
      this.isPassive = !session.state.active;
    });
    for (;;) {
      if (isPaused !== this.#nodesArePassive) {
        isPaused = this.#nodesArePassive;
        unpausedAt = Infinity;
        const answer = await session.settle(patchSession({ paused: isPaused }));
        if (!isPaused) unpausedAt = answer.index;
        await session.renew().catch(ignore);
      }
      await pause(SURVEY_INTERVAL_MS, session.ended, { background: true });
      if (isPaused || !session.nodeActive || this.#identity.followsNode) {
        await this.#survey(session);
      }
    }
  }

  /** Finds out whether the nodes are passive. Nothing changes if none of them responds. */
  async #survey(session: Session): Promise<void> {
    const transport = this.#transport;
    const { followsNode } = this.#identity;
    const endpoints = new Set(followsNode ? [transport.first] : transport.endpoints);
    const rounds = followsNode || this.#nodesArePassive ? 1 : SURVEY_ROUNDS;
    for (let round = 0; round < rounds; ++round) {
      for (const endpoint of endpoints) {
        if (!followsNode) endpoint.dropIdle();
        const isActive = await session.renew(endpoint).catch(() => undefined);
        session.ended.throwIfAborted();
        if (isActive === undefined) endpoints.delete(endpoint);
        if (!isActive) continue;
        transport.addresses.prefer(endpoint);
        this.#nodesArePassive = false;
        return;
      }
    }
    if (endpoints.size > 0) this.#nodesArePassive = true;
  }
}
