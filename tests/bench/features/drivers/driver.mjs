// The driver for the TypeScript client and for Keyv. ../rig.py describes its protocol.
import { randomBytes } from "node:crypto";
import { createInterface } from "node:readline";
import { setImmediate } from "node:timers/promises";

import { connect } from "coterie";
import { KeyvCoterie } from "coterie/keyv";
import Keyv from "keyv";

const PERMITS = 10;
const OWN_KEYS = 20;
const [kind, operation] = process.argv.slice(2);
const cluster = operation && await connect({ timeoutMs: 120_000, sessionTtlMs: 120_000 });
const values = cluster?.values;
let loads = 0;

function sceneOf(name, ...numbers) {
  const [count, length, tally] = numbers.map(Number);
  const keys = Array.from({ length: count }, (_, i) => `${name}/${i}`);
  let arrivals = 0;
  return {
    name, count, length, keys, text: "v".repeat(length), data: randomBytes(length),
    queue: cluster.queue(name), journal: cluster.journal(name), channel: cluster.channel(name),
    key: (step) => keys[(step * 7919) % count],
    arrived: () => void (++arrivals % tally === 0 && console.log(String(tally))),
  };
}

async function countOf(items, accept = () => true, limit = Infinity) {
  let total = 0;
  for await (const item of items) if (accept(item) && ++total === limit) break;
  return total;
}

async function receive(s, open, accept) {
  for (const feed of s.keys.map(open)) {
    await feed.ready;
    void countOf(feed, (event) => accept(event) && s.arrived());
  }
}

async function turn(name, options) {
  const held = await cluster.lock(name, options);
  await held.release();
  return held.fence > 0;
}

async function fullCache(s, options) {
  const cache = await cluster.loadingCache(s.name, () => ++loads, {
    maxEntries: s.count, ...options,
  });
  for (let key = 0; key < s.count; key++) {
    await cache.get(key);
    await setImmediate(); // This lets the client renew the cache's lease.
  }
  return cache;
}

const reload = (cache, invalidate) => async () => {
  await invalidate();
  return loads < await cache.get(0);
};

const client = {
  get: (s) => async (i) => (await values.get(s.key(i))).bytes.length === s.length,
  put: (s) => async (i) => await values.put(s.key(i), s.data) > 0,
  get_many: (s) => async () => (await values.getMany(s.keys)).size,
  put_many: (s) => async () => (await values.putMany(s.keys.map((key) => [key, s.text]))).size,
  transact: (s) => async () => {
    const then = s.keys.map((key) => ({ op: "put", key, value: s.text }));
    return s.count * ((await values.transact({ then })).revision > 0);
  },
  list: (s) => () => countOf(values.list(s.name), ({ text }) => text === s.text),
  watch: (s) => receive(s, () => values.watch(s.name, { after: "now" }), (e) => e.type === "put"),
  append: (s) => async () => (await s.journal.appendAll(s.keys.map(() => s.text))).length,
  follow: (s) => () => countOf(s.journal.follow(), (e) => e.entry.message === s.text, s.count),
  process: (s) => s.journal.process("bench", (entries) => entries.forEach(s.arrived)),
  add: (s) => async () => (await s.queue.addAll(s.keys.map(() => s.text))).length,
  add_binary: (s) => async () => await s.queue.add(s.data) > 0,
  work: (s) =>
    s.queue.work(({ bytes }) => bytes.length === s.length && s.arrived(), { concurrency: s.count }),
  list_ready: (s) => () => countOf(s.queue.entries({ states: ["ready"] })),
  async lock(s) {
    s.held = await Promise.all(s.keys.map((key) => cluster.lock(key)));
    return (i) => turn(`${s.name}.${i}`);
  },
  semaphore: (s) => async () =>
    countOf(await Promise.all(s.keys.map(() => turn(s.name, { permits: PERMITS }))), Boolean),
  async hit(s) {
    const cache = await fullCache(s);
    const loaded = await cache.get(0);
    return async () => await cache.get(0) === loaded;
  },
  async miss(s) {
    const cache = await fullCache(s);
    return async (i) => loads < await cache.get(s.count + i);
  },
  async invalidate_tag(s) {
    const cache = await fullCache(s, { tags: (key) => [String(key)] });
    return reload(cache, () => cache.invalidateTag("0"));
  },
  async invalidate(s) {
    s.caches = await Promise.all(s.keys.map((name) => fullCache({ name, count: 1 })));
    return reload(s.caches[0], () => s.caches[0].invalidate(0, { wait: true }));
  },
  listen: (s) => receive(s, () => s.channel.listen(), ({ text }) => text === s.text),
  async ask(s) {
    await s.channel.answer(({ text }) => text);
    return async () => (await s.channel.ask(s.text, { patienceMs: 60_000 }))[0].text === s.text;
  },
  run_jobs: (s) => cluster.jobs.runner(s.name, s.arrived),
  list_jobs: (s) => () => countOf(cluster.jobs.list({ runner: s.name })),
  async watch_instances(s) {
    for (const feed of s.keys.map(() => cluster.watchInstances(s.name))) {
      await feed.next();
      void countOf(feed, (instances) => instances.length === s.count && s.arrived());
    }
  },
};

async function filledStore(s, count, nearCache) {
  const store = new Keyv({ store: new KeyvCoterie({ cluster, nearCache }), namespace: s.name });
  await store.setMany(s.keys.slice(0, count).map((key) => ({ key, value: s.text })));
  return store;
}

const keyv = {
  async get(s) {
    const store = await filledStore(s, OWN_KEYS);
    return async (i) => await store.get(s.keys[i % OWN_KEYS % s.count]) === s.text;
  },
  async put(s) {
    const store = await filledStore(s, 1);
    return (i) => store.set(s.key(i), s.text);
  },
  async get_many(s) {
    const store = await filledStore(s, s.count);
    return async () => (await store.getMany(s.keys)).filter((text) => text === s.text).length;
  },
  async put_many(s) {
    const store = await filledStore(s, 1);
    const entries = s.keys.map((key) => ({ key, value: s.text }));
    return async () => (await store.setMany(entries)).filter(Boolean).length;
  },
  async near_hit(s) {
    await filledStore(s, s.count);
    const store = await filledStore(s, 0, { maxEntries: s.count, maxAgeMs: 600_000 });
    await store.getMany(s.keys);
    return async () => await store.get(s.keys[0]) === s.text;
  },
};

async function serve(prepare) {
  const opened = [];
  let [step, number] = [undefined, 0];
  for await (const line of createInterface({ input: process.stdin })) {
    const [command, ...words] = line.split(" ");
    let tally = 0;
    if (command === "prepare") {
      opened.push(sceneOf(...words));
      step = await prepare(opened.at(-1));
    } else {
      for (let left = Number(words[0]); left > 0; left--) tally += await step(number++);
    }
    console.log(String(tally));
  }
}

const operations = { client, keyv }[kind];
if (operation) await serve(operations[operation]);
else console.log(...Object.keys(operations));
