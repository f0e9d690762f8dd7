// Renews the leases of many caches with one long poll.
//
// A second connection obtains the first leases of new caches and releases those of closed ones,
// so that neither waits for the long poll.
import { leaseTime } from "../common/clock.js";
import { errorOf, ignore, type Problem } from "../common/errors.js";
import { later, nextTurn, onAbort, pause, Scope, type Signal } from "../common/waiting.js";
import { toJson } from "../common/wire.js";
import { FailureStreak } from "../transport/background-errors.js";
import type { Endpoint } from "../transport/endpoint.js";
import { isFinal, type Course, type Transport } from "../transport/transport.js";
import {
  noLease, type CacheLease, type Poll, type PollFields, type Renewal,
} from "./cache-lease.js";

const MAX_CACHES = 1_024;
/** A request has at most 1 MiB. A cache and each of its leases need at most this much of that. */
const [MAX_BYTES, CACHE_BYTES, LEASE_BYTES] = [1 << 20, 800, 70];
export const RETRY_MS = 100;
const RELEASE_MS = 500;
/** A poll that lacks a new cache is restarted after this time, in which more caches may open. */
const JOIN_MS = 20;

type Item = (Renewal | { error: Problem }) & { name?: string };
type Element = Poll & PollFields & { name: string };

interface Response {
  items: Item[];
  continuation?: string;
}

interface Member {
  lease: CacheLease;
  onAttempt: () => void;
  /** Removes the member, and ends its `serve` call with the error. */
  leave: (error: Error) => void;
}

/** The members whose polls a node has received, and the continuation if it keeps some of them. */
interface Group {
  members: Map<string, Member>;
  continuation?: string | undefined;
}

export class CachePoller {
  readonly #transport: Transport;
  readonly #streak: FailureStreak;
  /** All caches by name, and those among them that the long poll is to renew. */
  readonly #members = new Map<string, Member>();
  readonly #polled = new Set<Member>();
  /** The polled members for which the node has no poll, if it keeps those of the others. */
  readonly #answered = new Set<Member>();
  /** The work that waits for the second connection. */
  readonly #joining = new Set<Member>();
  readonly #releases: { element: Element; done: () => void }[] = [];
  #isPolling = false;
  #isHelping = false;
  /** The long poll in flight. A restarted poll must finish, or the leases could run out. */
  #current: { scope: Scope; mayRestart: boolean } | undefined;
  /** The node that granted the last leases. Changing the node would clear the caches. */
  #endpoint: Endpoint | undefined;

  constructor(transport: Transport) {
    this.#transport = transport;
    this.#streak = new FailureStreak(transport.errors);
  }

  /** A request may name each cache only once. */
  accepts(name: string): boolean {
    return this.#members.size < MAX_CACHES && !this.#members.has(name);
  }

  /**
   * Keeps the lease valid, and calls `onAttempt` after each attempt to obtain it. It ends by
   * throwing the signal's reason, a permanent error, or an error that concerns this cache alone.
   */
  serve(lease: CacheLease, signal: Signal, onAttempt: () => void): Promise<never> {
    return new Promise((_, reject) => {
      signal.throwIfAborted();
      const listening = onAbort(signal, () => { member.leave(signal.reason as Error); });
      const member: Member = {
        lease,
        onAttempt,
        leave: (error) => {
          if (!this.#has(member)) return;
          listening.remove();
          this.#members.delete(lease.name);
          this.#joining.delete(member);
          this.#polled.delete(member);
          this.#answered.delete(member);
          if (this.#polled.size === 0) this.#current?.scope.abort();
          reject(error);
        },
      };
      this.#members.set(lease.name, member);
      this.#joining.add(member);
      void this.#help();
    });
  }

  /** Ends a cache's leases, so that no invalidation waits for it. Never throws. */
  release(name: string, poll: Poll): Promise<void> {
    return new Promise((done) => {
      this.#releases.push({ element: { name, ...poll }, done });
      void this.#help();
    });
  }

  /** Resolves to true if the node grants leases, without obtaining one. Otherwise, it throws. */
  async probe({ name, maxStalenessMs }: CacheLease): Promise<true> {
    const element: Element = { name, leases: [], maxStalenessMs, release: true };
    await this.#send([element], { background: true }, ignore);
    return true;
  }

  #has(member: Member): boolean {
    return this.#members.get(member.lease.name) === member;
  }

  async #help(): Promise<void> {
    if (this.#isHelping) return;
    this.#isHelping = true;
    await nextTurn();
    while (this.#releases.length > 0 || this.#joining.size > 0) {
      await (this.#releases.length > 0 ? this.#sendReleases() : this.#join());
    }
    this.#isHelping = false;
  }

  async #sendReleases(): Promise<void> {
    const releases = this.#releases.splice(0, MAX_CACHES);
    const latest = new Map(releases.map(({ element }) => [element.name, element]));
    const course = { tidies: true, timeoutMs: RELEASE_MS };
    await this.#send([...latest.values()], course, ignore).catch(ignore);
    for (const { done } of releases) done();
  }

  async #join(): Promise<void> {
    const members = [...this.#joining];
    this.#joining.clear();
    await this.#renew(members, undefined);
    for (const member of members.filter((one) => this.#has(one))) {
      this.#polled.add(member);
      this.#answered.add(member);
    }
    const current = this.#current;
    if (current?.mayRestart) later(JOIN_MS, () => { current.scope.abort(); }).unref();
    if (!this.#isPolling) void this.#keepPolling();
  }

  async #keepPolling(): Promise<void> {
    this.#isPolling = true;
    let group: Group = { members: new Map() };
    for (let mayRestart = true; this.#polled.size > 0; ) {
      const scope = new Scope();
      this.#current = { scope, mayRestart };
      if (this.#answered.size === 0 || !group.continuation) group = { members: new Map() };
      const members = [...group.continuation ? this.#answered : this.#polled];
      this.#answered.clear();
      // Only a response for all caches may allow the next restart.
      const hasFailed = !await this.#renew(members, scope, mayRestart ? group : undefined);
      this.#current = undefined;
      mayRestart = !scope.aborted;
      if (hasFailed) group.continuation = undefined;
      if (hasFailed && !scope.aborted) await pause(RETRY_MS, new Scope(), { background: true });
    }
    this.#isPolling = false;
  }

  /** Polls once for these caches, and returns whether the node has served them. */
  async #renew(members: Member[], signal: Signal | undefined, group?: Group): Promise<boolean> {
    const maxLeases = Math.floor((MAX_BYTES / members.length - CACHE_BYTES) / LEASE_BYTES);
    const elements = members.map(({ lease }) =>
      ({ name: lease.name, ...lease.fields, ...lease.poll(maxLeases) }));
    for (const member of members) group?.members.set(member.lease.name, member);
    const course = { signal, background: true, timeoutMs: Infinity, streak: this.#streak };
    const headers = group && { "Coterie-Continuation": group.continuation ?? "0" };
    try {
      await this.#send(elements, course, ({ items, continuation }, sentAt) => {
        const hasNames = items[0]?.name !== undefined;
        const owners = hasNames ? items.map(({ name = "" }) => group?.members.get(name)) : members;
        const granted = owners.map((one, i) => !!one && this.#apply(one, items[i], sentAt));
        if (granted.includes(false)) throw noLease();
        if (group) group.continuation = continuation;
      }, headers);
      return true;
    } catch (error) {
      if (signal?.aborted) return false;
      this.#endpoint = undefined;
      if (isFinal(error)) for (const member of members) member.leave(error as Error);
      return false;
    } finally {
      for (const member of members) if (this.#has(member)) member.onAttempt();
    }
  }

  /** Returns false if the node cannot grant a lease at present. */
  #apply(member: Member, item: Item | undefined, sentAt: number): boolean {
    if (!item) return false;
    if ("error" in item) {
      member.leave(errorOf(item.error));
    } else if (this.#has(member)) {
      if (this.#polled.has(member)) this.#answered.add(member);
      return member.lease.apply(item, sentAt);
    } else if (item.lease !== null) {
      // The cache was closed during the poll, which has renewed its lease or obtained another.
      const { name, maxStalenessMs } = member.lease;
      const leases = [{ lease: item.lease, position: item.position }];
      void this.release(name, { leases, maxStalenessMs, release: true });
    }
    return true;
  }

  #send(
    caches: Element[],
    limits: Omit<Course, "kind">,
    onResponse: (response: Response, sentAt: number) => void,
    headers?: Record<string, string>,
  ): Promise<void> {
    const waitMs = Math.min(...caches.map((cache) => cache.maxStalenessMs)) / 4;
    const [path, body] = ["leases/caches", toJson({ caches })];
    const course = { ...limits, endpoint: this.#endpoint, singleAttempt: true };
    return this.#transport.persist({ ...course, kind: "free" }, async (turn) => {
      const sentAt = leaseTime();
      const { json } = await turn.endpoint.call(
        { method: "POST", path, body, waitMs, returns: ["items"] }, turn, headers);
      this.#endpoint = turn.endpoint;
      onResponse(json as Response, sentAt);
    });
  }
}
