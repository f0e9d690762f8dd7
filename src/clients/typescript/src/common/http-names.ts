// Translates the fields whose names in the HTTP API differ from those in this client's API.
import { CoterieError } from "./errors.js";

function renamed(fields: object, names: Map<string, string>): Record<string, unknown> {
  const copy: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(fields)) copy[names.get(name) ?? name] = value;
  return copy;
}

export class HttpNames {
  readonly #subject: string;
  readonly #toHttp: Map<string, string>;
  readonly #fromHttp: Map<string, string>;

  /** `names` maps the client's names to those of the HTTP API. `subject` is for error messages. */
  constructor(subject: string, names: Record<string, string>) {
    this.#subject = subject;
    this.#toHttp = new Map(Object.entries(names));
    this.#fromHttp = new Map([...this.#toHttp].map(([own, http]) => [http, own]));
  }

  /**
   * Returns a copy with the names of the HTTP API. Throws `bad_argument` if the caller has used one
   * of those, which a node would accept. The node refuses all other unknown fields.
   */
  encode(fields: object): object {
    for (const [http, own] of this.#fromHttp) {
      if (!Object.hasOwn(fields, http)) continue;
      const message = `${this.#subject} has no field '${http}': use '${own}'`;
      throw new CoterieError("bad_argument", message);
    }
    return renamed(fields, this.#toHttp);
  }

  /** Returns a copy of a node's record with the client's names. */
  decode(record: object): object {
    return renamed(record, this.#fromHttp);
  }
}
