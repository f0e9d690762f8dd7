"""Handles SIGTERM and SIGINT, and recognizes the failures that they may have caused."""

from __future__ import annotations

import contextlib
import functools
import os
import signal
import threading
from typing import Callable, Iterator

from .._core.common.native import Latch

_SIGNALS = (signal.SIGTERM, signal.SIGINT)
SIGNAL_SPREAD = 1.0  # A service manager has this long to signal all processes of the worker.

WaitForStop = Callable[[float], bool]  # It leads to `Shutdown.explains_failure`.


class Shutdown(Latch):
    """Is set when a worker begins to shut down, with or without a stop signal."""

    is_signalled = False

    def explains_failure(self, timeout: float) -> bool:
        """Returns whether a task's failure is an interruption.

        Pass 0 unless a signal may have reached the task. Otherwise, any shutdown within `timeout`
        seconds counts, because a server that embeds the worker handles the signal itself.
        """
        return self.wait(timeout) if timeout else self.is_signalled


def stop_check(wait_for_stop: WaitForStop) -> Callable[[], bool]:
    """Returns a function that decides once whether an attempt that starts now failed after a stop.

    A program that the task has started can die of its signal before the worker receives its own.
    The function therefore waits for that signal if a program has ended during the attempt.
    """
    before = _ended_programs()
    return functools.cache(
        lambda: wait_for_stop(0 if _ended_programs() == before else SIGNAL_SPREAD))


def _ended_programs() -> object:
    """Returns a value that changes when a child process exits, even if it is not reaped yet."""
    if not hasattr(os, "waitid"):
        return None
    import resource
    unreaped = None
    with contextlib.suppress(ChildProcessError):
        unreaped = os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    return unreaped, resource.getrusage(resource.RUSAGE_CHILDREN)


@contextlib.contextmanager
def handling_stop_signals(handler: Callable[[int, object], None]) -> Iterator[None]:
    """Installs the handler. In a process that a task forks, the signals terminate the process.

    A Python handler could not do that reliably: it does not run during a long native call, and
    Python 3.13 may never run it in a process that a thread other than the main thread forked.
    """
    forking = threading.local()

    def block() -> None:
        # Python discards the signals that reach a child before its fork hooks have run.
        forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS)

    def unblock() -> None:
        signal.pthread_sigmask(signal.SIG_SETMASK, forking.mask)

    def reset_child() -> None:
        for number in _SIGNALS:
            if signal.getsignal(number) is handler:
                signal.signal(number, signal.SIG_DFL)
        unblock()

    if hasattr(os, "register_at_fork"):
        os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=reset_child)
    previous = {number: signal.signal(number, handler) for number in _SIGNALS}
    try:
        yield
    finally:
        for number, old_handler in previous.items():
            signal.signal(number, old_handler)
