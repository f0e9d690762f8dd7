"""What tasks and the Django back ends do in place of the primitives of feature levels 6 and 7.

Below level 7, a worker cannot change an entry's `attempts`, and some entries have none, such as
those that version 0.4.0 wrote. The queue's limit applies to such an entry, and below level 6 a
postponement counts as an attempt too. Workers therefore raise that limit, start each error with the
number of real attempts, and enforce the retry limit themselves. A crash or a timeout replaces the
error, and the queue's own count applies from then on.
"""

from __future__ import annotations

import asyncio
import contextlib
import random
import re
from dataclasses import replace
from typing import Awaitable, Callable, TypeVar, Union

from . import aio
from ._blocking.cluster import Cluster
from ._core.common.clock import monotonic
from ._core.common.fallbacks import Fallback
from ._core.compat import BelowLevel6, is_unsupported, lacks_route
from .errors import Error, OtherRevision
from .records import Add, Committed, Delivery, EntryStatus, Put, Remove

T = TypeVar("T")
Entry = Union[Delivery, EntryStatus]

UNLIMITED_ATTEMPTS = 1_000_000

_BELOW_LEVEL_6 = Fallback("the cluster is below feature level 6", "tasks count their attempts in "
                          "their errors, and Django's incr and session saves retry on conflicts")
_BELOW_LEVEL_7 = Fallback("the cluster is below feature level 7, which needs version 1.0.0",
                          "tasks keep the timeout and the attempts that their producers stored")
_COUNTED_ERROR = re.compile(r"\[attempts: ([0-9]{1,7})\] (.*)", re.DOTALL)
_CONFLICT_TIMEOUT = 30
_MAX_CONFLICT_BACKOFF = 0.1


async def at_level_6(client: Cluster, write: Callable[[], Awaitable[T]],
                     otherwise: Callable[[], Awaitable[T]]) -> T:
    """Calls `write`, or `otherwise` if the cluster refuses it or has recently refused another."""
    fallbacks = client._inner._client.transport.fallbacks
    if _BELOW_LEVEL_6 not in fallbacks:
        with contextlib.suppress(BelowLevel6):
            return await write()
        fallbacks.begin(_BELOW_LEVEL_6)
    return await otherwise()


def at_level_7(client: Cluster, write: Callable[[], None]) -> None:
    """Calls `write`, unless the cluster refuses it or has recently refused another."""
    fallbacks = client._inner._client.transport.fallbacks
    if _BELOW_LEVEL_7 not in fallbacks:
        try:
            write()
        except Error as error:
            if not lacks_level_7(error):
                raise
            fallbacks.begin(_BELOW_LEVEL_7)


def lacks_level_7(error: Error) -> bool:
    """Returns whether a request was refused by an older node or by a proxy for such nodes."""
    cause = error.__cause__
    return lacks_route(error) or isinstance(cause, Error) and is_unsupported(cause, "1.0.0")


# ---- instead of attempts for each entry and postponements


def counted_error(entry: Entry, attempts: int, reason: str) -> str:
    """Returns the error to report after this many real attempts."""
    return f"[attempts: {attempts}] {reason}" if entry.attempts is None else reason


def last_failure(entry: Entry) -> tuple[int, str]:
    """Returns the number of failed attempts and the reason for the last one."""
    if match := _COUNTED_ERROR.fullmatch(entry.error or ""):
        return int(match[1]), match[2]
    return entry.attempt - 1, entry.error or ""


def current_attempt(entry: Entry) -> int:
    """Returns the attempt's number. Retrying a dead letter restarts it at 1."""
    if entry.attempts is not None:
        return entry.attempt
    return min(last_failure(entry)[0] + 1, entry.attempt)


def postponements(delivery: Delivery) -> int:
    """Includes the postponements that the queue has counted as attempts."""
    return (delivery.postponements or 0) + delivery.attempt - current_attempt(delivery)


def follows_timeout(entry: Entry) -> bool:
    """Returns whether the cluster ended the previous attempt because of its handler timeout."""
    return (entry.error or "").startswith("the handler timed out")


def can_have_attempts(delivery: Delivery) -> bool:
    """Returns False if the queue counts, or has counted, a postponement as an attempt."""
    return delivery.postponements is not None and current_attempt(delivery) == delivery.attempt


def needed_queue_attempts(delivery: Delivery, retries: int) -> int:
    """Returns the limit that the queue needs so that it does not dead-letter the task early."""
    if delivery.postponements is None:
        return UNLIMITED_ATTEMPTS
    if delivery.attempts is not None:
        return 0
    return min(delivery.attempt - current_attempt(delivery) + retries + 1, UNLIMITED_ATTEMPTS)


def raise_queue_attempts(client: Cluster, name: str, needed: int) -> int:
    """Lifts the queue's limit if it is below `needed`, and returns the limit."""
    queue = client.queue(name)
    options = queue.info().options
    if options.attempts and options.attempts >= needed:
        return options.attempts
    if (options.longest_pause or 0) < (options.pause or 0):  # Only 0.4.0 and older accept this.
        options = replace(options, longest_pause=options.pause)
    queue.configure(replace(options, attempts=UNLIMITED_ATTEMPTS))
    return UNLIMITED_ATTEMPTS


# ---- instead of the condition that a key exists


async def compare_and_set(client: aio.Cluster, step: Put | Remove | Add) -> Committed | None:
    """Applies the operation, or returns None if its key does not exist.

    Raises OtherRevision if concurrent writers win every attempt for 30 s.
    """
    backoff, deadline = 0.002, monotonic() + _CONFLICT_TIMEOUT
    while current := await client.values.get(step.key):
        try:
            return await client.values.transact(step, if_revisions={step.key: current.revision})
        except OtherRevision:
            if monotonic() > deadline:
                raise
        await asyncio.sleep(random.SystemRandom().uniform(0, backoff))
        backoff = min(2 * backoff, _MAX_CONFLICT_BACKOFF)
    return None
