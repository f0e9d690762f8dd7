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
from ._results import TaskResult

_CATCH_UP = 24 * 3600
_LOCK_WAIT = 60
_LATEST_ENTRY_TTL = 366 * 24 * 3600  # The key of a deleted schedule disappears after this long.


def scheduled_tasks(queues: Collection[str]) -> list[TaskFunction[..., Any]]:
    return [one for one in list(registry.values()) if one._schedule and one.queue in queues]


def job_name(function: TaskFunction[..., Any]) -> str:
    """It also names the job's runner, so a schedule stops once no worker's code declares it."""
    return f"{function.queue}/{function.name}"


def declare_schedule(function: TaskFunction[..., Any], *, replace: bool) -> None:
    name = job_name(function)
    with _naming(function):
        cluster().jobs.put(name, runner=name, rerun_if_lost=True, retries=5, retry_backoff=5,
                           on_overlap="allow", catch_up=_CATCH_UP, replace=replace,
                           **function._schedule)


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
    if run.params:  # A job that was stored with `on_failure` has sent this notification.
        run.done("skipped: this is a failure notification")
        return
    scheduled_ms = round(run.scheduled.timestamp() * 1000)
    key = hashlib.sha256(f"{run.job} {scheduled_ms}".encode()).hexdigest()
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
