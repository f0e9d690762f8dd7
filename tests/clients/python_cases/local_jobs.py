"""The times and the history of local jobs, and the arguments of all jobs."""

import asyncio
import enum
import queue
import random
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from unittest import mock
from zoneinfo import ZoneInfo

import coterie
from coterie._core.common.shapes import rfc3339
from coterie._core.services import job_times, local_jobs
from coterie._core.services.job_codec import schedule_of

from .session_mock import SessionNode
from .support import PATIENCE, beside, equal, raises, until


def case_the_client_computes_the_same_intervals_as_a_node(nodes):
    async def first_times(times, after):
        await times.open(after)
        found = []
        while len(found) < 20 and (after := await times.next_after(after)):
            found.append(after)
        times.close()
        return found

    async def main():
        dice, start = random.Random(1), datetime(2040, 2, 27, 23, tzinfo=timezone.utc)
        async with coterie.aio.connect(nodes.paths("a"), timeout=PATIENCE) as cluster:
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
                equal(await first_times(own, start), await first_times(fetched, start))

    asyncio.run(main())


def case_a_local_job_needs_no_node_and_keeps_a_bounded_history(nodes):
    def handler(run):
        runs.append(run.scheduled)
        assert len(runs) < 3, "the third run fails"

    runs = []
    with coterie.connect(nodes.folder / "none.sock", sessions=False) as cluster, \
            mock.patch.object(local_jobs, "MAX_HISTORY", 2):
        job = cluster.jobs.schedule_local("job", handler, every=0.1)
        until(lambda: len(runs) >= 3)
        job.close()
        newest, older = job.history()
        equal((newest.scheduled, older.scheduled, newest.outcome), (runs[-1], runs[-2], "failed"))
        assert "third run" in newest.message
    with nodes.connect() as cluster:
        for invalid in ({"every": 0.01}, {"every": 1, "zone": "UTC"}, {},
                        {"every": 1, "except_dates": ["02-30"]}):
            raises(coterie.BadArgument, cluster.jobs.schedule_local, "job", print, **invalid)


def case_a_cron_job_runs_from_fetched_times_and_reports_when_they_run_out(nodes):
    def page(first, step):
        return [rfc3339(first + number * step) for number in range(job_times.PAGE_SIZE)]

    errors, runs, now = queue.Queue(), queue.Queue(), job_times.now()
    with SessionNode(nodes.folder, on_error=errors.put) as node, \
            mock.patch.object(job_times, "RETRY", 0):
        starting = beside(node.cluster.jobs.schedule_local, "job", runs.put, cron="* * * * * ?")
        times = page(job_times.now() + timedelta(seconds=0.1), timedelta(milliseconds=1))
        node.next("POST schedule").respond(times=times)
        node.open()
        starting.result(PATIENCE)
        waiting = node.next("POST schedule")
        equal(waiting.json["from"], times[-1])
        runs.get(timeout=PATIENCE)
        feed = node.cluster._inner._client.part(local_jobs.local_jobs)["job"]
        until(lambda: not feed._times._times)
        waiting.respond(403)
        assert "run out of times" in str(errors.get(timeout=PATIENCE))
        for hours in (1, 23):
            times = page(now + timedelta(hours=hours), timedelta(minutes=1))
            node.next("POST schedule").respond(times=times)
        until(lambda: len(feed._times._times) == 2 * job_times.PAGE_SIZE)
        assert not feed._times._needs_more()


def case_job_parameters_arrive_exactly_or_are_refused(nodes):
    size = enum.IntEnum("Size", "small")
    params = {"ends": [-2**63, 2**63 - 1], "float": 0.1, "whole": 1.0, "on": True, "text": "ä"}
    with nodes.connect() as cluster:
        def put(zone=ZoneInfo("Europe/Berlin"), **params):
            cluster.jobs.put("exact", runner="nobody", cron="0 3 1 1 *", zone=zone, params=params)
            return cluster.jobs.get("exact")

        job = put(**params, converted=(size.small,))
        equal((job.zone, job.params, type(job.params["whole"])),
              ("Europe/Berlin", {**params, "converted": [1]}, float))
        equal(put(timezone.utc).zone, "UTC")
        raises(coterie.BadArgument, put, timezone(timedelta(hours=2)))
        for value in (2**64, [-2**63 - 1], Decimal("0.1"), float("nan"), timedelta(1), None, [[]]):
            assert "'value'" in str(raises(coterie.BadArgument, put, value=value))
        cluster.jobs.remove("exact")
