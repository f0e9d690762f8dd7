// A stream that only reads, and goes on at any node. Each service says from where, and what its
// lines mean.
import { hasCode, ignore } from "../common/errors.js";
import { SLICE_MS } from "../common/handlers.js";
import type { FeedOptions } from "../common/types.js";
import {
  nextTurn, now, onAbort, Scope, type Listening, type Priority, type Signal,
} from "../common/waiting.js";
import type { Request } from "../common/wire.js";
import type { Endpoint } from "./endpoint.js";
import { preferQuorum } from "./quorum.js";
import type { Line } from "./stream.js";
import { isFinal, openStream, Pacing, type Opened, type Transport } from "./transport.js";

/** @internal Stands between the lines of one stream and those of the next. */
export interface Cut {
  type: "cut here";
  /** Whether the client closed the stream, to continue at a node with a quorum. */
  isMove: boolean;
}

/** @internal */
export interface Source<L extends Line, T> {
  /** Whether the stream follows replicated state, and must therefore leave an isolated node. */
  isReplicated?: true;
  /** Builds the HTTP request that opens the event stream. It is called again on each reconnect. */
  request(): Omit<Request, "method">;
  hear(line: L | Cut): Iterable<T>;
  /** Is called at least once when the feed has ended. */
  onEnd?(): void;
}

/**
 * A stream of events that reconnects automatically, to be read by one `for await` loop. Leaving the
 * loop closes the feed. The loop throws if the feed fails permanently, e.g. because its token was
 * revoked.
 */
export class Feed<T> implements AsyncIterableIterator<T>, AsyncDisposable {
  /** Resolves once the feed is connected and receiving events. Rejects if it cannot connect. */
  readonly ready: Promise<void>;
  readonly #events: AsyncGenerator<T, void>;
  readonly #scope: Scope;

  private constructor(ready: Promise<void>, events: AsyncGenerator<T, void>, scope: Scope) {
    this.ready = ready;
    this.#events = events;
    this.#scope = scope;
    // The loop throws the same.
    ready.catch(ignore);
  }

  /** @internal */
  static open<L extends Line, T>(
    transport: Transport,
    options: FeedOptions & Priority,
    source: Source<L, T>,
  ): Feed<T> {
    const scope = new Scope(options.signal, transport.closed);
    const { signal } = scope;
    const { background } = options;
    let current: Opened<L> | undefined;
    /** Whether the client has closed the current stream, to continue at a node with a quorum. */
    let isMoving = false;
    let listening: Listening | undefined;
    /** The node that has just lost its quorum. The feed stays there if no other node has one. */
    let start: Endpoint | undefined;
    const disconnect = (): void => {
      listening?.remove();
      listening = undefined;
      current?.stream.close();
    };
    const move = (): void => {
      isMoving = true;
      disconnect();
    };
    const end = (): void => {
      scope.leave();
      disconnect();
      source.onEnd?.();
    };
    const connect = async (lasting: boolean): Promise<Opened<L>> => {
      try {
        const request = { ...source.request(), method: "GET" } as const;
        const course = { signal, lasting, start, background };
        let fallback: Signal | undefined;
        ({ result: current, fallback } = source.isReplicated
          ? await preferQuorum(transport, request, course, openStream<L>)
          : { result: await transport.open<L>(request, course) });
        isMoving = false;
        listening = request.followsMajority
          ? transport.addresses.onCutOff(current.endpoint, move)
          : fallback && onAbort(fallback, move);
        if (fallback?.aborted) move();
        signal.throwIfAborted();
        return current;
      } catch (error) {
        end();
        throw error;
      }
    };
    signal.addEventListener("abort", end);
    const wasClosed = transport.closed.aborted;
    const begun = connect(background ?? transport.isLazy);

    async function* eventsOf({ endpoint, stream, first }: Opened<L>): AsyncGenerator<T, void> {
      let cause: unknown;
      let turnedAt = now();
      try {
        for (let line: L | undefined = first; line; line = await stream.next(signal)) {
          signal.throwIfAborted();
          for (const event of source.hear(line)) {
            yield event;
            // Buffered events need no I/O, so a slow reader would otherwise block the event loop.
            if (now() < turnedAt + SLICE_MS) continue;
            // After I/O, the first immediate still runs before the timers.
            await nextTurn().then(nextTurn);
            turnedAt = now();
          }
        }
      } catch (error) {
        if (signal.aborted || isFinal(error)) throw error;
        cause = error;
      }
      start = hasCode(cause, "no_quorum") ? endpoint : undefined;
      disconnect();
      if (!isMoving) transport.avoid(endpoint, cause);
      yield* source.hear({ type: "cut here", isMove: isMoving });
    }

    async function* events(): AsyncGenerator<T, void> {
      const pacing = new Pacing();
      try {
        for (let opened = await begun; ; opened = await connect(true)) {
          yield* eventsOf(opened);
          await pacing.wait(signal, { background });
        }
      } catch (error) {
        options.signal?.throwIfAborted();
        if (wasClosed || !signal.aborted) throw error;
      } finally {
        end();
      }
    }

    return new Feed(begun.then(ignore), events(), scope);
  }

  next(): Promise<IteratorResult<T, void>> {
    return this.#events.next();
  }

  return(): Promise<IteratorResult<T, void>> {
    this.#scope.abort();
    return this.#events.return();
  }

  /** Closes the feed, which makes the loop that reads it exit. */
  async close(): Promise<void> {
    await this.return();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
