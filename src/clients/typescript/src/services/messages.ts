// Messages and questions: from node to node, at most once, and never stored.
import { decodeValue, encodeValue, type Codec, type Decoded } from "../common/codec.js";
import { inCurrentContext } from "../common/context.js";
import { CoterieError, messageOf } from "../common/errors.js";
import { CALL, FEED, rejectUnknown, WORKER } from "../common/options.js";
import type { CallOptions, Content, Data, FeedOptions } from "../common/types.js";
import { later, now } from "../common/waiting.js";
import { contentOf } from "../common/wire.js";
import { Feed, type Cut } from "../transport/feed.js";
import type { Sessions } from "../session/sessions.js";
import { NamedService } from "./named-service.js";
import { streamConnector, Worker, type WorkContext, type WorkerOptions } from "./worker.js";

/** A listener remembers the last number of so many senders. */
const MOST_SENDERS = 10_000;
/**
 * After a move, messages that the old node delivered can still reach the new one for this long.
 * The limit exists because a replacement of that node can reuse its name, boot and numbers.
 */
const DUPLICATE_MS = 60_000;
const ASK =
  { method: "POST", path: "questions", hasOwnConnection: true, returns: ["items"] } as const;

export interface Message extends Content {
  readonly type: "message";
  readonly channel: string;
  /** The name of the node on which the message was published. */
  readonly sender: string;
  /** The publisher as "APPLICATION/INSTANCE", if it is a client with sessions. */
  readonly instance?: string;
  /** An identifier that changes whenever the sending node restarts. */
  readonly boot: string;
  /** The sending node's sequence number for this message. */
  readonly seq: number;
}

/** A received message, or a `gap` event if messages may have been lost. */
export type MessageEvent<Out = unknown> = (Message & Out) | { type: "gap" };

export interface ListenOptions extends FeedOptions {
  /**
   * If true, excludes the messages that this client publishes. With `sessions: false`, it excludes
   * all messages published on the subscriber's node instead.
   */
  remote?: boolean | undefined;
}

/**
 * An incoming request for your code to reply to. `sender` is the name of the node that sent the
 * request. That node waits up to `patienceMs` for the reply.
 */
export interface Question extends Content {
  readonly channel: string;
  readonly sender: string;
  /** The requester as "APPLICATION/INSTANCE", if it is a client with sessions. */
  readonly instance?: string;
  readonly patienceMs: number;
}

/** One node's reply to `Channel.ask`. */
export interface Answer extends Content {
  readonly node: string;
  /** The responder as "APPLICATION/INSTANCE". Only `askInstances` sets it, if it is known. */
  readonly instance?: string;
  /**
   * The outcome: `answered` (`text` is the reply), `failed` (`text` is the handler's error),
   * `nobody` (the node has no handler), `late` (timed out), `gone` (the node or handler went away)
   * or `busy` (too many pending requests). `outdated` is reserved, and no node reports it.
   */
  readonly result: "answered" | "failed" | "nobody" | "late" | "gone" | "outdated" | "busy";
}

export interface AskOptions extends CallOptions {
  /** Sends the request only to the node with this name, instead of to all nodes. */
  node?: string | undefined;
  /**
   * How long to wait for replies. If a node does not reply in time, the `result` of its answer is
   * "late". Defaults to 5 seconds.
   */
  patienceMs?: number | undefined;
}

type Sent<T> = Omit<T, keyof Content> & { body?: string; bodyHex?: string };

/** Stands in for one of this client's own messages, whose number is therefore not a gap. */
type Omitted = { type: "omitted" } & Pick<Message, "sender" | "boot" | "seq">;

/** The node has returned after it was cut off from the majority. */
interface Gap { type: "gap" }

function received<T>({ body, bodyHex, ...rest }: Sent<T>): T {
  return contentOf(body, bodyHex, rest) as T;
}

/**
 * A channel with a codec for its messages and requests, which arrive decoded as `value`. Replies
 * are not encoded.
 *
 * A message that cannot be decoded is reported to the client's `onError`, and `listen` yields a
 * `gap` in its place. Such a request fails without a call of the handler.
 */
export type TypedChannel<T> = Channel<T, Decoded<T>>;

/**
 * A named channel for publish/subscribe and request/reply. Messages are not stored. `In` is what
 * you send, and `Out` is what a codec adds to each received message or request.
 */
export class Channel<In = Data, Out = unknown> extends NamedService {
  readonly #codec: Codec<unknown> | undefined;

  /** @internal */
  constructor(sessions: Sessions, name: string, codec: Codec<unknown> | undefined) {
    super(sessions, name);
    this.#codec = codec;
  }

  /** Sends a message to the channel's current subscribers, with at-most-once delivery. */
  async publish(message: In, options: CallOptions = {}): Promise<void> {
    rejectUnknown("channel.publish", options, CALL);
    const [name, body] = [this.name, this.#encode(message)];
    const query = { client: this.sessions.identity.clientId, ...this.#sender };
    const request = { method: "POST", path: "messages", name, body, query } as const;
    const { staying } = this.transport.addresses;
    const followsMajority = [...staying].every(({ channel }) => channel !== name);
    await this.transport.send({ ...request, followsMajority }, options);
  }

  /**
   * Subscribes to the channel. The returned feed yields the messages that are published after its
   * `ready` promise resolves.
   */
  listen(options: ListenOptions = {}): Feed<MessageEvent<Out>> {
    rejectUnknown("channel.listen", options, [...FEED, "remote"]);
    const query = { remote: options.remote, client: this.sessions.identity.clientId };
    const followsMajority = this.sessions.identity.usesSessions || !options.remote;
    const subscription = { channel: this.name };
    if (!followsMajority) this.transport.addresses.staying.add(subscription);
    const last = new Map<string, { boot: string; seq: number }>();
    const beforeMove = new Map<string, { boot: string; seq: number; expiry: number }>();
    const eventOf = this.#eventOf.bind(this);
    return Feed.open(this.transport, options, {
      request: () => ({ path: "messages", name: this.name, query, followsMajority }),
      onEnd: () => { this.transport.addresses.staying.delete(subscription); },
      *hear(line: Sent<Message> | Omitted | Gap | Cut): Iterable<MessageEvent<Out>> {
        if (line.type === "cut here" && line.isMove) {
          const expiry = now() + DUPLICATE_MS;
          for (const [sender, position] of last) beforeMove.set(sender, { ...position, expiry });
        }
        if (line.type === "cut here" || last.size > MOST_SENDERS) last.clear();
        if (line.type === "cut here" || line.type === "gap") yield { type: "gap" };
        if (line.type !== "message" && line.type !== "omitted") return;
        const { sender, boot, seq } = line;
        const seen = beforeMove.get(sender);
        if (seen?.boot === boot && seq <= seen.seq && now() < seen.expiry) return;
        const before = last.get(sender);
        last.set(sender, { boot, seq });
        if (before?.boot === boot && seq > before.seq + 1) yield { type: "gap" };
        if (line.type === "message") yield eventOf(line);
      },
    });
  }

  /** Sends a request to all nodes, or only to `node`, and returns one `Answer` per node. */
  async ask(body?: In, options: AskOptions = {}): Promise<Answer[]> {
    rejectUnknown("channel.ask", options, [...CALL, "node", "patienceMs"]);
    return this.#ask(body, options);
  }

  /**
   * Sends a request to every instance that has a handler, and returns one `Answer` for each. An
   * answer without `instance` comes from a client without sessions or an embedded node, or
   * describes a node whose instances could not be asked.
   */
  async askInstances(body?: In, options: Omit<AskOptions, "node"> = {}): Promise<Answer[]> {
    rejectUnknown("channel.askInstances", options, [...CALL, "patienceMs"]);
    return (await this.#ask(body, options, true)).filter((answer) => answer.result !== "nobody");
  }

  async #ask(request: In | undefined, options: AskOptions, instances?: true): Promise<Answer[]> {
    const body = this.#encode(request);
    const { node, signal, patienceMs = 5_000, timeoutMs = this.transport.timeoutMs } = options;
    const query = { node, timeoutMs: patienceMs, instances, ...this.#sender };
    const { items } = await this.transport.json<{ items: Sent<Answer>[] }>(
      { ...ASK, name: this.name, query, body },
      { signal, timeoutMs: timeoutMs + patienceMs },
    );
    return items.map(received<Answer>);
  }

  /**
   * Registers a handler with one node, to reply to the `ask` requests that the node receives on
   * this channel. The handler's return value is the reply, and up to 100 requests are handled
   * concurrently. Close the returned worker to unregister the handler.
   *
   * Each node accepts one handler per client and channel, or one per channel without sessions.
   * Throws a `CoterieError` with the code `exists` if no node known to the client accepts this one.
   */
  async answer(
    handler: (question: Question & Out, context: WorkContext) => Data | Promise<Data>,
    options: WorkerOptions = {},
  ): Promise<Worker> {
    rejectUnknown("channel.answer", options, WORKER);
    const query = { client: this.sessions.identity.clientId, ...this.#sender };
    const respond = inCurrentContext((question: Sent<Question>, context: WorkContext) =>
      handler(this.#decode(received<Question>(question)), context));
    const connect = streamConnector<{ question: Sent<Question> }>(this.transport, {
      request: { path: "work/questions", name: this.name, query },
      most: 100,
      sourceOf: () => ({ channel: this.name }),
      async perform({ question }, stop, result) {
        const late = later(question.patienceMs, () => {
          stop.abort(new CoterieError("timeout", "the requester timed out waiting for this reply"));
        });
        try {
          result.message = await respond(question, { signal: stop.signal });
        } finally {
          clearTimeout(late);
        }
      },
    });
    return Worker.start(this.transport, options, connect);
  }

  #encode(value: In | undefined): Data | undefined {
    return this.#codec ? encodeValue(this.#codec, value) : value as Data | undefined;
  }

  #decode<T extends Message | Question>(content: T): T & Out {
    if (!this.#codec) return content as T & Out;
    const value = decodeValue(this.#codec, content, `a message on channel '${this.name}'`);
    return Object.assign(content as T & Out, { value });
  }

  #eventOf(line: Sent<Message>): MessageEvent<Out> {
    try {
      return this.#decode(received<Message>(line));
    } catch (error) {
      this.transport.errors.reportFinal(error, messageOf(error), "CoterieCodec");
      return { type: "gap" };
    }
  }

  get #sender(): { instance?: string } {
    const { usesSessions, fields } = this.sessions.identity;
    return usesSessions ? { instance: `${fields.application}/${fields.instance}` } : {};
  }
}
