"""Ties a client's thread to the application: to its references, its forks and its exit."""

from __future__ import annotations

import atexit
import weakref
from typing import Callable

from .._core.common.process import PerProcess
from .._core.managed.attachment import detach_all
from .._core.services.client import Client
from .._core.services.owner import Owner, when_collected
from .thread import LoopThread

_threads: weakref.WeakKeyDictionary[Client, LoopThread] = weakref.WeakKeyDictionary()


class _Exit:
    """Closes the sessions and leaves managed nodes after all exit handlers, which may use a client.

    Handlers that were registered before this one run after it. However, the interpreter drops its
    references to the handlers only when all have run, and other threads are still alive then.
    """

    def __init__(self) -> None:
        self._is_exiting = False

    def __call__(self) -> None:
        self._is_exiting = True

    def __del__(self) -> None:
        if self._is_exiting:
            close_at_exit()


def close_at_exit() -> None:
    for reference in _threads.keyrefs():
        if client := reference():
            _threads[client].end(client.close_session_at_exit)
    detach_all()


atexit.register(_Exit())


def manage(first: LoopThread, owner: Owner) -> Callable[[], LoopThread]:
    """Returns a function that returns the client's thread, and starts one in a forked child."""
    def attach(thread: LoopThread) -> LoopThread:
        client = owner.client
        _threads[client] = thread
        when_collected(owner, lambda: thread.begin_stopping(client.close))
        return thread

    def renew(inherited: LoopThread) -> LoopThread:
        return inherited if inherited.is_stopped else attach(LoopThread())

    return PerProcess(attach(first), renew).get
