"""What a session needs to know about the locks and work items that the services give it."""

from __future__ import annotations

from typing import Mapping, Protocol

from ..common.shapes import Json
from ..common.waiting import Signal


class Hold(Protocol):
    """An acquired lock, semaphore permit or leadership."""

    ending: Signal

    async def revoke(self) -> None:
        """Takes the lock from its holder, because the instance has become passive."""


class SessionHold(Hold, Protocol):
    def on_state(self) -> None:
        """Is called after the session's state has changed."""

    def lose(self, reason: str) -> None:
        """Notifies the holder that the lock is lost."""


class WorkItem(Protocol):
    stop: Signal
    is_taken: bool
    is_settled: bool
    is_stopped_by_node: bool
    closes_client: bool

    def describe(self) -> str:
        """Returns the name of the item for a log message."""

    def may_have_started(self) -> bool:
        """Returns whether the application may have begun to process the item."""

    def halt(self) -> None:
        """Asks the handler to stop, or requeues the item if nobody has taken it."""

    def on_closing(self, client: object) -> None:
        """Notes that the item's handler is about to wait for `client` to close."""


class SessionWorkItem(WorkItem, Protocol):
    def on_timeout(self) -> None:
        """Notes that the item's handler timeout has passed."""


class WorkSource(Protocol):
    @property
    def out(self) -> Mapping[str, WorkItem]:
        """The items that have no confirmed result, by their tickets."""


class Receiver(Protocol):
    """The destination of the work that a session's polls return."""

    def need_polls(self) -> bool:
        """Returns whether work can arrive or be asked to stop."""

    def on_poll(self, response: Json) -> None:
        """Takes the deliveries of a poll."""
