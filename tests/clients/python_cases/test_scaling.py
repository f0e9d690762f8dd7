"""Counts thread switches and wake-ups, which must not grow with the number of items or waiters."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import threading
from typing import Any, Callable, Iterator
from unittest import mock

import pytest
from pytest import raises

import coterie
from coterie._core.common import native, waiting
from coterie._core.services import cache_store, watches
from mock_node import Exchange, MockNode
from support import PATIENCE, LiveCluster, beside, take
from waiting import eventually

MANY = 100


def counting(owner: object, name: str) -> Any:
    return mock.patch.object(owner, name, wraps=getattr(owner, name))


def follow(node: MockNode, count: int) -> tuple[coterie.Watch[Any], Exchange]:
    """Returns a watch for which the entries from 1 to `count` have been sent."""
    starting = beside(node.cluster.journal("j").follow)
    stream = node.next("GET journals").stream(*map(entry_line, range(1, count + 1)))
    watch = starting.result(PATIENCE)
    eventually(lambda: len(watch._feed._items) == min(count, watches.MOST_WAITING))
    return watch, stream


def entry_line(id: int) -> dict[str, object]:
    return {"type": "entry", "after": id, "entry": {"id": id}}


@pytest.mark.parametrize("route, list_items", [
    ("GET values", lambda cluster: cluster.values.keys()),
    ("GET entries", lambda cluster: cluster.queue("q").entries())])
def test_a_listing_switches_threads_per_page_and_fails_after_its_items(
        node: MockNode, route: str, list_items: Callable[[coterie.Cluster], Iterator[Any]]) -> None:
    items = list_items(node.cluster)
    with counting(node.cluster._thread, "run") as switches:
        reading = beside(list, itertools.islice(items, MANY))
        node.next(route).respond(items=[], next="a")
        node.next(route).respond(items=[{"key": "k"}] * MANY, next="b")
        assert len(reading.result(PATIENCE)) == MANY
    assert switches.call_count == node.count(route) == 2
    reading = beside(next, items)
    assert node.next(route).respond(403).query["after"] == "b"
    raises(coterie.NotAllowed, reading.result, PATIENCE)


async def test_an_async_listing_can_be_closed(nodes: LiveCluster, name: str) -> None:
    async with nodes.connect_async() as cluster:
        await cluster.values.put_many({f"{name}.{n}": "" for n in range(2)})
        keys = cluster.values.keys(name)
        assert await keys.__anext__() == f"{name}.0"
        await keys.aclose()
        assert [key async for key in keys] == []


def test_a_watch_passes_waiting_items_without_the_loop_and_fails_after_them(node: MockNode) -> None:
    watch, stream = follow(node, 10 * MANY)
    stream.drop()
    refusing = beside(lambda: node.next("GET journals").respond(403))
    ids = []
    with counting(node.cluster._thread, "run") as switches, raises(coterie.NotAllowed):
        for entry in watch:
            ids.append(entry.id)
    assert ids == list(range(1, 10 * MANY + 1)) and switches.call_count < MANY
    assert refusing.result(PATIENCE).query["after"] == str(10 * MANY)


@pytest.mark.parametrize("ending", ["watch", "client", "fork"])
def test_a_watch_withholds_its_waiting_items_after_its_end(node: MockNode, ending: str) -> None:
    watch, _ = follow(node, 5)
    with mock.patch("os.getpid", return_value=0) if ending == "fork" else contextlib.nullcontext():
        if ending != "fork":
            (watch if ending == "watch" else node.cluster).close()
        raises(coterie.Closed, watch.take, 0)


def test_a_watch_keeps_its_order_after_ctrl_c(node: MockNode) -> None:
    def interrupt(latch: native.Latch) -> None:
        stream.say(*map(entry_line, range(2, 6)))
        eventually(lambda: latch.is_set and len(watch._feed._items) == 3)
        thread.soon(resumes.wait)  # The loop puts the item back only after the next read has begun.
        raise KeyboardInterrupt

    watch, stream = follow(node, 1)
    thread, resumes = node.cluster._thread, threading.Event()
    take(watch)
    with mock.patch.object(native.Latch, "wait", autospec=True, side_effect=interrupt):
        raises(KeyboardInterrupt, watch.take)
    with counting(thread, "run") as switches:
        reading = beside(lambda: [take(watch).id for _ in range(4)])
        eventually(lambda: switches.called)
    resumes.set()
    assert reading.result(PATIENCE) == [2, 3, 4, 5]


def test_a_watch_continues_after_racing_threads_have_emptied_it(node: MockNode) -> None:
    watch, _ = follow(node, watches.MOST_WAITING + 1)
    eventually(lambda: watch._feed._bell._waiters)
    node.cluster._thread.run(lambda: asyncio.sleep(0))
    watch._feed._items.clear()
    assert take(watch).id == watches.MOST_WAITING + 1


def test_threads_that_share_a_watch_receive_each_item_once(node: MockNode) -> None:
    def read() -> None:
        for entry in watch:
            ids.append(entry.id)

    ids: list[int] = []
    with follow(node, 10 * MANY)[0] as watch:
        readers = [beside(read) for _ in range(4)]
        eventually(lambda: len(ids) == 10 * MANY)
    assert [reader.result(PATIENCE) for reader in readers] == [None] * 4
    assert sorted(ids) == list(range(1, 10 * MANY + 1))


@pytest.mark.parametrize("cancels_first", [True, False])
async def test_a_cancelled_competitor_passes_its_wake_up_on(cancels_first: bool) -> None:
    bell, items = waiting.Bell(), []
    first, second = (asyncio.create_task(bell.compete(lambda: items)) for _ in "12")
    await asyncio.sleep(0)
    items.append(1)
    for step in (first.cancel, bell.ring) if cancels_first else (bell.ring, first.cancel):
        step()
    assert await asyncio.wait_for(second, PATIENCE) and first.cancelled()


async def test_a_competitor_that_has_timed_out_takes_no_wake_up() -> None:
    bell, items = waiting.Bell(), []
    first, second = (asyncio.create_task(bell.compete(lambda: items, timeout))
                     for timeout in (0.001, None))
    assert not await first
    items.append(1)
    bell.ring()
    assert await asyncio.wait_for(second, PATIENCE)


async def test_idle_readers_are_served_in_order(nodes: LiveCluster, name: str) -> None:
    async with nodes.connect_async() as cluster:
        journal = cluster.journal(name)
        async with journal.follow() as watch:
            readers = [asyncio.create_task(watch.take()) for _ in range(5)]
            for number, reader in enumerate(readers):
                await journal.append(str(number))
                done, _ = await asyncio.wait(readers[number:], return_when=asyncio.FIRST_COMPLETED)
                assert done == {reader}


@contextlib.contextmanager
def few_wake_ups() -> Iterator[None]:
    """Fails if the block wakes most of MANY idle waiters. Retries can wake one task repeatedly."""
    def wake(waiter: asyncio.Future[None]) -> None:
        if task := tasks.get(waiter):
            woken.add(task)
        original(waiter)

    tasks, woken = {task._fut_waiter: task for task in asyncio.all_tasks()}, set()
    original = waiting._wake
    with mock.patch.object(waiting, "_wake", wake):
        yield
    assert 0 < len(woken) < MANY / 2


async def test_a_grant_wakes_only_its_waiter(nodes: LiveCluster, name: str) -> None:
    async with nodes.connect_async() as cluster:
        held = await cluster.lock(name)
        waiters = [asyncio.ensure_future(cluster.lock(name)) for _ in range(MANY)]
        session = cluster._client.sessions.latest
        await asyncio.to_thread(eventually, lambda: len(session.lock_waiters) == MANY)
        with few_wake_ups():
            await held.release()
            await asyncio.wait(waiters, return_when=asyncio.FIRST_COMPLETED)
        session.end("the test has ended it")
        await asyncio.to_thread(eventually, lambda: not session.lock_waiters)
        for waiter in waiters:
            waiter.cancel()
        await asyncio.gather(*waiters, return_exceptions=True)


@pytest.mark.usefixtures("both_modes")
async def test_an_entry_wakes_few_readers_and_closing_wakes_all(nodes: LiveCluster,
                                                                name: str) -> None:
    async with nodes.connect_async() as cluster:
        async with cluster.queue(name).work() as worker:
            readers = [asyncio.create_task(worker.take()) for _ in range(MANY)]
            await asyncio.sleep(0)
            with few_wake_ups():
                await cluster.queue(name).add("")
                [first], idle = await asyncio.wait(readers, return_when=asyncio.FIRST_COMPLETED)
                await first.result().done()
        errors = await asyncio.gather(*idle, return_exceptions=True)
        assert {type(error) for error in errors} == {coterie.Closed}


async def test_idle_workers_do_not_wait_for_every_change_of_the_session(nodes: LiveCluster,
                                                                        name: str) -> None:
    async with nodes.connect_async(instance=name) as cluster:
        names = [f"{name}.{n}" for n in range(8)]
        for each in names:
            await cluster.queue(each).work()
            await cluster.journal(each).process("c")
            await cluster.jobs.runner(each)
        assert len(cluster._client.sessions.latest.bell._waiters) < len(names)


def test_a_load_creates_an_event_only_for_waiters_and_they_share_it(
        cluster: coterie.Cluster, name: str) -> None:
    go = threading.Event()
    cache = cluster.loading_cache(name, lambda key: key < MANY or go.wait(PATIENCE), local=True)
    with counting(cache_store, "Signal") as events:
        assert all(map(cache.get, range(MANY))) and events.call_count == 0
        callers = [beside(cache.get, MANY) for _ in range(3)]
        eventually(lambda: cache.stats().misses == MANY + 3)
        go.set()
        assert all(caller.result(PATIENCE) for caller in callers) and events.call_count == 1
