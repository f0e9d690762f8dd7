"""Ends the sessions of a process that exits without closing its clients, and leaves its nodes."""

from __future__ import annotations

import atexit
import sys
import weakref

from ..common import native
from ..common.clock import monotonic
from ..managed.attachment import detach_all
from . import holders
from .client import Client

CLOSING_TIME = 25.0  # This limits the wait for an event loop that the application blocks.

# This is a set that any thread can add to and list.
_clients: weakref.WeakKeyDictionary[Client, None] = weakref.WeakKeyDictionary()


def track(client: Client) -> None:
    _clients[client] = None


def close_at_exit() -> None:
    """Closes all sessions, and then detaches from all nodes unless a session has to stay open."""
    clients = [client for reference in _clients.keyrefs()
               if (client := reference()) and not client.is_inherited()]
    closer = holders.current_thread()
    end = monotonic() + CLOSING_TIME
    closing = {client: _begin_closing(client, closer) for client in clients}
    for client, finished in closing.items():
        while (client.runtime.is_running() and not client.runtime.is_closed
               and not finished.is_set and monotonic() < end):
            finished.wait(holders.POLL_INTERVAL)
    if not any(client.has_open_session() for client in clients):
        detach_all()


def _begin_closing(client: Client, closer: object) -> native.Latch:
    finished = native.Latch()

    async def close() -> None:
        # The end of asyncio.run() cancels this, and closes the session before the loop stops.
        await client.close_session_at_exit(closer)
        finished.set()

    if sys.is_finalizing():
        finished.set()
    elif client.runtime.is_running():
        client.runtime.schedule(lambda: client.spawn(close()))
    return finished


class _Exit:
    """Calls `close_at_exit` after all exit handlers, which may use a client.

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


atexit.register(_Exit())
