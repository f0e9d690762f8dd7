// Follows the health of a managed node's instance without a session, until it is registered.
// See "Report health" in docs/reference/session-protocol.md.
import { ignore } from "../common/errors.js";
import { pause, Scope, type Signal } from "../common/waiting.js";
import { requiringQuorum } from "../transport/quorum.js";
import type { Transport } from "../transport/transport.js";
import type { Identity } from "./identity.js";
import { ATTEMPT_MS, stateRequest, type KnownState } from "./startup.js";

const INTERVAL_MS = 1_000;
const RETRY_MS = 250;

export class Preview {
  /** Whether the instance and its node are active. It is undefined unless the preview applies. */
  isInService: boolean | undefined;
  /** Whether the latest attempt has succeeded. */
  hasQuorum = false;
  readonly #transport: Transport;
  readonly #identity: Identity;
  #hasEnded = false;

  constructor(transport: Transport, identity: Identity) {
    this.#transport = transport;
    this.#identity = identity;
  }

  /** Resolves after the first attempt, and continues in the background. */
  async start(signal: Signal | undefined): Promise<void> {
    if (!this.#identity.usesSessions) return;
    await this.#update(signal ?? new Scope(), false);
    signal?.throwIfAborted();
    this.#transport.detach(() => this.#follow()).catch(ignore);
  }

  /** Leaves the answer to the polls of the registered instance. */
  end(): void {
    this.#hasEnded = true;
    this.isInService = undefined;
    this.hasQuorum = false;
  }

  async #follow(): Promise<void> {
    const { closing } = this.#transport;
    for (;;) {
      await pause(this.hasQuorum ? INTERVAL_MS : RETRY_MS, closing, { background: true });
      if (this.#hasEnded) return;
      await this.#update(closing, true);
    }
  }

  /** Bypasses the failover, because a failure here must not move any call. */
  async #update(signal: Signal, background: boolean): Promise<void> {
    const limits = { leftMs: ATTEMPT_MS, connectMs: ATTEMPT_MS, silenceMs: ATTEMPT_MS };
    const state = await this.#transport.first
      .call(requiringQuorum(stateRequest(this.#identity)), { ...limits, signal, background })
      .then(({ json }) => json as KnownState, () => undefined);
    if (this.#hasEnded) return;
    this.hasQuorum = state !== undefined;
    if (state) this.isInService = !state.passive && state.nodeActive;
  }
}
