// Queues, journals and channels with a codec. This file runs with sessions and without.
import assert from "node:assert/strict";

import { all, eventually, finish, open, take, test, world } from "./harness.js";

const { data } = world.one.s;
const reported = [];
const cluster = await open(data, { instance: "codecs", onError: (error) => reported.push(error) });
const UNDECODABLE = { code: "bad_answer", message: /^cannot decode .*JSON/ };
/** Its encoding is not valid UTF-8. */
const BYTE = { encode: (number) => Uint8Array.of(255, number), decode: ({ bytes }) => bytes[1] };
const valuesOf = (items) => items.map((item) => item.value);

await test("a queue encodes values, even those that look like entries", async (use) => {
  const queue = cluster.queue("json", "json");
  const sent = [{ message: "m", type: "t" }, "text", null, [1], 0];
  const id = await queue.add(sent[0], { type: "mail" });
  await queue.addIfAbsent(sent[1], { idempotencyKey: "k" });
  await queue.addAll(sent.slice(2));
  await assert.rejects(queue.add(undefined), { code: "bad_argument" });
  assert.deepEqual(valuesOf(await all(queue.entries())), sent);
  const { type, message } = await cluster.queue("json").entry(id);
  assert.deepEqual([type, message], ["mail", JSON.stringify(sent[0])]);

  await queue.setControls({ resultTtlMs: 3_600_000 });
  const seen = [];
  use(await queue.work(({ value }) => seen.push(value)));
  assert.deepEqual((await queue.wait(id)).value, sent[0]);
  await eventually(() => seen.length === sent.length);
  assert.deepEqual(seen, sent);
});

await test("a queue dead-letters an entry that it cannot decode, at once", async (use) => {
  const queue = cluster.queue("invalid", "json");
  await cluster.queue("invalid").addAll(["{", "1"]);
  const seen = [];
  use(await queue.work(({ value }) => seen.push(value)));
  const dead = await eventually(async () => seen.length && (await all(queue.deadLetters()))[0]);
  assert.deepEqual([seen, dead.message], [[1], "{"]);
  assert.match(dead.error, UNDECODABLE.message);
  assert.throws(() => dead.value, UNDECODABLE);
  assert.deepEqual((await queue.entry(dead.id)).history.map((one) => one.outcome), ["rejected"]);
});

await test("middleware sees the encoded message in both directions", async (use) => {
  const middleware = [{
    add: (_, entry, next) => next({ ...entry, message: `<${entry.message}` }),
    handle: (entry, next) => next({ ...entry, message: entry.message.slice(1) }),
  }];
  const queue = use(await open(data, { middleware })).queue("wrapped", "json");
  assert.equal((await queue.entry(await queue.add([7]))).message, "<[7]");
  assert.deepEqual((await new Promise((resolve) => queue.work(resolve))).value, [7]);
});

await test("a codec may produce bytes, except in a journal", async (use) => {
  const [queue, channel] = [cluster.queue("bytes", BYTE), cluster.channel("bytes", BYTE)];
  assert.equal((await queue.entry(await queue.add(200))).value, 200);
  const feed = use(channel.listen());
  await feed.ready;
  await channel.publish(201);
  assert.deepEqual(valuesOf(await take(feed, 1)), [201]);
  await assert.rejects(cluster.journal("bytes", BYTE).append(1), /stores only text/);
  const broken = { ...BYTE, encode: (value) => ({ value }) };
  await assert.rejects(cluster.queue("bytes", broken).add(1), /must encode to a string/);
});

await test("every reader of a journal decodes, and stops at an invalid entry", async (use) => {
  const journal = cluster.journal("json", "json");
  const first = await journal.append({ n: 1 }, { type: "made" });
  const [entry] = (await journal.read()).items;
  assert.deepEqual([entry.type, entry.value], ["made", { n: 1 }]);
  assert.deepEqual(valuesOf(await journal.peek("c")), [{ n: 1 }]);
  const [processed, indexed, errors] = [[], [], []];
  const feed = use(journal.follow());
  const worker = use(await journal.process("c", (entries) => processed.push(...valuesOf(entries)),
    { onError: (error) => errors.push(error) }));
  const index = use(journal.indexFeed(
    { position: () => 0, rebuild() {}, add: (entries) => indexed.push(...valuesOf(entries)) }));
  assert.deepEqual((await feed.next()).value.entry.value, { n: 1 });
  await eventually(() => processed.length > 0 && indexed.length > 0);

  const [invalid] = await cluster.journal("json").appendAll(["{", "2"]);
  const message = new RegExp(`^cannot decode entry ${invalid} of journal 'json'`);
  for (const call of [() => worker.done, () => feed.next(), () => journal.read({ after: first }),
    () => journal.peek("c"), () => index.waitCurrent()]) {
    await assert.rejects(call, { code: "bad_answer", message }, String(call));
  }
  await eventually(() => index.progress().state === "stopped");
  assert.deepEqual([processed, indexed], [[{ n: 1 }], [{ n: 1 }]]);
  assert.deepEqual([...errors, ...reported.splice(0)].map((one) => one.code),
    ["bad_answer", "bad_answer"]);

  const tolerant = { encode: String, decode: ({ text }) => Number(text) };
  use(await cluster.journal("json", tolerant)
    .process("c", (entries) => processed.push(...valuesOf(entries))));
  await eventually(() => processed.length > 1);
  assert.deepEqual(processed, [{ n: 1 }, NaN, 2]);
});

await test("the type of an append applies to each entry that has none", async () => {
  const journal = cluster.journal("typed");
  const entries = ["a", { message: "b", type: undefined }, { message: "c", type: "own" }];
  await journal.appendAll(entries, { type: "given" });
  assert.deepEqual((await journal.read()).items.map(({ type }) => type), ["given", "given", "own"]);
});

await test("a channel reports an invalid message or request, and continues", async (use) => {
  const [channel, plain] = [cluster.channel("json", "json"), cluster.channel("json")];
  const feed = use(channel.listen());
  await feed.ready;
  await plain.publish("{");
  await channel.publish({ n: 1 });
  const [gap, message] = await take(feed, 2);
  assert.deepEqual([gap, message.value], [{ type: "gap" }, { n: 1 }]);
  assert.match(reported.pop().message, UNDECODABLE.message);

  use(await channel.answer(({ value }) => `n is ${value.n}`, { onError() {} }));
  const options = { patienceMs: 50_000 };
  const [failed] = await plain.ask("{", options);
  const [answered] = await channel.ask({ n: 2 }, options);
  assert.deepEqual([failed.result, answered.text], ["failed", "n is 2"]);
  assert.match(failed.text, UNDECODABLE.message);
});

await test("a second argument that is no codec is refused, unless it is an index", () => {
  assert.deepEqual(["a", "b"].map(cluster.journal, cluster).map(({ name }) => name), ["a", "b"]);
  for (const kind of ["queue", "journal", "channel"]) {
    for (const wrong of [{ connection: {} }, "JSON", JSON]) {
      assert.throws(() => cluster[kind]("plain", wrong), { code: "bad_argument" });
    }
  }
});

await cluster.close();
await finish();
