"""The producer's handle for an enqueued task, and the descriptions of its failure."""

from __future__ import annotations

import functools
from dataclasses import dataclass
from typing import Any, Generator, Generic, Literal, TypeVar, cast

from .. import BadArgument, Duration, EntryStatus, Error, Failure
from .._callers import ASYNC, Caller, blocking
from .._workarounds import last_failure
from ._encoding import decode
from ._entries import prepare_queue
from ._execution import current_task, log

R = TypeVar("R", covariant=True)


class TaskFailed(Error):
    """A task ended without a result. `code` is its state: "dead", "cancelled" or "expired".

    `failure` has the stack and the causes of its last exception.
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
        return blocking(self._status)

    async def astatus(self) -> EntryStatus | None:
        """Like `status`, but for any event loop."""
        return await self._status(ASYNC)

    def cancel(self) -> bool:
        """Cancels a waiting task, or asks a running one to stop. Returns False if it has ended."""
        return blocking(self._cancel)

    async def acancel(self) -> bool:
        """Like `cancel`, but for any event loop."""
        return await self._cancel(ASYNC)

    def get(self, timeout: Duration | None = None) -> R:
        """Waits for the task, including its retries, and returns its return value.

        Raises TaskFailed if it was dead-lettered, was cancelled or expired, and Timeout after
        `timeout` seconds. Raises NotFound if the result is no longer kept, and Limit if the task
        succeeded but its result exceeded 64 KiB.
        """
        return blocking(self._get, timeout)

    async def aget(self, timeout: Duration | None = None) -> R:
        """Like `get`, but for any event loop. Cancelling it does not cancel the task."""
        return await self._get(ASYNC, timeout)

    def __await__(self) -> Generator[Any, None, R]:
        return self.aget().__await__()

    async def _status(self, caller: Caller) -> EntryStatus | None:
        return await caller.call(lambda client: client.queue(self._queue).entry(self._entry))

    async def _cancel(self, caller: Caller) -> bool:
        return await caller.call(lambda client: client.queue(self._queue).cancel(self._entry))

    async def _get(self, caller: Caller, timeout: Duration | None) -> R:
        async def wait() -> R:
            return self._value_of(await caller.call(
                lambda client: client.queue(self._queue).wait(self._entry, timeout)))

        if (running := current_task()) and running.delivery.queue == self._queue:
            _warn_of_deadlock(running.delivery.type)
        try:
            return await wait()
        except BadArgument:  # The queue keeps no results until its first worker has started.
            if await self._status(caller) is None:
                raise
        await prepare_queue(caller, self._queue)
        return await wait()

    def _value_of(self, status: EntryStatus) -> R:
        if status.state != "completed":
            summary = f"task {status.type} ({self.id}) ended in the state {status.state!r}"
            reason = last_failure(status)[1]
            error = TaskFailed(f"{summary}: {reason}" if reason else summary,
                               {"code": status.state})
            error.failure = status.failure
            raise error
        return cast(R, decode(status.result or b"null"))


@functools.lru_cache(maxsize=1000)
def _warn_of_deadlock(name: str) -> None:
    """Logs once for each task. The wait is allowed, because it succeeds while a slot is free."""
    log.warning("task %s waits for a task of its own queue, which deadlocks once all slots do so: "
                "use another queue, or chain the tasks", name)
