"""The application's reference to its client, which determines how long the client lives."""

from __future__ import annotations

import weakref
from typing import Callable

from ..common.process import PerProcess
from ..common.shapes import checked_name
from .client import Client


def when_collected(target: object, action: Callable[[], object]) -> None:
    """Calls `action`, in any thread, once `target` is unreachable. It is not called at exit."""
    weakref.finalize(target, action).atexit = False


class Owner:
    """Provides the client of the calling process, and closes it when it is garbage collected.

    Service handles, locks, watches and workers refer to the owner. Background tasks do not.
    """

    def __init__(self, client: Client) -> None:
        client.runtime.owner = weakref.ref(self)
        self.client = PerProcess(_owned(client), lambda parent: _owned(parent.for_child())).get


def _owned(client: Client) -> Client:
    when_collected(client.runtime.owner(), lambda: client.schedule(client.close_when_dropped))
    return client


class Service:
    """The base class of the handles that remain usable in a forked child."""

    def __init__(self, owner: Owner) -> None:
        self._owner = owner

    @property
    def _client(self) -> Client:
        return self._owner.client()


class NamedService(Service):
    def __init__(self, owner: Owner, name: str) -> None:
        super().__init__(owner)
        self.name = checked_name(name)
