"""The streams that only read: what their lines mean, and where each goes on."""

from __future__ import annotations

import contextlib
from typing import TypeVar, Union

from ...errors import Indeterminate
from ...records import Change, Entry, Gap, Invalidated, Invalidation, Leader, Listed, Message
from ...records import Event, InstanceInfo, Missed, Removed, Reset, Value, Verified
from ...records import Member, MemberChange, MemberEvent, MemberSnapshot
from ..common.clock import monotonic
from ..common.shapes import Json, parse
from ..transport.connections import Connection
from ..transport.http import Request
from ..transport.nodes import Node
from ..transport.retries import Tries
from .client import Client
from .feed import Ending, Feed, ReplicatedFeed

T = TypeVar("T")

MOST_WAITING = 32  # items; beyond that the node keeps what a slow reader has not taken
MOST_IN_REVISION = 1 << 20  # changes
MOST_SENDERS = 10_000
# After a move, messages that the old node delivered can still reach the new one for this long.
# The limit exists because a replacement of that node can reuse its name, boot and numbers.
DUPLICATE_TIME = 60.0


class _Watch(Feed[T]):
    def _meaning(self, line: Json) -> list[T]:
        raise NotImplementedError

    async def _on_line(self, line: Json, connection: Connection) -> None:
        self._items.extend(self._meaning(line))
        if len(self._items) >= MOST_WAITING:
            self._bell.ring()
            await self._bell.until(lambda: len(self._items) < MOST_WAITING // 2)

    async def take(self, timeout: float | None) -> T | None:
        self._bell.ring()  # Threads that race in `take_at_once` can also take the last item.
        return await super().take(timeout)

    def take_at_once(self) -> T | None:
        """Leaves the last item to `take`, which lets the stream continue."""
        runtime = self.client.runtime
        if len(self._items) < 2 or self._is_closed or runtime.is_closed or runtime.is_inherited():
            return None
        try:
            return self._items.popleft()
        except IndexError:
            return None


class ValueWatch(_Watch[Change], ReplicatedFeed[Change]):
    def __init__(self, client: Client, request: Request) -> None:
        super().__init__(client, request)
        self._held_back: list[Change] = []  # of a revision whose last change is yet to come

    def _meaning(self, line: Json) -> list[Change]:
        kind, query = line.get("type"), self._request.query
        if kind == "reset":
            query["after"] = None
            self._held_back = []
            return [Reset()]
        if kind == "value":
            return [parse(Value, line)]
        if kind == "listed":
            self._held_back.append(Listed(line["after"]))
        elif kind in ("put", "removed"):
            self._held_back.append(parse(Value, line) if kind == "put" else parse(Removed, line))
            if len(self._held_back) > MOST_IN_REVISION:
                raise Indeterminate("the watch received too many changes in a single revision")
        elif kind != "beat" or self._held_back:
            return []
        if "after" not in line:
            return []
        query["after"] = line["after"]
        whole, self._held_back = self._held_back, []
        return whole

    def _on_down(self) -> None:
        self._held_back = []


class JournalWatch(_Watch[Union[Entry, Gap]], ReplicatedFeed[Union[Entry, Gap]]):
    def _meaning(self, line: Json) -> list[Entry | Gap]:
        kind = line.get("type")
        if kind in ("entry", "beat") and "after" in line:
            self._request.query["after"] = line["after"]
        if kind == "entry":
            return [parse(Entry, line["entry"])]
        return [parse(Gap, line)] if kind == "gap" else []


class LeaderWatch(_Watch[Leader], ReplicatedFeed[Leader]):
    _told: Leader | None = None

    def _meaning(self, line: Json) -> list[Leader]:
        if line.get("type") != "leader":
            return []
        before, self._told = self._told, parse(Leader, line["leader"])
        return [] if before and before.fence == self._told.fence else [self._told]


class MessageWatch(_Watch[Union[Message, Missed]]):
    def __init__(self, client: Client, request: Request) -> None:
        super().__init__(client, request)
        self._last: dict[str, tuple[str, int]] = {}  # by sender: its boot and number
        self._before_move: dict[str, tuple[str, int, float]] = {}  # The same, with an expiry.
        self._was_down = False

    async def _run(self) -> None:
        if self._request.follows_majority:
            return await super()._run()
        self.transport.addresses.staying_channels.append(self._request.name)
        try:
            await super()._run()
        finally:
            self.transport.addresses.staying_channels.remove(self._request.name)

    async def _read_at(self, node: Node, tries: Tries) -> Ending:
        self._last.clear()
        ending = await super()._read_at(node, tries)
        if not ending.error:
            expiry = monotonic() + DUPLICATE_TIME
            self._before_move |= {sender: (*last, expiry) for sender, last in self._last.items()}
        return ending

    def _is_duplicate(self, line: Json) -> bool:
        boot, seq, expiry = self._before_move.get(line["sender"], ("", 0, 0))
        return monotonic() < expiry and line["boot"] == boot and line["seq"] <= seq

    def _meaning(self, line: Json) -> list[Message | Missed]:
        # Said when it listens again: what the reader looks up then has all that was missed.
        has_gap = self._was_down or line.get("type") == "gap"
        told: list[Message | Missed] = [Missed()] if has_gap else []
        self._was_down = False
        if line.get("type") in ("message", "omitted") and not self._is_duplicate(line):
            message = parse(Message, line)
            boot, seq = self._last.pop(message.sender, (None, 0))
            if boot is not None and message.seq > (seq if boot == message.boot else 0) + 1:
                told.append(Missed())
            self._last[message.sender] = message.boot, message.seq
            if len(self._last) > MOST_SENDERS:
                del self._last[next(iter(self._last))]
            if line["type"] == "message":
                told.append(message)
        return told

    def _on_down(self) -> None:
        self._was_down = True


class InstanceWatch(_Watch[list[InstanceInfo]], ReplicatedFeed[list[InstanceInfo]]):
    _latest: list[Json] | None = None

    def _meaning(self, line: Json) -> list[list[InstanceInfo]]:
        if line.get("type") != "instances" or line["items"] == self._latest:
            return []
        self._latest = line["items"]
        return [[parse(InstanceInfo, item) for item in line["items"]]]


class MemberWatch(_Watch[MemberEvent], ReplicatedFeed[MemberEvent]):
    """Each connection starts with a snapshot, so the stream needs no position."""

    def _meaning(self, line: Json) -> list[MemberEvent]:
        if line.get("type") == "members":
            return [MemberSnapshot([parse(Member, item) for item in line["items"]])]
        if line.get("type") == "member":
            return [MemberChange(line["change"], parse(Member, line["member"]))]
        return []


def event_of(members: Json) -> Event:
    fields = {name: text for name, text in members.items() if name not in ("index", "time", "kind")}
    return parse(Event, {**members, "fields": fields})


class EventWatch(_Watch[Union[Event, Missed]]):
    """Event indexes are only valid on one node until it restarts, so a stream cannot resume."""

    def _meaning(self, line: Json) -> list[Event | Missed]:
        return [event_of(line["event"])] if line.get("type") == "event" else []

    def _on_down(self) -> None:
        self._items.append(Missed())


class CacheSubscription(Feed[T]):
    """A stream of invalidations that the client also notifies of its own actions."""

    def clear(self) -> None:
        """Discards all cached values because the instance has been activated."""
        raise NotImplementedError

    def on_own_invalidation(self, name: str, key: str | None, tag: str | None) -> None:
        """Is called before this client sends an invalidation of any cache."""

    async def _run(self) -> None:
        self.client.caches.add(self)
        try:
            await super()._run()
        finally:
            self.client.caches.discard(self)


class CacheWatch(_Watch[Invalidation], CacheSubscription[Invalidation]):
    _was_down = False

    def clear(self) -> None:
        with contextlib.suppress(IndexError):  # Another thread can take the last item at any time.
            if self._items[-1] == Reset():
                return
        self._items.append(Reset())
        self._bell.ring()

    def _meaning(self, line: Json) -> list[Invalidation]:
        kind = line.get("type")
        if kind == "reset":
            was_down, self._was_down = self._was_down, False
            return [Reset(), Verified(True)] if was_down else [Reset()]
        if kind == "verified":
            self._was_down = False  # the node's own word counts
            return [Verified(line["is"])]
        return [parse(Invalidated, line)] if kind == "invalidated" else []

    def _on_down(self) -> None:
        self._was_down = True
        self._items.append(Verified(False))
