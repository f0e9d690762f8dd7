// What a failed handler leaves behind, middleware, and the arguments of `add`.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { setImmediate as turn } from "node:timers/promises";

import { Postpone, Reject, Retry } from "coterie";

import {
  aborted, all, eventually, finish, gate, open, test, timingTest, warningsOf, world,
} from "./harness.js";
import { mockNode, QUEUES, resultsOf } from "./session-mock.js";

const { data } = world.one.s;
const cluster = await open(data);

await test("a failure has its type, frames and causes", async (use) => {
  class RenderError extends Error {}
  const refused = new AggregateError([new Error("IPv6"), "IPv4"]);
  const cycle = new RenderError("at home\n    at night");
  cycle.cause = cycle;
  const [fetched, rendered, rejected, retried, object] = await resultsOf(use, [
    new TypeError("fetch failed", { cause: refused }), cycle, new Reject("no", { cause: 7 }),
    new Retry("later"), { status: 502 },
  ]);
  assert.deepEqual([fetched.failure, ...fetched.failure.causes].map((one) => one.message),
    ["fetch failed", "AggregateError", "IPv6", "IPv4"]);
  assert.deepEqual([rendered.failure.type, rendered.failure.causes], ["RenderError", []]);
  assert.match(rendered.failure.stack, /^ {4}at .*failures\.js/);
  assert.deepEqual([rejected.what, rejected.failure.causes, retried.failure],
    ["reject", [{ type: "Number", message: "7", stack: "" }], undefined]);
  assert.equal(object.message, "{ status: 502 }");
});

await test("any thrown value becomes a small, well-formed result", async (use) => {
  let seed = 1;
  const pick = (items) => items[(seed = seed * 48_271 % 2_147_483_647) % items.length];
  const text = () => pick(["", "x"]) + pick(["é", "😀", "\ud800", "\0"]).repeat(pick([1, 9_000]));
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  const odd = [null, undefined, Symbol("s"), 1n, Object.create(null), [{}], () => {}];
  const error = (depth) => Object.assign(new Error(text()), {
    name: text(), stack: `\n    at ${text()}`, cause: depth > 0 ? error(depth - 1) : pick(odd),
  }, pick([{}, { message: { code: 1 } }, { errors: [proxy, ...odd] }]));
  const errors = [...odd, proxy, ...Array.from({ length: 30 }, () => error(pick([0, 12])))];
  for (const { message, failure } of await resultsOf(use, errors)) {
    const texts = [failure, ...failure.causes].flatMap((one) => [one.type, one.message, one.stack]);
    assert(failure.causes.length <= 8 && Buffer.byteLength(texts.join("")) <= 16 << 10);
    assert.doesNotMatch([message, ...texts].join(" "), /\p{Cs}|\[object Object\]/u);
  }
});

await test("a postponement's delay is rounded up, and must be a number", async (use) => {
  const [{ what, pause_ms }] = await resultsOf(use, [new Postpone(1.5)]);
  assert.deepEqual([what, pause_ms], ["postpone", 2]);
  assert.throws(() => new Postpone("soon"), { code: "bad_argument" });
});

await test("the log and onError identify the entry", async (use) => {
  const error = new TypeError("fetch\x1b[2J\nfailed", { cause: new Error("ECONNREFUSED") });
  const [[line, { detail }]] = await warningsOf(() => resultsOf(use, [error], {}));
  assert.equal(line, 'error in the handler for {"queue":"q","id":0,"attempt":1}: ' +
    "TypeError: fetch\\x1b[2J\\x0afailed");
  assert.match(detail, /^ +at .*failures\.js.*\nCaused by: Error: ECONNREFUSED\n +at /s);
  const reports = [];
  await resultsOf(use, [error], { onError: (...report) => reports.push(report) });
  assert.deepEqual(reports, [[error, { queue: "q", id: 0, attempt: 1 }]]);
});

await timingTest("an entry that has timed out keeps its handler's failure", async (use) => {
  const queue = cluster.queue("failures.late");
  const id = await queue.add("m", { attempts: 1, handlerTimeoutMs: 500 });
  await warningsOf(async () => {
    use(await queue.work(async (_, { signal }) => {
      throw new Error("the query was interrupted", { cause: await aborted(signal) });
    }));
    await eventually(() => queue.entry(id), ({ state }) => state === "dead");
  });
  const [{ outcome, failure }] = (await queue.entry(id)).history;
  assert.deepEqual([outcome, failure.message], ["timed_out", "the query was interrupted"]);
});

await test("add refuses the data that it would lose", async () => {
  const queue = cluster.queue("failures.habit");
  for (const rest of [[{ to: "ann" }], ["ann"], [7], [{}, { delay: 1 }]]) {
    await assert.rejects(queue.add("welcome", ...rest), { code: "bad_argument" });
  }
  await assert.rejects(queue.info(), { code: "not_found" });
});

await test("a computed delay may be fractional or negative, but not invalid", async () => {
  const queue = cluster.queue("failures.delays");
  await queue.add("m", { delayMs: -0.5, expiresMs: 3_600_000.5 });
  await queue.addAll([{ message: "m", delayMs: 3_600_000.25 }, { message: "m", delayMs: -9 }]);
  assert.deepEqual((await all(queue.entries())).map((one) => one.state),
    ["ready", "delayed", "ready"]);
  for (const bad of [
    { delayMs: NaN }, { notBefore: new Date(NaN) }, { notBefore: 5 },
    { notBefore: new Date(), delayMs: 1 },
  ]) await assert.rejects(queue.add("m", bad), { code: "bad_argument" });
});

await test("a worker closes promptly while its cluster is down", async (use) => {
  const node = await mockNode(use, QUEUES);
  const worker = await (await node.connect()).queue("q").work(assert.fail);
  node.routes["PUT session/queues"] = (call) => call.refuse(503, "no_quorum", "safe");
  await worker.close();
  const unregistered = gate();
  node.routes["PUT session/queues"] = (call) => (call.reply({}, 12), unregistered.open(call.query));
  assert.equal((await unregistered).concurrency, "0");
  await node.publish(12);
});

await test("middleware sees each id and error, and cannot break a batch", async (use) => {
  const [seen, context] = [[], new AsyncLocalStorage()];
  const observer = {
    add: (queue, entry, next) => next().then(
      (id) => seen.push([queue, context.getStore(), id]), (error) => seen.push(error.code)),
  };
  const checker = {
    async add(_, entry, next) {
      await turn();
      if (entry.message === "forbidden") throw Object.assign(new Error(), { code: "forbidden" });
      entry.type = "checked";
      if (entry.message !== "forgotten") await next();
    },
  };
  const client = use(await open(data, { middleware: [observer, checker] }));
  const [queue, given] = [client.queue("failures.wrapped"), { message: "m" }];
  const ids = await context.run("caller", () => queue.addAll([given, "n"]));
  assert.deepEqual([seen.splice(0), given],
    [ids.map((id) => [queue.name, "caller", id]), { message: "m" }]);
  await assert.rejects(queue.addAll(["m", "forbidden"]), { code: "forbidden" });
  await assert.rejects(queue.addAll(["forgotten", "m"]), { code: "bad_argument" });
  const enqueue = [{ queue: queue.name, message: "m" }];
  await assert.rejects(client.values.transact({ enqueue, ifExists: ["failures/missing"] }),
    { code: "other_revision", revision: 0 });
  assert.deepEqual(seen,
    ["forbidden", "forbidden", "bad_argument", "bad_argument", "other_revision"]);
  assert.deepEqual((await all(queue.entries())).map((one) => one.type), ["checked", "checked"]);
  await assert.rejects(open(data, { middleware: [() => {}] }), { code: "bad_argument" });
});

await test("with middleware, a caller can still reuse its arguments at once", async (use) => {
  const client = use(await open(data, { middleware: [{ add: (_, entry, next) => next() }] }));
  const [queue, message] = [client.queue("failures.reused"), Buffer.from("a")];
  const then = [{ op: "put", key: "failures/reused", value: message }];
  const calls = [
    queue.add(message), queue.addAll([message]),
    client.values.transact({ then, enqueue: [{ queue: queue.name, message }] }),
  ];
  message.write("b");
  then.pop();
  await Promise.all(calls);
  assert.deepEqual((await all(queue.entries())).map((one) => one.message), ["a", "a", "a"]);
  assert.equal((await client.values.get("failures/reused"))?.text, "a");
});

await test("an entry waits for its handler even if the middleware does not", async (use) => {
  const careless = { handle: (entry, next) => void next({ ...entry, message: "replaced" }) };
  const queue = use(await open(data, { middleware: [careless] })).queue("failures.careless");
  await queue.add("m");
  await queue.work(async ({ bytes }) => {
    await turn();
    throw new Reject(String(bytes));
  });
  const dead = await eventually(async () => (await all(queue.deadLetters()))[0]);
  assert.equal(dead.error, "replaced");
});

await cluster.close();
await finish();
