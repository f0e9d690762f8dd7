"""The application's functions for the start and the end of a process that runs tasks."""

from __future__ import annotations

import contextlib
import inspect
from typing import Callable, Iterator, TypeVar

from ._execution import log
from ._loops import run_on_loop

F = TypeVar("F", bound=Callable[[], object])

STOP_TIME = 10.0

start_hooks: list[Callable[[], object]] = []
_stop_hooks: list[Callable[[], object]] = []


def on_process_start(function: F) -> F:
    """Registers a function or coroutine function to run in each process before its first task.

    That is each child of a process pool, or else the worker itself. An exception stops the worker.
    All coroutine tasks of the process, even in different threads, run on a coroutine hook's loop.
    """
    start_hooks.append(function)
    return function


def on_process_stop(function: F) -> F:
    """Registers a function or coroutine function to run in each process after its last task.

    It does not run in a process that is killed. A child has 10 s to exit, and so has a coroutine on
    a loop that threads share. An exception is logged. The last registered function runs first.
    """
    _stop_hooks.append(function)
    return function


@contextlib.contextmanager
def process_hooks() -> Iterator[None]:
    for function in start_hooks:
        _call(function)
    yield
    for function in reversed(_stop_hooks):
        try:
            _call(function, STOP_TIME)
        except Exception:
            log.exception("the on_process_stop hook %r raised an exception", function)


def _call(function: Callable[[], object], timeout: float | None = None) -> None:
    if inspect.iscoroutine(result := function()):
        run_on_loop(result, timeout)
