"""The producer's handle for an enqueued task, and the descriptions of its failure."""

from __future__ import annotations

import asyncio
import json
from dataclasses import dataclass
from typing import Any, Awaitable, Generator, Generic, Literal, TypeVar, cast

from .. import BadArgument, Duration, EntryStatus, Error, Failure, Limit
from .._shared import cluster
from .._workarounds import last_failure
from ._entries import prepare_queue

R = TypeVar("R", covariant=True)


class TaskFailed(Error):
    """A task ended without a result. `code` is its state: "dead", "cancelled" or "expired".

    From feature level 6, `failure` has the stack and the causes of its last exception.
    """

    failure: Failure | None = None


@dataclass(frozen=True)
class FailedTask:
    """The first argument of an `on_failure` hook. `TaskResult(id).status()` has further details.

    `cause` is "failed" after the last attempt, "rejected" after an error that is not retried,
    "timed_out", "lost" after five crashes of its workers, or "expired".
    """

    id: str
    name: str
    cause: Literal["failed", "rejected", "timed_out", "lost", "expired"]
    attempt: int
    error: str


class TaskResult(Generic[R]):
    """A handle for an enqueued task. Any process can create it again from its `id`.

    Awaiting the handle calls `aget`.
    """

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

    def get(self, timeout: Duration | None = None) -> R:
        """Waits for the task, including its retries, and returns its return value.

        Raises TaskFailed if it was dead-lettered, was cancelled or expired, and Timeout after
        `timeout` seconds. Raises NotFound if the result is no longer kept, and Limit if the task
        succeeded but its result exceeded 64 KiB.
        """
        queue = cluster().queue(self._queue)
        try:
            status = queue.wait(self._entry, timeout)
        except BadArgument as error:
            self._keep_results(error)
            status = queue.wait(self._entry, timeout)
        return self._value_of(status)

    async def aget(self, timeout: Duration | None = None) -> R:
        """Like `get`, but for any event loop. Cancelling it does not cancel the task."""
        client = await asyncio.to_thread(cluster)  # The first call may start a managed node.

        def wait() -> Awaitable[EntryStatus]:
            # A thread for each waiter would use up the loop's executor.
            queue = client._inner.queue(self._queue)
            return asyncio.wrap_future(client._thread.submit(queue.wait(self._entry, timeout)))

        try:
            status = await wait()
        except BadArgument as error:
            await asyncio.to_thread(self._keep_results, error)
            status = await wait()
        return self._value_of(status)

    def __await__(self) -> Generator[Any, None, R]:
        return self.aget().__await__()

    def _keep_results(self, refusal: BadArgument) -> None:
        """The queue keeps no results until its first worker has started."""
        if self.status() is None:
            raise refusal
        prepare_queue(cluster().queue(self._queue))

    def _value_of(self, status: EntryStatus) -> R:
        if status.state != "completed":
            summary = f"task {status.type} ({self.id}) ended in the state {status.state!r}"
            reason = last_failure(status)[1]
            error = TaskFailed(f"{summary}: {reason}" if reason else summary,
                               {"code": status.state})
            error.failure = status.failure
            raise error
        if not status.result and status.error:
            raise Limit(f"task {status.type} ({self.id}) succeeded, but {status.error}")
        return cast(R, json.loads(status.result or "null"))
