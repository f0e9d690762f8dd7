"""Reads or writes any number of keys, with a bounded number in progress."""

from __future__ import annotations

import asyncio
import copy
from typing import Awaitable, Callable, Collection, TypeVar

from ...errors import BadArgument, Error, Indeterminate, Limit, NotFound
from ...records import Duration, Value
from ..common.waiting import gather
from ..transport.http import Reply
from ..transport.lanes import MAX_ITEMS, READS, Attempt
from ..transport.retries import passes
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
    transport = client.transport

    async def store(key: str, read: Awaitable[Reply]) -> None:
        try:
            found[key] = values.value_in(await read, key)
        except NotFound as error:
            error.__traceback__ = None  # Its reference cycle would keep all values alive.

    async def get_group(group: list[str]) -> None:
        requests = {key: values.read_of(key, stale, max_age) for key in group}
        node, tries = transport.node, client.tries_for(requests[group[0]])
        if len(group) == 1 or transport.on_answer:
            return await call_each(group, lambda key: store(
                key, transport.call(requests[key], tries=copy.copy(tries))), MAX_ITEMS)
        with transport.begin_reads(node, list(requests.values()), tries) as attempts:
            # A key that has failed must not wait for the others before it is retried.
            await asyncio.wait(attempts, return_when=asyncio.FIRST_EXCEPTION)
            unanswered: dict[str, Attempt] = {}
            for key, attempt in zip(group, attempts):
                if attempt.done() and not attempt.exception() and (reply := attempt.result()):
                    found[key] = values.value_in(reply, key)
                elif not (attempt.done() and isinstance(attempt.exception(), NotFound)):
                    unanswered[key] = attempt
            await call_each(unanswered, lambda key: store(
                key, transport.finish_read(node, requests[key], tries, unanswered[key])), MAX_ITEMS)

    groups = [keys[first:first + MAX_ITEMS] for first in range(0, len(keys), MAX_ITEMS)]
    await call_each(groups, get_group, READS.with_batches)
    return {key: found[key] for key in keys if key in found}
