// Must compile both as an ES module and as CommonJS.
import { connect, start, type Cluster } from "coterie";
import { CoterieStore } from "coterie/express-session";
import { KeyvCoterie } from "coterie/keyv";
import { localCluster, type LocalNode } from "coterie/testing";
import session from "express-session";
import { Keyv, type KeyvStoreAdapter } from "keyv";
import { Keyv as Keyv6 } from "keyv6";
import { test } from "node:test";

test("types", async (t) => {
  const leader: LocalNode = await (await localCluster(t, { nodes: 3 })).leader();
  const cluster: Cluster = await connect({ addresses: leader.address });
  const store: KeyvStoreAdapter = new KeyvCoterie({ cluster });
  new Keyv(store);
  new Keyv6(new KeyvCoterie({ cluster: { timeoutMs: 5_000 }, nearCache: { maxAgeMs: 1 } }));
  session({ secret: "secret", store: new CoterieStore({ cluster, ttlMs: 1_000 }) });
  const client = { application: "shop" };
  new KeyvCoterie({ cluster: await start({ data: new URL("file:///a"), maxVoters: 3, client }) });
  // @ts-expect-error The prefix must be a string.
  new CoterieStore({ prefix: 1 });
});
