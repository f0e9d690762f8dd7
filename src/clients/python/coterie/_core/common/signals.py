"""Handlers for SIGTERM and SIGINT that forked processes do not inherit.

In a forked process, the signals terminate the process. A Python handler could not do that reliably:
it does not run during a long native call, and Python 3.13 may never run it in a process that a
thread other than the main thread forked.
"""

from __future__ import annotations

import contextlib
import os
import signal
import threading
from typing import Any, Callable, Iterator

Handler = Callable[[int, object], None]

_SIGNALS = (signal.SIGTERM, signal.SIGINT)

_handlers: set[Handler] = set()
_forking = threading.local()


def _block() -> None:
    # Python discards the signals that reach a child before its fork hooks have run.
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS)


def _unblock() -> None:
    signal.pthread_sigmask(signal.SIG_SETMASK, _forking.mask)


def _reset_child() -> None:
    for number in _SIGNALS:
        if any(signal.getsignal(number) is handler for handler in _handlers):
            signal.signal(number, signal.SIG_DFL)
    _unblock()


def install_handler(number: int, handler: Handler) -> Any:
    """Returns the previous handler. Raises ValueError outside the main thread."""
    if not _handlers and hasattr(os, "register_at_fork"):
        os.register_at_fork(before=_block, after_in_parent=_unblock, after_in_child=_reset_child)
    _handlers.add(handler)
    return signal.signal(number, handler)


@contextlib.contextmanager
def handling_stop_signals(handler: Handler) -> Iterator[None]:
    previous = {number: install_handler(number, handler) for number in _SIGNALS}
    try:
        yield
    finally:
        for number, old_handler in previous.items():
            signal.signal(number, old_handler)
