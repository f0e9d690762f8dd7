#!/usr/bin/env python3
"""Measures one case with the Python client, redis-py, RQ or Celery.

The driver warms up with a third as many calls as it measures, prints `ready`, reads a line, runs
the case, and prints one line of JSON.

coterie and redis-py use their blocking APIs at concurrency 1, and asyncio above that. RQ and Celery
add from threads, and run non-forking workers in at most one process per CPU. Neither of those two
can wait for replicas. All workers acknowledge an entry after its handler and store no result.
"""

import argparse
import asyncio
import contextlib
import json
import multiprocessing
import os
import pathlib
import statistics
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "src/clients/python"))

NAME = "bench." + uuid.uuid4().hex
VALUE = b"v" * 100
MIN_WARM_UP = 100
TIMEOUT = 600


def message(number):
    return f"{number:0100}"


def expect(seen, expected):
    if seen != expected:
        raise RuntimeError(f"expected {expected!r:.200}, but got {seen!r:.200}")


@contextlib.contextmanager
def measured(count, cpu_time=time.process_time):
    """Waits for the start signal, and yields the figures and a list for the latencies."""
    print("ready", flush=True)
    sys.stdin.readline()
    figures, latencies = {"operations": count}, []
    began, cpu = time.perf_counter(), cpu_time()
    yield figures, latencies
    figures.update(seconds=time.perf_counter() - began, cpu_seconds=cpu_time() - cpu,
                   p50_ms=statistics.median(latencies) * 1000 if latencies else None)


def keys(args):
    """Returns one key for each concurrent caller, so that locks are not contended."""
    return [f"{NAME}.{caller}" for caller in range(args.concurrency)]


def in_threads(args, operation):
    def run(numbers, latencies):
        def caller(key):
            for number in numbers:
                began = time.perf_counter()
                operation(key, number)
                latencies.append(time.perf_counter() - began)
        list(pool.map(caller, keys(args)))

    with ThreadPoolExecutor(args.concurrency) as pool:
        run(iter(range(args.warm_up)), [])
        with measured(args.count) as (figures, latencies):
            run(iter(range(args.warm_up, args.total)), latencies)
    return figures


async def in_tasks(args, operation):
    async def run(numbers, latencies):
        async def caller(key):
            for number in numbers:
                began = time.perf_counter()
                await operation(key, number)
                latencies.append(time.perf_counter() - began)
        await asyncio.gather(*map(caller, keys(args)))

    await run(iter(range(args.warm_up)), [])
    with measured(args.count) as (figures, latencies):
        await run(iter(range(args.warm_up, args.total)), latencies)
    return figures


def coterie_blocking(args, cluster, results):
    queue = cluster.queue(NAME)

    def lock(key, _):
        with cluster.lock(key) as held:
            results.add((key, held.fence))

    def work(*_):
        with worker.take(TIMEOUT) as task:
            results.add(task.message)

    with queue.work(args.concurrency) if args.case == "work" else contextlib.nullcontext() as worker:
        return in_threads(args, {
            "get": lambda *_: expect(cluster.values.get(NAME).value, VALUE),
            "put": lambda key, _: results.add((key, cluster.values.put(key, VALUE))),
            "add": lambda _, number: results.add(queue.add(message(number))),
            "lock": lock, "work": work}[args.case])


async def coterie_asyncio(args, opening, results):
    async def get(*_):
        expect((await cluster.values.get(NAME)).value, VALUE)

    async def put(key, _):
        results.add((key, await cluster.values.put(key, VALUE)))

    async def lock(key, _):
        async with cluster.lock(key) as held:
            results.add((key, held.fence))

    async def add(_, number):
        results.add(await queue.add(message(number)))

    async def work(*_):
        async with await worker.take(TIMEOUT) as task:
            results.add(task.message)

    async with opening as cluster:
        queue = cluster.queue(NAME)
        worker = queue.work(args.concurrency)
        return await in_tasks(args, {"get": get, "put": put, "lock": lock, "add": add, "work": work}[args.case])


def run_coterie(args):
    import coterie

    results = set()
    with coterie.connect(args.address) as cluster:
        cluster.values.put(NAME, VALUE)
        if args.case == "work":
            for first in range(0, args.total, 1000):
                cluster.queue(NAME).add_all(map(message, range(first, min(first + 1000, args.total))))
        if args.api == "blocking":
            figures = coterie_blocking(args, cluster, results)
        else:
            figures = asyncio.run(coterie_asyncio(args, coterie.aio.connect(args.address), results))
        expect(len(results), 0 if args.case == "get" else args.total)
        if args.case == "work":
            expect(cluster.queue(NAME).info().totals["done"], args.total)
    return figures


def redis_replicated_writes(args, key, release_script):
    """Returns the case's commands. Each is pipelined with a WAIT, which only covers its own connection."""
    if args.case == "put":
        return [("SET", key, VALUE)]
    token = uuid.uuid4().hex
    return [("SET", key, token, "NX", "PX", 30_000), ("EVALSHA", release_script, 1, key, token)]


def redis_blocking(args, client, release_script):
    def lock(key, _):
        with client.lock(key, timeout=30):
            pass

    def replicated(key, _):
        for command in redis_replicated_writes(args, key, release_script):
            expect(client.pipeline(False).execute_command(*command).wait(args.replicas, 0).execute(), [1, args.replicas])

    return in_threads(args, replicated if args.replicas and args.case != "get" else {
        "get": lambda *_: expect(client.get(NAME), VALUE), "put": lambda key, _: expect(client.set(key, VALUE), True), "lock": lock}[args.case])


async def redis_asyncio(args, client, release_script):
    async def get(*_):
        expect(await client.get(NAME), VALUE)

    async def put(key, _):
        expect(await client.set(key, VALUE), True)

    async def lock(key, _):
        async with client.lock(key, timeout=30):
            pass

    async def replicated(key, _):
        for command in redis_replicated_writes(args, key, release_script):
            expect(await client.pipeline(False).execute_command(*command).wait(args.replicas, 0).execute(), [1, args.replicas])

    try:
        return await in_tasks(args, replicated if args.replicas and args.case != "get" else {"get": get, "put": put, "lock": lock}[args.case])
    finally:
        await client.connection_pool.disconnect()


def run_redis(args):
    import redis.asyncio

    client = redis.from_url(args.address)
    client.set(NAME, VALUE)
    release_script = client.script_load(client.lock(NAME).LUA_RELEASE_SCRIPT)
    if args.api == "blocking":
        return redis_blocking(args, client, release_script)
    return asyncio.run(redis_asyncio(args, redis.asyncio.from_url(args.address), release_script))


class WorkerProcesses:
    """Runs a peer's workers. Each waits in its first handler after the warm-up until the measurement starts."""

    current = None

    def __init__(self, args):
        WorkerProcesses.current = self
        self.args, self.context = args, multiprocessing.get_context("fork")
        self.size = min(args.concurrency, args.count, os.cpu_count())
        self.gate, self.finished = self.context.Barrier(self.size + 1, timeout=TIMEOUT), self.context.Event()
        self.runs, self.left = self.context.RawArray("i", args.total), self.context.Value("i", args.total)
        self.cpu_times = self.context.RawArray("d", self.size)
        self.index = None

    def handle(self, number):
        if number >= self.args.warm_up:
            if self.index is None:
                self.index = int(multiprocessing.current_process().name)
                self.began = time.process_time()
                self.gate.wait()
                self.gate.wait()
            self.cpu_times[self.index] = time.process_time() - self.began
        with self.left.get_lock():
            self.runs[number] += 1
            self.left.value -= 1
            if not self.left.value:
                self.finished.set()

    def measure(self, add, work):
        for number in range(self.args.total):
            add(None, number)
        processes = [self.context.Process(target=work, name=str(index)) for index in range(self.size)]
        for process in processes:
            process.start()
        try:
            self.gate.wait()
            with measured(self.args.count, lambda: time.process_time() + sum(self.cpu_times)) as (figures, _):
                self.gate.wait()
                self.finished.wait(TIMEOUT)
        finally:
            for process in processes:
                process.kill()
                process.join()
        expect(set(self.runs), {1})
        return figures


def handle(text):
    WorkerProcesses.current.handle(int(text))


def run_rq(args):
    import redis
    import rq

    def add(_, number):
        queue.enqueue("__main__.handle", message(number), result_ttl=0)

    queue = rq.Queue(NAME, connection=redis.from_url(args.address))
    if args.case == "work":
        return WorkerProcesses(args).measure(add, lambda: rq.SimpleWorker([queue], connection=queue.connection).work(logging_level="ERROR"))
    figures = in_threads(args, add)
    expect(len(queue), args.total)
    return figures


def run_celery(args):
    import celery
    import redis

    def add(_, number):
        task.delay(message(number))

    app = celery.Celery(broker=args.address)
    app.conf.update(task_default_queue=NAME, task_ignore_result=True, task_acks_late=True, broker_pool_limit=args.concurrency,
                    worker_prefetch_multiplier=64, worker_enable_remote_control=False)
    task = app.task(handle)
    if args.case == "work":
        return WorkerProcesses(args).measure(add, lambda: app.WorkController(
            pool_cls="solo", concurrency=1, without_gossip=True, without_mingle=True, without_heartbeat=True).start())
    figures = in_threads(args, add)
    expect(redis.from_url(args.address).llen(NAME), args.total)
    return figures


def main():
    calls, queues = ["get", "put", "lock"], ["add", "work"]
    systems = {"coterie": (run_coterie, calls + queues), "redis": (run_redis, calls), "rq": (run_rq, queues), "celery": (run_celery, queues)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("system", choices=systems)
    parser.add_argument("address", help="a URL, or the path of a Unix socket")
    parser.add_argument("case")
    for name in ("count", "concurrency", "replicas"):
        parser.add_argument(name, type=int)
    parser.add_argument("--api", choices=["blocking", "asyncio"], help="use this API of coterie or redis-py at any concurrency")
    args = parser.parse_args()
    run, cases = systems[args.system]
    if args.case not in cases:
        parser.error(f"{args.system} has no case {args.case!r}: use {', '.join(cases)}")
    if args.system != "coterie" and "://" not in args.address:
        args.address = ("redis+socket://" if args.system == "celery" else "unix://") + args.address
    args.api = args.api or ("blocking" if args.concurrency == 1 else "asyncio")
    args.warm_up = max(MIN_WARM_UP, args.count // 3)
    args.total = args.warm_up + args.count
    print(json.dumps(run(args)), flush=True)


if __name__ == "__main__":
    main()
