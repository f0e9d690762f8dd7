"""Journals: entries in one order, which every reader gets."""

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
    def __init__(self, client: Client, name: str) -> None:
        self._client = client
        self.name = name

    async def append(self, message: str, *, type: str | None = None, key: str | None = None,
                     guard: Guard | None = None) -> int:
        """Gives the entry's id. A second entry with the same key is not appended.

        Without `key` the client makes one, so that it can repeat the call. "" is none at all.
        """
        request = Request("POST", "journals", self.name, {"type": type, **guarded(guard)},
                          as_bytes(message), key=key_or_new(key))
        return int((await self._client.json(request))["ids"][0])

    async def append_all(self, entries: Iterable[NewEntry | str], *, key: str | None = None,
                         guard: Guard | None = None) -> list[int]:
        """All or none."""
        body = encoded({"entries": [json_of(NewEntry(one) if isinstance(one, str) else one)
                                    for one in entries]})
        request = Request("POST", "journals", self.name, {"batch": True, **guarded(guard)}, body,
                          key=key_or_new(key))
        return list((await self._client.json(request))["ids"])

    async def read(self, after: int = 0, *, limit: int = 100) -> Page:
        """The entries behind this id; with 0 from the oldest."""
        page = await self._client.json(
            Request("GET", "journals", self.name, {"after": after, "limit": limit}))
        return parse(Page, {**page, "entries": page["items"], "more": page["next"] is not None})

    def follow(self, after: int | Literal["now"] = 0) -> Watch[Entry | Gap]:
        """Each entry behind this id, once, as they come."""
        request = Request("GET", "journals", self.name, {"after": after, "watch": True})
        return Watch(JournalWatch(self._client, request))

    def process(self, consumer: str, *, limit: int = 100) -> Worker[Batch | Gap]:
        """Batches from the consumer's position on, which moves when one is done.

        Each node has positions of its own, so the worker stays with the node where it began.
        """
        query = {"consumer": consumer, "limit": limit}
        request = Request("POST", "work/journals", self.name, query)
        return Worker(WorkFeed(self._client, request, stays_at_node=True),
                      lambda item: item if isinstance(item, Gap) else Batch(item))
