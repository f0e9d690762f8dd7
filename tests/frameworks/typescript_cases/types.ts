// Must compile both as an ES module and as CommonJS.
import { connect, start, type Cluster, type Queue, type TypedQueue } from "coterie";
import { CoterieStore } from "coterie/express-session";
import { KeyvCoterie } from "coterie/keyv";
import { localCluster, type LocalNode } from "coterie/testing";
import session from "express-session";
import { Keyv } from "keyv";
import { Keyv as Keyv5, type KeyvStoreAdapter } from "keyv5";
import { test } from "node:test";

test("types", async (t) => {
  const leader: LocalNode = await (await localCluster(t, { nodes: 3 })).leader();
  const cluster: Cluster = await connect({ addresses: leader.address });
  const store: KeyvStoreAdapter = new KeyvCoterie({ cluster });
  new Keyv5(store);
  new Keyv(new KeyvCoterie({ cluster: { timeoutMs: 5_000 }, nearCache: { maxAgeMs: 1 } }));
  session({ secret: "secret", store: new CoterieStore({ cluster, ttlMs: 1_000 }) });
  const client = { application: "shop" };
  new KeyvCoterie({ cluster: await start({ data: new URL("file:///a"), maxVoters: 3, client }) });
  // @ts-expect-error The prefix must be a string.
  new CoterieStore({ prefix: 1 });
});

test("a codec types what is sent and received", async () => {
  const cluster = await connect();
  const queue: TypedQueue<{ to: string }> = cluster.queue("mail", "json");
  await queue.add({ to: "ann" }, { type: "welcome" });
  await queue.work(({ value }) => value.to.length);
  // @ts-expect-error A typed queue takes only its values.
  await queue.add("ann");
  const dates = { encode: (date: Date) => date.toJSON(), decode: () => new Date() };
  await cluster.journal("days", dates).process("c", ([first]) => first?.value.getDay());
  for await (const event of cluster.channel<number>("load", "json").listen()) {
    if (event.type === "message") event.value.toFixed();
  }
  const plain: Queue[] = ["a", "b"].map(cluster.queue, cluster);
  // @ts-expect-error Without a codec, an entry has no value.
  await plain[0]?.work(({ value }) => value);
});
