// A typed setting in one key, which a watch keeps current in memory.
import type { Codec } from "../common/codec.js";
import { CoterieError, messageOf } from "../common/errors.js";
import { CALL, rejectUnknown } from "../common/options.js";
import type { CallOptions, Content } from "../common/types.js";
import type { Transport } from "../transport/transport.js";
import { Mirror } from "./mirror.js";
import type { ValueEvent, Values } from "./values.js";

interface Version<T> {
  value: T;
  revision: number;
}

/** A setting that all instances share. It does not keep the process alive. */
export class Config<T> implements AsyncDisposable {
  readonly name: string;
  readonly #transport: Transport;
  readonly #values: Values;
  readonly #initial: T;
  readonly #codec: Codec<T>;
  readonly #mirror: Mirror<Version<T>>;
  /** This object's latest write, until the watch has reached it. */
  #written: Version<T> | undefined;

  /** @internal */
  constructor(transport: Transport, values: Values, name: string, initial: T, codec: Codec<T>) {
    this.name = name;
    this.#transport = transport;
    this.#values = values;
    this.#initial = initial;
    this.#codec = codec;
    this.#mirror = new Mirror(transport, `the setting '${name}'`,
      (options) => this.#versions(values.openWatch({ name }, options)));
  }

  /**
   * Returns the value, or the initial value while the key does not exist. Only the first call waits
   * for a node. Later calls answer from memory, also during an outage. They return the same object,
   * so do not modify it. A value that cannot be decoded is ignored, and reported to `onError`.
   */
  async get(options: CallOptions = {}): Promise<T> {
    rejectUnknown("config.get", options, CALL);
    const watched = this.#mirror.current ?? await this.#mirror.load(options);
    const written = this.#written;
    return (written && written.revision > watched.revision ? written : watched).value;
  }

  /** Stores the value. This object returns it at once, and others when their watches report it. */
  async set(value: T, options: CallOptions = {}): Promise<void> {
    rejectUnknown("config.set", options, CALL);
    this.#mirror.throwIfClosed();
    const bytes = Buffer.from(this.#codec.encode(value));
    const decoded = this.#codec.decode({ bytes, text: bytes.toString() });
    const revision = await this.#values.put(this.name, bytes, options);
    const known = Math.max(this.#written?.revision ?? 0, this.#mirror.current?.revision ?? 0);
    if (revision > known) this.#written = { value: decoded, revision };
  }

  /** Stops the watch. Later calls throw a `CoterieError` with the code `closed`. */
  close(): Promise<void> {
    this.#mirror.close();
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async *#versions(events: AsyncIterable<ValueEvent>): AsyncGenerator<Version<T>, void> {
    let value = this.#initial;
    let content: Content | undefined;
    for await (const event of events) {
      if (event.type !== "listed") content = "bytes" in event ? event : undefined;
      if (event.type === "reset" || event.type === "value") continue;
      const revision = event.type === "listed" ? event.after : event.revision;
      value = content ? this.#decode(content, value) : this.#initial;
      yield { value, revision };
      if (this.#written && this.#written.revision <= revision) this.#written = undefined;
    }
  }

  #decode(content: Content, previous: T): T {
    try {
      return this.#codec.decode(content);
    } catch (cause) {
      const message = `ignored an invalid value of the setting '${this.name}': ${messageOf(cause)}`;
      const error = new CoterieError("bad_argument", message, { cause });
      this.#transport.errors.reportFinal(error, message, "CoterieConfig");
      return previous;
    }
  }
}
