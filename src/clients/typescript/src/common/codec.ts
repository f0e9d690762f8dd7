// Converts the application's values to and from stored bytes.
import { CoterieError } from "./errors.js";
import type { Content, Data } from "./types.js";

/** Converts values to and from their stored form. `decode` throws if the content is invalid. */
export interface Codec<T> {
  encode(value: T): Data;
  decode(content: Content): T;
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
