"""Frozen data classes that describe how the deliveries of a queue entry have ended."""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from datetime import datetime
from typing import TYPE_CHECKING, Literal, Optional, Union

from .errors import BadArgument

if TYPE_CHECKING:
    from .records import QueueEntry


@dataclass(frozen=True)
class FailureCause:
    """An exception that led to a Failure."""

    type: str = ""
    message: str = ""
    stack: str = ""


@dataclass(frozen=True)
class Failure:
    """The exception that a handler raised, with its `causes` from the outermost to the innermost.

    The cluster keeps eight causes and 8 KiB in all.
    """

    type: str = ""
    message: str = ""
    stack: str = ""
    causes: list[FailureCause] = field(default_factory=list)


@dataclass(frozen=True)
class PastAttempt:
    """An unsuccessful delivery. Its `outcome` is "failed", "rejected", "timed_out" or "lost"."""

    attempt: int
    outcome: str
    started: Optional[datetime]
    finished: Optional[datetime]
    worker: Optional[str]
    error: Optional[str]
    failure: Optional[Failure]


@dataclass(frozen=True)
class FailureNotice:
    """Reports that the entry `id` of `queue` was dead-lettered or has expired.

    The cluster adds it to the queue that the control `on_failure` names. `group` is "" for an entry
    without a group. Read the entry's type and message with `Queue.entry`.
    """

    queue: str
    id: int
    cause: Literal["failed", "rejected", "timed_out", "lost", "expired"]
    attempt: int
    group: str
    error: str

    @classmethod
    def of(cls, entry: QueueEntry) -> FailureNotice:
        """Returns the notice in a queue entry. Raises BadArgument if the entry is not a notice."""
        problem = f"entry {entry.id} of queue {entry.queue} is not a failure notice"
        if entry.type != "coterie.failure":
            raise BadArgument(f"{problem}: its type is {entry.type!r}, not 'coterie.failure'")
        try:
            notice = json.loads(entry.body)
            return cls(notice["queue"], int(notice["id"]), notice["cause"], int(notice["attempt"]),
                       notice["group"], notice["error"])
        except (ValueError, TypeError, KeyError) as error:
            raise BadArgument(f"{problem}: its message is malformed ({error!r})") from error


@dataclass(frozen=True)
class Handled:
    """The outcome that a handler chose, as middleware sees it.

    `message` is the result for the outcome "done", and the reason for the others.
    """

    outcome: Literal["done", "retry", "reject", "requeue", "postpone"]
    message: Union[bytes, str] = ""
