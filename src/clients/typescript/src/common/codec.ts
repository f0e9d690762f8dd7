// Converts the application's values to and from stored bytes.
import { types } from "node:util";

import { CoterieError, messageOf } from "./errors.js";
import type { Content, Data } from "./types.js";

/** Converts values to and from their stored form. `decode` throws if the content is invalid. */
export interface Codec<T> {
  encode(value: T): Data;
  decode(content: Content): T;
}

/** What a codec adds to a received entry, message or request. */
export interface Decoded<T> {
  readonly value: T;
}

/** @internal */
export function jsonCodec<T>(): Codec<T> {
  return {
    encode(value) {
      const json = JSON.stringify(value) as string | undefined;
      if (json !== undefined) return json;
      throw new CoterieError("bad_argument", `JSON cannot encode a value of type ${typeof value}`);
    },
    decode: ({ text }) => JSON.parse(text) as T,
  };
}

/** @internal Returns a handle's codec. Throws `bad_argument` for any other argument. */
export function codecOf(call: string, given: unknown): Codec<unknown> | undefined {
  // `names.map(cluster.queue, cluster)` passes an index.
  if (given === undefined || typeof given === "number") return undefined;
  if (given === "json") return jsonCodec();
  const { encode, decode } = Object(given) as Record<string, unknown>;
  if (typeof encode === "function" && typeof decode === "function") return given as Codec<unknown>;
  throw new CoterieError("bad_argument",
    `the second argument of ${call} must be "json", or a codec with the methods encode and decode`);
}

/** @internal Throws the codec's error, or `bad_argument` if its result cannot be sent. */
export function encodeValue(codec: Codec<unknown>, value: unknown): Data {
  const data: unknown = codec.encode(value);
  if (typeof data === "string" || types.isUint8Array(data)) return data;
  throw new CoterieError("bad_argument",
    `a codec must encode to a string or a Uint8Array, but has returned the type ${typeof data}`);
}

/** @internal Throws `bad_answer` with the codec's error as its cause. `what` names the content. */
export function decodeValue(codec: Codec<unknown>, content: Content, what: string): unknown {
  try {
    return codec.decode(content);
  } catch (cause) {
    throw new CoterieError("bad_answer", `cannot decode ${what}: ${messageOf(cause)}`, { cause });
  }
}
