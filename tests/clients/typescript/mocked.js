// Streams and connections of a client without a session, against scripted servers.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { setImmediate as turn } from "node:timers/promises";

import { Validity } from "../node_modules/coterie/dist/services/validity.js";
import { aborted, eventually, finish, gate, open, take, test, timingTest } from "./harness.js";

/** Each request but those for the status gets the next of `replies`; the last one stays. */
async function mock(use, ...replies) {
  const seen = [];
  const server = createServer(async (request, response) => {
    const { pathname, searchParams: query } = new URL(request.url, "http://localhost");
    if (pathname === "/v1/status") return response.end('{"node":"n"}');
    if (pathname === "/v1/batch") return problem(404, "not_found")(response);
    let body = "";
    for await (const part of request) body += part;
    seen.push({ query, body, response, socket: request.socket });
    replies[Math.min(seen.length, replies.length) - 1](response, seen);
  });
  server.keepAliveTimeout = 0;
  const path = join(mkdtempSync(join(tmpdir(), "mock-")), "api.sock");
  await once(server.listen(path), "listening");
  use({ [Symbol.asyncDispose]: () => (server.close(), server.closeAllConnections()) });
  return { seen, server, cluster: use(await open(path)) };
}

const textOf = (all) => all.map((line) => `${JSON.stringify(line)}\n`).join("");
const json = (value) => (response) => response.end(JSON.stringify(value));
const lines = (...all) => (response) => response.write(textOf(all));
const linesAndCut = (...all) => (response) => response.end(textOf(all));
const problem = (status, code) => (response) => {
  response.writeHead(status, { "Content-Type": "application/problem+json" });
  response.end(JSON.stringify({ status, code, repeat: "no", title: code }));
};
const END = { type: "end", error: null };
const HELD = { type: "held", fence: "7", valid_ms: 1e6, at_ms: 0 };

await timingTest("a feed of members restarts with a snapshot", async (use) => {
  const member = { name: "a", broken_links: [{ one_way: true }] };
  const empty = { type: "members", items: [] };
  const first = linesAndCut(empty, { type: "member", change: "joined", member });
  const feed = (await mock(use, first, lines(empty))).cluster.watchMembers();
  assert.deepEqual(await take(feed, 3), [
    { type: "snapshot", members: [] },
    { type: "joined", member: { name: "a", brokenLinks: [{ oneWay: true }] } },
    { type: "snapshot", members: [] },
  ]);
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

await timingTest("a release leaves both connections to later requests", async (use) => {
  const release = (response, seen) => {
    seen.at(-2).response.end(textOf([END]));
    response.writeHead(204).end();
  };
  const turn = [lines({ type: "beat" }, { type: "new kind" }, HELD), release];
  const { cluster, seen } = await mock(use, ...turn, ...turn, ...turn);
  for (let i = 0; i < 3; ++i) await (await cluster.lock("l")).release();
  assert.deepEqual([seen[0].query.get("beats"), seen[1].query.get("fence")], ["true", "7"]);
  assert(seen.slice(-2).every(({ socket }) => seen.slice(0, 4).some((s) => s.socket === socket)));
});

await test("a hold runs out without a line, before its stream is closed", async (use) => {
  const { cluster, seen } = await mock(use, lines(HELD));
  const hold = await cluster.lock("l");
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

await test("a gap that arrives while its consumer closes is left for the next one", async (use) => {
  const result = (response, seen) => {
    if (seen.at(-1).body.includes("w.1")) seen[0].response.end(textOf([END]));
    else lines({ type: "gap", first: 1, last: 4, ticket: "w.1" })(seen[0].response);
    response.writeHead(204).end();
  };
  const { cluster, seen } = await mock(use, lines({ type: "ready", ticket: "w.0" }), result);
  const gaps = [];
  const onGap = (gap) => gaps.push(gap);
  const worker = await cluster.journal("j").process("c", String, { onGap });
  await worker.close();
  assert.deepEqual([gaps, JSON.parse(seen.at(-1).body)], [[], { ticket: "w.1", what: "requeue" }]);
});

await timingTest("a run that close() interrupts is lost, not handed back", async (use) => {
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

await test("a feed does not read ahead of a slow reader", async (use) => {
  const line = textOf([{ type: "value", key: "k", revision: 1, value: "x".repeat(10_000) }]);
  const { cluster, seen } = await mock(use, async (response) => {
    // Node.js can confirm a write without letting the client read.
    while (!response.destroyed) await new Promise((done) => response.write(line, done)).then(turn);
  });
  const feed = cluster.values.watch();
  for (let i = 0; i < 20; ++i) await eventually(() => seen.at(-1)?.socket.writableLength);
  await take(feed, 1);
  assert(seen.at(-1).socket.bytesWritten < 10 << 20);
});

await finish();
