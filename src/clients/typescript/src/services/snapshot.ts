// Lists the keys of one revision, through a view that a single node keeps.
import { ignore } from "../common/errors.js";
import type { CallLimits } from "../common/waiting.js";
import type { Request } from "../common/wire.js";
import type { Endpoint } from "../transport/endpoint.js";
import type { Transport } from "../transport/transport.js";

/** A node closes an unused view by itself, so a reader does not wait long for that. */
const CLOSE_MS = 2_000;

interface Page<T> {
  items: T[];
  next: string | null;
  view?: string;
}

export async function* listSnapshot<T>(
  transport: Transport,
  prefix: string,
  { signal, timeoutMs }: CallLimits,
): AsyncGenerator<T, void> {
  let endpoint: Endpoint | undefined;
  let view: string | undefined = "new";
  try {
    for (let after: string | undefined; view !== undefined; ) {
      const request: Request = {
        method: "GET", path: "values", query: { prefix, limit: 1_000, view, after },
        returns: ["items"],
      };
      const page = await transport.persist({ kind: "free", signal, timeoutMs, endpoint },
        async (turn) => {
          const { json } = await turn.endpoint.call(request, turn);
          endpoint = turn.endpoint;
          return json as Page<T>;
        });
      [view, after] = page.next === null ? [] : [page.view, page.next];
      yield* page.items;
    }
  } finally {
    if (endpoint && view !== undefined) {
      const course = { endpoint, singleAttempt: true, timeoutMs: CLOSE_MS };
      const request = { method: "DELETE", path: "views", query: { view } } as const;
      await transport.send(request, course).catch(ignore);
    }
  }
}
