// The operator's routes: instances, sessions, nodes, tokens and events.
import { CoterieError } from "../common/errors.js";
import { HttpNames } from "../common/http-names.js";
import { checkName } from "../common/names.js";
import { CALL, checkInteger, rejectUnknown } from "../common/options.js";
import type { CallOptions, Guard, Status } from "../common/types.js";
import { toJson, type JsonRequest, type Request } from "../common/wire.js";
import type { Endpoint } from "../transport/endpoint.js";
import type { Answer } from "../transport/reply.js";
import type { Transport } from "../transport/transport.js";
import { MAX_PAUSE_MS } from "./shift.js";

/** These changes wait for a drain or an election. */
const CHANGE = { method: "PATCH", hasOwnConnection: true, returns: ["node"] } as const;
const TOKEN = new HttpNames("a token", { prefixes: "names" });

export interface NodeChange {
  active?: boolean;
  /** How long running jobs have to finish when the node is passivated. Defaults to 30 seconds. */
  drainMs?: number;
  /** The tags to set. A null value removes a tag. */
  tags?: Record<string, string | null>;
}

export interface ClusterChange {
  /** The name of the node to which the Raft leadership is transferred. */
  leader?: string;
  /** Whether the first node prevents the cluster's feature level from rising. */
  holdLevel?: boolean;
}

export interface NewToken {
  role: "read" | "write" | "operate";
  /** Limits the token to names that have one of these prefixes. */
  prefixes?: string[];
  /** The token's time to live, by this machine's clock. By default, it does not expire. */
  ttlMs?: number;
  /** The time at which the token expires. It excludes `ttlMs`. */
  ends?: Date | string;
}

export interface TokenInfo {
  id: string;
  role: NewToken["role"];
  prefixes: string[];
  ends: string | null;
}

/** A change that a node has observed. The other fields depend on `kind`. */
export interface NodeEvent extends Record<string, string | number> {
  index: number;
  time: string;
  kind: string;
}

function encodeToken({ ttlMs, ...given }: NewToken): object {
  const token = TOKEN.encode(given);
  if (ttlMs === undefined) return token;
  checkInteger("ttlMs", ttlMs, 1, MAX_PAUSE_MS);
  if (given.ends === undefined) return { ...token, ends: new Date(Date.now() + ttlMs) };
  throw new CoterieError("bad_argument", "a token cannot have both ttlMs and ends");
}

/**
 * Administers the cluster. All calls except `events` require the role `operate`. Calls that concern
 * one node use the first node in the client's address list, and do not fail over.
 */
export class Admin {
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Passivates an instance, without waiting for it to drain. */
  passivateInstance(application: string, name: string, options: CallOptions = {}): Promise<void> {
    return this.#setPassive(application, name, true, options);
  }

  /** Activates a passive instance. */
  activateInstance(application: string, name: string, options: CallOptions = {}): Promise<void> {
    return this.#setPassive(application, name, false, options);
  }

  /** Revokes a session. Its locks and work are freed when its TTL has run out at the latest. */
  async revokeSession(id: number, options: CallOptions = {}): Promise<void> {
    await this.#send({ method: "DELETE", path: "sessions", name: String(id) }, options);
  }

  /** Takes a lock from the holder with this fencing token, which may still be working. */
  async breakLock({ name, fence }: Guard, options: CallOptions = {}): Promise<void> {
    checkName("a lock's name", name);
    await this.#send({ method: "DELETE", path: "locks", name, query: { fence } }, options);
  }

  /** Activates or passivates the first node, or changes its tags. Returns its new status. */
  async updateNode(change: NodeChange, options: CallOptions = {}): Promise<Status> {
    rejectUnknown("admin.updateNode", options, CALL);
    const drainMs = change.active === false ? (change.drainMs ?? 30_000) : 0;
    const timeoutMs = options.timeoutMs ?? this.#transport.timeoutMs + drainMs;
    const request = { ...CHANGE, path: "node", body: toJson(change) };
    return this.#json(request, { ...options, timeoutMs }, this.#transport.first);
  }

  /** Transfers the Raft leadership or holds the feature level. Returns the first node's status. */
  async updateCluster(change: ClusterChange, options: CallOptions = {}): Promise<Status> {
    const request = { ...CHANGE, path: "cluster", body: toJson(change) };
    return this.#json(request, options, this.#transport.first);
  }

  /** Removes a member that is permanently down. */
  async removeMember(name: string, options: CallOptions = {}): Promise<void> {
    checkName("a member's name", name);
    await this.#send({ method: "DELETE", path: "members", name, hasOwnConnection: true }, options);
  }

  /** Returns the API tokens, without their secrets. */
  async tokens(options: CallOptions = {}): Promise<TokenInfo[]> {
    const request = { method: "GET", path: "tokens", returns: ["items"] } as const;
    const { items } = await this.#json<{ items: object[] }>(request, options);
    return items.map((token) => TOKEN.decode(token) as TokenInfo);
  }

  /** Creates an API token. Only this result contains the secret, in `token`. */
  async addToken(
    name: string,
    token: NewToken,
    options: CallOptions = {},
  ): Promise<TokenInfo & { token: string }> {
    checkName("a token's name", name);
    const body = toJson(encodeToken(token));
    const request = { method: "POST", path: "tokens", name, body, returns: ["token"] } as const;
    return TOKEN.decode(await this.#json(request, options)) as TokenInfo & { token: string };
  }

  /** Revokes an API token and its sessions. */
  async removeToken(name: string, options: CallOptions = {}): Promise<void> {
    checkName("a token's name", name);
    await this.#send({ method: "DELETE", path: "tokens", name }, options);
  }

  /** Returns the first node's recent events that have an index greater than `after`. */
  async events(after = 0, options: CallOptions = {}): Promise<NodeEvent[]> {
    const query = { after };
    const request = { method: "GET", path: "events", query, returns: ["items"] } as const;
    const { first } = this.#transport;
    return (await this.#json<{ items: NodeEvent[] }>(request, options, first)).items;
  }

  async #setPassive(application: string, instance: string, passive: boolean, options: CallOptions):
    Promise<void> {
    checkName("an application's name", application);
    checkName("an instance's name", instance);
    const [name, body] = [`${application}/${instance}`, toJson({ passive })];
    await this.#send({ method: "PATCH", path: "instances", name, body }, options);
  }

  #send(request: Request, options: CallOptions, endpoint?: Endpoint): Promise<Answer> {
    rejectUnknown("an administrative call", options, CALL);
    return this.#transport.send(request, { ...options, endpoint });
  }

  async #json<T>(request: JsonRequest, options: CallOptions, endpoint?: Endpoint): Promise<T> {
    return (await this.#send(request, options, endpoint)).json as T;
  }
}
