"""Journals: durable, ordered logs."""

from __future__ import annotations

from typing import Iterable, Literal

from .._core.common.shapes import (
    Json, as_bytes, as_text, checked_name, encoded, guarded, in_seconds, json_of, ms, optional_name,
    parse)
from .._core.services.client import Client
from .._core.services.cursors import CursorFeed, check_may_process, cursor_of, gap_or, pending
from .._core.services.index_feed import IndexLoop
from .._core.services.owner import NamedService
from .._core.services.watches import JournalWatch
from .._core.transport.http import Request, key_or_new
from .._core.transport.retries import Tries
from ..errors import Unavailable
from ..records import Consumer, Duration, Entry, Gap, Guard, NewEntry, Page
from ._index_feed import Index, IndexFeed
from ._streams import Watch, Worker
from ._work import Batch

MAX_VISIBLE = 10_000  # A client remembers the result of `wait_visible` for this many journals.


def _visible(client: Client) -> dict[str, int]:
    """The id that each journal's reads must reach, in the order of the calls of `wait_visible`."""
    return {}


class Journal(NamedService):
    """A durable, append-only log. Every reader receives every entry in the same order."""

    async def append(self, message: str, *, type: str | None = None,
                     idempotency_key: str | None = None, guard: Guard | None = None) -> int:
        """Appends an entry and returns its id once it is durable.

        A retry with the same `idempotency_key` appends nothing and returns the original id. By
        default the client generates a key so that it can retry safely; pass "" to send none.

        If you pass a lock's `guard`, the call raises LockLost if you no longer hold that lock.
        """
        request = Request("POST", "journals", self.name, {"type": type, **guarded(guard)},
                          as_bytes(message), key=key_or_new(idempotency_key),
                          is_key_automatic=idempotency_key is None)
        return int((await self._client.write(request))["ids"][0])

    async def append_all(self, entries: Iterable[NewEntry | str], *,
                         idempotency_key: str | None = None,
                         guard: Guard | None = None) -> list[int]:
        """Appends the entries atomically and returns their ids. See `append` for the options.

        An idempotency key identifies one batch. If it is known with another number of entries, the
        call appends nothing and raises DuplicateEntry, whose `ids` are those of the stored batch.
        """
        items = [json_of(NewEntry(one) if isinstance(one, str) else one) for one in entries]
        if not items:
            self._client.check_open()
            return []
        request = Request("POST", "journal-batches", self.name, guarded(guard),
                          encoded({"entries": items}), key=key_or_new(idempotency_key),
                          is_key_automatic=idempotency_key is None)
        return list((await self._client.write(request))["ids"])

    async def read(self, after: int = 0, *, limit: int = 100) -> Page:
        """Returns up to `limit` entries with ids greater than `after`.

        Pass 0 to start at the oldest entry.
        """
        visible = self._client.part(_visible).get(as_text(self.name))
        query = {"after": after, "limit": limit, "visible": visible or None}
        page = await self._client.json(Request("GET", "journals", self.name, query))
        return parse(Page, {**page, "entries": page["items"], "more": page["next"] is not None})

    async def wait_visible(self, timeout: Duration | None = None) -> bool:
        """Waits until this client's reads contain every entry that has been acknowledged anywhere.

        Returns False if no quorum confirms that within `timeout`, by default the client's.

        After a failover, `read` waits until the next node has these entries, or raises Unavailable.
        This covers the last 10,000 journals that you waited for.
        """
        transport, name = self._client.transport, as_text(self.name)
        ms(timeout)  # This raises BadArgument for an invalid duration.
        tries = Tries(transport, in_seconds(timeout), urgent=True)
        try:
            reply = await transport.call(Request("GET", "cursors", name), tries=tries)
        except Unavailable:
            return False
        visible = self._client.part(_visible)
        visible[name] = max(visible.pop(name, 0), int(reply.json["last"]))
        if len(visible) > MAX_VISIBLE:
            del visible[next(iter(visible))]
        return True

    def follow(self, after: int | Literal["now"] = 0) -> Watch[Entry | Gap]:
        """Returns a watch that yields the entries after the id `after`, without duplicates.

        Pass 0 to start at the oldest entry, or "now" for new entries only. The watch yields a Gap
        if entries were deleted before they could be read.
        """
        request = Request("GET", "journals", self.name, {"after": after, "watch": True})
        return Watch(JournalWatch(self._client, request))

    def process(self, consumer: str, *, limit: int = 100) -> Worker[Batch | Gap]:
        """Returns a worker that yields batches of up to `limit` entries for a named consumer.

        When a batch is reported as done, the read position is saved under the consumer's name.

        The worker yields a Gap if entries were deleted before they were processed. The position
        passes that gap when you ask for the next item, either of this worker or of a later one of
        the same client. If the process exits or the client closes first, the gap is reported again.
        If several loops share the worker, the others wait while one has a gap. A direct call of
        `take` does not wait, and passes the gap.

        A named instance has its own replicated position, so every instance processes every entry,
        through any node. If it has several workers for one consumer, all but one stand by.

        Otherwise, the position is stored only on the node to which the worker first connected, and
        that node's clients share it. If the node goes down, the worker waits for it. An unnamed
        client with a TCP address raises BadArgument, unless it has `sessions=False`.
        """
        query = {"consumer": checked_name(consumer), "limit": limit, **self._client.identity}
        check_may_process(self._client)
        request = Request("POST", "work/journals", self.name, query,
                          headers={"Coterie-Gaps": "acknowledge"})
        return Worker(CursorFeed(self._client, request), lambda item: gap_or(item, Batch))

    def index_feed(self, index: Index, *, limit: int = 100) -> IndexFeed:
        """Starts to keep a local index up to date, with batches of up to `limit` entries.

        The index stores its own position, so the feed uses no cursor. It calls `index.rebuild` if
        there is no index, or if entries after its position have expired or were lost in a restore.
        Always change your own data before you append its entry.
        """
        def call(method: str, *arguments: object) -> object:
            return getattr(index, method)(*arguments)

        IndexLoop.check(index, limit)
        return IndexFeed(IndexLoop(self._client, as_text(self.name), call, limit), self._owner)

    async def peek(self, consumer: str, *, limit: int = 100) -> list[Entry]:
        """Returns up to `limit` entries that the consumer has not processed yet.

        Without a quorum, a named instance gets them from a node's replica, which may be outdated.
        """
        page = (await pending(self._client, self.name, optional_name(consumer), limit)
                or await self._at_node("GET", "pending", consumer=consumer, limit=limit))
        return [parse(Entry, item) for item in page["items"]]

    async def count(self, consumer: str) -> int:
        """Returns the number of entries that the consumer has not processed. See `peek`."""
        if page := await pending(self._client, self.name, optional_name(consumer), 1):
            return len(page["items"]) + int(page["behind"])
        return int((await self._at_node("GET", "cursors", consumer=consumer))["count"])

    async def reset(self, consumer: str) -> None:
        """Makes the consumer skip all existing entries.

        For a named instance, raises Busy while a worker of this consumer is open.
        """
        if cursor := await cursor_of(self._client, self.name, checked_name(consumer)):
            await cursor.skip_all()
        else:
            await self._at_node("POST", "cursors", consumer=consumer)

    async def consumers(self) -> list[Consumer]:
        """Returns the consumers that the node stores, which excludes those of named instances."""
        return [parse(Consumer, one) for one in (await self._at_node("GET", "consumers"))["items"]]

    async def remove_consumer(self, consumer: str) -> None:
        """Deletes a position that the node stores. The consumer must not be running."""
        await self._at_node("DELETE", "consumers", consumer=checked_name(consumer))

    async def set_retention(self, seconds: Duration) -> None:
        """Sets how long the journal keeps its entries. The minimum is one second."""
        await self._patch({"retention_ms": ms(seconds)})

    async def set_max_message_length(self, characters: int) -> None:
        """Sets the maximum length of a message, from 2,047 to 1,048,576 characters."""
        await self._patch({"max_message_length": characters})

    async def _patch(self, change: Json) -> None:
        await self._client.write(Request("PATCH", "journals", self.name, body=encoded(change)))

    async def _at_node(self, method: str, route: str, **query: object) -> Json:
        """Calls the node that stores the cursors. Another node would have different positions."""
        transport, request = self._client.transport, Request(method, route, self.name, query)
        node = self._client.cursor_node or transport.node
        return (await transport.call(request, only_at=node)).json
