"""Ties a client's thread to the application: to its references, its forks and its exit."""

from __future__ import annotations

import atexit
import weakref
from typing import Callable

from .._core.client import Client
from .._core.owner import Owner, when_collected
from .._core.process import PerProcess
from .thread import LoopThread

_threads: weakref.WeakKeyDictionary[Client, LoopThread] = weakref.WeakKeyDictionary()


@atexit.register
def _close_sessions() -> None:
    for reference in _threads.keyrefs():
        if client := reference():
            _threads[client].end(client.close_session_at_exit)


def manage(first: LoopThread, owner: Owner) -> Callable[[], LoopThread]:
    """Returns a function that returns the client's thread, and starts one in a forked child."""
    def attach(thread: LoopThread) -> LoopThread:
        client = owner.client
        _threads[client] = client.thread = thread
        when_collected(owner, lambda: thread.begin_stopping(client.close))
        return thread

    def renew(inherited: LoopThread) -> LoopThread:
        return inherited if inherited.is_stopped else attach(LoopThread())

    return PerProcess(attach(first), renew).get
