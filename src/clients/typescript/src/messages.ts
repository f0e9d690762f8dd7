// Messages and questions: from node to node, at most once, and never stored.
import { CoterieError } from "./errors.js";
import { Feed, type Cut } from "./feed.js";
import type { Transport } from "./transport.js";
import type { CallOptions, Content, Data, FeedOptions } from "./types.js";
import { later } from "./waiting.js";
import { contentOf } from "./wire.js";
import { Worker, type WorkContext, type WorkerOptions } from "./worker.js";

/** A listener remembers the last number of so many senders. */
const MOST_SENDERS = 10_000;

export interface Message extends Content {
  readonly type: "message";
  readonly channel: string;
  /** The node at which it was published. */
  readonly sender: string;
  readonly boot: string;
  readonly seq: number;
}

/** `gap`: messages may have been missed. */
export type MessageEvent = Message | { type: "gap" };

export interface ListenOptions extends FeedOptions {
  /** Only what was published at other nodes. */
  remote?: boolean | undefined;
}

export interface Question extends Content {
  readonly channel: string;
  readonly sender: string;
  readonly patienceMs: number;
}

/** With `failed` the text says why. */
export interface Answer extends Content {
  readonly node: string;
  readonly result: "answered" | "failed" | "nobody" | "late" | "gone" | "outdated" | "busy";
}

export interface AskOptions extends CallOptions {
  /** Only the node of this name is asked. */
  node?: string | undefined;
  /** Who has not answered after so long is `late` [5 000]. */
  patienceMs?: number | undefined;
}

type Sent<T> = Omit<T, keyof Content> & { body?: string; bodyHex?: string };

function received<T>({ body, bodyHex, ...rest }: Sent<T>): T {
  return { ...rest, ...contentOf(body, bodyHex) } as T;
}

export class Channel {
  readonly name: string;
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport, name: string) {
    this.name = name;
    this.#transport = transport;
  }

  /** To all who listen now. */
  async publish(body: Data, options: CallOptions = {}): Promise<void> {
    const { name } = this;
    await this.#transport.send({ method: "POST", path: "messages", name, body }, options);
  }

  /** What is published after the feed is `ready`. */
  listen(options: ListenOptions = {}): Feed<MessageEvent> {
    const last = new Map<string, { boot: string; seq: number }>();
    return Feed.open(this.#transport, options, {
      request: () => ({ path: "messages", name: this.name, query: { remote: options.remote } }),
      *hear(line: Sent<Message> | Cut): Iterable<MessageEvent> {
        if (line.type === "cut here" || last.size > MOST_SENDERS) last.clear();
        if (line.type === "cut here") yield { type: "gap" };
        if (line.type !== "message") return;
        const { sender, boot, seq } = line;
        const before = last.get(sender);
        last.set(sender, { boot, seq });
        if (before?.boot === boot && seq > before.seq + 1) yield { type: "gap" };
        yield received<Message>(line);
      },
    });
  }

  /** Gives one answer for each node that was asked. */
  async ask(body: Data = "", options: AskOptions = {}): Promise<Answer[]> {
    const { node, signal, patienceMs = 5_000, timeoutMs = this.#transport.timeoutMs } = options;
    const query = { node, timeoutMs: patienceMs };
    const { items } = await this.#transport.json<{ items: Sent<Answer>[] }>(
      { method: "POST", path: "questions", name: this.name, query, body },
      { signal, timeoutMs: timeoutMs + patienceMs },
    );
    return items.map(received<Answer>);
  }

  /** Answers for one node that has no answerer yet, up to 100 questions at a time. */
  answer(
    handler: (question: Question, context: WorkContext) => Data | Promise<Data>,
    options: WorkerOptions = {},
  ): Promise<Worker> {
    return Worker.start<{ question: Sent<Question> }>(this.#transport, options, {
      request: { path: "work/questions", name: this.name },
      most: 100,
      async perform({ question }, stop, result) {
        const late = later(question.patienceMs, () => {
          stop.abort(new CoterieError("timeout", "who has asked waits no longer"));
        });
        try {
          result.message = await handler(received<Question>(question), { signal: stop.signal });
        } finally {
          clearTimeout(late);
        }
      },
    });
  }
}
