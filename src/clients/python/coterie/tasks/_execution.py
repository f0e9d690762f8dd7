"""Runs one delivered task, and decides whether it is complete, retried or dead-lettered."""

from __future__ import annotations

import logging
import random
import time
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, Callable

from .. import BadArgument, Duration, Task
from .._core.common.shapes import in_seconds
from ._entries import (
    current_attempt, describe, failure_text, has_timed_out, last_failure, parse_message, to_json)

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


_current: ContextVar[TaskContext | None] = ContextVar("coterie_task", default=None)


def current_task() -> TaskContext | None:
    """Returns the task that the caller runs in, or None outside a worker."""
    return _current.get()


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

    def allows_retry(self, attempt: int, error: BaseException) -> bool:
        return attempt <= self.retries and isinstance(error, self.retry_on)

    def delay_after(self, attempt: int) -> float:
        first, longest = in_seconds(self.backoff), in_seconds(self.max_backoff)
        delay = min(first * (1 << min(attempt - 1, 64)), max(longest, first))
        return delay * random.SystemRandom().uniform(0.8, 1.2)


@dataclass(frozen=True)
class Handler:
    """The code of a task. `call` receives the context and the entry's parsed message."""

    call: Callable[[TaskContext, dict[str, Any]], object]
    policy: RetryPolicy


def execute(delivery: Task, find_handler: Callable[[str, dict[str, Any]], Handler | None]) -> None:
    """Runs the task and reports its outcome. Raises only if that report fails."""
    context = TaskContext(f"{delivery.queue}:{delivery.id}", current_attempt(delivery), delivery)
    try:
        message = parse_message(delivery)
    except ValueError as error:
        _dead_letter(context, 0, str(error))
        return
    handler = find_handler(delivery.type, message)
    if handler is None:
        _postpone(context)
    elif has_timed_out(delivery) and context.attempt > handler.policy.retries + 1:
        _dead_letter(context, *last_failure(delivery))
    else:
        _run(context, handler, message)


def _run(context: TaskContext, handler: Handler, message: dict[str, Any]) -> None:
    started, token = time.monotonic(), _current.set(context)
    try:
        value = handler.call(context, message)
    except BaseException as error:  # A task's sys.exit() must not end the worker's thread.
        _fail(context, handler.policy, error)
        return
    finally:
        _current.reset(token)
    try:
        result = to_json(value)
    except Exception as error:  # A retry would repeat the task's effects and fail again.
        _dead_letter(context, context.attempt, describe(error), error)
        return
    context.delivery.done(result)
    log.info("%s returned after %.3f s", _label(context), time.monotonic() - started)


def _fail(context: TaskContext, policy: RetryPolicy, error: BaseException) -> None:
    if context.delivery.stop.is_set():
        log.warning("%s was interrupted", _label(context), exc_info=error)
        context.delivery.requeue()
    elif policy.allows_retry(context.attempt, error):
        delay = policy.delay_after(context.attempt)
        log.warning("%s failed, and is retried in %.1f s", _label(context), delay, exc_info=error)
        context.delivery.retry(failure_text(context.attempt, describe(error)), backoff=delay)
    else:
        _dead_letter(context, context.attempt, describe(error), error)


def _postpone(context: TaskContext) -> None:
    reason = "the worker does not know this task; start a worker that imports its module"
    postponements = context.delivery.attempt - context.attempt
    if postponements >= MAX_POSTPONEMENTS:
        _dead_letter(context, context.attempt - 1, reason)
    else:
        delay = min(1 << postponements, MAX_POSTPONEMENT_DELAY)
        log.warning("%s is postponed by %d s: %s", _label(context), delay, reason)
        context.delivery.retry(failure_text(context.attempt - 1, reason), backoff=delay)


def _dead_letter(context: TaskContext, attempts: int, reason: str,
                 error: BaseException | None = None) -> None:
    log.error("%s is dead-lettered: %s", _label(context), reason.partition("\n")[0], exc_info=error)
    context.delivery.reject(failure_text(attempts, reason))


def _label(context: TaskContext) -> str:
    return f"task {context.delivery.type} ({context.id})"
