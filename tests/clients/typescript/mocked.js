// What a real node does seldom or never, from servers that are told what to say.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { setImmediate as turn } from "node:timers/promises";

import { Validity } from "../node_modules/coterie/dist/services/validity.js";
import { aborted, eventually, finish, gate, open, take, test } from "./harness.js";

/** Each request but those for the status gets the next of `replies`; the last one stays. */
async function mock(use, ...replies) {
  const seen = [];
  const server = createServer(async (request, response) => {
    const { pathname, searchParams: query } = new URL(request.url, "http://localhost");
    if (pathname === "/v1/status") return response.end('{"node":"n"}');
    if (pathname === "/v1/batch") return problem(404, "not_found", "no")(response);
    let body = "";
    for await (const part of request) body += part;
    seen.push({ query, body, response, headers: request.headers, socket: request.socket });
    replies[Math.min(seen.length, replies.length) - 1](response, seen);
  });
  server.keepAliveTimeout = 0;
  const path = join(mkdtempSync(join(tmpdir(), "mock-")), "api.sock");
  await once(server.listen(path), "listening");
  use({ [Symbol.asyncDispose]: () => (server.close(), server.closeAllConnections()) });
  return { seen, server, path, cluster: use(await open(path)) };
}

const textOf = (all) => all.map((line) => `${JSON.stringify(line)}\n`).join("");
const json = (value) => (response) => response.end(JSON.stringify(value));
const lines = (...all) => (response) => response.write(textOf(all));
const linesAndCut = (...all) => (response) => response.end(textOf(all));
const cut = (response) => response.destroy();
const problem = (status, code, repeat, headers) => (response) => {
  response.writeHead(status, { "Content-Type": "application/problem+json", ...headers });
  response.end(JSON.stringify({ status, code, repeat, title: code }));
};
const END = { type: "end", error: null };
const held = (validMs, fence = "7") => ({ type: "held", fence, valid_ms: validMs, at_ms: 0 });

// It takes 15 s, in which the others run.
const silence = test("a stream that is silent is dead", async (use) => {
  const feeding = await mock(use, lines({ type: "beat", after: 3 }), lines({ type: "reset" }));
  const holding = await mock(use, lines(held(1e6)));
  const hold = await holding.cluster.lock("l");
  assert.deepEqual(await take(feeding.cluster.values.watch(), 1), [{ type: "reset" }]);
  assert.equal((await aborted(hold.lost)).code, "lock_lost");
});

await test("a feed of members starts again with a snapshot, and needs a new node", async (use) => {
  const member = { name: "a", broken_links: [{ one_way: true }] };
  const old = (response) => {
    response.writeHead(400, { "Content-Type": "application/problem+json" });
    const detail = "unknown parameter or field 'watch'";
    response.end(JSON.stringify({ status: 400, code: "bad_argument", repeat: "no", detail }));
  };
  const empty = { type: "members", items: [] };
  const first = linesAndCut(empty, { type: "member", change: "joined", member });
  const feed = (await mock(use, first, linesAndCut(empty), old)).cluster.watchMembers();
  assert.deepEqual(await take(feed, 3), [
    { type: "snapshot", members: [] },
    { type: "joined", member: { name: "a", brokenLinks: [{ oneWay: true }] } },
    { type: "snapshot", members: [] },
  ]);
  await assert.rejects(feed.next(), /watchMembers: upgrade all nodes to 0\.5\.0/);
});

await test("a change without an answer is not repeated", async (use) => {
  const gateway = (response) => response.writeHead(502).end();
  for (const reply of [cut, gateway, problem(504, "indeterminate", "same_key")]) {
    const { cluster, seen } = await mock(use, reply);
    await assert.rejects(cluster.values.put("k", ""), { code: "indeterminate" });
    assert.equal(seen.length, 1);
  }
});

await test("what is safe, reads or has a key is repeated", async (use) => {
  const passing = problem(429, "limit", "safe", { "Retry-After": "1" });
  const safe = await mock(use, problem(503, "no_quorum", "safe"), passing, json({ revision: 4 }));
  assert.equal(await safe.cluster.values.put("k", ""), 4);
  const reading = await mock(use, cut, json({ items: [] }));
  assert.deepEqual(await reading.cluster.members(), []);
  const keyed = await mock(use, cut, problem(504, "indeterminate", "same_key"), json({ ids: [9] }));
  assert.equal(await keyed.cluster.queue("q").add("m"), 9);
  assert.equal(new Set(keyed.seen.map((one) => one.headers["idempotency-key"])).size, 1);
  const tooLarge = await mock(use, problem(429, "limit", "safe"));
  await assert.rejects(tooLarge.cluster.values.put("k", ""), { code: "limit" });
  assert.equal(tooLarge.seen.length, 1);
});

await test("a later refusal does not hide that an attempt may have been done", async (use) => {
  const { cluster } = await mock(use, cut, problem(409, "lock_lost", "no"));
  await assert.rejects(cluster.journal("j").append("m"), { code: "indeterminate" });
});

await test("a node that never answers", async (use) => {
  const { cluster } = await mock(use, () => {});
  await assert.rejects(cluster.members({ timeoutMs: 10 }), { code: "unavailable", repeat: "safe" });
  const signal = AbortSignal.timeout(10);
  await assert.rejects(cluster.values.put("k", "", { signal }), { name: "TimeoutError" });
});

await test("a kept connection that the node has closed is not used", async (use) => {
  const { cluster, seen, server } = await mock(use, json({ revision: 1 }));
  for (let i = 0; i < 20; ++i) {
    await cluster.values.put("k", "");
    server.closeAllConnections();
  }
  assert.equal(seen.length, 20);
});

await test("a release leaves both connections to later requests", async (use) => {
  const release = (response, seen) => {
    seen.at(-2).response.end(textOf([END]));
    response.writeHead(204).end();
  };
  const turn = [lines({ type: "beat" }, { type: "new kind" }, held(1e6)), release];
  const { cluster, seen } = await mock(use, ...turn, ...turn, ...turn);
  for (let i = 0; i < 3; ++i) await (await cluster.lock("l")).release();
  assert.deepEqual([seen[0].query.get("beats"), seen[1].query.get("fence")], ["true", "7"]);
  assert(seen.slice(-2).every(({ socket }) => seen.slice(0, 4).some((s) => s.socket === socket)));
});

await test("a hold runs out without a line, before its stream is closed", async (use) => {
  const { cluster, seen } = await mock(use, lines(held(0, "6")), lines(held(1e6)));
  const hold = await cluster.lock("l");
  assert.equal(hold.fence, "7", "a grant that had run out was given to the caller");
  const { response, socket } = seen.at(-1);
  const closed = new Promise((done) => socket.on("close", () => done(hold.lost.aborted)));
  lines({ type: "beat", valid_ms: 100, at_ms: 0 })(response);
  assert.match((await aborted(hold.lost)).message, /not renewed/);
  lines({ type: "beat", valid_ms: 1e6, at_ms: 0 })(response);
  assert(await closed);
  assert(!hold.valid && hold.ending.aborted);
});

await test("late lines, drift, and an event loop that was blocked", () => {
  const endOf = (...heard) => {
    let [time, end] = [0, undefined];
    Object.defineProperty(performance, "now", { value: () => time, configurable: true });
    const validity = new Validity(0, () => (end ??= time));
    for (const [at, atMs, validMs] of heard) {
      time = at;
      validity.hear({ atMs, validMs });
    }
    for (; end === undefined; ++time) validity.check();
    validity.stop();
    delete performance.now;
    return end;
  };
  assert.equal(endOf([10, 10, 4_000]), 4_010);
  assert.equal(endOf([0, 0, 4_000], [3_000, 1_000, 4_000]), 5_003);
  assert.equal(endOf([0, 0, 4_000], [1_000, 1_500, 4_000]), 5_000);
  assert.equal(endOf([0, 0, 4_000], [4_500, 3_000, 4_000]), 4_500);
});

await test("a watch holds back the changes of a revision that is cut", async (use) => {
  const put = (key, after) => ({ type: "put", key, revision: 6, value: "", after });
  const { cluster, seen } = await mock(
    use,
    linesAndCut({ type: "beat", after: 5 }, put("a")),
    linesAndCut(put("a"), put("b", 6), { type: "reset" }),
    lines({ type: "reset" }),
  );
  const events = await take(cluster.values.watch("", { after: "now" }), 4);
  assert.deepEqual(events.map((one) => one.key ?? one.type), ["a", "b", "reset", "reset"]);
  assert.deepEqual(seen.map(({ query }) => query.get("after")), ["now", "5", null]);
});

await test("gaps are shown", async (use) => {
  const gap = { type: "gap", first: 1, last: 4 };
  const ready = { type: "ready", ticket: "w.0" };
  const journal = (await mock(use, lines(gap), lines(ready, gap))).cluster.journal("j");
  assert.deepEqual(await take(journal.follow(), 1), [gap]);
  const careless = await journal.process("c", () => {}, { onError() {} });
  await assert.rejects(careless.done, { code: "retention_gap" });

  const message = (seq) => ({ type: "message", sender: "a", boot: "1", seq, body: "" });
  const { cluster } = await mock(use, lines(message(3), message(4), message(6)));
  const events = await take(cluster.channel("c").listen(), 4);
  assert.deepEqual(events.map((one) => one.seq ?? one.type), [3, 4, "gap", 6]);
});

await test("work that has run out is stopped, or not begun", async (use) => {
  const work = (id, validMs) =>
    ({ type: "work", ticket: `w.${id}`, entry: { id }, valid_ms: validMs, at_ms: 0 });
  const result = (response, seen) => {
    if (JSON.parse(seen.at(-1).body).ticket === "w.0") seen[0].response.end(textOf([END]));
    response.writeHead(204).end();
  };
  const stream = lines({ type: "ready", ticket: "w.0" }, work(1, 0), work(2, 1e6));
  const { cluster, seen } = await mock(use, stream, result);
  const begun = gate();
  await cluster.queue("q").work(async ({ id }, { signal }) => {
    begun.open(id);
    throw await aborted(signal);
  });
  assert.equal(await begun, 2);
  lines({ type: "beat", valid_ms: 100, at_ms: 0 })(seen[0].response);
  await eventually(() => seen.length === 3);
  assert.deepEqual(seen.slice(1).map(({ body }) => JSON.parse(body).what), ["back", "back"]);
});

await test("a run that close() interrupts is lost, not handed back", async (use) => {
  const run = { type: "work", ticket: "w.1", run: { job: "j" }, valid_ms: 1e6, at_ms: 0 };
  const result = (response, seen) => {
    if (seen.length === 3) seen[0].response.end(textOf([END]));
    response.writeHead(204).end();
  };
  const { cluster, seen } = await mock(use, lines({ type: "ready", ticket: "w.0" }, run), result);
  const begun = gate();
  const runner = await cluster.jobs.runner("r", async (_, { signal }) => {
    begun.open();
    throw await aborted(signal);
  }, { graceMs: 1 });
  await begun;
  await runner.close();
  assert.deepEqual(seen.slice(1).map(({ body }) => JSON.parse(body).what), ["done", "lost"]);
});

await test("an invalidation is retried, and a request that is too large never", async (use) => {
  const retried = await mock(use, cut, json({}));
  await retried.cluster.cache("c").invalidate({ key: "k" });
  assert.equal(retried.seen.length, 2);
  for (const status of [413, 431]) {
    const refusal = problem(status, "limit", "no", { "Retry-After": "1" });
    const { cluster, seen } = await mock(use, linesAndCut({ type: "beat", after: 1 }), refusal);
    await assert.rejects(cluster.values.watch().next(), { status });
    await assert.rejects(cluster.values.put("k", ""), { status });
    assert.equal(seen.length, 3);
  }
});

await test("a wait that ends with a temporary limit is retried", async (use) => {
  const error = { status: 429, code: "limit", repeat: "safe", retry_after: 0 };
  const { cluster } = await mock(use, linesAndCut({ ...END, error }), problem(409, "held", "no"));
  await assert.rejects(cluster.lock("l"), { code: "held" });
});

await test("memory is bounded", async (use) => {
  const flood = (text) => async (response) => {
    // Newer versions of Node.js can confirm a write without letting the client read.
    while (!response.destroyed) await new Promise((done) => response.write(text, done)).then(turn);
  };
  const endless = await mock(use, flood("x".repeat(1 << 20)));
  await assert.rejects(endless.cluster.values.watch().next(), { code: "bad_answer" });

  const line = textOf([{ type: "value", key: "k", revision: 1, value: "x".repeat(10_000) }]);
  const { cluster, seen } = await mock(use, flood(line));
  const feed = cluster.values.watch();
  for (let i = 0; i < 20; ++i) await eventually(() => seen[0]?.socket.writableLength > 0);
  await take(feed, 1);
  assert(seen[0].socket.bytesWritten < 10 << 20);
});

await silence;
await finish();
