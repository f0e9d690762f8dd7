"""Runs one delivered task, and decides whether it is complete, retried or dead-lettered."""

from __future__ import annotations

import asyncio
import logging
import random
from contextvars import ContextVar
from dataclasses import dataclass, field
from operator import methodcaller
from typing import Any, Callable, Coroutine, Optional, Sequence

from .. import BadArgument, Duration, Failure, Handled, QueueEntry, Task
from .._core.common.clock import monotonic
from .._core.common.middleware import Hooks, enter_handle_hooks
from .._core.common.shapes import in_seconds
from .._core.common.waiting import start_task
from .._core.services.failures import failure_of, is_passive_refusal, traceback_of
from .._workarounds import (
    UNLIMITED_ATTEMPTS, counted_error, current_attempt, follows_timeout, last_failure,
    postponements)
from ._encoding import encode
from ._entries import describe, parse_message
from ._fork_server import ending_forks
from ._signals import WaitForStop, stop_check

POLL_INTERVAL = 0.1  # A running task's delivery and limits are checked this often.
UNKNOWN_TASK = "the worker does not know this task; start a worker that imports its module"

# An unknown task waits for about an hour for a worker with newer code.
MAX_POSTPONEMENTS = 125
MAX_POSTPONEMENT_DELAY = 30
_MAX_BACKOFF = 365 * 24 * 3600

log = logging.getLogger("coterie.tasks")


@dataclass(frozen=True)
class TaskContext:
    """A running task. `id` is the same in all attempts, and `attempt` starts at 1.

    `delivery` is its queue entry, which has `progress`, `fence` and the event `stop`. To obey
    `stop`, raise any exception: a task that returns counts as complete.
    """

    id: str
    attempt: int
    delivery: Task
    _failed_after_stop: Callable[[], bool] = field(default=bool, repr=False, compare=False)

    def _was_interrupted(self, error: BaseException) -> bool:
        """Returns whether the exception that has ended the attempt does not count as a failure."""
        return (self.delivery.stop.is_set() or self._failed_after_stop()
                or is_passive_refusal(error) and self.delivery._is_drained())


_current: ContextVar[TaskContext | None] = ContextVar("coterie_task", default=None)


def current_task() -> TaskContext | None:
    """Returns the task that the caller runs in, or None outside a worker."""
    return _current.get()


def running_task() -> TaskContext:
    """Returns the task that the caller runs in. Raises RuntimeError outside a worker."""
    if context := _current.get():
        return context
    raise RuntimeError("no task is running: enqueue the function instead of calling it")


@dataclass(frozen=True)
class RetryPolicy:
    retries: int = 0
    backoff: Duration = 10
    max_backoff: Duration = 3600
    retry_on: type[BaseException] | tuple[type[BaseException], ...] = Exception

    def __post_init__(self) -> None:
        if not isinstance(self.retries, int) or self.retries < 0:
            raise BadArgument(f"invalid retries {self.retries!r}: use a whole number, 0 or more")
        for seconds in (in_seconds(self.backoff), in_seconds(self.max_backoff)):
            if not 0 <= seconds <= _MAX_BACKOFF:
                raise BadArgument(f"invalid backoff {seconds!r}: use 0 to {_MAX_BACKOFF} seconds")
        kinds = self.retry_on if isinstance(self.retry_on, tuple) else (self.retry_on,)
        if not all(isinstance(kind, type) and issubclass(kind, BaseException) for kind in kinds):
            raise BadArgument(f"invalid retry_on {self.retry_on!r}: use an exception class or a "
                              "tuple of them")

    @property
    def attempts(self) -> int:
        return min(self.retries + 1, UNLIMITED_ATTEMPTS)

    def allows_retry(self, context: TaskContext, error: BaseException | Failure) -> bool:
        """A Failure stands for the death of the task's process, which `retry_on` does not cover."""
        retries = min(self.retries, (context.delivery.attempts or self.retries + 1) - 1)
        return context.attempt <= retries and isinstance(error, (Failure, self.retry_on))

    def delay_after(self, attempt: int) -> float:
        first, longest = in_seconds(self.backoff), in_seconds(self.max_backoff)
        delay = min(first * (1 << min(attempt - 1, 64)), max(longest, first))
        return delay * random.SystemRandom().uniform(0.8, 1.2)


@dataclass(frozen=True)
class Handler:
    """The code of a task. `call` receives the context and the entry's parsed message.

    It returns the value of `result_text`.
    """

    call: Callable[[TaskContext, dict[str, Any]], str]
    policy: RetryPolicy
    timeout: Duration | None = None


# It reports the end of an attempt to the cluster. A child can send it to its worker.
Outcome = Callable[[Task], object]
FindHandler = Callable[[str, dict[str, Any]], Optional[Handler]]
Runner = Callable[[TaskContext, Handler, dict[str, Any]], Outcome]
RunCoroutine = Callable[[Coroutine[Any, Any, object]], object]

# It has the tasks that run in this process by the `id` of their delivery. The thread that removes
# one logs its outcome: either the task's own thread, or the supervisor if that one is stuck.
_running: dict[int, tuple[TaskContext, RetryPolicy]] = {}


class UnstorableResult(Exception):
    """A task has done its work, so a retry would repeat its effects and fail again."""

    def __init__(self, error: Exception) -> None:
        super().__init__(f"cannot store the task's result: {error}")
        self.error = error


def result_text(value: object, normalize: Callable[[object], object] = lambda value: value) -> str:
    try:
        return encode(normalize(value))
    except Exception as error:
        raise UnstorableResult(error) from error


async def cancellable(coroutine: Coroutine[Any, Any, object]) -> object:
    """Awaits the current task's coroutine, and cancels it once the worker has lost its delivery."""
    delivery, waiter = running_task().delivery, asyncio.current_task()

    async def watch() -> None:
        while not delivery._is_revoked():
            await asyncio.sleep(POLL_INTERVAL)
        if waiter:
            waiter.cancel()

    watcher = start_task(watch())
    try:
        with ending_forks():  # A fork must not go on to run the loop, whose selector it shares.
            return await coroutine
    except asyncio.CancelledError as error:
        if watcher.done():
            raise InterruptedError("the task's coroutine was cancelled") from error
        raise
    finally:
        watcher.cancel()


def execute(delivery: Task, find_handler: FindHandler, run: Runner,
            wait_for_stop: WaitForStop) -> Outcome:
    """Passes the task to `run`, unless it is malformed, is unknown or has no attempts left."""
    context = TaskContext(f"{delivery.queue}:{delivery.id}", current_attempt(delivery), delivery,
                          stop_check(wait_for_stop))
    try:
        message = parse_message(delivery)
    except ValueError as error:
        return _dead_letter(context, 0, str(error))
    handler = find_handler(delivery.type, message)
    if handler is None:
        return _postpone(context)
    if follows_timeout(delivery) and context.attempt > handler.policy.retries + 1:
        return _dead_letter(context, *last_failure(delivery))
    return run(context, handler, message)


def run_task(context: TaskContext, handler: Handler, message: dict[str, Any],
             middleware: Sequence[object]) -> Outcome:
    """Runs the task in this thread, and logs and returns its outcome."""
    started, token = monotonic(), _current.set(context)
    hooks, result, unstorable = Hooks(), "null", None
    _running[id(context.delivery)] = context, handler.policy
    try:
        hooks = enter_handle_hooks(middleware, context.delivery)
        with ending_forks():
            result = handler.call(context, message)
    except BaseException as raised:  # A task's sys.exit() must not end the worker's thread.
        unstorable = raised.error if isinstance(raised, UnstorableResult) else None
        error = hooks.leave(Handled("done", result), raised)
    else:
        error = hooks.leave(Handled("done", result), None)
    finally:
        _current.reset(token)
        was_taken_over = not take_over(context.delivery)
    if was_taken_over:
        return methodcaller("requeue")
    if context.delivery._has_timed_out():
        return timed_out(context, handler.policy, error)
    if error is None:
        log.info("%s returned after %.3f s", label(context.delivery), monotonic() - started)
        return methodcaller("done", result)
    if unstorable is not None:  # A hook may have replaced the error, but the work is finished.
        return _dead_letter(context, context.attempt, describe(unstorable), unstorable)
    if context._was_interrupted(error):
        return interrupted(context, error)
    return failed(context, handler.policy, error)


def take_over(delivery: Task) -> tuple[TaskContext, RetryPolicy] | None:
    """Makes the caller responsible for a running task's outcome. Returns None if it is too late."""
    return _running.pop(id(delivery), None)


def is_last_attempt(delivery: Task) -> bool:
    """Returns whether the cluster dead-letters the entry if this attempt fails."""
    return delivery.attempts is not None and delivery.attempt >= delivery.attempts


def log_own_dead_letter(delivery: Task) -> None:
    """Logs an error if the task has called `reject`, or `retry` in its last attempt."""
    if (outcome := delivery._piece.outcome) and not delivery._piece.is_stopped_by_node:
        if outcome.what == "reject" or outcome.what == "retry" and is_last_attempt(delivery):
            log.error("%s is dead-lettered: %s", label(delivery), outcome.message)


def is_final(context: TaskContext, policy: RetryPolicy, error: BaseException) -> bool:
    """Returns whether an attempt that ends with this exception dead-letters its task."""
    if context.delivery._has_timed_out():
        return is_last_attempt(context.delivery)
    return not (context._was_interrupted(error) or policy.allows_retry(context, error))


def timed_out(context: TaskContext, policy: RetryPolicy, error: BaseException | Failure | None,
              min_delay: float = 0) -> Outcome:
    """The cluster fails the attempt whatever its outcome, but uses the backoff and the failure."""
    delay = max(policy.delay_after(context.attempt), min_delay)
    if is_last_attempt(context.delivery):
        _log(logging.ERROR, context, "is dead-lettered because it timed out", error)
    else:
        _log(logging.WARNING, context, f"timed out, and is retried in {delay:.1f} s", error)
    return methodcaller("retry", "the task timed out", backoff=delay,
                        error=None if error is None else failure_of(error))


def interrupted(context: TaskContext, error: BaseException | Failure) -> Outcome:
    _log(logging.WARNING, context, "was interrupted", error)
    return methodcaller("_interrupt", error=failure_of(error))


def failed(context: TaskContext, policy: RetryPolicy, error: BaseException | Failure) -> Outcome:
    if not policy.allows_retry(context, error):
        return _dead_letter(context, context.attempt, describe(error), error)
    delay = policy.delay_after(context.attempt)
    _log(logging.WARNING, context, f"failed, and is retried in {delay:.1f} s", error)
    reason = counted_error(context.delivery, context.attempt, describe(error))
    return methodcaller("retry", reason, backoff=delay, error=failure_of(error))


def postponement_delay(delivery: Task) -> float | None:
    """Returns None once the entry has waited long enough for a worker with newer code."""
    count = postponements(delivery)
    return min(1 << count, MAX_POSTPONEMENT_DELAY) if count < MAX_POSTPONEMENTS else None


def _postpone(context: TaskContext) -> Outcome:
    delivery = context.delivery
    if (delay := postponement_delay(delivery)) is None:
        return _dead_letter(context, context.attempt - 1, UNKNOWN_TASK)
    log.warning("%s is postponed by %d s: %s", label(delivery), delay, UNKNOWN_TASK)
    return methodcaller("postpone", delay,
                        counted_error(delivery, context.attempt - 1, UNKNOWN_TASK))


def _dead_letter(context: TaskContext, attempts: int, reason: str,
                 error: BaseException | Failure | None = None) -> Outcome:
    delivery = context.delivery
    summary = "" if isinstance(error, Failure) else ": " + reason.partition("\n")[0]
    _log(logging.ERROR, context, f"is dead-lettered{summary}", error)
    failure = None if error is None else failure_of(error)
    # After its last attempt, an entry's history should say "failed" rather than "rejected".
    if failure and is_last_attempt(delivery):
        return methodcaller("retry", reason, error=failure)
    return methodcaller("reject", counted_error(delivery, attempts, reason), error=failure)


def _log(level: int, context: TaskContext, text: str,
         error: BaseException | Failure | None) -> None:
    if isinstance(error, Failure):
        text, error = f"{text}: {error.message}\n{error.stack}".rstrip(), None
    if log.isEnabledFor(level):
        file, line, function, _ = log.findCaller()
        record = log.makeRecord(
            log.name, level, file, line, "%s %s", (label(context.delivery), text),
            None if error is None else (type(error), error, error.__traceback__), function)
        # A formatter would drop the record if it could not format the exception itself.
        record.exc_text = None if error is None else traceback_of(error).rstrip()
        log.handle(record)


def label(entry: QueueEntry) -> str:
    return f"task {entry.type} ({entry.queue}:{entry.id})"
