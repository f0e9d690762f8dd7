// The base of the handles that consist of a name and their client.
import type { Sessions } from "../session/sessions.js";
import type { Transport } from "../transport/transport.js";

export abstract class NamedService {
  readonly name: string;
  /** It is private, so that a logged or serialized handle does not include the client's state. */
  readonly #sessions: Sessions;

  /** @internal */
  constructor(sessions: Sessions, name: string) {
    this.name = name;
    this.#sessions = sessions;
  }

  /** @internal */
  protected get sessions(): Sessions {
    return this.#sessions;
  }

  /** @internal */
  protected get transport(): Transport {
    return this.#sessions.transport;
  }
}
