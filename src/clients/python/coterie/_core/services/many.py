"""Makes one call for each of any number of keys, with a bounded number in progress."""

from __future__ import annotations

from typing import Awaitable, Callable, Collection, TypeVar

from ...errors import BadArgument, Error, Indeterminate, Limit
from ..common.waiting import gather
from ..transport.retries import passes

K = TypeVar("K")
T = TypeVar("T")

MAX_CONCURRENT = 512  # This many calls fill two batches.


def refuses_key(error: Exception) -> bool:
    """Returns whether the error is a permanent refusal of one key."""
    return (isinstance(error, (BadArgument, Limit)) and not passes(error)
            or isinstance(error, Error) and error.code == "not_allowed")


async def call_each(keys: Collection[K], call: Callable[[K], Awaitable[T]],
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

    await gather(work() for _ in range(min(len(keys), MAX_CONCURRENT)))
    if errors:
        raise min(errors, key=lambda one: (not isinstance(one, Indeterminate), refuses_key(one)))
