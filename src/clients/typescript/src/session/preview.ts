// Follows an instance's health without a session, until the instance is registered.
// See "Report health" in docs/reference/session-protocol.md.
import { hasCode, ignore } from "../common/errors.js";
import { pause, Scope } from "../common/waiting.js";
import { requiringQuorum, type Request } from "../common/wire.js";
import type { Endpoint } from "../transport/endpoint.js";
import type { Transport } from "../transport/transport.js";
import type { Identity } from "./identity.js";
import { ATTEMPT_MS, stateRequest, type KnownState } from "./startup.js";

const INTERVAL_MS = 1_000;
const RETRY_MS = 250;

interface Sessions {
  readonly transport: Transport;
  readonly identity: Identity;
  readonly startup: { readonly hasManagedNode: boolean };
  readonly current: object | undefined;
  readonly fallsBack: boolean;
}

export class Preview {
  readonly #sessions: Sessions;
  #endpoint: Endpoint;
  #isInService: boolean | undefined;
  #hasQuorum = false;
  #firstAttempt: Promise<void> | undefined;
  #waiting: Scope | undefined;
  #isHealthChecked = false;
  #isNameRefused = false;
  #hasEnded = false;

  constructor(sessions: Sessions) {
    this.#sessions = sessions;
    this.#endpoint = sessions.transport.first;
    sessions.transport.onAnswer = (endpoint) => this.start(endpoint);
  }

  /** Whether the instance and its node are active. It is undefined unless the preview applies. */
  get isInService(): boolean | undefined {
    return this.#hasEnded || this.#sessions.fallsBack ? undefined : this.#isInService;
  }

  get isReady(): boolean {
    return !this.#hasEnded && this.#hasQuorum && this.#isInService === true;
  }

  /** Starts at this node unless it has started, and resolves after the first attempt. */
  start(endpoint = this.#endpoint): Promise<void> {
    const { transport } = this.#sessions;
    return this.#firstAttempt ??= transport.detach(async () => {
      this.#endpoint = endpoint;
      await this.#update();
      transport.onAnswer = undefined;
      this.#follow().catch(ignore);
    });
  }

  /** Shortens the interval, and starts the preview if no session will replace it. */
  onHealthCheck(): void {
    this.#isHealthChecked = true;
    this.#waiting?.abort();
    if (this.#sessions.fallsBack) void this.start();
  }

  /** A session has newer knowledge. After a health check, its first poll is about to come. */
  onSession(): void {
    if (!this.#isUrgent) this.#isInService = undefined;
  }

  /** Leaves the answer to the polls of the registered instance. */
  end(): void {
    this.#hasEnded = true;
  }

  get #isUrgent(): boolean {
    return this.#isHealthChecked || this.#sessions.startup.hasManagedNode;
  }

  async #follow(): Promise<void> {
    const { transport: { closing }, identity } = this.#sessions;
    const background = { background: true };
    while (!this.#hasEnded) {
      if (!this.#isUrgent) {
        const waiting = this.#waiting = new Scope(closing);
        await pause(identity.fields.ttlMs / 3, waiting, background).catch(ignore);
        waiting.leave();
      }
      const delayMs = this.#hasQuorum ? INTERVAL_MS : RETRY_MS;
      if (this.#isUrgent) await pause(delayMs, closing, background);
      closing.throwIfAborted();
      await this.#update();
    }
  }

  async #update(): Promise<void> {
    const { transport, identity, startup, current } = this.#sessions;
    if (this.#hasEnded || (current && !startup.hasManagedNode)) {
      this.#isInService = undefined;
      return;
    }
    if (startup.hasManagedNode || identity.followsNode) this.#endpoint = transport.first;
    const isInService = await this.#ask().catch(() => undefined);
    this.#hasQuorum = isInService !== undefined;
    if (this.#hasQuorum) this.#isInService = isInService;
    else this.#endpoint = transport.after(this.#endpoint);
  }

  /** Returns whether the instance is in service, or undefined unless the node has a quorum. */
  async #ask(): Promise<boolean | undefined> {
    const { identity, fallsBack } = this.#sessions;
    if (identity.fields.named && !fallsBack && !this.#isNameRefused) {
      try {
        const state = await this.#read<KnownState>(requiringQuorum(stateRequest(identity)));
        return !state.passive && state.nodeActive;
      } catch (error) {
        if (!hasCode(error, "not_allowed")) throw error;
        this.#isNameRefused = true;
      }
    }
    const status = await this.#sessions.transport.addresses.check(this.#endpoint);
    return status?.quorum ? status.state === "active" : undefined;
  }

  /** Bypasses the failover, because a failure here must not move any call. */
  async #read<T>(request: Request): Promise<T> {
    const limits = { leftMs: ATTEMPT_MS, connectMs: ATTEMPT_MS, silenceMs: ATTEMPT_MS };
    const signal = this.#sessions.transport.closing;
    return (await this.#endpoint.call(request, { ...limits, signal, background: true })).json as T;
  }
}
