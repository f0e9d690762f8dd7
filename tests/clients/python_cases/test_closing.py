"""The deadline of `close` and of a passivation, in the cases that are specific to Python."""

import asyncio
from datetime import timedelta

import pytest
from pytest import raises

import coterie
from coterie._core.session import drains
from support import PATIENCE, beside, take
from waiting import eventually

LONG = 10 * PATIENCE


def test_an_invalid_drain_time_leaves_the_client_open(cluster, name):
    raises(coterie.BadArgument, cluster.close, drain=-1)
    assert cluster.values.get(name) is None


def test_close_does_not_wait_for_a_lock_whose_block_encloses_the_call(cluster, name):
    def close_from_inside():
        with cluster.lock(name):
            cluster.close(drain=timedelta(seconds=LONG))

    raises(coterie.LockLost, beside(close_from_inside).result, PATIENCE)


async def test_close_waits_for_a_handler_that_has_started_it_in_another_task(nodes, other, name):
    cluster = await nodes.connect_async()
    entry = await cluster.queue(name).add("close")
    async with await cluster.queue(name).work().take(PATIENCE):
        closing = asyncio.create_task(cluster.close(drain=LONG))
        await asyncio.to_thread(eventually, lambda: not other.queue(name).info().places)
    await closing
    assert other.queue(name).entry(entry) is None


def test_close_waits_for_a_lock_that_its_caller_has_passed_to_another_thread(cluster, name):
    def finish():
        assert held.ending.wait(PATIENCE)
        cluster.values.put(name, "", guard=held.guard)
        held.release()

    held = cluster.lock(name)
    finishing = beside(finish)
    cluster.close(drain=LONG)
    finishing.result(PATIENCE)


@pytest.mark.timing
def test_the_deadline_replaces_the_grace_period_of_a_finishing_worker(both_modes, cluster, name):
    async def finish_and_close():
        worker._feed.finish()
        await cluster._inner.close(drain=LONG)

    cluster.queue(name).add("slow")
    worker, transport = cluster.queue(name).work(), cluster._inner._client.transport
    with take(worker) as task:
        transport.timeout, timeout = 1, transport.timeout
        closing = beside(cluster._thread.run, finish_and_close)
        is_stopped = task.stop.wait(1.5)
        transport.timeout = timeout
    closing.result(PATIENCE)
    assert not is_stopped


def test_a_handler_can_take_a_lock_during_the_drain(cluster, name):
    cluster.queue(name).add("late")
    with take(cluster.queue(name).work()):
        closing = beside(cluster.close, drain=LONG)
        eventually(lambda: cluster._inner._client.lifecycle.is_closed)
        held = beside(cluster.lock, name).result(PATIENCE)
    assert held.ending.wait(PATIENCE)
    held.release()
    closing.result(PATIENCE)


async def test_close_stops_asyncio_work_and_keeps_locks_for_it(nodes, name, caplog, monkeypatch):
    async def bound(stop):
        started.set()
        await stop.wait()
        await asyncio.to_thread(eventually, lambda: "a bound function" in caplog.text)
        return held.lost.is_set()

    async def handle(task):
        async with task:
            await asyncio.sleep(LONG)

    monkeypatch.setattr(drains, "GRACE", 0.1)
    cluster, started = await nodes.connect_async(), asyncio.Event()
    await cluster.queue(name).add("slow")
    held, task = await cluster.lock(name), await cluster.queue(name).work().take(PATIENCE)
    handling = asyncio.create_task(handle(task))
    running = asyncio.create_task(cluster.instance.run(bound))
    await started.wait()
    await asyncio.wait_for(cluster.close(drain=0), PATIENCE / 2)
    assert (await handling, await running, held.lost.is_set()) == (None, False, True)


def test_a_passivation_stops_a_local_job_although_the_session_ends(cluster, name):
    runs = []
    cluster.jobs.schedule_local("job", lambda run: runs.append(run) or run.stop.wait(), every=0.1)
    eventually(lambda: runs and cluster._inner._client.sessions.latest)
    session, held = cluster._inner._client.sessions.latest, cluster.lock(name)
    passivating = beside(cluster.instance.passivate, 1)
    assert held.ending.wait(PATIENCE)
    eventually(lambda: cluster._inner._client.sessions.was_passivated)
    cluster._thread.soon(lambda: session.end("the test has ended it"))
    assert runs[0].stop.wait(PATIENCE)
    passivating.result(PATIENCE)
