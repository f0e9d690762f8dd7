"""The jobs that enqueue periodic tasks."""

from __future__ import annotations

import contextlib
import hashlib
from datetime import datetime, timezone
from typing import Any, Collection, Iterator

from .. import BadArgument, Run
from .._core.common.shapes import encoded, ms, rfc3339
from .._core.transport.http import Request
from .._shared import cluster
from ._definition import TaskFunction, registry
from ._execution import log
from ._results import TaskResult

_CATCH_UP = 24 * 3600
_LEVEL_WITH_LATE_JOBS = 10
_LOCK_WAIT = 60
_LATEST_ENTRY_TTL = 366 * 24 * 3600  # The key of a deleted schedule disappears after this long.


def scheduled_tasks(queues: Collection[str]) -> list[TaskFunction[..., Any]]:
    return [one for one in list(registry.values()) if one._schedule and one.queue in queues]


def job_name(function: TaskFunction[..., Any]) -> str:
    """It also names the job's runner, so a schedule stops once no worker's code declares it."""
    return f"{function.queue}/{function.name}"


def declare_schedule(function: TaskFunction[..., Any], *, replace: bool) -> None:
    name = job_name(function)
    # A leader of 1.3.0 lets a run wait only a minute for a worker, but its notification for a day.
    on_failure = name if cluster().status().level < _LEVEL_WITH_LATE_JOBS else None
    with _naming(function):
        cluster().jobs.put(name, runner=name, rerun_if_lost=True, retries=5, retry_backoff=5,
                           on_overlap="allow", on_failure=on_failure, catch_up=_CATCH_UP,
                           replace=replace, **function._schedule)


def check_schedule(function: TaskFunction[..., Any]) -> None:
    """Raises BadArgument if the cluster would refuse the schedule, without creating its job."""
    client, schedule = cluster(), dict(function._schedule)
    with _naming(function):
        schedule["every_ms"] = ms(schedule.pop("every", None))
        body = encoded({**schedule, "from": rfc3339(datetime.now(timezone.utc)), "count": 1})
        request = Request("POST", "schedule", body=body, is_idempotent=True)
        client._thread.run(lambda: client._inner._client.json(request))


@contextlib.contextmanager
def _naming(function: TaskFunction[..., Any]) -> Iterator[None]:
    try:
        yield
    except BadArgument as error:
        raise BadArgument(f"cannot schedule {function.name}: {error}", error.problem) from None


def enqueue_run(function: TaskFunction[..., Any], run: Run) -> None:
    """The key deduplicates a repeated run, and the group keeps the tasks from overlapping."""
    job, scheduled = run.job, _unix_ms(run.scheduled)
    if run.params:  # This is the failure notification of a job that was declared for 1.3.0.
        job, scheduled = run.params["job"], run.params["scheduled"]
        if not _should_catch_up(job, scheduled):
            run.done("skipped: the job has a later run, is paused or was removed")
            return
        log.warning("task %s missed its scheduled time, and is enqueued now", function.name)
    key = hashlib.sha256(f"{job} {scheduled}".encode()).hexdigest()
    run.done(_enqueue_unless_waiting(function.using(idempotency_key=key, group=function.name)))


def _enqueue_unless_waiting(function: TaskFunction[..., Any]) -> str:
    """A key holds the id of the latest entry, because a search would read the whole backlog.

    Its name starts with the queue's, so a token that covers the queue covers it too.
    """
    client = cluster()
    name = f"{function.queue}.schedules/{hashlib.sha256(function.name.encode()).hexdigest()[:16]}"
    with client.lock(name, wait=_LOCK_WAIT):
        if latest := client.values.get(name):
            entry = TaskResult(latest.text).status()
            if entry and entry.group == function.name and entry.state in (
                    "ready", "blocked", "delayed"):
                return f"skipped: {latest.text} is still waiting"
        id = function.enqueue().id
        client.values.put(name, id, ttl=_LATEST_ENTRY_TTL)
    return f"enqueued {id}"


def _should_catch_up(name: str, scheduled: int) -> bool:
    jobs = cluster().jobs
    job = jobs.get(name)
    if job is None or job.paused:
        return False
    return all(_unix_ms(run.scheduled) <= scheduled for run in jobs.history(name))


def _unix_ms(moment: datetime) -> int:
    return round(moment.timestamp() * 1000)
