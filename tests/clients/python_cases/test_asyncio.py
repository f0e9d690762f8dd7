"""Cancellation, and the methods that have their own implementation for asyncio."""

from __future__ import annotations

import asyncio
import os
import threading

import pytest
from pytest import raises

import coterie
from coterie._core.common.runtime import Runtime
from coterie._core.services import views
from support import PATIENCE
from waiting import eventually


async def test_only_the_tasks_of_the_application_are_eager() -> None:
    async def finish() -> None:
        pass

    own, background = asyncio.create_task(finish()), Runtime().spawn(finish())
    assert (own.done(), background.done()) == (bool(os.environ["EAGER_TASKS"]), False)
    await asyncio.wait([own, background])


@pytest.mark.usefixtures("both_modes")
async def test_a_lost_lock_cancels_its_body_and_cancelled_tasks_hold_nothing(nodes, name):
    async def hold():
        async with cluster.lock(name):
            entered.set()
            await asyncio.sleep(PATIENCE)

    threads, entered = threading.active_count(), asyncio.Event()
    async with nodes.connect_async() as cluster:
        with raises(coterie.LockLost):
            async with cluster.lock(name) as held:
                nodes.must("b", "lock", "break", name, str(held.fence))
                await (body := asyncio.create_task(asyncio.sleep(PATIENCE)))
        assert body.cancelled()
        tasks = [asyncio.create_task(hold()) for _ in range(3)]
        await entered.wait()
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)
        assert all(task.cancelled() for task in tasks)
        await (await cluster.lock(name, wait=PATIENCE)).release()
        assert threading.active_count() <= threads


@pytest.mark.usefixtures("both_modes")
async def test_a_cancelled_run_or_entry_cancels_its_handler(nodes, other, name):
    async with nodes.connect_async() as cluster:
        await cluster.jobs.put(name, runner=name, cron="0 0 0 1 1 ? 2099")
        async with cluster.jobs.runner(name) as runner:
            await cluster.jobs.run(name)
            async for run in runner:
                async with run:
                    await cluster.jobs.cancel(name)
                    await asyncio.sleep(PATIENCE)
                runner.finish()
        await asyncio.to_thread(eventually, lambda: other.jobs.history(name),
                                lambda runs: runs[0].outcome == "aborted")

        queue = cluster.queue(name)
        await queue.set_controls(result_ttl=3600)
        entry = await queue.add("")
        async with queue.work() as worker, await worker.take(PATIENCE):
            await queue.cancel(entry)
            await asyncio.sleep(PATIENCE)
            pytest.fail("the handler continued")
        assert (await queue.wait(entry, PATIENCE)).state == "cancelled"


async def test_each_with_has_its_own_hold(nodes, name):
    async def second():
        async with shared as held:
            entered.set()
            await left.wait()
            async with shared as third:
                holders = (await cluster.lock_info(name)).holders
                assert {holder.fence for holder in holders} == {held.fence, third.fence}

    async with nodes.connect_async() as cluster:
        shared, entered, left = cluster.lock(name, permits=2), asyncio.Event(), asyncio.Event()
        async with shared:
            task = asyncio.create_task(second())
            await entered.wait()
        left.set()
        await task


async def test_readiness_owners_and_bound_functions(nodes, name):
    async def until_stopped(stop):
        started.set()
        return await stop.wait()

    async with nodes.connect_async(application=name, drain_delay=0) as cluster:
        instance, started = cluster.instance, asyncio.Event()
        await asyncio.to_thread(eventually, instance.ready)
        assert await instance.owner_of(b"key") == instance.name
        running = asyncio.create_task(instance.run(until_stopped))
        await started.wait()
        await instance.passivate(0)
        with raises(coterie.Unavailable) as refusal:
            await instance.run(until_stopped)
        assert (await running, refusal.value.code, instance.ready()) == (True, "passive", False)
        await instance.activate()
        await asyncio.to_thread(eventually, instance.accepting_requests)


async def test_settings_snapshots_and_visibility(nodes, name, monkeypatch):
    monkeypatch.setattr(views, "PAGE_SIZE", 1)
    async with nodes.connect_async() as cluster:
        config = cluster.config(f"{name}/a", [])
        await config.set([1])
        await cluster.values.put(f"{name}/b", "2")
        snapshot = cluster.values.snapshot(name)
        assert ((await snapshot.__anext__()).text, await config.get()) == ("[1]", [1])
        await cluster.values.remove(f"{name}/b")
        assert [value.text async for value in snapshot] == ["2"]
        assert await cluster.journal(name).wait_visible()


@pytest.mark.parametrize("instance", [None, "named"])
async def test_a_new_loop_continues_after_the_gap_at_which_the_last_one_was_left(
        nodes, cluster: coterie.Cluster, name: str, instance: str | None) -> None:
    journal = cluster.journal(name)
    async with nodes.connect_async(instance=instance, session_ttl=15) as client:
        await client.journal(name).append("skipped")
        await client.journal(name).reset("c")
        journal.append("lost")
        journal.set_retention(1)
        await asyncio.to_thread(eventually, lambda: not journal.read().entries)
        journal.set_retention(3600)
        kept = journal.append("kept")
        async for item in client.journal(name).process("c"):
            break  # The event loop closes this worker only after the next one has been created.
        assert isinstance(item, coterie.Gap)
        async with client.journal(name).process("c") as worker:
            assert [entry.id for entry in (await worker.take(PATIENCE)).entries] == [kept]


@pytest.mark.parametrize("reader", ["take", "same task", "another task"])
async def test_a_gap_that_a_loop_has_left_goes_only_to_a_waiting_loop_of_another_task(
        nodes, cluster: coterie.Cluster, name: str, reader: str) -> None:
    async def first_item() -> object:
        async for item in worker:
            return item

    journal = cluster.journal(name)
    async with nodes.connect_async(instance="named", session_ttl=15) as client:
        await client.journal(name).append("skipped")
        await client.journal(name).reset("c")
        journal.append("lost")
        journal.set_retention(1)
        await asyncio.to_thread(eventually, lambda: not journal.read().entries)
        journal.set_retention(3600)
        kept = journal.append("kept")
        async with client.journal(name).process("c") as worker:
            async for gap in worker:
                if reader == "another task":
                    waiting = asyncio.ensure_future(first_item())
                    await asyncio.sleep(0)
                break
            if reader == "another task":
                assert await waiting == gap
            batch = await (first_item() if reader == "same task"
                           else asyncio.wait_for(worker.take(), PATIENCE))
            async with batch:
                assert [entry.id for entry in batch.entries] == [kept]
