"""Acquired locks and leaderships for asyncio."""

from __future__ import annotations

import asyncio
from typing import Any, AsyncContextManager, Awaitable, Callable, Generator, Generic, TypeVar

from .._core.common.shapes import ms
from .._core.common.waiting import Interruption
from .._core.services import holders
from .._core.services.holds import Held
from .._core.services.owner import Owner
from .._core.services.session_locks import Claim, acquire
from .._core.transport.http import Request
from ..errors import Error, LockLost
from ..records import Guard

T = TypeVar("T", bound=AsyncContextManager[Any])


class Opening(Generic[T]):
    """An awaitable that acquires a lock or opens a client. It also supports `async with`.

    `async with` releases or closes the result automatically; after `await` you must do so yourself.
    Each use acquires its own lock or client, so tasks may share this object.
    """

    def __init__(self, make: Callable[[], Awaitable[T]]) -> None:
        self._maker = make
        self._entered: list[tuple[object, T]] = []  # each with the task that entered it

    async def _make(self) -> T:
        return await self._maker()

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
    """The properties of an acquired lock that are safe to read from any thread."""

    def __init__(self, held: Held) -> None:
        self._held = held
        self.name = held.name
        self.fence = held.fence
        self.guard = Guard(held.name, held.fence)

    @property
    def valid_for(self) -> float:
        """The seconds left on the lock's lease, or 0 if the lock was lost or released."""
        return self._held.valid_for()

    def __repr__(self) -> str:
        return f"<Hold {self.name!r}, fence {self.fence}>"


class Hold(HoldFacts):
    """A handle for a lock, semaphore permit or election leadership that you have acquired.

    `fence` is the fencing token, which increases with each new holder. Pass `guard=hold.guard` to
    make a write fail if the lock is no longer held.

    The `ending` event asks you to finish your work and release the lock. It is set when the
    client is closing, the instance is becoming passive or, without a session, its node is stopping.
    The `lost` event is set, along with `ending`, when the lock is lost. The body of the
    `async with` is then cancelled, and LockLost is raised.
    """

    def __init__(self, held: Held) -> None:
        super().__init__(held)
        self.lost = held.lost
        self.ending = held.ending

    async def release(self) -> None:
        """Releases the lock, or raises LockLost if it had already been lost.

        If the cluster is reachable, the lock is free when this method returns. Otherwise it is
        freed as soon as the cluster is reachable again or the lock's lease expires.
        """
        await self._held.release()

    async def __aenter__(self) -> Hold:
        self._held.enter(asyncio.current_task())
        self._interruption = Interruption(self.lost)
        return self

    async def __aexit__(self, kind: Any, error: BaseException | None, trace: Any) -> None:
        is_own = self._interruption.end(error)
        try:
            await self.release()
        except LockLost:
            if is_own or error is None or isinstance(error, Exception):
                raise


class Acquisition(Opening[Hold]):
    """A call of `lock` or `campaign`. The blocking client makes its first attempt itself."""

    def __init__(self, owner: Owner, request: Request, fallback: Request,
                 wait: float | None) -> None:
        self._entered = []
        self._owner, self._request, self._fallback, self._wait = owner, request, fallback, wait

    async def _make(self, begun: Claim | None = None, spent: float = 0) -> Hold:
        ms(self._wait)  # This raises BadArgument for an invalid duration.
        client, holder = self._owner.client(), holders.caller()
        if not begun:
            await client.holders.admit(holder)
        try:
            held = await acquire(client, self._request, self._fallback, self._wait, begun, spent)
        except Error as error:
            client.lock_refusals += error.code == "passive"
            raise
        client.holders.check_open()  # A lock that is granted after the drain is freed at once.
        held.holder = holder
        return Hold(held)
