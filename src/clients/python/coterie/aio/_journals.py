"""Journals: durable, ordered logs."""

from __future__ import annotations

from typing import Iterable, Literal

from .._core.client import Client
from .._core.http import Request, key_or_new
from .._core.shapes import as_bytes, encoded, guarded, json_of, parse
from .._core.watches import JournalWatch
from .._core.work import WorkFeed
from ..records import Entry, Gap, Guard, NewEntry, Page
from ._streams import Watch, Worker
from ._work import Batch


class Journal:
    """A durable, append-only log. Every reader receives every entry in the same order."""

    def __init__(self, client: Client, name: str) -> None:
        self._client = client
        self.name = name

    async def append(self, message: str, *, type: str | None = None, key: str | None = None,
                     guard: Guard | None = None) -> int:
        """Appends an entry and returns its id once it is durable.

        `key` is an idempotency key: a retry with the same key appends nothing and returns the
        original id. By default the client generates a key so that it can retry safely; pass "" to
        send none. If you pass a lock's `guard`, the call raises LockLost if you no longer hold that
        lock.
        """
        request = Request("POST", "journals", self.name, {"type": type, **guarded(guard)},
                          as_bytes(message), key=key_or_new(key))
        return int((await self._client.json(request))["ids"][0])

    async def append_all(self, entries: Iterable[NewEntry | str], *, key: str | None = None,
                         guard: Guard | None = None) -> list[int]:
        """Appends the entries atomically and returns their ids. See `append` for the options."""
        body = encoded({"entries": [json_of(NewEntry(one) if isinstance(one, str) else one)
                                    for one in entries]})
        request = Request("POST", "journals", self.name, {"batch": True, **guarded(guard)}, body,
                          key=key_or_new(key))
        return list((await self._client.json(request))["ids"])

    async def read(self, after: int = 0, *, limit: int = 100) -> Page:
        """Returns up to `limit` entries with ids greater than `after`.

        Pass 0 to start at the oldest entry.
        """
        page = await self._client.json(
            Request("GET", "journals", self.name, {"after": after, "limit": limit}))
        return parse(Page, {**page, "entries": page["items"], "more": page["next"] is not None})

    def follow(self, after: int | Literal["now"] = 0) -> Watch[Entry | Gap]:
        """Returns a watch that yields the entries after the id `after`, without duplicates.

        Pass 0 to start at the oldest entry, or "now" for new entries only. The watch yields a Gap
        if entries were deleted before they could be read.
        """
        request = Request("GET", "journals", self.name, {"after": after, "watch": True})
        return Watch(JournalWatch(self._client, request))

    def process(self, consumer: str, *, limit: int = 100) -> Worker[Batch | Gap]:
        """Returns a worker that yields batches of up to `limit` entries for a named consumer.

        When a batch is reported as done, the read position is saved under the consumer's name. The
        worker yields a Gap if entries were deleted before they were processed.

        The position is stored only on the node to which the worker first connected. If that node
        goes down, the worker waits for it instead of failing over.
        """
        query = {"consumer": consumer, "limit": limit}
        request = Request("POST", "work/journals", self.name, query)
        return Worker(WorkFeed(self._client, request, stays_at_node=True),
                      lambda item: item if isinstance(item, Gap) else Batch(item))
