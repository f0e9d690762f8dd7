"""The driver for the Python client with asyncio."""

import asyncio
import contextlib
import itertools
import sys
from collections.abc import AsyncIterable, Awaitable, Callable, Coroutine
from typing import Any

import coterie.aio
from protocol import PERMITS, Operations, chosen, reply

Step = Callable[[int], Awaitable[int]]
keep = contextlib.AsyncExitStack().enter_async_context
tasks = []


def spawn(coroutine: Coroutine[Any, Any, None]) -> None:
    tasks.append(asyncio.create_task(coroutine))


def step(call: Callable[[int], Awaitable[Any]], tally: Callable[[Any], int]) -> Step:
    async def run(number: int) -> int:
        return tally(await call(number))
    return run


async def count(items: AsyncIterable[Any], accept: Callable[[Any], bool] = bool) -> int:
    return sum([accept(item) async for item in items])


class Asyncio(Operations):
    def __init__(self, cluster: coterie.aio.Cluster, *words: str) -> None:
        super().__init__(*words)
        self.cluster, self.values, self.queue, self.journal = cluster, cluster.values, cluster.queue(self.name), cluster.journal(self.name)

    async def _receive(self, events: AsyncIterable[Any], accept: Callable[[Any], bool]) -> None:
        async for event in events:
            self.arrived(accept(event))

    async def _handle(self, worker: AsyncIterable[Any], events: Callable[[Any], int]) -> None:
        async for item in worker:
            async with item:
                self.arrived(events(item))

    async def get(self) -> Step:
        return step(lambda i: self.values.get(self.key(i)), lambda found: len(found.value) == self.length)

    async def put(self) -> Step:
        return step(lambda i: self.values.put(self.key(i), self.data), bool)

    async def get_many(self) -> Step:
        return step(lambda _: self.values.get_many(self.keys), len)

    async def put_many(self) -> Step:
        return step(lambda _: self.values.put_many(dict.fromkeys(self.keys, self.text)), len)

    async def transact(self) -> Step:
        return step(lambda _: self.values.transact(*(coterie.Put(key, self.text) for key in self.keys)), lambda done: self.count * (done.revision > 0))

    async def list(self) -> Step:
        return lambda _: count(self.values.items(self.name), lambda found: len(found.value) == self.length)

    async def watch(self) -> None:
        for _ in self.keys:
            spawn(self._receive(await keep(self.values.watch(self.name, after="now")), lambda change: isinstance(change, coterie.Value)))

    async def append(self) -> Step:
        return step(lambda _: self.journal.append_all([self.text] * self.count), len)

    async def follow(self) -> Step:
        async def run(_: int) -> int:
            async with self.journal.follow() as watch:
                entries = aiter(watch)
                return sum([isinstance(await anext(entries), coterie.Entry) for _ in self.keys])
        return run

    async def process(self) -> None:
        spawn(self._handle(await keep(self.journal.process("bench")), lambda batch: len(batch.entries)))

    async def add(self) -> Step:
        return step(lambda _: self.queue.add_all([self.text] * self.count), len)

    async def add_binary(self) -> Step:
        return step(lambda _: self.queue.add(self.data), bool)

    async def work(self) -> None:
        worker = await keep(self.queue.work(self.count))
        for _ in self.keys:
            spawn(self._handle(worker, lambda task: len(task.body) == self.length))

    async def list_ready(self) -> Step:
        return lambda _: count(self.queue.entries(coterie.EntryFilter(states="ready")))

    async def _turn(self, name: str, permits: int | None = None) -> int:
        async with self.cluster.lock(name, permits=permits) as held:
            return held.fence > 0

    async def lock(self) -> Step:
        self.held = [await self.cluster.lock(key) for key in self.keys]
        return lambda i: self._turn(f"{self.name}.{i}")

    async def semaphore(self) -> Step:
        return step(lambda _: asyncio.gather(*(self._turn(self.name, PERMITS) for _ in self.keys)), sum)

    async def _load(self, key: int) -> int:
        return self.load(key)

    async def _full_cache(self, **options: Any) -> coterie.aio.LoadingCache[int, int]:
        cache = self.cluster.loading_cache(self.name, self._load, max_entries=self.count, **options)
        for key in range(self.count):
            await cache.get(key)
            await asyncio.sleep(0)  # This lets the client renew the cache's lease.
        return cache

    async def hit(self) -> Step:
        cache = await self._full_cache()
        loaded = await cache.get(0)
        return step(lambda _: cache.get(0), lambda value: value == loaded)

    async def miss(self) -> Step:
        cache = await self._full_cache()

        async def run(number: int) -> int:
            return self.loads < await cache.get(self.count + number)
        return run

    def _reload(self, cache: coterie.aio.LoadingCache[int, int], invalidate: Callable[[], Awaitable[None]]) -> Step:
        async def run(_: int) -> int:
            await invalidate()
            return self.loads < await cache.get(0)
        return run

    async def invalidate_tag(self) -> Step:
        cache = await self._full_cache(tags=lambda key, _: [str(key)])
        return self._reload(cache, lambda: cache.invalidate_all(tag="0"))

    async def invalidate(self) -> Step:
        self.caches = [self.cluster.loading_cache(key, self._load) for key in self.keys]
        for cache in self.caches:
            await cache.get(0)
        return self._reload(cache, lambda: cache.invalidate(0, wait=True))

    async def listen(self) -> None:
        for _ in self.keys:
            spawn(self._receive(await keep(self.cluster.channel(self.name).listen()), lambda message: isinstance(message, coterie.Message)))

    async def ask(self) -> Step:
        async def answer() -> None:
            async for question in questions:
                async with question:
                    await question.done(question.body)
        channel = self.cluster.channel(self.name)
        questions = await keep(channel.questions())
        spawn(answer())
        return step(lambda _: channel.ask(self.text, wait=60), lambda answers: answers[0].text == self.text)

    async def run_jobs(self) -> None:
        spawn(self._handle(await keep(self.cluster.jobs.runner(self.name)), bool))

    async def list_jobs(self) -> Step:
        return lambda _: count(self.cluster.jobs.all(runner=self.name))

    async def watch_instances(self) -> None:
        for _ in self.keys:
            lists = await keep(self.cluster.watch_instances(self.name))
            await lists.take()
            spawn(self._receive(lists, lambda instances: len(instances) == self.count))


async def main() -> None:
    prepare, numbers, opened = chosen(Asyncio, sys.argv[1:]), itertools.count(), []
    cluster = await keep(coterie.aio.connect(timeout=120, session_ttl=120))
    while line := await asyncio.to_thread(sys.stdin.readline):
        command, *words = line.split()
        if command == "prepare":
            opened.append(Asyncio(cluster, *words))
            run = await prepare(opened[-1])
            reply(0)
        else:
            reply(sum([await run(number) for number in itertools.islice(numbers, int(words[0]))]))


asyncio.run(main())
