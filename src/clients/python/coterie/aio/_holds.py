"""A lock or a term of office, as a coroutine has it."""

from __future__ import annotations

import asyncio
from typing import Any, AsyncContextManager, Awaitable, Callable, Generator, Generic, TypeVar

from .._core.holds import Held
from .._core.waiting import Interruption
from ..errors import LockLost
from ..records import Guard

T = TypeVar("T", bound=AsyncContextManager[Any])


class Opening(Generic[T]):
    """For `async with`. Who awaits it instead has to close or release what it gives.

    Each `async with` gets its own hold or connection, so tasks may share this object.
    """

    def __init__(self, make: Callable[[], Awaitable[T]]) -> None:
        self._make = make
        self._entered: list[tuple[object, T]] = []  # each with the task that entered it

    def __await__(self) -> Generator[Any, None, T]:
        return self._make().__await__()

    async def __aenter__(self) -> T:
        made = await self._make()
        await made.__aenter__()
        self._entered.append((asyncio.current_task(), made))
        return made

    async def __aexit__(self, kind: Any, error: BaseException | None, trace: Any) -> None:
        own = [use for use in self._entered if use[0] is asyncio.current_task()]
        # Fixtures and exit stacks may exit in another task, which is unambiguous for a single use.
        if not own and len(self._entered) != 1:
            raise RuntimeError("a shared `async with` must be left by the task that entered it")
        use = (own or self._entered)[-1]
        self._entered.remove(use)
        await use[1].__aexit__(kind, error, trace)


class HoldFacts:
    """What any thread may ask of a hold."""

    def __init__(self, held: Held) -> None:
        self._held = held
        self.name = held.name
        self.fence = held.fence
        self.guard = Guard(held.name, held.fence)

    @property
    def valid_for(self) -> float:
        """For so many seconds it is sure without another word of its node; 0 when it is over."""
        return self._held.validity.left()

    def __repr__(self) -> str:
        return f"<Hold {self.name!r}, fence {self.fence}>"


class Hold(HoldFacts):
    """When it is `lost` the body of its `async with` is cancelled, and LockLost is raised.

    `ending` asks to finish while it is still valid, for its node stops. It is set with `lost`, too.
    """

    def __init__(self, held: Held) -> None:
        super().__init__(held)
        self.lost = held.lost
        self.ending = held.ending

    async def release(self) -> None:
        """It is free when this returns, if its node answers. Raises LockLost if it was lost."""
        await self._held.release()

    async def __aenter__(self) -> Hold:
        self._held.enter()
        self._interruption = Interruption(self.lost)
        return self

    async def __aexit__(self, kind: Any, error: BaseException | None, trace: Any) -> None:
        is_own = self._interruption.end(error)
        try:
            await self.release()
        except LockLost:
            if is_own or error is None or isinstance(error, Exception):
                raise
