"""Frozen data classes that describe how the deliveries of a queue entry have ended."""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal, Optional, Union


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
class Handled:
    """The outcome that a handler chose, as middleware sees it.

    `message` is the result for the outcome "done", and the reason for the others.
    """

    outcome: Literal["done", "retry", "reject", "requeue", "postpone"]
    message: Union[bytes, str] = ""
