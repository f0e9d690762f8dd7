"""Scheduled jobs and the runners that execute them."""

from __future__ import annotations

from datetime import date, datetime, tzinfo
from typing import Any, AsyncIterator, Awaitable, Callable, Iterable, Literal, Mapping

from .._core.common.shapes import Json, as_text, checked_name, encoded, ms, parse
from .._core.services.deliveries import Source
from .._core.services.job_codec import checked_params, put_arguments, schedule_of
from .._core.services.local_jobs import LocalJobFeed
from .._core.services.owner import Service
from .._core.services.session_work import RunnerFeed
from .._core.session.handlers import registration_context
from .._core.transport.http import Request
from ..errors import NotFound
from ..records import Duration, Job, PastRun, RunOutput, Scheduled
from ._streams import Worker
from ._work import Run

DstGap = Literal["shift", "skip", "at_transition"]
DstOverlap = Literal["automatic", "first", "both"]


class LocalJob:
    """A job that runs only in this process, until you close it or the client."""

    def __init__(self, feed: LocalJobFeed) -> None:
        self._feed = feed

    def history(self) -> list[PastRun]:
        """Returns the last 100 finished runs, newest first."""
        return list(self._feed.history)

    async def close(self) -> None:
        """Removes the job. Waits for a run in progress, unless that run is the caller."""
        await self._feed.remove()

    async def __aenter__(self) -> LocalJob:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()


class Jobs(Service):
    """The cluster's job scheduler.

    Jobs are stored in the cluster. Your application executes them by registering a named handler,
    called a runner, with `Jobs.runner`.
    """

    async def put(
        self, id: str, *, runner: str, cron: str | None = None, every: Duration | None = None,
        at: datetime | None = None, after: str | None = None, zone: str | tzinfo | None = None,
        begin: datetime | None = None, end: datetime | None = None,
        params: Mapping[str, Any] | None = None, tags: Mapping[str, str] | None = None,
        dst_gap: DstGap | None = None, dst_overlap: DstOverlap | None = None,
        on_misfire: Literal["fire_once", "skip", "fire_all"] | None = None,
        on_overlap: Literal["skip", "allow", "queue_one", "cancel_running"] | None = None,
        catch_up: Duration | None = None, jitter: Duration | None = None,
        retries: int | None = None, retry_backoff: Duration | None = None,
        keep: Duration | None = None, rerun_if_lost: bool = False, on_failure: str | None = None,
        replace: bool | None = None, except_dates: Iterable[date | str] = (),
        immediately: bool = False,
    ) -> Scheduled:
        """Creates or updates a job, and returns its version and next run time.

        `runner` is the name of the handler that executes the job, as registered with `Jobs.runner`.
        The handler receives `params`. Only instances or nodes with the given `tags` run it. With
        `replace=False`, an existing job is left unchanged. A paused job always stays paused.

        A job with `immediately=True` needs no schedule, and runs once. A later call changes its
        options, but runs it again only if they differ and `replace` is True.

        Specify at most one schedule: `cron` (five fields or Quartz syntax, in `zone` or UTC),
        `every` (an interval) or `at` (a single time). `after` runs the job after each success of
        another job, and needs no schedule. `begin` and `end` bound the schedule, and `jitter` is
        the maximum start delay used to spread jobs out. `dst_gap` and `dst_overlap` handle local
        times that daylight saving time skips or repeats. `except_dates` lists days to skip, such as
        "2026-12-24", or "12-24" for every year.

        `on_misfire` is the policy for runs that were missed within the last `catch_up` seconds. By
        default, that is one hour for a recurring job, and a one-time job waits without a limit.
        `on_overlap` is the policy for a run that is due while the previous run is still in
        progress. A failed run is retried up to `retries` times, with a backoff that starts at
        `retry_backoff`. `rerun_if_lost` restarts an interrupted run. `on_failure` names a runner to
        call after the final failure. `keep` is how long a finished job is retained.

        A parameter is a string, a boolean, a 64-bit integer, a finite float, or a list of these. A
        tuple arrives as a list, and an enum member as its value.

        Raises BadArgument if the schedule or a parameter is invalid. If `start_offline` defers the
        call, the result has version 0, and errors go to `on_error`.
        """
        schedule = schedule_of(cron=cron, every=every, at=at, zone=zone, begin=begin, end=end,
                               dst_gap=dst_gap, dst_overlap=dst_overlap, except_dates=except_dates)
        body = encoded({
            **schedule, "runner": runner, "after": after, "params": checked_params(params),
            "tags": dict(tags or {}), "on_misfire": on_misfire, "on_overlap": on_overlap,
            "catch_up_ms": ms(catch_up), "jitter_ms": ms(jitter), "retries": retries,
            "retry_pause_ms": ms(retry_backoff), "keep_ms": ms(keep),
            "rerun_if_lost": rerun_if_lost, "on_failure": on_failure,
            "immediately": immediately or None})
        headers = {} if replace or replace is None else {"If-None-Match": "*"}
        query = {"replace": bool(immediately and replace)}
        request = Request("PUT", "jobs", checked_name(id), query, body=body, headers=headers)
        scheduled = await self._client.startup.declare(request)
        return Scheduled(id, 0, False, None) if scheduled is None else parse(Scheduled, scheduled)

    async def get(self, id: str, *, stale: bool = False) -> Job | None:
        """Returns the job with its definition, or None. See `Values.get` for `stale`."""
        request = Request("GET", "jobs", checked_name(id), {"stale": stale})
        try:
            job = await self._client.json(request)
        except NotFound:
            return None
        definition = put_arguments(job["definition"]) if "definition" in job else None
        return parse(Job, {**job, "except_dates": job.get("except", []), "definition": definition})

    def all(self, *, runner: str | None = None, stale: bool = False) -> AsyncIterator[Job]:
        """Iterates over all jobs, or only those with the given `runner` name."""
        query = {"runner": runner, "stale": stale}
        return self._client.items(Job, Request("GET", "jobs", query=query))

    async def pause(self, id: str) -> None:
        """Pauses the job, so that its scheduled runs are skipped until you call `resume`.

        Raises NotFound for an unknown job.
        """
        await self._order(Request("PATCH", "jobs", id, body=encoded({"paused": True})))

    async def resume(self, id: str) -> None:
        """Resumes a paused job. Raises NotFound for an unknown job."""
        await self._order(Request("PATCH", "jobs", id, body=encoded({"paused": False})))

    async def run(self, id: str) -> None:
        """Triggers one extra run of the job, without waiting for the run to finish.

        Raises NotFound for an unknown job.
        """
        await self._order(Request("POST", "runs", id))

    async def cancel(self, id: str, *, abandon: bool = False) -> int:
        """Asks the job's current runs to stop, and returns how many runs were affected.

        A run stays active until its handler returns, even if its job was removed. With `abandon`,
        it is recorded as aborted immediately, and later runs can overlap with its handler.
        """
        request = Request("DELETE", "runs", id, {"abandon": abandon or None})
        return int((await self._order(request))["count"])

    async def remove(self, id: str) -> None:
        """Removes the job and its run history. Raises NotFound for an unknown job.

        A run in progress continues, and counts as the previous run of a new job with this id.
        """
        await self._order(Request("DELETE", "jobs", id))

    async def history(self, id: str, *, limit: int = 100, stale: bool = False) -> list[PastRun]:
        """Returns up to `limit` of the job's runs, newest first."""
        request = Request("GET", "runs", checked_name(id), {"limit": limit, "stale": stale})
        return [parse(PastRun, run) for run in (await self._client.json(request))["items"]]

    async def output(self, id: str, *, fence: int | None = None) -> RunOutput:
        """Returns the output of the latest finished run, or of the run with this fencing token.

        Raises NotFound if there is no such run.
        """
        request = Request("GET", "output", checked_name(id), {"fence": fence})
        return parse(RunOutput, await self._client.json(request))

    def runner(self, name: str) -> Worker[Run]:
        """Registers this client to execute the jobs that have the given runner name.

        Returns a worker that yields a Run each time that this client should execute such a job.

        Any number of clients may register a name. Without sessions, however, each node accepts one
        runner per name, and this raises Exists if every node known to the client already has one.
        """
        request = Request("POST", "work/jobs", checked_name(name))
        return Worker(RunnerFeed(self._client, request, Source("runners", as_text(name))), Run)

    async def schedule_local(
        self, id: str, handler: Callable[[Run], Awaitable[object]], *, cron: str | None = None,
        every: Duration | None = None, at: datetime | None = None,
        zone: str | tzinfo | None = None, begin: datetime | None = None,
        end: datetime | None = None, dst_gap: DstGap | None = None,
        dst_overlap: DstOverlap | None = None, except_dates: Iterable[date | str] = (),
    ) -> LocalJob:
        """Calls `handler` on a schedule, in a task of this process. See `put` for the schedule.

        The blocking client's `Jobs.schedule_local` describes how local jobs run.
        """
        async def serve() -> None:
            async with worker:
                async for run in worker:
                    async with run:
                        await handler(run)

        schedule = schedule_of(cron=cron, every=every, at=at, zone=zone, begin=begin, end=end,
                               dst_gap=dst_gap, dst_overlap=dst_overlap, except_dates=except_dates)
        feed = LocalJobFeed(self._client, id, schedule)
        worker = await Worker(feed, Run)
        self._client.spawn(serve(), registration_context())
        return LocalJob(feed)

    async def _order(self, request: Request) -> Json:
        checked_name(request.name)
        return await self._client.startup.write(request)
