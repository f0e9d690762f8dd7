"""The `task` decorator and the registry of tasks."""

from __future__ import annotations

import asyncio
import copy
import functools
import inspect
import os
import sys
from datetime import datetime
from typing import TYPE_CHECKING, Any, Callable, Coroutine, Generic, TypeVar, overload

from .. import BadArgument, Duration
from .._shared import cluster
from ._entries import to_json
from ._execution import Handler, RetryPolicy, TaskContext
from ._results import TaskResult

R = TypeVar("R")

if TYPE_CHECKING:
    from typing_extensions import ParamSpec

    P = ParamSpec("P")
elif sys.version_info >= (3, 10):
    from typing import ParamSpec

    P = ParamSpec("P")
else:
    P = TypeVar("P")

registry: dict[str, TaskFunction[..., Any]] = {}


class TaskFunction(Generic[P, R]):
    """A function that `task` has decorated. Calling it runs it directly, without a cluster."""

    def __init__(self, function: Callable[P, R], name: str, queue: str, policy: RetryPolicy,
                 schedule: dict[str, Any], entry_options: dict[str, Any]) -> None:
        functools.update_wrapper(self, function)
        self.name = name
        self.queue = queue
        self._function = function
        # Another decorator may supply arguments, so only the outermost signature is binding.
        self._signature = inspect.signature(function, follow_wrapped=False)
        self._policy = policy
        self._schedule = schedule
        self._entry_options = entry_options

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return self._function(*args, **kwargs)

    def enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> TaskResult:
        """Adds a call of the function to its queue, and returns once that is durable.

        Raises TypeError if the arguments do not fit the function or are not JSON-serializable, and
        Limit if they exceed 1 MiB or the queue is full.
        """
        self._check_arguments(args, kwargs)
        try:
            message = to_json({"args": args, "kwargs": kwargs})
        except TypeError as error:
            raise TypeError(f"invalid arguments for task {self.name}: {error}; convert UUIDs, "
                            "decimals and dates to strings, and pass a model's id") from None
        entry = cluster().queue(self.queue).add(message, type=self.name, **self._entry_options)
        return TaskResult(f"{self.queue}:{entry}")

    async def aenqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> TaskResult:
        """Calls `enqueue` without blocking the event loop. Cancelling it may still add the task."""
        return await asyncio.to_thread(lambda: self.enqueue(*args, **kwargs))

    def using(self, *, delay: Duration | None = None, at: datetime | None = None,
              queue: str | None = None, priority: int | None = None, key: str | None = None,
              group: str | None = None, expires: Duration | None = None,
              traceparent: str | None = None) -> TaskFunction[P, R]:
        """Returns a copy whose `enqueue` uses these options. See `Queue.add` for their meaning.

        `at` is the entry's `not_before`: a timezone-aware alternative to `delay`.
        """
        if at and (delay is not None or at.utcoffset() is None):
            raise BadArgument(f"invalid time {at}: give it a time zone, and do not pass `delay`")
        changed = copy.copy(self)
        changed.queue = queue or self.queue
        start = {"delay": delay, "not_before": at} if at or delay is not None else {}
        changed._entry_options = {**self._entry_options, **start, **_given(
            priority=priority, key=key, group=group, expires=expires, traceparent=traceparent)}
        return changed

    def _check_arguments(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        try:
            self._signature.bind(*args, **kwargs)
        except TypeError as error:
            raise TypeError(f"invalid arguments for task {self.name}: {error}") from None

    def _handler(self, run_coroutine: Callable[[Coroutine[Any, Any, object]], object]) -> Handler:
        def call(context: TaskContext, message: dict[str, Any]) -> object:
            value = self._function(*message["args"], **message["kwargs"])
            return run_coroutine(value) if inspect.iscoroutine(value) else value
        return Handler(call, self._policy)


@overload
def task(function: Callable[P, R], /) -> TaskFunction[P, R]:
    ...


@overload
def task(*, name: str | None = ..., queue: str = ..., retries: int = ..., backoff: Duration = ...,
         max_backoff: Duration = ...,
         retry_on: type[BaseException] | tuple[type[BaseException], ...] = ...,
         priority: int | None = ..., timeout: Duration | None = ..., cron: str | None = ...,
         zone: str | None = ..., every: Duration | None = ...,
         ) -> Callable[[Callable[P, R]], TaskFunction[P, R]]:
    ...


def task(function: Any = None, /, *, name: str | None = None, queue: str = "default",
         retries: int = 0, backoff: Duration = 10, max_backoff: Duration = 3600,
         retry_on: type[BaseException] | tuple[type[BaseException], ...] = Exception,
         priority: int | None = None, timeout: Duration | None = None, cron: str | None = None,
         zone: str | None = None, every: Duration | None = None) -> Any:
    """Makes a function or coroutine function a background task, which runs at least once.

    `name` identifies the task in its `queue`, and defaults to MODULE.FUNCTION. An exception of the
    class `retry_on` causes up to `retries` more attempts. The wait doubles from `backoff` to
    `max_backoff`. An attempt fails after `timeout` seconds, but its thread is only asked to stop.

    With `cron` (in `zone` or UTC) or the interval `every`, the workers also enqueue the task on
    that schedule, without arguments.
    """
    policy = RetryPolicy(retries, backoff, max_backoff, retry_on)
    schedule = _given(cron=cron, zone=zone, every=every)
    if set(schedule) not in (set(), {"cron"}, {"cron", "zone"}, {"every"}):
        raise BadArgument(f"invalid schedule {schedule}: pass `cron` with an optional `zone`, "
                          "or pass `every`")

    def register(function: Callable[P, R]) -> TaskFunction[P, R]:
        defined = TaskFunction(function, name or _path_of(function), queue, policy, schedule,
                               _given(priority=priority, handler_timeout=timeout))
        if schedule:
            defined._check_arguments((), {})
        earlier = registry.get(defined.name)
        if earlier and _path_of(earlier._function) != _path_of(function):
            raise BadArgument(f"the task name {defined.name!r} already belongs to "
                              f"{_path_of(earlier._function)}: choose another name")
        registry[defined.name] = defined
        return defined

    return register if function is None else register(function)


def _given(**options: Any) -> dict[str, Any]:
    return {name: value for name, value in options.items() if value is not None}


def _path_of(function: Callable[..., Any]) -> str:
    """Returns MODULE.FUNCTION. A script has the name under which a worker imports it."""
    module = function.__module__
    if module in ("__main__", "__mp_main__"):
        main = sys.modules[module]
        script = os.path.basename(getattr(main, "__file__", module))
        module = main.__spec__.name if main.__spec__ else script.removesuffix(".py")
    return f"{module}.{function.__qualname__}"
