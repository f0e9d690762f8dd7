"""Keeps the methods that an application's subclass overrides in effect for asynchronous calls."""

from __future__ import annotations

from typing import Any, Awaitable, Callable

from asgiref.sync import sync_to_async


class HonorsOverrides:
    """In Django, `aget` runs `get` in a thread, so a subclass may override only the latter.

    The back ends' own asynchronous methods would bypass such an override. A subclass therefore gets
    Django's behavior for each blocking method that it overrides alone.
    """

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        owners = {name: base for base in reversed(cls.__mro__) for name in vars(base)}
        for name, owner in owners.items():
            async_owner = owners.get(f"a{name}", object)
            if (HonorsOverrides in async_owner.__bases__
                    and cls.__mro__.index(owner) < cls.__mro__.index(async_owner)):
                setattr(cls, f"a{name}", _in_thread(name))


def _in_thread(name: str) -> Callable[..., Awaitable[Any]]:
    async def method(self: object, /, *args: Any, **options: Any) -> Any:
        return await sync_to_async(getattr(self, name))(*args, **options)
    return method
