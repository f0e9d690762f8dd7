"""The producer's handle for an enqueued task."""

from __future__ import annotations

import json
from typing import Any

from .. import BadArgument, Duration, EntryStatus, Error, Limit
from .._shared import cluster
from ._entries import last_failure, prepare_queue


class TaskFailed(Error):
    """A task ended without a result. `code` is its state: "dead", "cancelled" or "expired"."""


class TaskResult:
    """A handle for an enqueued task. Any process can create it again from its `id`."""

    def __init__(self, id: str) -> None:
        queue, _, entry = id.rpartition(":")
        if not queue or not entry.isdecimal():
            raise BadArgument(f"invalid task id {id!r}: expected QUEUE:NUMBER")
        self.id = id
        self._queue = queue
        self._entry = int(entry)

    def __repr__(self) -> str:
        return f"TaskResult({self.id!r})"

    def status(self) -> EntryStatus | None:
        """Returns the task's state, progress and last error, or None if it is no longer kept."""
        return cluster().queue(self._queue).entry(self._entry)

    def cancel(self) -> bool:
        """Cancels a waiting task, or asks a running one to stop. Returns False if it has ended."""
        return cluster().queue(self._queue).cancel(self._entry)

    def get(self, timeout: Duration | None = None) -> Any:
        """Waits for the task, including its retries, and returns its return value.

        Raises TaskFailed if it was dead-lettered, was cancelled or expired, and Timeout after
        `timeout` seconds. Raises NotFound if the result is no longer kept, and Limit if the task
        succeeded but its result exceeded 64 KiB.
        """
        queue = cluster().queue(self._queue)
        try:
            status = queue.wait(self._entry, timeout)
        except BadArgument:  # The queue keeps no results until its first worker has started.
            if self.status() is None:
                raise
            prepare_queue(queue)
            status = queue.wait(self._entry, timeout)
        if status.state != "completed":
            summary = f"task {status.type} ({self.id}) ended in the state {status.state!r}"
            reason = last_failure(status)[1]
            raise TaskFailed(f"{summary}: {reason}" if reason else summary, {"code": status.state})
        if not status.result and status.error:
            raise Limit(f"task {status.type} ({self.id}) succeeded, but {status.error}")
        return json.loads(status.result or "null")
