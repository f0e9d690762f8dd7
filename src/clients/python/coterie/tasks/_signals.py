"""A handler for SIGTERM and SIGINT that forked processes do not inherit."""

from __future__ import annotations

import contextlib
import os
import signal
import threading
from typing import Callable, Iterator

_SIGNALS = (signal.SIGTERM, signal.SIGINT)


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
