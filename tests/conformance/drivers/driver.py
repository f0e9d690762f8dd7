"""The conformance driver for the Python client. ../README.md describes its protocol."""

import asyncio
import collections
import contextlib
import dataclasses
import datetime
import functools
import gc
import inspect
import itertools
import json
import logging
import queue
import sys
import threading
import time
import traceback
import types
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

import coterie
import coterie.aio

objects = {}
work_ids = itertools.count(-1, -1)
printing = threading.Lock()
event_loop = asyncio.new_event_loop()
async_ids = set()  # These requests, and those for the objects that they create, use coterie.aio.


class Request(types.SimpleNamespace):
    def __getattr__(self, missing):
        return None


class Log(logging.StreamHandler):
    lines = []

    def emit(self, record):
        self.lines.append(self.format(record))
        super().emit(record)


def send(**line):
    with printing:
        print(json.dumps(line), flush=True)


@contextlib.contextmanager
def reporting_errors(**address):
    try:
        yield
    except coterie.Error as error:
        send(**address, error=error.code, message=str(error), key=error.idempotency_key if isinstance(error, coterie.Indeterminate) else None)
    except asyncio.CancelledError:
        send(**address, error="cancelled", message="")
    except Exception:
        send(**address, error="driver", message=traceback.format_exc())


def spawn(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def keep(r, value, **fields):
    objects[r.id] = value
    return {"object": r.id, **fields}


def keep_hold(r, hold):
    return keep(r, hold, fence=str(hold.fence))


def guard(r):
    return r.guard and objects[r.guard].guard


def consume(r, stream, handle):
    def loop():
        for item in items():
            handle(item)

    def items():
        with reporting_errors(stream=r.id):
            yield from stream

    if r.id in async_ids:
        return consume_async(r, stream, handle)
    stream.__enter__()
    for _ in range(r.concurrency or 1):
        spawn(loop)
    return keep(r, stream)


async def consume_async(r: Request, stream: coterie.aio.Watch, handle: Callable[..., object]) -> dict:
    async def loop() -> None:
        with reporting_errors(stream=r.id):
            async for item in stream:
                if inspect.isawaitable(result := handle(item)):
                    await result

    await stream
    objects["loops", r.id] = [asyncio.create_task(loop()) for _ in range(r.concurrency or 1)]
    return keep(r, stream)


def forward(r, watch, describe):
    return consume(r, watch, lambda item: send(stream=r.id, event=describe(item)))


def announce(stream, fields, item=None):
    """Sends a work item as an event, and returns the request that finishes it."""
    number, outcomes = next(work_ids), queue.SimpleQueue()
    objects[number] = types.SimpleNamespace(work=item, stop=item and item.stop, outcomes=outcomes)
    send(stream=stream, event={"object": number, **fields})
    return outcomes.get()


def throw(end):
    try:
        if end.client:
            objects[end.client].lock(end.lock)
        raise OSError(end.cause)
    except (OSError, coterie.Error) as cause:
        raise RuntimeError(end.reason) from cause


def handle_gap(r: Request, worker: coterie.Worker, gap: coterie.Gap) -> None:
    if r.on_gap:
        announce(r.id, {"gap": [gap.first, gap.last]})
        return
    if inspect.isawaitable(closing := worker.close()):
        asyncio.run_coroutine_threadsafe(closing, event_loop).result()
    send(stream=r.id, error="retention_gap", message=str(gap))


def work(r, worker, describe):
    def handle(item):
        if isinstance(item, coterie.Gap):
            return handle_gap(r, worker, item)
        with item:
            if r.block_ms:
                send(stream=r.id, event=item.message)
                return time.sleep(r.block_ms / 1000)
            end = announce(r.id, describe(item), item)
            {"done": lambda: item.done(end.result or ""), "retry": lambda: item.retry(end.reason, backoff=0.001), "reject": lambda: item.reject(end.reason),
             "partial": lambda: item.done_upto(end.last), "postpone": lambda: item.postpone(end.delay, end.reason), "throw": lambda: throw(end),
             "requeue": item.requeue}[end.outcome]()

    async def handle_async(item: coterie.aio.Work) -> None:
        """Ignores its cancellation, and succeeds when it is finished."""
        if isinstance(item, coterie.Gap):
            return await asyncio.to_thread(handle_gap, r, worker, item)
        async with item:
            finished: Future[Request] = Future()
            spawn(lambda: finished.set_result(announce(r.id, describe(item))))
            while not finished.done():
                with contextlib.suppress(asyncio.CancelledError):
                    await asyncio.shield(asyncio.wrap_future(finished))

    return consume(r, worker, handle_async if r.id in async_ids else handle)


def describe_change(change):
    if isinstance(change, coterie.Value):
        return ["put", change.key, change.text]
    return ["removed", change.key] if isinstance(change, coterie.Removed) else [type(change).__name__.lower()]


def describe_invalidation(event: object) -> str:
    if isinstance(event, coterie.Verified):
        return "verified" if event == coterie.Verified(True) else "unverified"
    return getattr(event, "key", "reset")


def describe_instances(instances):
    fields = ("instance", "address", "tags", "state", "locks", "queues", "runners")
    return [{"session": str(one.session), **{field: getattr(one, field) for field in fields}} for one in instances]


def describe_task(task):
    return {"message": task.message, "hex": task.body.hex(), "attempt": task.attempt, "fence": str(task.fence), "traceparent": task.traceparent}


def describe_status(status):
    if not status:
        return None
    fields = dataclasses.asdict(status)
    history = [{name: one[name] for name in ("attempt", "outcome", "worker", "error", "failure")} for one in fields["history"] or ()]
    return {"result": status.result.decode(), "failure": fields["failure"], "history": history,
            **pick(status, "state", "stopping", "attempt", "worker", "progress", "error")}


def pick(source, *names):
    return {name: value for name, value in vars(source).items() if name in names}


def entry_filter(r):
    return coterie.EntryFilter(**pick(r, "states", "failed", "group", "type", "search", "newest_first"))


def not_before(r):
    return r.not_before and datetime.datetime.fromisoformat(r.not_before.replace("Z", "+00:00"))


def new_task(message, r):
    return coterie.NewTask(message, not_before=not_before(r), attempts=r.attempts)


def credit(c, r):
    entries = [coterie.Enqueue(r.key, coterie.NewTask("", idempotency_key=key), skip_if_duplicate=key in r.skipping) for key in r.failing + r.skipping]
    try:
        return pick(c.values.transact(coterie.Add(r.key), *entries), "enqueued")
    except coterie.DuplicateEntry as error:
        return {"duplicate_of": error.id}


def append_all(c: coterie.Cluster, r: Request) -> object:
    try:
        return c.journal(r.name).append_all(r.messages, idempotency_key=r.key)
    except coterie.DuplicateEntry as error:
        return {"duplicate_of": error.id, "ids": error.ids}


def commit(c, r):
    enqueue = [(name, new_task(message, r)) for name, message in r.enqueue or ()]
    steps = [kind(*pair) for kind, pairs in ((coterie.Put, r.puts.items()), (coterie.Enqueue, enqueue), (coterie.Append, r.append)) for pair in pairs or ()]
    if r.if_current:
        steps.append(coterie.IfCurrent(objects[r.if_current].work))
    if r.complete:
        steps.append(coterie.Complete(objects[r.complete].work, r.result or ""))
    return pick(c.values.transact(*steps, **pick(r, "if_exists")), "enqueued", "appended")


class Middleware:
    def __init__(self, stream, name):
        self.stream, self.name = stream, name

    def add(self, queue, entry):
        yield dataclasses.replace(entry, message=f"{entry.message} {self.name}")

    def handle(self, delivery):
        send(stream=self.stream, event=[self.name, "entered"])
        try:
            yield
        except Exception:
            send(stream=self.stream, event=[self.name, "threw"])
            raise
        send(stream=self.stream, event=[self.name, "returned"])


def connect(r, library):
    options = pick(r, "token", "timeout", "application", "instance", "tags", "advertise", "sessions", "session_ttl", "follow_node", "drain_delay",
                   "local_caches_only", "start_offline", "job_concurrency")
    on_error = (lambda error: send(stream=r.id, event=str(error))) if r.on_error else None
    return library.connect(r.addresses, middleware=[Middleware(r.id, name) for name in r.middleware or ()], on_error=on_error, **options)


def decode_copy(data):
    if data.startswith(b"!"):
        raise ValueError("undecodable")
    return data.decode()


def run_bound(c, r):
    with c.instance.bound_executor() as executor:
        executor.submit(announce, r.target, {}).result()


def schedule_local(c, r):
    def handle(run):
        announce(r.id, {}, run) if r.announce else send(stream=r.id, event=run.job)

    return keep(r, c.jobs.schedule_local(r.name, handle, every=r.every))


def on_state(c, r):
    return keep(r, c.instance.on_state(lambda state: announce(r.id, {}) if state == r.block else send(stream=r.id, event=state)))


def open_cache(c, r):
    def load(key):
        number = next(loads)
        if key == r.slow_key:
            announce(r.id, {})
        return f"{key}:{number}"

    async def load_async(key: str) -> str:
        return load(key)

    loads = itertools.count(1)
    settings = pick(r, "max_entries", "local", "refresh_after_write", "synchronous", "flushable", "statistics")
    codec = coterie.Codec(str.encode, decode_copy, r.schema) if r.by_copy else None
    return keep(r, c.loading_cache(r.name, load_async if r.id in async_ids else load, tags=lambda key, _: [f"tag-{key}"], by_copy=codec, **settings))


class Index:
    def __init__(self, r):
        self.stream, self.stored = r.id, r.position or 0

    def position(self):
        return self.stored

    def add(self, entries):
        self.store({"step": ["add", [entry.message for entry in entries]]}, entries[-1].id, None)

    def rebuild(self, rebuild):
        self.store({"step": ["rebuild", rebuild.position, rebuild.gap]}, rebuild.position, rebuild)

    def store(self, fields, position, item):
        end = announce(self.stream, fields, item)
        if end.outcome == "throw":
            throw(end)
        self.stored = position if end.position is None else end.position


class AsyncIndex(Index):
    def add(self, entries):
        return event_loop.run_in_executor(None, super().add, entries)

    def rebuild(self, rebuild):
        return event_loop.run_in_executor(None, super().rebuild, dataclasses.replace(rebuild, stop=rebuild.stop.for_threads))


def start(_, r):
    client = {**pick(r, "application", "instance", "start_offline", "timeout", "session_ttl"), "nodes": r.addresses}
    return keep(r, coterie.start(name=r.name, data=r.data, bind=r.bind, seeds=r.seeds, plugin=r.plugin, linger=1, wait_for_stop=False, client=client))


def burst(c, r):
    with ThreadPoolExecutor(100) as pool:
        calls = [(pool.submit(c.values.transact, coterie.Add(r.key)), pool.submit(c.values.get, r.key)) for _ in range(r.count)]
    return [(read.result(), write.result())[1].result for write, read in calls]


def forget(_: object, r: Request) -> None:
    del objects[r.target]
    objects.pop(("loops", r.target), None)


def tracked_objects() -> list[object]:
    """Omits the tuples, without letting another thread run meanwhile. A reference to one that it is still building makes it fail."""
    return list(itertools.filterfalse(tuple.__instancecheck__, itertools.chain.from_iterable(itertools.starmap(gc.get_objects, [()]))))


def count_objects() -> dict[str, int]:
    """Follows references too, because the garbage collector lists only the objects that can form a cycle."""
    for cache in tracked_objects():
        if type(cache) is functools._lru_cache_wrapper and cache.cache_info().maxsize:
            cache.cache_clear()  # A bounded cache may still be filling.
    gc.collect()
    pending = tracked_objects()
    counts: collections.Counter[str] = collections.Counter()
    seen = {id(Log.lines), id(async_ids), id(pending), id(counts)}
    for timer in pending:
        # An event loop discards cancelled timers in batches. A timer that another thread is still constructing lacks the attribute.
        if type(timer) is asyncio.TimerHandle and getattr(timer, "_cancelled", False):
            seen.update(map(id, [timer, *gc.get_referents(timer)]))
    while pending:
        if id(found := pending.pop()) not in seen:
            seen.add(id(found))
            counts[type(found).__name__] += 1
            pending += gc.get_referents(found)
    return counts


OPERATIONS = {
    "connect": lambda _, r: keep(r, connect(r, coterie)),
    "start": start,
    "close": lambda closable, r: closable.close(**pick(r, "drain")),
    "logged": lambda _, r: [line for line in Log.lines if r.containing in line],
    "forget": forget,
    "count_objects": lambda _, r: list(count_objects().items()),
    "node": lambda c, r: c.status().node,
    "members": lambda c, r: [member.name for member in c.members()],
    "watch_members": lambda c, r: forward(r, c.watch_members(), lambda _: "members"),
    "watch_events": lambda c, r: forward(r, c.watch_events(), str),
    "data_directory": lambda c, r: str(c.data_directory(r.folder)),
    "shared_directory": lambda c, r: str(c.shared_directory(r.folder)),
    "plugins": lambda c, r: dataclasses.asdict(c.plugins()),
    "atomic_write": lambda _, r: coterie.atomic_write(r.path, bytes.fromhex(r.hex)),
    "atomic_read": lambda _, r: coterie.atomic_read(r.path).hex(),

    "get": lambda c, r: (value := c.values.get(r.key, stale=bool(r.stale))) and value.text,
    "put": lambda c, r: c.values.put(r.key, r.value, if_revision=r.if_revision, ttl=r.ttl, guard=guard(r), ephemeral=bool(r.ephemeral)),
    "get_many": lambda c, r: {key: value.text for key, value in c.values.get_many(r.keys).items()},
    "put_many": lambda c, r: c.values.put_many(r.puts, ttl=r.ttl),
    "burst": burst,
    "remove": lambda c, r: c.values.remove(r.key),
    "keys": lambda c, r: list(c.values.keys(r.prefix)),
    "increment": lambda c, r: c.values.transact(coterie.Add(r.key), guard=guard(r)).result,
    "counter_add": lambda c, r: c.values.add(r.key, **pick(r, "amount"), ttl=r.ttl_ms and r.ttl_ms / 1000),
    "transact": lambda c, r: c.values.transact(*itertools.starmap(coterie.Put, r.puts.items()), if_revisions={r.key: r.if_revision}).revision,
    "commit": commit,
    "credit": credit,
    "watch": lambda c, r: forward(r, c.values.watch(r.prefix), describe_change),
    "snapshot": lambda c, r: keep(r, c.values.snapshot(r.prefix)),
    "next": lambda snapshot, r: [[value.key, value.text] for value in itertools.islice(snapshot, r.count)],
    "config": lambda c, r: keep(r, c.config(r.name, r.initial, coterie.Codec(str.encode, bytes.decode))),
    "value": lambda config, r: config.get(),
    "set_value": lambda config, r: config.set(r.value),

    "lock": lambda c, r: keep_hold(r, c.lock(r.name, wait=r.wait, shared=bool(r.shared), permits=r.permits, delay=r.delay)),
    "waiters": lambda c, r: c.lock_info(r.name).waiters,
    "campaign": lambda c, r: keep_hold(r, c.campaign(r.name, label=r.label, wait=r.wait)),
    "leader": lambda c, r: c.leader(r.name).label or None,
    "watch_leader": lambda c, r: forward(r, c.watch_leader(r.name), lambda leader: leader.label or None),
    "holder_instances": lambda c, r: [holder.instance for holder in c.lock_info(r.name).holders],
    "leader_instance": lambda c, r: c.leader(r.name).instance,
    "held": lambda hold, r: not hold.lost.is_set() and hold.valid_for > 0,
    "valid_ms": lambda hold, r: int(hold.valid_for * 1000),
    "await_ending": lambda hold, r: hold.ending.wait(),
    "await_lost": lambda hold, r: hold.lost.wait(),
    "release": lambda hold, r: hold.release(),

    "add": lambda c, r: c.queue(r.name).add(bytes.fromhex(r.hex) if r.hex else r.message, not_before=not_before(r), idempotency_key=r.key,
                                            **pick(r, "type", "group", "delay", "expires", "handler_timeout", "traceparent", "attempts")),
    "add_if_absent": lambda c, r: list(vars(c.queue(r.name).add_if_absent(r.message, idempotency_key=r.key)).values()),
    "add_all": lambda c, r: c.queue(r.name).add_all([new_task(message, r) for message in r.messages]),
    "pause": lambda c, r: c.queue(r.name).pause(),
    "resume": lambda c, r: c.queue(r.name).resume(),
    "set_controls": lambda c, r: c.queue(r.name).set_controls(
        **pick(r, "max_concurrency", "rate_limit", "rate_period", "handler_timeout", "result_ttl", "on_failure")),
    "controls": lambda c, r: vars(c.queue(r.name).info().controls),
    "workers": lambda c, r: [[one.concurrency, one.active, one.stopping] for one in c.queue(r.name).info().workers],
    "entries": lambda c, r: [status.id for status in c.queue(r.name).entries(entry_filter(r))],
    "entry": lambda c, r: describe_status(c.queue(r.name).entry(r.entry)),
    "wait": lambda c, r: describe_status(c.queue(r.name).wait(r.entry, r.timeout)),
    "retry_now": lambda c, r: c.queue(r.name).retry_now(r.entry),
    "cancel": lambda c, r: c.queue(r.name).cancel(r.entry),
    "retry_all": lambda c, r: c.queue(r.name).retry_all(entry_filter(r)),
    "cancel_all": lambda c, r: c.queue(r.name).cancel_all(entry_filter(r)),
    "purge": lambda c, r: c.queue(r.name).purge(entry_filter(r), release_keys=bool(r.release_keys)),
    "release_key": lambda c, r: c.queue(r.name).release_key(r.key),
    "dead_letters": lambda c, r: [[entry.message, entry.error] for entry in c.queue(r.name).dead_letters()],
    "work": lambda c, r: work(r, c.queue(r.name).work(r.concurrency), describe_task),
    "progress": lambda item, r: item.work.progress(r.text),
    "failure_notice": lambda item, r: dataclasses.asdict(coterie.FailureNotice.of(item.work)),
    "stopped": lambda item, r: item.stop.is_set(),
    "await_stop": lambda item, r: item.stop.wait(),
    "finish": lambda item, r: item.outcomes.put(r),

    "append": lambda c, r: c.journal(r.name).append(r.message, idempotency_key=r.key),
    "append_all": append_all,
    "read": lambda c, r: [entry.message for entry in c.journal(r.name).read(r.after).entries],
    "wait_visible": lambda c, r: c.journal(r.name).wait_visible(r.timeout),
    "follow": lambda c, r: forward(r, c.journal(r.name).follow(r.after), lambda one: [one.first, one.last] if isinstance(one, coterie.Gap) else one.message),
    "process": lambda c, r: work(r, c.journal(r.name).process(r.consumer, limit=r.limit), lambda b: {"messages": [e.message for e in b.entries]}),
    "peek": lambda c, r: [entry.message for entry in c.journal(r.name).peek(r.consumer)],
    "count": lambda c, r: c.journal(r.name).count(r.consumer),
    "reset": lambda c, r: c.journal(r.name).reset(r.consumer),
    "index_feed": lambda c, r: keep(r, c.journal(r.name).index_feed((AsyncIndex if r.id in async_ids else Index)(r), limit=r.limit)),
    "rebuild": lambda feed, r: feed.rebuild(),
    "index_progress": lambda feed, r: vars(feed.progress()),
    "wait_current": lambda feed, r: feed.wait_current(r.timeout),

    "schedule": lambda c, r: c.jobs.put(r.name, runner=r.runner, cron=r.cron, params=r.params, tags=r.tags, rerun_if_lost=not r.at_most_once,
                                        on_overlap=r.on_overlap).changed,
    "run_job": lambda c, r: c.jobs.run(r.name),
    "cancel_job": lambda c, r: c.jobs.cancel(r.name),
    "abandon_job": lambda c, r: c.jobs.cancel(r.name, abandon=True),
    "history": lambda c, r: [run.outcome for run in c.jobs.history(r.name) if run.outcome],
    "job_instance": lambda c, r: c.jobs.get(r.name).instance,
    "run_instances": lambda c, r: [run.instance for run in c.jobs.history(r.name)],
    "runner": lambda c, r: work(r, c.jobs.runner(r.name), lambda run: {"job": run.job, "params": run.params, "fence": str(run.fence)}),
    "schedule_local": schedule_local,
    "outcomes": lambda job, r: [run.outcome for run in job.history()],

    "publish": lambda c, r: c.channel(r.name).publish(r.message),
    "listen": lambda c, r: forward(r, c.channel(r.name).listen(remote=bool(r.remote)), lambda message: getattr(message, "text", None)),
    "answer": lambda c, r: consume(r, c.channel(r.name).questions(), lambda question: question.done(r.prefix + question.text)),
    "listen_for_senders": lambda c, r: forward(r, c.channel(r.name).listen(), lambda message: [message.sender, message.instance]),
    "answer_with_sender": lambda c, r: consume(r, c.channel(r.name).questions(), lambda question: question.done(question.instance)),
    "ask": lambda c, r: {one.node: one.text for one in c.channel(r.name).ask(r.message, wait=r.wait) if one.result == "answered"},
    "ask_instances": lambda c, r: [[one.instance, one.node, one.text] for one in c.channel(r.name).ask_instances(r.message, wait=r.wait)],

    "cache": open_cache,
    "load": lambda cache, r: cache.get(r.key),
    "put_value": lambda cache, r: cache.put(r.key, r.value),
    "stats": lambda cache, r: pick(cache.stats(), "hits", "misses", "loads"),
    "flush_all": lambda c, r: c.flush_all(),
    "invalidate": lambda cache, r: cache.invalidate(r.key),
    "watch_cache": lambda c, r: forward(r, c.cache(r.name).watch(), describe_invalidation),
    "invalidate_key": lambda c, r: c.cache(r.name).invalidate(r.key),
    "invalidate_and_wait": lambda c, r: c.cache(r.name).invalidate(r.key, wait=True),
    "invalidate_tag": lambda cache, r: cache.invalidate_all(tag=r.tag),

    "register": lambda c, r: c.instance.register(),
    "active": lambda c, r: c.instance.active,
    "activate": lambda c, r: c.instance.activate(),
    "passivate": lambda c, r: c.instance.passivate(**pick(r, "drain")),
    "on_state": on_state,
    "ready": lambda c, r: c.instance.ready(),
    "accepting_requests": lambda c, r: c.instance.accepting_requests(),
    "owners": lambda c, r: [c.instance.owner_of(key) for key in r.keys],
    "run_bound": run_bound,
    "instances": lambda c, r: describe_instances(c.instances(r.application)),
    "watch_instances": lambda c, r: forward(r, c.watch_instances(r.application), describe_instances),

    "break_lock": lambda c, r: c.admin.break_lock(r.name, int(r.fence)),
    "revoke_session": lambda c, r: c.admin.revoke_session(int(r.session)),
    "activate_instance": lambda c, r: c.admin.activate_instance(r.application, r.instance),
    "passivate_instance": lambda c, r: c.admin.passivate_instance(r.application, r.instance),
}


async def call_async(target, r):
    if r.op == "connect":
        return keep(r, await connect(r, coterie.aio))
    if r.op == "together":
        for call in r.calls:
            async_ids.add(call["id"])
            objects["call", call["id"]] = asyncio.create_task(execute_async(Request(**call)))
        return await asyncio.sleep(0)
    if r.op == "abort":
        return objects["call", r.call].cancel()
    if r.op == "get":
        return (value := await target.values.get(r.key, stale=bool(r.stale))) and value.text
    if r.op == "node":
        return (await target.status()).node
    if r.op == "lock":
        return keep_hold(r, await target.lock(r.name, wait=r.wait))
    if r.op == "campaign":
        return keep_hold(r, await target.campaign(r.name, label=r.label, wait=r.wait))
    result = OPERATIONS[r.op](target, r)
    return await result if inspect.isawaitable(result) else result


async def execute_async(r):
    with reporting_errors(id=r.id):
        send(id=r.id, result=await call_async(objects.get(r.target), r))


def execute(r):
    if r.asynchronous or r.target in async_ids:
        async_ids.add(r.id)
        return asyncio.run_coroutine_threadsafe(execute_async(r), event_loop).result()
    with reporting_errors(id=r.id):
        send(id=r.id, result=OPERATIONS[r.op](objects.get(r.target), r))


logging.getLogger("coterie").addHandler(Log(sys.stderr))
spawn(event_loop.run_forever)
for text in sys.stdin:
    spawn(execute, Request(**json.loads(text)))
