"""Counts the attempts of stored tasks that have no `attempts` of their own.

A worker gives an entry its task's `attempts`, unless the queue has counted postponements of that
entry as attempts, as it did below feature level 6. The queue's limit then applies. Workers raise
that limit, start each error with the number of real attempts, and enforce the retry limit
themselves. A crash or a timeout replaces the error, and the queue's own count applies from then on.
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Union

from ._blocking.cluster import Cluster
from .records import Delivery, EntryStatus

Entry = Union[Delivery, EntryStatus]

UNLIMITED_ATTEMPTS = 1_000_000

_COUNTED_ERROR = re.compile(r"\[attempts: ([0-9]{1,7})\] (.*)", re.DOTALL)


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
    return delivery.postponements + delivery.attempt - current_attempt(delivery)


def follows_timeout(entry: Entry) -> bool:
    """Returns whether the cluster ended the previous attempt because of its handler timeout."""
    return (entry.error or "").startswith("the handler timed out")


def can_have_attempts(delivery: Delivery) -> bool:
    """Returns False if the queue has counted a postponement as an attempt."""
    return current_attempt(delivery) == delivery.attempt


def needed_queue_attempts(delivery: Delivery, retries: int) -> int:
    """Returns the limit that the queue needs so that it does not dead-letter the task early."""
    if delivery.attempts is not None:
        return 0
    return min(delivery.attempt - current_attempt(delivery) + retries + 1, UNLIMITED_ATTEMPTS)


def raise_queue_attempts(client: Cluster, name: str, needed: int) -> int:
    """Lifts the queue's limit if it is below `needed`, and returns the limit."""
    queue = client.queue(name)
    options = queue.info().options
    if options.attempts and options.attempts >= needed:
        return options.attempts
    if (options.max_backoff or 0) < (options.backoff or 0):  # Version 0.4.0 could store this.
        options = replace(options, max_backoff=options.backoff)
    queue.configure(replace(options, attempts=UNLIMITED_ATTEMPTS))
    return UNLIMITED_ATTEMPTS
