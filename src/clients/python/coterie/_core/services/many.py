"""Makes one call for each of any number of keys, with a bounded number in progress."""

from __future__ import annotations

import asyncio
from typing import Awaitable, Callable, Collection, TypeVar

from ...errors import Indeterminate

K = TypeVar("K")
T = TypeVar("T")

MAX_CONCURRENT = 512  # This many calls fill two batches.


async def call_each(keys: Collection[K], call: Callable[[K], Awaitable[T]],
                    results: dict[K, T] | None = None) -> None:
    """Stores each key's result. After an error, it only completes the calls that have begun.

    It raises an unknown outcome in preference to other errors, because those promise no effect.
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

    await asyncio.gather(*(work() for _ in range(min(len(keys), MAX_CONCURRENT))))
    if errors:
        raise next((error for error in errors if isinstance(error, Indeterminate)), errors[0])
