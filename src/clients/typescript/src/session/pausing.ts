// Pauses a client's sessions while its nodes are passive, and carries the passive state of an
// unnamed instance from one session to the next.
import { ignore } from "../common/errors.js";
import type { Status } from "../common/types.js";
import { pause } from "../common/waiting.js";
import { toJson, type Request } from "../common/wire.js";
import { indexOf } from "../transport/door.js";
import type { Transport } from "../transport/transport.js";
import type { Identity } from "./identity.js";
import type { Session } from "./session.js";

const SURVEY_INTERVAL_MS = 1_000;
/** An address may be a load balancer, so it is asked on several connections before a pause. */
const SURVEY_ROUNDS = 5;

export function patchSession(change: { passive: boolean } | { paused: boolean }): Request {
  return { method: "PATCH", path: "session", body: toJson(change) };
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
    const course = { door: this.#transport.first, singleAttempt: true, signal };
    const request = { method: "GET", path: "status" } as const;
    const status = await this.#transport.json<Status>(request, course).catch(() => undefined);
    signal?.throwIfAborted();
    this.#nodesArePassive = status?.state === "passive";
  }

  /** Manages a session that was opened with `startsPaused`, until it ends. */
  async attach(session: Session, signal: AbortSignal): Promise<void> {
    if (this.#restoresPassive) {
      const options = { signal, timeoutMs: Infinity };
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
        if (!isPaused) unpausedAt = indexOf(answer);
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
    const doors = new Set(followsNode ? [transport.first] : transport.doors);
    const rounds = followsNode || this.#nodesArePassive ? 1 : SURVEY_ROUNDS;
    for (let round = 0; round < rounds; ++round) {
      for (const door of doors) {
        if (!followsNode) door.dropIdle();
        const isActive = await session.renew(door).catch(() => undefined);
        session.ended.throwIfAborted();
        if (isActive === undefined) doors.delete(door);
        if (!isActive) continue;
        transport.prefer(door);
        this.#nodesArePassive = false;
        return;
      }
    }
    if (doors.size > 0) this.#nodesArePassive = true;
  }
}
