// The conformance driver for the TypeScript client. ../README.md describes its protocol.
import { once } from "node:events";
import { createInterface } from "node:readline";

import { connect, CoterieError, Reject, Retry, start } from "coterie";

const objects = new Map();
let lastWorkId = 0;

const send = (line) => console.log(JSON.stringify(line));
const ms = (seconds) => (seconds === undefined ? undefined : seconds * 1000);
const date = (text) => (text === undefined ? undefined : new Date(text));
const aborted = async (signal) => void (signal.aborted || (await once(signal, "abort")));
const messages = (entries) => entries.map((entry) => entry.message);
const keepHold = (r, hold) => ({ ...keep(r, hold), fence: hold.fence });
const filterOf = ({ states, failed, group, type, search, newest_first: newestFirst }) =>
  Object.fromEntries(Object.entries({ states, failed, group, type, search, newestFirst })
    .filter(([, value]) => value !== undefined));

function keep(r, value) {
  objects.set(r.id, value);
  return { object: r.id };
}

async function collect(iterator) {
  const items = [];
  for await (const item of iterator) items.push(item);
  return items;
}

async function forward(r, feed, describe) {
  await feed.ready;
  (async () => {
    for await (const item of feed) send({ stream: r.id, event: describe(item) });
  })().catch(console.error);
  return keep(r, feed);
}

function handler(r, describe) {
  return async (item, { signal, doneUpTo, progress, setResult }) => {
    const end = await new Promise((finish) => {
      objects.set(--lastWorkId, { item, signal, progress, finish });
      send({ stream: r.id, event: { object: lastWorkId, ...describe(item) } });
    });
    if (end.result !== undefined) setResult(end.result);
    if (end.outcome === "partial") doneUpTo(end.last);
    if (end.outcome === "reject") throw new Reject(end.reason);
    if (end.outcome !== "done") throw new Retry(end.reason ?? "", { pauseMs: 1 });
  };
}

async function increment(c, r) {
  const then = [{ op: "add", key: r.key }];
  return (await c.values.transact({ then }, { guard: objects.get(r.guard) })).result;
}

function describeChange({ type, key, text }) {
  if (type === "value" || type === "put") return ["put", key, text];
  return type === "removed" ? [type, key] : [type];
}

function describeInstances(instances) {
  return instances.map(({ session, instance, address, tags, state, locks, queues, runners }) =>
    ({ session: String(session), instance, address, tags, state, locks, queues, runners }));
}

function describeDelivery({ message, bytes, attempt, fence, traceparent = null }) {
  return { message, hex: Buffer.from(bytes).toString("hex"), attempt, fence, traceparent };
}

function describeStatus({ state, stopping, attempt, worker, progress, error, result }) {
  return { state, stopping, attempt, worker, progress, error, result: result?.text ?? "" };
}

function describeControls({ controls: c }) {
  return {
    paused: c.paused, max_concurrency: c.maxConcurrency, rate_limit: c.rateLimit,
    rate_period: c.ratePeriodMs / 1000, handler_timeout: c.handlerTimeoutMs / 1000,
    result_ttl: c.resultTtlMs / 1000,
  };
}

function putsOf(r) {
  return Object.entries(r.puts).map(([key, value]) => ({ op: "put", key, value }));
}

async function commit(c, r) {
  const notBefore = date(r.not_before);
  const { enqueued = [], appended = [] } = await c.values.transact({
    then: putsOf(r),
    enqueue: r.enqueue?.map(([queue, message]) => ({ queue, message, notBefore })),
    append: r.append?.map(([journal, message]) => ({ journal, message })),
    ifCurrent: objects.get(r.if_current)?.item,
    complete: r.complete && { delivery: objects.get(r.complete).item, result: r.result },
  });
  return { enqueued, appended };
}

async function openCache(c, r) {
  let loads = 0;
  const options = { maxEntries: r.max_entries, tags: (key) => [`tag-${key}`] };
  return keep(r, await c.loadingCache(r.name, (key) => `${key}:${++loads}`, options));
}

const OPERATIONS = {
  connect: async (_, r) => keep(r, await connect({
    addresses: r.addresses, token: r.token, timeoutMs: ms(r.timeout), application: r.application,
    instance: r.instance, tags: r.tags, advertise: r.advertise, sessionTtlMs: ms(r.session_ttl),
    followNode: r.follow_node, sessions: r.sessions,
  })),
  start: async (_, r) => keep(r, await start({
    name: r.name, data: r.data, bind: r.bind, seeds: r.seeds, linger: 1_000, waitForStop: false,
  })),
  close: (closable) => closable.close(),
  node: async (c) => (await c.status()).node,
  members: async (c) => (await c.members()).map((member) => member.name),
  data_directory: (c, r) => c.dataDirectory(r.folder),
  shared_directory: (c, r) => c.sharedDirectory(r.folder),

  get: async (c, r) => (await c.values.get(r.key))?.text,
  put: (c, r) => c.values.put(r.key, r.value, {
    ifRevision: r.if_revision, ttlMs: ms(r.ttl), guard: objects.get(r.guard),
    ephemeral: r.ephemeral,
  }),
  remove: (c, r) => c.values.remove(r.key),
  keys: (c, r) => collect(c.values.keys(r.prefix)),
  put_many: async (c, r) =>
    Object.fromEntries(await c.values.putMany(r.puts, { ttlMs: ms(r.ttl) })),
  get_many: async (c, r) =>
    Object.fromEntries([...await c.values.getMany(r.keys)].map(([key, { text }]) => [key, text])),
  increment,
  burst: (c, r) => Promise.all(Array.from({ length: r.count },
    async () => (await Promise.all([increment(c, r), c.values.get(r.key)]))[0])),
  transact: async (c, r) => (await c.values.transact({
    if: [{ key: r.key, revision: r.if_revision }],
    then: putsOf(r),
  })).revision,
  commit,
  watch: (c, r) => forward(r, c.values.watch(r.prefix), describeChange),

  lock: async (c, r) => keepHold(r, await c.lock(r.name,
    { waitMs: ms(r.wait), shared: r.shared, permits: r.permits, delayMs: ms(r.delay) })),
  waiters: async (c, r) => (await c.locks.info(r.name)).waiters,
  campaign: async (c, r) => keepHold(r, await c.election(r.name).campaign({ label: r.label })),
  leader: async (c, r) => (await c.election(r.name).leader()).label,
  held: (hold) => hold.valid,
  await_ending: (hold) => aborted(hold.ending),
  await_lost: (hold) => aborted(hold.lost),
  release: (hold) => hold[Symbol.asyncDispose](),

  add: (c, r) => c.queue(r.name).add(r.message ?? Buffer.from(r.hex, "hex"), {
    key: r.key, type: r.type, group: r.group, delayMs: ms(r.delay), notBefore: date(r.not_before),
    handlerTimeoutMs: ms(r.handler_timeout), traceparent: r.traceparent,
  }),
  add_all: (c, r) => c.queue(r.name)
    .addAll(r.messages.map((message) => ({ message, notBefore: date(r.not_before) }))),
  pause: (c, r) => c.queue(r.name).pause(),
  resume: (c, r) => c.queue(r.name).resume(),
  set_controls: (c, r) => c.queue(r.name).setControls({
    maxConcurrency: r.max_concurrency, rateLimit: r.rate_limit, ratePeriodMs: ms(r.rate_period),
    handlerTimeoutMs: ms(r.handler_timeout), resultTtlMs: ms(r.result_ttl),
  }),
  controls: async (c, r) => describeControls(await c.queue(r.name).info()),
  workers: async (c, r) => (await c.queue(r.name).info()).workers
    .map(({ concurrency, active, stopping }) => [concurrency, active, stopping]),
  entries: async (c, r) =>
    (await collect(c.queue(r.name).entries(filterOf(r)))).map((entry) => entry.id),
  entry: (c, r) => c.queue(r.name).entry(r.entry).then((found) => found && describeStatus(found)),
  wait: (c, r) => c.queue(r.name).wait(r.entry, { timeoutMs: ms(r.timeout) }).then(describeStatus),
  retry_now: (c, r) => c.queue(r.name).retryNow(r.entry),
  cancel: (c, r) => c.queue(r.name).cancel(r.entry),
  retry_all: (c, r) => c.queue(r.name).retryAll(filterOf(r)),
  cancel_all: (c, r) => c.queue(r.name).cancelAll(filterOf(r)),
  purge: (c, r) => c.queue(r.name).purge(filterOf(r), { releaseKeys: r.release_keys }),
  release_key: (c, r) => c.queue(r.name).releaseKey(r.key),
  dead_letters: async (c, r) =>
    (await collect(c.queue(r.name).deadLetters())).map((entry) => [entry.message, entry.error]),
  work: async (c, r) => keep(r, await c.queue(r.name).work(
    handler(r, describeDelivery), { concurrency: r.concurrency })),
  progress: (item, r) => item.progress(r.text),
  stopped: (item) => item.signal.aborted,
  await_stop: (item) => aborted(item.signal),
  finish: (item, r) => item.finish(r),

  append: (c, r) => c.journal(r.name).append(r.message),
  read: async (c, r) => messages((await c.journal(r.name).read({ after: r.after })).items),
  follow: (c, r) =>
    forward(r, c.journal(r.name).follow({ after: r.after }), (event) => event.entry.message),
  process: async (c, r) => keep(r, await c.journal(r.name).process(
    r.consumer, handler(r, (entries) => ({ messages: messages(entries) })), { limit: r.limit })),
  peek: async (c, r) => messages(await c.journal(r.name).peek(r.consumer)),
  count: (c, r) => c.journal(r.name).count(r.consumer),
  reset: (c, r) => c.journal(r.name).reset(r.consumer),

  schedule: async (c, { name, runner, cron, params, tags }) =>
    (await c.jobs.put(name, { runner, cron, params, tags, rerunIfLost: true })).changed,
  run_job: (c, r) => c.jobs.run(r.name),
  cancel_job: (c, r) => c.jobs.cancel(r.name),
  history: async (c, r) => (await c.jobs.history(r.name)).flatMap((run) => run.outcome ?? []),
  runner: async (c, r) => keep(r, await c.jobs.runner(
    r.name, handler(r, ({ job, params, fence }) => ({ job, params, fence })))),
  schedule_local: async (c, r) => keep(r, await c.jobs.scheduleLocal(
    r.name, { everyMs: ms(r.every) }, ({ job }) => send({ stream: r.id, event: job }))),

  publish: (c, r) => c.channel(r.name).publish(r.message),
  listen: (c, r) =>
    forward(r, c.channel(r.name).listen({ remote: r.remote }), (message) => message.text ?? null),
  answer: async (c, r) => keep(r, await c.channel(r.name).answer(({ text }) => r.prefix + text)),
  ask: async (c, r) => Object.fromEntries(
    (await c.channel(r.name).ask(r.message, { patienceMs: ms(r.wait) }))
      .filter((one) => one.result === "answered").map((one) => [one.node, one.text])),
  ask_instances: async (c, r) =>
    (await c.channel(r.name).askInstances(r.message, { patienceMs: ms(r.wait) }))
      .map((one) => [one.instance, one.node, one.text]),

  cache: openCache,
  load: (cache, r) => cache.get(r.key),
  invalidate: (cache, r) => cache.invalidate(r.key),
  invalidate_and_wait: (c, r) => c.cache(r.name).invalidate({ key: r.key, wait: true }),
  invalidate_tag: (cache, r) => cache.invalidateTag(r.tag),

  register: (c) => c.instance.register(),
  active: (c) => c.instance.active,
  activate: (c) => c.instance.activate(),
  passivate: (c, r) => c.instance.passivate({ drainMs: ms(r.drain) }),
  on_state: (c, r) =>
    keep(r, { close: c.instance.onState((event) => send({ stream: r.id, event })) }),
  instances: async (c, r) => describeInstances(await c.instances(r.application)),
  watch_instances: (c, r) => forward(r, c.watchInstances(r.application), describeInstances),

  break_lock: (c, { name, fence }) => c.admin.breakLock({ name, fence }),
  revoke_session: (c, r) => c.admin.revokeSession(Number(r.session)),
  activate_instance: (c, r) => c.admin.activateInstance(r.application, r.instance),
  passivate_instance: (c, r) => c.admin.passivateInstance(r.application, r.instance),
};

createInterface({ input: process.stdin }).on("line", async (text) => {
  const r = JSON.parse(text);
  try {
    send({ id: r.id, result: (await OPERATIONS[r.op](objects.get(r.target), r)) ?? null });
  } catch (error) {
    const code = error instanceof CoterieError ? error.code : "driver";
    send({ id: r.id, error: code, message: error.stack });
  }
});
