"""A lock or a term of office: waiting for it, knowing when it is lost, and giving it back."""

from __future__ import annotations

import asyncio
import contextlib
from typing import Callable

from ...errors import Error, Indeterminate, LockLost, Unavailable
from ..common import native
from ..common.clock import monotonic
from ..common.runtime import log
from ..common.shapes import Json, ms
from ..common.validity import Timeline, Validity
from ..common.waiting import Signal
from ..transport.connections import Connection
from ..transport.http import Path, Request
from ..transport.retries import Tries, passes
from .client import Client

ELECTION_TIME = 2.0  # a limited wait may last this much longer while the cluster elects a leader


class Held:
    """One acquisition of a lock, which belongs either to a request or to a session."""

    def __init__(self, client: Client, name: str, fence: int) -> None:
        self.name = name
        self.fence = fence
        self.holder: object = None  # The thread, greenlet or task that uses the lock.
        self.lost = Signal(self._has_run_out)
        self.ending = Signal(self._has_run_out)
        self._client = client
        self._owner = client.runtime.owner()
        self._is_let_go = False
        self._entered = native.new_lock()  # acquired by the first `with`, and never released
        self._releasing: asyncio.Task[None] | None = None
        client.streams.add(self._close)
        client.holders.locks[self] = None

    def enter(self, holder: object) -> None:
        """Raises unless this is the first `with` of a hold that has not been released."""
        self._client.check_open()
        if self._releasing or self._is_let_go or not self._entered.acquire(blocking=False):
            raise RuntimeError(f"this hold of {self.name} has already been used: "
                               "call lock() or campaign() again for each `with`")
        self.holder = holder

    def is_entered_by(self, holder: object) -> bool:
        return self.holder is holder and self._entered.locked()

    def valid_for(self) -> float:
        raise NotImplementedError

    async def release(self) -> None:
        """Raises LockLost when the hold has not lasted until now."""
        raise NotImplementedError

    def lose(self, reason: str) -> None:
        """Notifies the holder that the lock is lost, without freeing it."""
        raise NotImplementedError

    async def revoke(self) -> None:
        """Takes the lock from its holder, because the instance has become passive."""
        raise NotImplementedError

    def _has_run_out(self) -> bool:
        raise NotImplementedError

    async def _close(self) -> None:
        raise NotImplementedError


class StreamHeld(Held):
    """The end of the connection frees the lock, so it stays open until `release`, lost or not."""

    def __init__(self, client: Client, connection: Connection, timeline: Timeline,
                 line: Json) -> None:
        super().__init__(client, line["name"], int(line["fence"]))
        self.validity = Validity(timeline.sure_until(line, monotonic()), self._lose)
        self._connection = connection
        self._timeline = timeline
        self._why = "the node did not renew its lease in time"
        self._reader = client.spawn(self._read())
        client.lifecycle.holds.add(self)

    def valid_for(self) -> float:
        return self.validity.left()

    def _has_run_out(self) -> bool:
        return self.validity.is_over() and not self._is_let_go

    def lose(self, reason: str) -> None:
        self._why = reason
        self._lose()

    def _lose(self) -> None:
        self.validity.cancel()
        if not self._is_let_go:
            self.lost._set()
            self.ending._set()

    async def _read(self) -> None:
        try:
            while (line := await self._client.transport.line(self._connection)) is not None:
                if "valid_ms" in line:
                    self.validity.renew(self._timeline.sure_until(line, monotonic()))
                if line.get("type") == "ending":
                    self._client.transport.avoid(self._connection.node)
                    self.ending._set()
            self._why = "another caller released it"
        except Error as error:
            if not self.lost.is_set():
                self._why = str(error)
            if isinstance(error, LockLost):  # it counts also when it crosses the DELETE
                self._is_let_go = False
        finally:
            self._lose()

    async def release(self) -> None:
        if self._client.is_inherited():
            return
        if not self._releasing:
            if self.validity.is_over():
                self._lose()
            else:
                self._is_let_go = True
                self.validity.cancel()
            self._releasing = self._client.spawn(self._release(frees=self._is_let_go))
        await asyncio.shield(self._releasing)
        self._owner = None
        if self.lost.is_set():
            raise LockLost(f"lock {self.name} was lost: {self._why}")

    async def revoke(self) -> None:
        """Closes the connection, so the lock's delay applies."""
        if not self._releasing:
            self.lose("the instance became passive")
            self._releasing = self._client.spawn(self._release(frees=False))
        await asyncio.wait([self._releasing])

    async def _release(self, frees: bool) -> None:
        client, node = self._client, self._connection.node
        try:
            if frees:
                free = Request("DELETE", "locks", self.name, {"fence": self.fence},
                               path=Path.URGENT)
                with contextlib.suppress(LockLost):  # the stream says why
                    await client.transport.call_only(node, free)
                await asyncio.wait([self._reader], timeout=client.transport.patience)
            elif self._reader.cancel():
                client.transport.avoid(node)
        except Error as error:
            log.warning("cannot confirm the release of lock %s; it will be freed when its "
                        "connection closes or the node's lease expires: %s", self.name, error)
        finally:
            self._reader.cancel()
            client.transport.give_back(self._connection)
            client.streams.discard(self._close)
            client.holders.locks.pop(self, None)
            client.lifecycle.holds.discard(self)
            client.lifecycle.on_progress()

    async def _close(self) -> None:
        """With the client. Whoever still uses the hold is told before it is given back."""
        if not self._releasing and not self.validity.is_over():
            self.lose("the client was closed")
            self._releasing = self._client.spawn(self._release(frees=True))
        with contextlib.suppress(LockLost):
            await self.release()


async def acquire(client: Client, request: Request, wait: float | None,
                  on_accepted: Callable[[], None]) -> Held:
    """Goes on at another node after any cut, for a request that has ended holds nothing."""
    end = None if wait is None else monotonic() + wait
    transport = client.transport
    tries = Tries(transport)
    while True:
        node = transport.node
        left = None if end is None else max(end - monotonic(), 0)
        request.query.update(beats=True, wait_ms=ms(left))
        has_waited = False
        try:
            connection = await transport.open(node, request, tries.cap(transport.stream_time))
            on_accepted()
            try:
                timeline = Timeline(connection.sent)
                while (line := await transport.line(connection)) is not None:
                    if line.get("type") in ("held", "leading"):
                        if timeline.sure_until(line, now := monotonic()) > now:
                            return StreamHeld(client, connection, timeline, line)
                        break
                    has_waited = True
                raise Unavailable(f"{node} did not grant lock {request.name} in time")
            except BaseException:
                transport.give_back(connection)
                raise
        except Error as error:
            if not tries.may_retry(error) and not isinstance(error, (Indeterminate, LockLost)):
                raise
            is_overdue = end is not None and monotonic() > end + ELECTION_TIME
            if is_overdue and error.code == "no_quorum":
                transport.avoid(node)
                raise
            if has_waited and error.code not in ("no_quorum", "timeout"):
                tries = Tries(transport)  # the cluster was there until now
            await tries.after(node, error if passes(error) else Unavailable(str(error)))
