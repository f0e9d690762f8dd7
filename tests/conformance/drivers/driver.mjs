// The conformance driver for the TypeScript client. ../README.md describes its protocol.
import { once } from "node:events";
import { Session } from "node:inspector";
import { createInterface } from "node:readline";

import {
  atomicRead, atomicWrite, connect, CoterieError, failureNotice, Postpone, Reject, Retry, start,
} from "coterie";

const objects = new Map();
const calls = new Map();
const gracePeriods = new WeakMap();
const logged = [];
let lastWorkId = 0;

const send = (line) => console.log(JSON.stringify(line));
const ms = (seconds) => (seconds === undefined ? undefined : seconds * 1000);
const date = (text) => (text === undefined ? undefined : new Date(text));
const aborted = async (signal) => void (signal.aborted || (await once(signal, "abort")));
const messages = (entries) => entries.map((entry) => entry.message);
const instancesOf = (items) => items.map((item) => item.instance ?? null);
const graceOf = (client) => ({ graceMs: gracePeriods.get(client) });
const keepHold = (r, hold) => ({ ...keep(r, hold), fence: hold.fence });
const filterOf = ({ states, failed, group, type, search, newest_first: newestFirst }) =>
  Object.fromEntries(Object.entries({ states, failed, group, type, search, newestFirst })
    .filter(([, value]) => value !== undefined));

const STRINGS = {
  encode: (text) => text,
  decode({ text }) {
    if (text.startsWith("!")) throw new Error("the value cannot be decoded");
    return text;
  },
};

function sendError(address, error) {
  const other = error.name === "AbortError" ? "cancelled" : "driver";
  const code = error instanceof CoterieError ? error.code : other;
  send({ ...address, error: code, message: error.stack, key: error.key });
}

function keep(r, value) {
  objects.set(r.id, value);
  return { object: r.id };
}

function keepWorker(r, worker) {
  worker.done.catch((error) => sendError({ stream: r.id }, error));
  return keep(r, worker);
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
  })().catch((error) => sendError({ stream: r.id }, error));
  return keep(r, feed);
}

/** Announces a work item on a stream, and resolves to the request that finishes it. */
function announce(stream, work = {}, fields = {}) {
  return new Promise((finish) => {
    objects.set(--lastWorkId, { ...work, finish });
    send({ stream, event: { object: lastWorkId, ...fields } });
  });
}

function middlewareOf(r, name) {
  const note = (what) => send({ stream: r.id, event: [name, what] });
  return {
    add: (_, entry, next) => next({ ...entry, message: `${entry.message} ${name}` }),
    async handle(_, next) {
      note("entered");
      try {
        await next();
      } catch (error) {
        note("threw");
        throw error;
      }
      note("returned");
    },
  };
}

function causeOf({ client, lock, cause }) {
  return client ? objects.get(client).lock(lock).catch((error) => error) : new Error(cause);
}

function handler(r, describe) {
  return async (item, { signal, doneUpTo, progress, setResult }) => {
    if (r.block_ms) {
      send({ stream: r.id, event: item.message });
      return void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, r.block_ms);
    }
    const end = await announce(r.id, { item, signal, progress }, describe(item));
    if (end.outcome === "requeue") signal.throwIfAborted();
    if (end.result !== undefined) setResult(end.result);
    if (end.outcome === "partial") doneUpTo(end.last);
    if (end.outcome === "reject") throw new Reject(end.reason);
    if (end.outcome === "postpone") throw new Postpone(ms(end.delay), end.reason);
    if (end.outcome === "throw") throw new Error(end.reason, { cause: await causeOf(end) });
    if (end.outcome !== "done") throw new Retry(end.reason ?? "", { backoffMs: 1 });
  };
}

function indexOf(r) {
  let stored = r.position ?? 0;
  const store = async (step, position, signal) => {
    const end = await announce(r.id, { signal }, { step });
    if (end.outcome === "throw") throw new Error(end.reason);
    stored = end.position ?? position;
  };
  return {
    position: () => stored,
    add: (entries) => store(["add", messages(entries)], entries.at(-1).id),
    rebuild: ({ position, gap, signal }) => store(["rebuild", position, gap], position, signal),
  };
}

async function processJournal(c, r) {
  const announceGap = ({ first, last }) => announce(r.id, {}, { gap: [first, last] });
  const options = { limit: r.limit, onGap: r.on_gap ? announceGap : undefined };
  const handle = handler(r, (entries) => ({ messages: messages(entries) }));
  return keepWorker(r, await c.journal(r.name).process(r.consumer, handle, options));
}

async function appendAll(c, r) {
  try {
    return await c.journal(r.name).appendAll(r.messages, { idempotencyKey: r.key });
  } catch (error) {
    if (error.code !== "exists") throw error;
    return { duplicate_of: error.id, ids: error.ids };
  }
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

function describeStatus({ state, stopping, attempt, worker, progress, error, ...more }) {
  const { result, failure = null, history = [] } = more;
  return {
    state, stopping, attempt, worker, progress, error, result: result?.text ?? "", failure, history,
  };
}

async function takeValues(iterator, r) {
  const pairs = [];
  for (let step; pairs.length < r.count && !(step = await iterator.next()).done; ) {
    pairs.push([step.value.key, step.value.text]);
  }
  return pairs;
}

function describeControls({ controls: c }) {
  return {
    paused: c.paused, max_concurrency: c.maxConcurrency, rate_limit: c.rateLimit,
    rate_period: c.ratePeriodMs / 1000, handler_timeout: c.handlerTimeoutMs / 1000,
    result_ttl: c.resultTtlMs / 1000, on_failure: c.onFailure,
  };
}

function putsOf(r) {
  return Object.entries(r.puts).map(([key, value]) => ({ op: "put", key, value }));
}

async function credit(c, r) {
  const enqueue = [...r.failing, ...r.skipping].map((key) =>
    ({ queue: r.key, message: "", idempotencyKey: key, skipIfDuplicate: r.skipping.includes(key) }));
  try {
    const { enqueued } = await c.values.transact({ then: [{ op: "add", key: r.key }], enqueue });
    return { enqueued };
  } catch (error) {
    if (error.code !== "exists") throw error;
    return { duplicate_of: error.id };
  }
}

async function commit(c, r) {
  const terms = { notBefore: date(r.not_before), attempts: r.attempts };
  const { enqueued = [], appended = [] } = await c.values.transact({
    then: putsOf(r),
    enqueue: r.enqueue?.map(([queue, message]) => ({ queue, message, ...terms })),
    ifExists: r.if_exists,
    append: r.append?.map(([journal, message]) => ({ journal, message })),
    ifCurrent: objects.get(r.if_current)?.item,
    complete: r.complete && { delivery: objects.get(r.complete).item, result: r.result },
  });
  return { enqueued, appended };
}

async function openCache(c, r) {
  let loads = 0;
  const options = {
    maxEntries: r.max_entries, tags: (key) => [`tag-${key}`], local: r.local,
    refreshAfterWriteMs: ms(r.refresh_after_write), synchronous: r.synchronous, byCopy: r.by_copy,
    codec: STRINGS, schemaVersion: r.schema, flushable: r.flushable, statistics: r.statistics,
  };
  const load = (key) => {
    const value = `${key}:${++loads}`;
    return key === r.slow_key ? announce(r.id).then(() => value) : value;
  };
  return keep(r, await c.loadingCache(r.name, load, options));
}

async function openClient(_, r) {
  const client = await connect({
    addresses: r.addresses, token: r.token, timeoutMs: ms(r.timeout), application: r.application,
    instance: r.instance, tags: r.tags, advertise: r.advertise, sessionTtlMs: ms(r.session_ttl),
    followNode: r.follow_node, sessions: r.sessions, drainDelayMs: ms(r.drain_delay),
    localCachesOnly: r.local_caches_only, lazyConnect: r.start_offline,
    jobConcurrency: r.job_concurrency,
    onError: r.on_error && ((error) => send({ stream: r.id, event: error.message })),
    middleware: r.middleware?.map((name) => middlewareOf(r, name)),
  });
  gracePeriods.set(client, ms(r.grace));
  return keep(r, client);
}

async function scheduleLocal(c, r) {
  const handle = async ({ job }, { signal }) =>
    void (r.announce ? await announce(r.id, { signal }) : send({ stream: r.id, event: job }));
  return keep(r, await c.jobs.scheduleLocal(r.name, { everyMs: ms(r.every) }, handle, graceOf(c)));
}

function runBound(c, r) {
  return c.instance.run(async ({ signal }) => {
    const finished = announce(r.target);
    await (r.until_stop ? aborted(signal) : finished);
  }, graceOf(c));
}

/** Strings and numbers are not objects, so each collection's elements count too. */
function countByType() {
  const counts = new Map();
  const add = (type, count) => counts.set(type, (counts.get(type) ?? 0) + count);
  for (const object of this) {
    const type = Object.getPrototypeOf(object).constructor?.name ?? "";
    add(type, 1);
    if (["Array", "Map", "Set"].includes(type)) add("elements", object.size ?? object.length);
  }
  return [...counts];
}

/** The inspector collects garbage before it lists the objects. It replies synchronously. */
function countObjects() {
  logged.length = 0;
  const inspector = new Session();
  const post = (method, parameters) => {
    let reply;
    inspector.post(`Runtime.${method}`, parameters, (_, result) => (reply = result));
    return reply;
  };
  inspector.connect();
  const prototypeObjectId = post("evaluate", { expression: "Object.prototype" }).result.objectId;
  const { objectId } = post("queryObjects", { prototypeObjectId }).objects;
  const functionDeclaration = String(countByType);
  const { result } = post("callFunctionOn", { objectId, functionDeclaration, returnByValue: true });
  inspector.disconnect();
  return result.value;
}

const OPERATIONS = {
  connect: openClient,
  start: async (_, r) => keep(r, await start({
    name: r.name, data: r.data, bind: r.bind, seeds: r.seeds, linger: 1_000, waitForStop: false,
    plugin: r.plugin,
    client: {
      application: r.application, instance: r.instance, addresses: r.addresses,
      lazyConnect: r.start_offline, timeoutMs: ms(r.timeout), sessionTtlMs: ms(r.session_ttl),
    },
  })),
  close: (closable, r) => (r.drain === undefined
    ? closable.close?.() ?? closable.return?.().then(() => null)
    : closable.close({ drainMs: ms(r.drain) })),
  logged: (_, r) => logged.filter((line) => line.includes(r.containing)),
  forget: (_, r) => void objects.delete(r.target),
  count_objects: countObjects,
  together(_, r) {
    for (const call of r.calls) {
      calls.set(call.id, new AbortController());
      void execute({ ...call, signal: calls.get(call.id).signal });
    }
  },
  abort: (_, r) => calls.get(r.call).abort(),
  node: async (c) => (await c.status()).node,
  members: async (c) => (await c.members()).map((member) => member.name),
  data_directory: (c, r) => c.dataDirectory(r.folder),
  shared_directory: (c, r) => c.sharedDirectory(r.folder),
  plugins: (c) => c.plugins(),
  atomic_write: (_, r) => atomicWrite(r.path, Buffer.from(r.hex, "hex")),
  atomic_read: async (_, r) => Buffer.from((await atomicRead(r.path)).bytes).toString("hex"),

  get: async (c, r) => (await c.values.get(r.key, { stale: r.stale, signal: r.signal }))?.text,
  put: (c, r) => c.values.put(r.key, r.value, {
    ifRevision: r.if_revision, ttlMs: ms(r.ttl), guard: objects.get(r.guard),
    ephemeral: r.ephemeral, signal: r.signal,
  }),
  remove: (c, r) => c.values.remove(r.key),
  keys: (c, r) => collect(c.values.keys(r.prefix)),
  put_many: async (c, r) =>
    Object.fromEntries(await c.values.putMany(r.puts, { ttlMs: ms(r.ttl) })),
  get_many: async (c, r) =>
    Object.fromEntries([...await c.values.getMany(r.keys)].map(([key, { text }]) => [key, text])),
  increment,
  counter_add: (c, r) => c.values.add(r.key, r.amount, { ttlMs: r.ttl_ms }),
  burst: (c, r) => Promise.all(Array.from({ length: r.count },
    async () => (await Promise.all([increment(c, r), c.values.get(r.key)]))[0])),
  transact: async (c, r) => (await c.values.transact({
    if: [{ key: r.key, revision: r.if_revision }],
    then: putsOf(r),
  })).revision,
  commit,
  credit,
  watch: (c, r) => forward(r, c.values.watch(r.prefix), describeChange),
  snapshot: (c, r) => keep(r, c.values.snapshot(r.prefix)),
  next: takeValues,
  config: (c, r) => keep(r, c.config(r.name, r.initial, STRINGS)),
  value: (config) => config.get(),
  set_value: (config, r) => config.set(r.value),

  lock: async (c, r) => keepHold(r, await c.lock(r.name, {
    waitMs: ms(r.wait), shared: r.shared, permits: r.permits, delayMs: ms(r.delay),
    signal: r.signal,
  })),
  waiters: async (c, r) => (await c.locks.info(r.name)).waiters,
  campaign: async (c, r) => keepHold(r, await c.election(r.name)
    .campaign({ label: r.label, waitMs: ms(r.wait), signal: r.signal })),
  leader: async (c, r) => (await c.election(r.name).leader()).label,
  watch_leader: (c, r) => forward(r, c.election(r.name).watch(), ({ label }) => label || null),
  holder_instances: async (c, r) => instancesOf((await c.locks.info(r.name)).holders),
  leader_instance: async (c, r) => (await c.election(r.name).leader()).instance,
  held: (hold) => hold.valid,
  valid_ms: (hold) => Math.floor(hold.validForMs),
  await_ending: (hold) => aborted(hold.ending),
  await_lost: (hold) => aborted(hold.lost),
  release: (hold, r) => (r.strict ? hold.release() : hold[Symbol.asyncDispose]()),

  add: (c, r) => c.queue(r.name).add(r.message ?? Buffer.from(r.hex, "hex"), {
    idempotencyKey: r.key, type: r.type, group: r.group, delayMs: ms(r.delay),
    handlerTimeoutMs: ms(r.handler_timeout), traceparent: r.traceparent, attempts: r.attempts,
    notBefore: date(r.not_before), expiresMs: ms(r.expires), signal: r.signal,
  }),
  async add_if_absent(c, { name, message, key }) {
    const { id, duplicate } = await c.queue(name).addIfAbsent(message, { idempotencyKey: key });
    return [id, duplicate];
  },
  add_all: (c, r) => c.queue(r.name).addAll(
    r.messages.map((message) => ({ message, notBefore: date(r.not_before), attempts: r.attempts })),
  ),
  pause: (c, r) => c.queue(r.name).pause(),
  resume: (c, r) => c.queue(r.name).resume(),
  set_controls: (c, r) => c.queue(r.name).setControls({
    maxConcurrency: r.max_concurrency, rateLimit: r.rate_limit, ratePeriodMs: ms(r.rate_period),
    handlerTimeoutMs: ms(r.handler_timeout), resultTtlMs: ms(r.result_ttl),
    onFailure: r.on_failure,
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
    handler(r, describeDelivery), { concurrency: r.concurrency, ...graceOf(c) })),
  failure_notice: ({ item }) => failureNotice(item),
  progress: (item, r) => item.progress(r.text),
  stopped: (item) => item.signal.aborted,
  await_stop: (item) => aborted(item.signal),
  finish: (item, r) => item.finish(r),

  append: (c, r) => c.journal(r.name).append(r.message, { idempotencyKey: r.key }),
  append_all: appendAll,
  read: async (c, r) => messages((await c.journal(r.name).read({ after: r.after })).items),
  follow: (c, r) => forward(r, c.journal(r.name).follow({ after: r.after }),
    ({ entry, first, last }) => (entry ? entry.message : [first, last])),
  process: processJournal,
  peek: async (c, r) => messages(await c.journal(r.name).peek(r.consumer)),
  count: (c, r) => c.journal(r.name).count(r.consumer),
  reset: (c, r) => c.journal(r.name).reset(r.consumer),
  index_feed: (c, r) => keep(r, c.journal(r.name).indexFeed(indexOf(r), { limit: r.limit })),
  rebuild: (feed) => feed.rebuild(),
  index_progress: (feed) => feed.progress(),
  wait_current: (feed, r) => feed.waitCurrent({ timeoutMs: ms(r.timeout) }),
  wait_visible: (c, r) => c.journal(r.name).waitVisible({ timeoutMs: ms(r.timeout) }),

  schedule: async (c, { name, runner, cron, params, tags, ...r }) => (await c.jobs.put(name, {
    runner, cron, params, tags, rerunIfLost: !r.at_most_once, onOverlap: r.on_overlap,
  })).changed,
  run_job: (c, r) => c.jobs.run(r.name),
  cancel_job: (c, r) => c.jobs.cancel(r.name),
  abandon_job: (c, r) => c.jobs.cancel(r.name, { abandon: true }),
  history: async (c, r) => (await c.jobs.history(r.name)).flatMap((run) => run.outcome ?? []),
  runner: async (c, r) => keep(r, await c.jobs.runner(
    r.name, handler(r, ({ job, params, fence }) => ({ job, params, fence })), graceOf(c))),
  schedule_local: scheduleLocal,
  outcomes: (job) => job.history().map((run) => run.outcome),
  run_instances: async (c, r) => instancesOf(await c.jobs.history(r.name)),
  job_instance: async (c, r) => (await c.jobs.get(r.name)).instance,

  publish: (c, r) => c.channel(r.name).publish(r.message),
  listen: (c, r) =>
    forward(r, c.channel(r.name).listen({ remote: r.remote }), (message) => message.text ?? null),
  answer: async (c, r) => keep(r, await c.channel(r.name).answer(({ text }) => r.prefix + text)),
  listen_for_senders: (c, r) =>
    forward(r, c.channel(r.name).listen(), ({ sender, instance }) => [sender, instance]),
  answer_with_sender: async (c, r) =>
    keep(r, await c.channel(r.name).answer(({ instance }) => instance ?? "")),
  ask: async (c, r) => Object.fromEntries(
    (await c.channel(r.name).ask(r.message, { patienceMs: ms(r.wait) }))
      .filter((one) => one.result === "answered").map((one) => [one.node, one.text])),
  ask_instances: async (c, r) =>
    (await c.channel(r.name).askInstances(r.message, { patienceMs: ms(r.wait) }))
      .map((one) => [one.instance, one.node, one.text]),

  cache: openCache,
  load: (cache, r) => cache.get(r.key),
  invalidate: (cache, r) => cache.invalidate(r.key),
  watch_cache: (c, r) => forward(r, c.cache(r.name).follow(),
    (event) => event.key ?? (event.is === false ? "unverified" : event.type)),
  invalidate_key: (c, r) => c.cache(r.name).invalidate(r.key),
  invalidate_and_wait: (c, r) => c.cache(r.name).invalidate({ key: r.key, wait: true }),
  invalidate_tag: (cache, r) => cache.invalidateTag(r.tag),
  put_value: (cache, r) => cache.put(r.key, r.value),
  stats(cache) {
    const { hits, misses, loads } = cache.stats();
    return { hits, misses, loads };
  },
  flush_all: (c) => c.flushAll(),

  register: (c) => c.instance.register(),
  active: (c) => c.instance.active,
  activate: (c) => c.instance.activate(),
  passivate: (c, r) => c.instance.passivate({ drainMs: ms(r.drain) }),
  on_state: (c, r) => keep(r, {
    close: c.instance.onState((event) =>
      (event === r.block ? announce(r.id) : send({ stream: r.id, event }))),
  }),
  ready: (c) => c.instance.ready(),
  accepting_requests: (c) => c.instance.acceptingRequests(),
  owners: (c, r) => Promise.all(r.keys.map((key) => c.instance.ownerOf(key))),
  run_bound: runBound,
  instances: async (c, r) => describeInstances(await c.instances(r.application)),
  watch_members: (c, r) => forward(r, c.watchMembers(), () => "members"),
  watch_instances: (c, r) => forward(r, c.watchInstances(r.application), describeInstances),

  break_lock: (c, { name, fence }) => c.admin.breakLock({ name, fence }),
  revoke_session: (c, r) => c.admin.revokeSession(Number(r.session)),
  activate_instance: (c, r) => c.admin.activateInstance(r.application, r.instance),
  passivate_instance: (c, r) => c.admin.passivateInstance(r.application, r.instance),
};

async function execute(r) {
  try {
    send({ id: r.id, result: (await OPERATIONS[r.op](objects.get(r.target), r)) ?? null });
  } catch (error) {
    sendError({ id: r.id }, error);
  }
}

process.on("warning", ({ message, detail = "" }) => logged.push(`${message}\n${detail}`));
createInterface({ input: process.stdin }).on("line", (text) => execute(JSON.parse(text)));
