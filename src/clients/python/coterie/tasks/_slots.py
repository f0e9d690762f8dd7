"""The threads of a worker, and how one that is stuck in a task is given up."""

from __future__ import annotations

import contextlib
import math
import sys
import threading
import traceback
from operator import methodcaller
from typing import Any, Callable, ContextManager

from .. import Error, Failure, LockLost, Task, Work, Worker
from .._blocking.thread import start_handler
from .._core.common.clock import monotonic
from .._shared import cluster
from ._execution import Outcome, is_last_attempt, label, log, take_over, timed_out

_GRACE = 5.0  # The cluster accepts an outcome, and thus a backoff, for this long after a timeout.
STUCK_AFTER = _GRACE - 1
_LOOKUP_INTERVAL = 1.0
_THREAD_NAME = "coterie-task"

# It provides the function that handles a slot's items, and cleans up when the slot ends.
OpenHandler = Callable[[], ContextManager[Callable[[Any], None]]]


class Slot:
    """A thread that handles the items of a stream one at a time.

    `on_end` receives the error that has ended it, if any. An abandoned slot does not call it.
    """

    def __init__(self, stream: Worker[Any], open_handler: OpenHandler,
                 on_end: Callable[[BaseException | None], None]) -> None:
        self.is_abandoned = False
        self._stream = stream
        self._open_handler = open_handler
        self._on_end = on_end
        self._lock = threading.Lock()
        self._item: Work | None = None
        self._revoked: Task | None = None
        self._logged: Task | None = None
        self._check_at = math.inf
        self.thread = start_handler(_THREAD_NAME, self._serve)

    def _serve(self) -> None:
        failure = None
        try:
            with self._open_handler() as handle:
                for item in self._stream:
                    if not self._handle(item, handle):
                        break
        except BaseException as error:
            failure = error
        if not self.is_abandoned:
            self._on_end(failure)

    def _handle(self, item: Work, handle: Callable[[Any], None]) -> bool:
        """Returns whether the slot goes on."""
        item._piece.middleware = ()  # It encloses the task itself, which may be in another process.
        self._item = item
        # LockLost means that the shutdown has requeued the item before it started.
        with contextlib.suppress(LockLost), item:
            handle(item)
        with self._lock:
            self._item = None
            return not self.is_abandoned

    def abandon_if_stuck(self) -> bool:
        """Logs a task that ignores the end of its delivery. Only one thread may call this.

        Returns True if it has also freed the task's place in the cluster. The slot then takes no
        more items.
        """
        task = self._item
        if self.is_abandoned or not isinstance(task, Task):
            return False
        if task is not self._revoked:
            if task._is_revoked():
                self._revoked, self._check_at = task, monotonic() + STUCK_AFTER
            return False
        if monotonic() < self._check_at:
            return False
        self._check_at = monotonic() + _LOOKUP_INTERVAL
        if task is not self._logged:
            self._logged = task
            if retry := self._log_stuck(task):
                return self._abandon(task, retry)
        return not _is_still_active(task) and self._abandon(task, methodcaller("requeue"))

    def _log_stuck(self, task: Task) -> Outcome | None:
        """Returns the outcome of a timeout if it is a retry, whose backoff must arrive in time.

        That backoff blocks the entry's group for the rest of the grace period. Any other outcome
        would release the group early.
        """
        cause = "has timed out" if task._has_timed_out() else "was cancelled or lost its session"
        stack = self._stack()
        log.error("%s is stuck: it %s, but still runs. Only a process pool can kill it.\n%s",
                  label(task), cause, stack)
        if not (task._has_timed_out() and (running := take_over(task))):
            return None
        failure = Failure("coterie.tasks.TaskFailed", "the task's thread is stuck", stack)
        outcome = timed_out(*running, failure, min_delay=_GRACE - STUCK_AFTER)
        return None if is_last_attempt(task) else outcome

    def _abandon(self, task: Task, outcome: Outcome) -> bool:
        with self._lock:
            self.is_abandoned = self._item is task
        if self.is_abandoned:
            with contextlib.suppress(Error):
                outcome(task)
        return self.is_abandoned

    def replacement(self) -> Slot:
        return Slot(self._stream, self._open_handler, self._on_end)

    def _stack(self) -> str:
        frame = sys._current_frames().get(self.thread.ident or 0)
        return "".join(traceback.format_stack(frame)).rstrip() if frame else ""


def has_slot_threads() -> bool:
    """After a worker's shutdown, only the threads that are stuck in tasks remain."""
    return any(thread.name == _THREAD_NAME for thread in threading.enumerate())


def _is_still_active(task: Task) -> bool:
    """A cancelled entry must block its group until its handler has returned or timed out."""
    if task._piece._shift.is_over:
        return False
    try:
        entry = cluster().queue(task.queue).entry(task.id)
    except Error:
        return True
    return entry is not None and entry.state == "active" and entry.fence == task.fence
