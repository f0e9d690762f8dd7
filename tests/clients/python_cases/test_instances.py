"""Readiness, bound functions and local jobs in the cases that no conformance scenario reaches."""

import queue
import random
import threading
from datetime import datetime, timedelta, timezone

from pytest import raises

import coterie
from coterie._core.common.shapes import rfc3339
from coterie._core.services import job_times, local_jobs
from coterie._core.services.job_codec import schedule_of
from support import PATIENCE, beside, take
from waiting import eventually


def test_the_delay_of_a_lock_applies_if_it_outlasts_the_drain(cluster, other, name):
    held = cluster.lock(name, delay=60)
    cluster.instance.passivate(0.1)
    assert held.lost.is_set()
    raises(coterie.Busy, other.lock, name, wait=0)


def test_a_handler_that_passivates_its_instance_is_not_stopped(cluster, name):
    cluster.queue(name).add("passivate")
    with cluster.queue(name).work() as worker, take(worker) as task:
        cluster.instance.passivate(0)
        assert not task.stop.is_set()


def test_an_operator_starts_the_drain_delay_but_a_passive_start_has_none(nodes, other, name):
    with nodes.connect(instance=name, drain_delay=600) as cluster:
        eventually(cluster.instance.ready)
        other.admin.passivate_instance("default", name)
        eventually(lambda: not cluster.instance.ready())
        assert cluster.instance.accepting_requests()
        cluster._thread.run(lambda: cluster._inner._client.lifecycle.close(waits=False))
    with nodes.connect(instance=name, drain_delay=600) as cluster:
        instance = cluster.instance
        eventually(lambda: instance.accepting_requests() or instance.ready() or not instance.active)
        assert not instance.accepting_requests() and not instance.ready()


def test_a_bound_executor_fails_waiting_functions_and_never_waits_for_its_caller(cluster):
    started, go = threading.Event(), threading.Event()
    with cluster.instance.bound_executor(1) as executor:
        running = executor.submit(lambda: started.set() or go.wait(PATIENCE))
        waiting, cancelled = executor.submit(int), executor.submit(int)
        assert started.wait(PATIENCE) and cancelled.cancel()
        cluster.instance.on_state(lambda _: go.set())
        cluster.instance.passivate(600)
        assert running.result(0) and waiting.exception(0).code == "passive"
        cluster.instance.activate()
        executor.submit(cluster.instance.passivate, 600).result(PATIENCE)
        cluster.instance.activate()
        executor.submit(cluster.close).result(PATIENCE)
        raises(coterie.Closed, executor.submit, int)


async def test_the_client_computes_the_same_intervals_as_a_node(nodes):
    async def first_times(times, after):
        await times.open(after)
        found = []
        while len(found) < 20 and (after := await times.next_after(after)):
            found.append(after)
        times.close()
        return found

    dice, start = random.Random(1), datetime(2040, 2, 27, 23, tzinfo=timezone.utc)
    async with nodes.connect_async() as cluster:
        for _ in range(40):
            every = timedelta(seconds=dice.choice([0.1, 600, 3600, 40000.001, 86400]))
            begin = start + every * dice.choice([-7.5, -1, 0, 3])
            schedule = schedule_of(
                every=every, at=None, zone=None, begin=begin,
                end=dice.choice([None, begin + 15 * every]),
                except_dates=dice.sample(["02-28", "2040-02-29", "2039-03-01", "03-02"], 2))
            own = job_times.times_of(cluster._client, "job", schedule)
            fetched = job_times._Prefetched(cluster._client, "job", schedule)
            assert not isinstance(own, job_times._Prefetched)
            assert await first_times(own, start) == await first_times(fetched, start)


def test_a_local_job_survives_failures_and_keeps_a_bounded_history(folder, monkeypatch):
    def handler(run):
        runs.append(run.scheduled)
        raise KeyError("broken")

    runs = []
    monkeypatch.setattr(local_jobs, "MAX_HISTORY", 2)
    with coterie.connect(folder / "none.sock", sessions=False) as cluster:
        with cluster.jobs.schedule_local("job", handler, every=0.1) as job:
            eventually(lambda: len(runs) >= 3)
        newest, older = job.history()
    assert [older.scheduled, newest.scheduled] == runs[-2:]
    assert newest.outcome == "failed" and "broken" in newest.message


def test_a_local_job_stops_with_its_instance_and_can_be_replaced(cluster):
    runs, past = queue.Queue(), datetime(2020, 1, 1, tzinfo=timezone.utc)
    cluster.jobs.schedule_local("job", lambda run: runs.put(run) or run.stop.wait(), every=0.1)
    first = runs.get(timeout=PATIENCE)
    cluster.instance.passivate(0)
    assert first.stop.wait(PATIENCE)
    cluster.instance.activate()
    second = runs.get(timeout=PATIENCE)
    with cluster.jobs.schedule_local("job", runs.put, at=past):
        second.stop.set()
        assert runs.get(timeout=PATIENCE).scheduled == past
        eventually(lambda: not cluster._inner._client.part(local_jobs.local_jobs))


def test_a_one_time_local_job_waits_while_its_instance_is_passive(cluster: coterie.Cluster) -> None:
    runs: queue.Queue[bool] = queue.Queue()
    cluster.instance.passivate(0)
    cluster.jobs.schedule_local("job", lambda run: runs.put(True), at=datetime.now(timezone.utc))
    cluster.jobs.get("job")  # The job's time passes during this call.
    assert runs.empty()
    cluster.instance.activate()
    assert runs.get(timeout=PATIENCE)


def test_a_replaced_local_job_neither_repeats_nor_shifts_its_times(folder):
    def replace(every):
        cluster.jobs.schedule_local("job", lambda run: times.append(run.scheduled), every=every)

    times, interval = [], timedelta(seconds=0.1)
    with coterie.connect(folder / "none.sock", sessions=False) as cluster:
        replace(3600)
        eventually(lambda: replace(interval) or len(times) >= 4)
    assert times == sorted(set(times))
    assert not any((one - times[0]) % interval for one in times)


def await_three_intervals(cluster):
    """Waits until another job has run three times, which gives a wrong run the time to begin."""
    ticks = []
    cluster.jobs.schedule_local("clock", ticks.append, every=0.1)
    eventually(lambda: len(ticks) >= 3)


def test_a_local_job_that_is_replaced_twice_during_a_run_waits_for_it(folder):
    def handle(run):
        times.append(run.scheduled)
        may_end.wait(PATIENCE)

    times, may_end = [], threading.Event()
    with coterie.connect(folder / "none.sock", sessions=False) as cluster:
        for _ in range(3):
            cluster.jobs.schedule_local("job", handle, every=0.1)
            eventually(lambda: times)
        await_three_intervals(cluster)
        overlapping = times[1:]
        may_end.set()
        eventually(lambda: len(times) >= 2)
    assert (overlapping, times) == ([], sorted(set(times)))


def test_closing_a_local_job_waits_for_the_run_of_the_job_that_it_replaced(folder):
    def handle(run):
        started.set()
        may_end.wait(PATIENCE)

    started, may_end = threading.Event(), threading.Event()
    with coterie.connect(folder / "none.sock", sessions=False) as cluster:
        cluster.jobs.schedule_local("job", handle, every=0.1)
        assert started.wait(PATIENCE)
        replacement = cluster.jobs.schedule_local("job", handle, every=0.1)
        closing = threading.Thread(target=replacement.close)
        closing.start()
        await_three_intervals(cluster)
        has_waited = closing.is_alive()
        may_end.set()
        closing.join(PATIENCE)
        assert has_waited and not closing.is_alive()
        assert "job" not in cluster._inner._client.part(local_jobs.local_jobs)


def test_a_local_job_does_not_overlap_a_run_that_has_closed_its_own_replacement(folder):
    def handle(run):
        cluster.jobs.schedule_local("job", runs.append, every=0.1).close()
        has_closed.set()
        may_end.wait(PATIENCE)

    has_closed, may_end, runs = threading.Event(), threading.Event(), []
    with coterie.connect(folder / "none.sock", sessions=False) as cluster:
        cluster.jobs.schedule_local("job", handle, every=0.1)
        assert has_closed.wait(PATIENCE)
        cluster.jobs.schedule_local("job", runs.append, every=0.1)
        await_three_intervals(cluster)
        overlapping = list(runs)
        may_end.set()
        eventually(lambda: runs)
    assert overlapping == []


def test_a_cron_job_runs_from_fetched_times_and_reports_when_they_run_out(node, monkeypatch):
    def page(delay, step):
        first = job_times.now() + timedelta(seconds=delay)
        return [rfc3339(first + timedelta(seconds=n * step)) for n in range(job_times.PAGE_SIZE)]

    monkeypatch.setattr(job_times, "RETRY", 0)
    errors, runs = queue.Queue(), queue.Queue()
    cluster = node.connect(on_error=errors.put)
    starting = beside(cluster.jobs.schedule_local, "job", runs.put, cron="* * * * * ?")
    node.next("POST schedule").respond(times=(times := page(0.1, 0.001)))
    node.open()
    starting.result(PATIENCE)
    waiting = node.next("POST schedule")
    assert waiting.json["from"] == times[-1] and runs.get(timeout=PATIENCE)
    fetched = cluster._inner._client.part(local_jobs.local_jobs)["job"]._times
    eventually(lambda: not fetched._times)
    waiting.respond(403)
    assert "run out of times" in str(errors.get(timeout=PATIENCE))
    for hours in (1, 23):
        node.next("POST schedule").respond(times=page(hours * 3600, 60))
    eventually(lambda: len(fetched._times) == 2 * job_times.PAGE_SIZE)
    assert not fetched._needs_more()
