// Measures one case with the TypeScript client, ioredis, BullMQ or etcd3.
//
// usage: node driver.mjs SYSTEM ADDRESS CASE COUNT CONCURRENCY REPLICAS
//
// Build the client and run `npm ci` here first. The driver warms up with WARM_UP operations
// (default: 5,000) or a third of COUNT, prints `ready`, reads a line, runs the case, and prints one
// line of JSON. Workers store no results, and those of BullMQ cannot wait for replicas.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { performance } from "node:perf_hooks";

const [system, address, benchmark, ...numbers] = process.argv.slice(2);
const [count, concurrency, replicas] = numbers.map(Number);
const WARM_UP = Math.max(Number(process.env.WARM_UP ?? 5_000), Math.floor(count / 3));
const NAME = `bench.${randomUUID().replaceAll("-", "")}`;
const CLIENT = "../../../../src/clients/typescript/dist";
const VALUE = "v".repeat(100);
const UNLOCK =
  "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end";

/** `prepare(total, callers)` returns the function to measure, which may return its latencies. */
async function measure(prepare) {
  // Most of the warm-up is concurrent, so that it does not wait for thousands of disk flushes.
  const rest = Math.ceil(WARM_UP / 20);
  await (await prepare(WARM_UP - rest, Math.max(concurrency, 32)))();
  await (await prepare(rest, concurrency))();
  const run = await prepare(count, concurrency);
  console.log("ready");
  await once(process.stdin, "data");
  process.stdin.destroy();
  const [began, cpu] = [performance.now(), process.cpuUsage()];
  const latencies = await run();
  const { user, system: kernel } = process.cpuUsage(cpu);
  return {
    operations: count,
    seconds: (performance.now() - began) / 1_000,
    cpu_seconds: (user + kernel) / 1e6,
    p50_ms: latencies?.sort()[count >> 1] ?? null,
  };
}

/** Each concurrent caller has its own key, so that locks are not contended. */
function measureCalls(operation) {
  return measure((total, callers) => async () => {
    const latencies = new Float64Array(total);
    let next = 0;
    await Promise.all(Array.from({ length: callers }, async (_, caller) => {
      const key = `${NAME}.${caller}`;
      while (next < total) {
        const [number, began] = [next++, performance.now()];
        await operation(key);
        latencies[number] = performance.now() - began;
      }
    }));
    return latencies;
  });
}

async function measureAdds(add) {
  const ids = new Set();
  const figures = await measureCalls(async () => ids.add(await add()));
  assert.equal(ids.size, WARM_UP + count);
  return figures;
}

/** The time includes starting the worker and closing it, which waits for the last result. */
async function measureWork({ addAll, startWorker, countUnfinished }) {
  const figures = await measure(async (total) => {
    for (let left = total; left > 0; left -= 1_000) {
      await addAll(Array(Math.min(left, 1_000)).fill(VALUE));
    }
    return async () => {
      const ids = new Set();
      let worker;
      await new Promise((resolve, reject) => {
        worker = startWorker((id, message) => {
          if (message !== VALUE || ids.has(id)) reject(new Error(`wrong or repeated entry ${id}`));
          if (ids.add(id).size === total) resolve();
        });
      });
      await (await worker).close();
    };
  });
  assert.equal(await countUnfinished(), 0);
  return figures;
}

async function openCoterie() {
  const { connect } = await import(`${CLIENT}/index.js`);
  const cluster = await connect({ addresses: address });
  const [values, queue] = [cluster.values, cluster.queue(NAME)];
  const revision = await values.put(NAME, VALUE);
  const cases = {
    get: () => measureCalls(async () => assert.equal((await values.get(NAME)).text, VALUE)),
    put: () => measureCalls(async (key) => assert((await values.put(key, VALUE)) > revision)),
    lock: () => measureCalls(async (key) => (await cluster.lock(key)).release()),
    add: () => measureAdds(() => queue.add(VALUE)),
    work: () => measureWork({
      addAll: (messages) => queue.addAll(messages),
      startWorker: (handle) =>
        queue.work(async ({ id, message }) => handle(id, message), { concurrency }),
      countUnfinished: async () => WARM_UP + count - (await queue.info()).totals.done,
    }),
  };
  return { cases, read: () => values.get(NAME), close: () => cluster.close() };
}

/** Returns a function that waits until the replicas have the writes that were sent before. */
function replicationOf(redis) {
  // WAIT blocks its connection, so the writes of one tick share a pipelined WAIT.
  let wait;
  return () => (wait ??= new Promise(process.nextTick).then(async () => {
    wait = undefined;
    assert.equal(await redis.wait(replicas, 0), replicas);
  }));
}

async function openRedis() {
  const { Redis } = await import("ioredis");
  const redis = new Redis(address, { enableAutoPipelining: concurrency > 1 });
  redis.defineCommand("unlock", { numberOfKeys: 1, lua: UNLOCK });
  await redis.set(NAME, VALUE);
  const replicated = replicationOf(redis);
  const write = async (command, expected) => {
    if (replicas > 0) await replicated();
    assert.equal(await command, expected);
  };
  const cases = {
    get: () => measureCalls(async () => assert.equal(await redis.get(NAME), VALUE)),
    put: () => measureCalls((key) => write(redis.set(key, VALUE), "OK")),
    lock: () => measureCalls(async (key) => {
      const token = randomUUID();
      await write(redis.set(key, token, "PX", 30_000, "NX"), "OK");
      await write(redis.unlock(key, token), 1);
    }),
  };
  return { cases, read: () => redis.get(NAME), close: () => redis.quit() };
}

async function openBullMq() {
  const [{ Redis }, { Queue, Worker }] = [await import("ioredis"), await import("bullmq")];
  const connection = new Redis(address, { maxRetriesPerRequest: null });
  const queue = new Queue(NAME, { connection, defaultJobOptions: { removeOnComplete: true } });
  const replicated = replicationOf(connection);
  const cases = {
    add: () => measureAdds(async () => {
      const { id } = await queue.add("job", VALUE);
      if (replicas > 0) await replicated();
      return id;
    }),
    work: () => measureWork({
      addAll: (messages) => queue.addBulk(messages.map((data) => ({ name: "job", data }))),
      startWorker: (handle) =>
        new Worker(NAME, async ({ id, data }) => handle(id, data), { connection, concurrency }),
      countUnfinished: () => queue.getJobCountByTypes("waiting", "active", "failed"),
    }),
  };
  const close = () => queue.close().then(() => connection.quit());
  return { cases, read: () => connection.get(NAME), close };
}

async function openEtcd() {
  const { Etcd3 } = await import("etcd3");
  const etcd = new Etcd3({ hosts: address });
  await etcd.put(NAME).value(VALUE);
  const cases = {
    get: () => measureCalls(async () => assert.equal(await etcd.get(NAME).string(), VALUE)),
    put: () => measureCalls((key) => etcd.put(key).value(VALUE).exec()),
  };
  return { cases, read: () => etcd.get(NAME).string(), close: () => etcd.close() };
}

const open =
  { coterie: openCoterie, redis: openRedis, bullmq: openBullMq, etcd: openEtcd }[system];
assert(open && count > 0 && concurrency > 0 && replicas >= 0 && WARM_UP > 1,
  "usage: driver.mjs coterie|redis|bullmq|etcd ADDRESS CASE COUNT CONCURRENCY REPLICAS");
const { cases, read, close } = await open();
assert(cases[benchmark], `${system} has only these cases: ${Object.keys(cases).join(", ")}`);
// Concurrent calls share requests, so they do not warm up the path of a lone call.
for (let i = 0; concurrency === 1 && i < WARM_UP / 2; ++i) await read();
console.log(JSON.stringify(await cases[benchmark]()));
await close();
