"""The driver for the blocking Python client."""

import contextlib
import functools
import itertools
import sys
from collections.abc import Callable, Iterable
from typing import Any

import coterie
from protocol import PERMITS, Operations, Step, in_background, serve

keep = contextlib.ExitStack().enter_context


def handle(worker: Iterable[Any], handler: Callable[[Any], object]) -> None:
    def loop() -> None:
        for item in worker:
            with item:
                handler(item)
    in_background(loop)


@functools.cache
def connect() -> coterie.Cluster:
    return coterie.connect(timeout=120, session_ttl=120)


class Blocking(Operations):
    def __init__(self, *words: str) -> None:
        super().__init__(*words)
        self.cluster = connect()
        self.values, self.queue, self.journal = self.cluster.values, self.cluster.queue(self.name), self.cluster.journal(self.name)

    def get(self) -> Step:
        return lambda i: (found := self.values.get(self.key(i))) is not None and len(found.value) == self.length

    def put(self) -> Step:
        return lambda i: self.values.put(self.key(i), self.data) > 0

    def get_many(self) -> Step:
        return lambda _: len(self.values.get_many(self.keys))

    def put_many(self) -> Step:
        return lambda _: len(self.values.put_many(dict.fromkeys(self.keys, self.text)))

    def transact(self) -> Step:
        return lambda _: self.count * (self.values.transact(*(coterie.Put(key, self.text) for key in self.keys)).revision > 0)

    def list(self) -> Step:
        return lambda _: sum(len(found.value) == self.length for found in self.values.items(self.name))

    def watch(self) -> None:
        for _ in self.keys:
            self.receive(keep(self.values.watch(self.name, after="now")), lambda change: isinstance(change, coterie.Value))

    def append(self) -> Step:
        return lambda _: len(self.journal.append_all([self.text] * self.count))

    def follow(self) -> Step:
        def step(_: int) -> int:
            with self.journal.follow() as entries:
                return sum(isinstance(entry, coterie.Entry) for entry in itertools.islice(entries, self.count))
        return step

    def process(self) -> None:
        handle(keep(self.journal.process("bench")), lambda batch: self.arrived(len(batch.entries)))

    def add(self) -> Step:
        return lambda _: len(self.queue.add_all([self.text] * self.count))

    def add_binary(self) -> Step:
        return lambda _: self.queue.add(self.data) > 0

    def work(self) -> None:
        worker = keep(self.queue.work(self.count))
        for _ in self.keys:
            handle(worker, lambda task: self.arrived(len(task.body) == self.length))

    def list_ready(self) -> Step:
        return lambda _: sum(1 for _ in self.queue.entries(coterie.EntryFilter(states="ready")))

    def _turn(self, name: str, permits: int | None = None) -> int:
        with self.cluster.lock(name, permits=permits) as held:
            return held.fence > 0

    def lock(self) -> Step:
        self.held = [self.cluster.lock(key) for key in self.keys]
        return lambda i: self._turn(f"{self.name}.{i}")

    def semaphore(self) -> Step:
        return self.in_threads(lambda: self._turn(self.name, PERMITS))

    def _full_cache(self, **options: Any) -> coterie.LoadingCache[int, int]:
        cache = self.cluster.loading_cache(self.name, self.load, max_entries=self.count, **options)
        for key in range(self.count):
            cache.get(key)
        return cache

    def hit(self) -> Step:
        cache = self._full_cache()
        loaded = cache.get(0)
        return lambda _: cache.get(0) == loaded

    def miss(self) -> Step:
        cache = self._full_cache()
        return lambda i: self.loads < cache.get(self.count + i)

    def _reload(self, cache: coterie.LoadingCache[int, int], invalidate: Callable[[], None]) -> Step:
        def step(_: int) -> int:
            invalidate()
            return self.loads < cache.get(0)
        return step

    def invalidate_tag(self) -> Step:
        cache = self._full_cache(tags=lambda key, _: [str(key)])
        return self._reload(cache, lambda: cache.invalidate_all(tag="0"))

    def invalidate(self) -> Step:
        self.caches = [self.cluster.loading_cache(key, self.load) for key in self.keys]
        for cache in self.caches:
            cache.get(0)
        return self._reload(cache, lambda: cache.invalidate(0, wait=True))

    def listen(self) -> None:
        for _ in self.keys:
            self.receive(keep(self.cluster.channel(self.name).listen()), lambda message: isinstance(message, coterie.Message))

    def ask(self) -> Step:
        channel = self.cluster.channel(self.name)
        handle(keep(channel.questions()), lambda question: question.done(question.body))
        return lambda _: channel.ask(self.text, wait=60)[0].text == self.text

    def run_jobs(self) -> None:
        handle(keep(self.cluster.jobs.runner(self.name)), lambda _: self.arrived())

    def list_jobs(self) -> Step:
        return lambda _: sum(1 for _ in self.cluster.jobs.all(runner=self.name))

    def watch_instances(self) -> None:
        for _ in self.keys:
            lists = keep(self.cluster.watch_instances(self.name))
            lists.take()
            self.receive(lists, lambda instances: len(instances) == self.count)


serve(Blocking, sys.argv[1:])
