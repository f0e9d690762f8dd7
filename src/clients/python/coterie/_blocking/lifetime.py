"""Ties a client's thread to the application: to its references, its forks and its exit."""

from __future__ import annotations

from typing import Callable

from .._core.common.process import PerProcess
from .._core.services import exits
from .._core.services.owner import Owner, when_collected
from .thread import LoopThread


def manage(first: LoopThread, owner: Owner) -> Callable[[], LoopThread]:
    """Returns a function that returns the client's thread, and starts one in a forked child."""
    def attach(thread: LoopThread) -> LoopThread:
        client = owner.client()
        exits.track(client)
        when_collected(owner, lambda: thread.begin_stopping(client.close))
        return thread

    def renew(inherited: LoopThread) -> LoopThread:
        return inherited if inherited.is_stopped else attach(LoopThread())

    return PerProcess(attach(first), renew).get
