"""The `task` decorator and the registry of tasks."""

from __future__ import annotations

import copy
import functools
import inspect
import os
import sys
from datetime import datetime, tzinfo
from types import CellType, FunctionType, MethodType
from typing import TYPE_CHECKING, Any, Callable, Coroutine, Generic, TypeVar, overload
from uuid import UUID

from .. import BadArgument, Duration, Exists, Indeterminate, NewTask, Unavailable
from .._callers import ASYNC, Caller, blocking
from .._core.common.shapes import parse
from .._core.services.queue_codec import key_text
from ._encoding import encode
from ._execution import Handler, RetryPolicy, RunCoroutine, TaskContext, result_text
from ._results import FailedTask, TaskResult

R = TypeVar("R")
T = TypeVar("T")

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
                 schedule: dict[str, Any], entry_options: dict[str, Any],
                 on_failure: TaskFunction[..., Any] | None = None) -> None:
        functools.update_wrapper(self, function)
        self.name = name
        self.queue = queue
        self._function = function
        self._signature = _signature_of(function)
        self._policy = policy
        self._schedule = schedule
        self._entry_options = entry_options
        self._on_failure = on_failure
        self._database: str | None = None

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return self._function(*args, **kwargs)

    @overload
    def enqueue(self: TaskFunction[P, Coroutine[Any, Any, T]], /, *args: P.args,
                **kwargs: P.kwargs) -> TaskResult[T]:
        ...

    @overload
    def enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> TaskResult[R]:
        ...

    def enqueue(self, /, *args: Any, **kwargs: Any) -> TaskResult[Any]:
        """Adds a call of the function to its queue, and returns once that is durable.

        The arguments can contain JSON values, UUIDs, datetimes, dates and decimals. Raises
        TypeError for other types or if they do not fit the function, and Limit if they exceed 1 MiB
        or the queue is full. Raises Exists if another task of the queue has used the key, and
        BadArgument if another function has taken this task's default name.
        """
        return blocking(self._add, self._message(args, kwargs))

    @overload
    async def aenqueue(self: TaskFunction[P, Coroutine[Any, Any, T]], /, *args: P.args,
                       **kwargs: P.kwargs) -> TaskResult[T]:
        ...

    @overload
    async def aenqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> TaskResult[R]:
        ...

    async def aenqueue(self, /, *args: Any, **kwargs: Any) -> TaskResult[Any]:
        """Like `enqueue`, but for any event loop. Cancelling it may still add the task."""
        return await self._add(ASYNC, self._message(args, kwargs))

    def enqueue_on_commit(self, /, *args: P.args, **kwargs: P.kwargs) -> None:
        """Enqueues the task once Django's current transaction has committed, or now without one.

        The arguments are checked and copied immediately. A rollback enqueues nothing.
        """
        from django.db import transaction

        message = self._message(args, kwargs)
        transaction.on_commit(lambda: blocking(self._add, message), using=self._database)

    def entry(self, /, *args: P.args, **kwargs: P.kwargs) -> NewTask:
        """Returns a call of the function as an entry for the queue `self.queue`, without adding it.

        Pass it to Enqueue in a transaction, or to `Queue.add_all`. It has the options of `using`.
        Raises TypeError and BadArgument as `enqueue` does.
        """
        return self._entry(self._message(args, kwargs))

    def using(self, *, delay: Duration | None = None, at: datetime | None = None,
              queue: str | None = None, priority: int | None = None,
              idempotency_key: str | int | UUID | None = None, group: str | None = None,
              expires: Duration | None = None, traceparent: str | None = None,
              database: str | None = None) -> TaskFunction[P, R]:
        """Returns a copy whose `enqueue` and `entry` use these options, which `Queue.add` explains.

        `at` is the entry's `not_before`: a timezone-aware alternative to `delay`. `database` is the
        alias of the Django database whose transaction `enqueue_on_commit` waits for.
        """
        if at and (delay is not None or at.utcoffset() is None):
            raise BadArgument(f"invalid time {at}: give it a time zone, and do not pass `delay`")
        if isinstance(expires, datetime):
            raise BadArgument(f"invalid expires {expires}: pass seconds or a timedelta, not a time")
        changed = copy.copy(self)
        changed.queue = queue or self.queue
        changed._database = database or self._database
        start = {"delay": delay, "not_before": at} if at or delay is not None else {}
        changed._entry_options = {**self._entry_options, **start, **_given(
            priority=priority, idempotency_key=key_text(idempotency_key), group=group,
            expires=expires, traceparent=traceparent)}
        return changed

    def _message(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> str:
        self._check_name()
        self._check_arguments(args, kwargs)
        try:
            return encode({"args": args, "kwargs": kwargs})
        except TypeError as error:
            raise TypeError(f"invalid arguments for task {self.name}: {error}; pass JSON values, "
                            "UUIDs, datetimes, dates and decimals, e.g. a model's id") from None

    def _entry(self, message: str) -> NewTask:
        return NewTask(message, self.name, attempts=self._policy.attempts, **self._entry_options)

    async def _add(self, caller: Caller, message: str) -> TaskResult[Any]:
        id = await caller.add(self.queue, message, type=self.name, attempts=self._policy.attempts,
                              **self._entry_options)
        result: TaskResult[Any] = TaskResult(f"{self.queue}:{id}")
        if key := self._entry_options.get("idempotency_key"):
            await self._check_key(caller, key, result)
        return result

    async def _check_key(self, caller: Caller, key: str, result: TaskResult[Any]) -> None:
        """Keys belong to the queue, so the add may have returned another task's entry."""
        try:
            entry = await result._status(caller)
        except Unavailable as error:
            doubt = Indeterminate(f"cannot check whether task {self.name} was enqueued: {error}")
            doubt.idempotency_key = key
            raise doubt from error
        if entry and entry.type != self.name:
            raise Exists(f"cannot enqueue {self.name}: task {entry.type} ({result.id}) has used "
                         f"the key {key!r} in the same queue; add the task's name to the key")

    def _check_name(self) -> None:
        """Different functions can share a default name that contains <locals> or <lambda>."""
        if ("<" in self.name and self.name == _path_of(self._function)
                and not _are_equivalent(registry.get(self.name, self)._function, self._function)):
            raise BadArgument(f"cannot enqueue {self.name}: a later task has the same default "
                              "name, and would run instead; use functools.wraps in your "
                              "decorator, or give each task its own name with @task(name=...)")

    def _check_arguments(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        try:
            self._signature.bind(*args, **kwargs)
        except TypeError as error:
            raise TypeError(f"invalid arguments for task {self.name}: {error}") from None

    def _check_hook(self, hook: object) -> None:
        """Finds a hook's mistakes at import, instead of after a failure in production."""
        if not isinstance(hook, TaskFunction) or hook._on_failure:
            raise BadArgument(f"invalid on_failure for task {self.name}: pass a function that is "
                              "decorated with @task and has no on_failure itself")
        parameters = self._signature.parameters.values()
        named = [one for one in parameters if one.kind not in (one.VAR_POSITIONAL, one.VAR_KEYWORD)]
        bind = hook._signature.bind if len(named) == len(parameters) else (
            hook._signature.bind_partial)
        try:
            for positional in ([one for one in named if one.kind != one.KEYWORD_ONLY],
                               [one for one in named if one.kind == one.POSITIONAL_ONLY]):
                bind(None, *positional, **{one.name: None for one in named[len(positional):]})
        except TypeError as error:
            raise TypeError(f"invalid on_failure for task {self.name}: {hook.name} must take a "
                            f"FailedTask and then the task's parameters ({error})") from None

    def _with_defaults(self, hook: TaskFunction[..., Any], call: dict[str, Any]) -> dict[str, Any]:
        """Returns the call with this task's defaults for omitted arguments that `hook` requires."""
        defaults = {position if one.kind == one.POSITIONAL_ONLY else one.name: one.default
                    for function in (inspect.unwrap(self._function), self._function)
                    for position, one in enumerate(_signature_of(function).parameters.values(), 1)
                    if one.default is not one.empty}
        args, kwargs = list(call["args"]), dict(call["kwargs"])
        for position, one in enumerate(hook._signature.parameters.values()):
            if one.default is not one.empty or one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD):
                continue
            if position in defaults and position == len(args) + 1:
                args.append(defaults[position])
            elif one.name in defaults and (position > len(args) or one.kind == one.KEYWORD_ONLY):
                kwargs.setdefault(one.name, defaults[one.name])
        return {**call, "args": args, "kwargs": kwargs}

    def _handler(self, run_coroutine: RunCoroutine) -> Handler:
        def call(context: TaskContext, message: dict[str, Any]) -> str:
            failed = message.get("failed_task")
            leading = [parse(FailedTask, failed)] if failed else []
            if failed and (origin := registry.get(failed["name"])):
                message = origin._with_defaults(self, message)
            value = function(*leading, *message["args"], **message["kwargs"])
            return result_text(run_coroutine(value) if inspect.iscoroutine(value) else value)

        function: Callable[..., R] = self._function
        return Handler(call, self._policy, self._entry_options.get("handler_timeout"))


@overload
def task(function: Callable[P, R], /) -> TaskFunction[P, R]:
    ...


@overload
def task(*, name: str | None = ..., queue: str = ..., retries: int = ..., backoff: Duration = ...,
         max_backoff: Duration = ...,
         retry_on: type[BaseException] | tuple[type[BaseException], ...] = ...,
         priority: int | None = ..., timeout: Duration | None = ..., cron: str | None = ...,
         zone: str | tzinfo | None = ..., every: Duration | None = ...,
         on_failure: TaskFunction[..., Any] | None = ...,
         ) -> Callable[[Callable[P, R]], TaskFunction[P, R]]:
    ...


def task(function: Any = None, /, *, name: str | None = None, queue: str = "default",
         retries: int = 0, backoff: Duration = 10, max_backoff: Duration = 3600,
         retry_on: type[BaseException] | tuple[type[BaseException], ...] = Exception,
         priority: int | None = None, timeout: Duration | None = None, cron: str | None = None,
         zone: str | tzinfo | None = None, every: Duration | None = None,
         on_failure: TaskFunction[..., Any] | None = None) -> Any:
    """Makes a function or coroutine function a background task, which runs at least once.

    `name` identifies the task in its `queue`, and defaults to MODULE.FUNCTION. An exception of the
    class `retry_on` causes up to `retries` more attempts. The wait doubles from `backoff` to
    `max_backoff`. An attempt fails after `timeout` seconds: a coroutine is then cancelled, and a
    process of a ProcessPool is killed, but a thread is only asked to stop. The worker's definition
    of these options applies, even to calls that were enqueued under another one.

    `on_failure` is a task that the workers enqueue after this one was dead-lettered or has expired.
    It receives a FailedTask, followed by the failed call's arguments.

    With `cron` (in `zone` or UTC) or the interval `every`, the workers also enqueue the task on
    that schedule, without arguments.
    """
    policy = RetryPolicy(retries, backoff, max_backoff, retry_on)
    schedule = _given(cron=cron, zone=None if zone is None else str(zone), every=every)
    if set(schedule) not in (set(), {"cron"}, {"cron", "zone"}, {"every"}):
        raise BadArgument(f"invalid schedule {schedule}: pass `cron` with an optional `zone`, "
                          "or pass `every`")

    def register(function: Callable[P, R]) -> TaskFunction[P, R]:
        defined = TaskFunction(function, name or _path_of(function), queue, policy, schedule,
                               _given(priority=priority, handler_timeout=timeout), on_failure)
        if on_failure is not None:
            defined._check_hook(on_failure)
        if schedule:
            defined._check_arguments((), {})
        earlier = registry.get(defined.name)
        if earlier and _path_of(earlier._function) != _path_of(function):
            raise BadArgument(f"the task name {defined.name!r} already belongs to "
                              f"{_path_of(earlier._function)}: choose another name")
        registry[defined.name] = defined
        return defined

    return register if function is None else register(function)


def task_queues() -> set[str]:
    """Returns the queues of all imported tasks, including those to which `using` sends a hook."""
    return {one.queue for function in registry.values()
            for one in (function, function._on_failure) if one}


def _are_equivalent(first: object, second: object) -> bool:
    """Returns whether two functions have the same code, and equal defaults and captured values."""
    pending = [(first, second)]
    seen: dict[tuple[int, int], object] = {}  # It keeps the pairs alive, so that no id is reused.
    while pending:
        one, other = pair = pending.pop()
        if one is other or (id(one), id(other)) in seen:
            continue
        seen[id(one), id(other)] = pair
        if type(one) is not type(other):
            return False
        parts, other_parts = _parts_of(one), _parts_of(other)
        if len(parts) != len(other_parts) or not (parts or _are_equal(one, other)):
            return False
        pending += zip(parts, other_parts)
    return True


def _parts_of(value: Any) -> list[object]:
    """Returns the values that determine a function or a container. Other values have none."""
    if isinstance(value, FunctionType):
        return [value.__code__, id(value.__globals__), value.__defaults__, value.__kwdefaults__,
                value.__closure__, vars(value)]
    if isinstance(value, TaskFunction):
        return [value.name, value.queue, value._function, value._entry_options, value._database]
    if isinstance(value, MethodType):
        return [value.__func__, value.__self__]
    if isinstance(value, functools.partial):
        return [value.func, value.args, value.keywords]
    if isinstance(value, CellType):
        return [] if value == CellType() else [value.cell_contents]
    if type(value) is dict:
        return list(value.items())
    return list(value) if type(value) in (list, tuple) else []


def _are_equal(one: object, other: object) -> bool:
    try:
        return bool(one == other)
    except Exception:  # The comparison of two arrays, for example, has no truth value.
        return False


def _given(**options: Any) -> dict[str, Any]:
    return {name: value for name, value in options.items() if value is not None}


def _signature_of(function: Callable[..., Any]) -> inspect.Signature:
    """Another decorator may supply arguments, so only the outermost signature is binding."""
    if sys.version_info >= (3, 14):  # An annotation may name what only type checkers import.
        from annotationlib import Format

        return inspect.signature(function, follow_wrapped=False,
                                 annotation_format=Format.FORWARDREF)
    return inspect.signature(function, follow_wrapped=False)


def _path_of(function: Callable[..., Any]) -> str:
    """Returns MODULE.FUNCTION. A script has the name under which a worker imports it."""
    module = function.__module__
    if module in ("__main__", "__mp_main__"):
        main = sys.modules[module]
        script = os.path.basename(getattr(main, "__file__", module))
        module = main.__spec__.name if main.__spec__ else script.removesuffix(".py")
    return f"{module}.{function.__qualname__}"
