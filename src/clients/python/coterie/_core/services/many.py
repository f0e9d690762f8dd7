"""Reads or writes any number of keys, with a bounded number in progress."""

from __future__ import annotations

import contextlib
import copy
from typing import Awaitable, Callable, Collection, TypeVar

from ...errors import BadArgument, Error, Indeterminate, Limit, NotFound
from ...records import Duration, Value
from ..common.waiting import gather
from ..transport.http import Reply
from ..transport.lanes import MAX_ITEMS, READS
from ..transport.retries import Failure, passes
from . import values
from .client import Client

K = TypeVar("K")
T = TypeVar("T")

# This many writes leave room in a session's window. With more, each would have to wait for it.
MAX_WRITES = 384


def refuses_key(error: Exception) -> bool:
    """Returns whether the error is a permanent refusal of one key."""
    return (isinstance(error, (BadArgument, Limit)) and not passes(error)
            or isinstance(error, Error) and error.code == "not_allowed")


async def call_each(keys: Collection[K], call: Callable[[K], Awaitable[T]], limit: int,
                    results: dict[K, T] | None = None) -> None:
    """Stores each key's result. After an error, it only completes the calls that have begun.

    It raises the error that promises the least: an unknown outcome first, and a refusal last.
    """
    remaining = iter(keys)
    errors: list[Exception] = []

    async def work() -> None:
        for key in remaining:
            if errors:
                return
            try:
                result = await call(key)
                if results is not None:
                    results[key] = result
            except Exception as error:
                errors.append(error)

    await gather(work() for _ in range(min(len(keys), limit)))
    if errors:
        raise min(errors, key=lambda one: (not isinstance(one, Indeterminate), refuses_key(one)))


async def get_each(client: Client, keys: list[str], stale: bool,
                   max_age: Duration | None) -> dict[str, Value]:
    """Returns the values of the keys that exist. The keys of a batch share their first attempt."""
    found: dict[str, Value] = {}

    async def get_group(group: list[str]) -> None:
        async def get_alone(key: str) -> None:
            with contextlib.suppress(NotFound):
                found[key] = values.value_in(await client.transport.call(
                    requests[key], tries=copy.copy(tries), failure=unanswered[key]), key)

        requests = {key: values.read_of(key, stale, max_age) for key in group}
        tries = client.tries_for(requests[group[0]])
        outcomes = await client.transport.read_together(list(requests.values()), tries)
        unanswered: dict[str, Failure | None] = {}
        for key, outcome in zip(group, outcomes):
            if isinstance(outcome, Reply):
                found[key] = values.value_in(outcome, key)
            elif not (outcome and isinstance(outcome.error, NotFound)):
                unanswered[key] = outcome
        await call_each(unanswered, get_alone, MAX_ITEMS)

    groups = [keys[first:first + MAX_ITEMS] for first in range(0, len(keys), MAX_ITEMS)]
    await call_each(groups, get_group, READS.with_batches)
    return {key: found[key] for key in keys if key in found}
