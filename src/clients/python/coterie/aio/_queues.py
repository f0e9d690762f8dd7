"""Queues: each entry is done by one worker at a time, until it is done."""

from __future__ import annotations

from dataclasses import replace
from typing import AsyncIterator, Iterable

from .._core.client import Client
from .._core.http import Request, key_or_new
from .._core.shapes import as_bytes, encoded, json_of, ms, parse
from .._core.work import WorkFeed
from ..records import NewTask, QueueEntry, QueueInfo, QueueOptions
from ._streams import Worker
from ._work import Task


class Queue:
    def __init__(self, client: Client, name: str) -> None:
        self._client = client
        self.name = name

    async def add(self, message: str, *, type: str | None = None, key: str | None = None,
                  group: str | None = None, priority: int | None = None,
                  delay: float | None = None, expires: float | None = None) -> int:
        """Gives the entry's id. A second entry with the same key is not added.

        Without `key` the client makes one, so that it can repeat the call. "" is none at all.
        """
        query = {"type": type, "group": group, "priority": priority, "delay_ms": ms(delay),
                 "expires_ms": ms(expires)}
        request = Request("POST", "queues", self.name, query, as_bytes(message),
                          key=key_or_new(key))
        return int((await self._client.json(request))["ids"][0])

    async def add_all(self, entries: Iterable[NewTask | str], *,
                      key: str | None = None) -> list[int]:
        """All or none. Those without a key get one that is made of `key` and their place."""
        tasks = [NewTask(one) if isinstance(one, str) else one for one in entries]
        # An empty key of its own would keep an entry from getting that, and be added twice.
        body = encoded({"entries": [json_of(replace(one, key=one.key or None)) for one in tasks]})
        request = Request("POST", "queues", self.name, {"batch": True}, body, key=key_or_new(key))
        return list((await self._client.json(request))["ids"])

    def work(self, concurrency: int = 1, *, at_a_time: int | None = None) -> Worker[Task]:
        """So many entries are out at once."""
        query = {"at_a_time": concurrency if at_a_time is None else at_a_time}
        request = Request("POST", "work/queues", self.name, query)
        return Worker(WorkFeed(self._client, request), Task)

    async def info(self) -> QueueInfo:
        return parse(QueueInfo, await self._client.json(Request("GET", "queues", self.name)))

    async def configure(self, options: QueueOptions) -> QueueOptions:
        """Sets all options, for all nodes."""
        request = Request("PUT", "queues", self.name, body=encoded(json_of(options)))
        return parse(QueueOptions, await self._client.json(request))

    def dead_letters(self) -> AsyncIterator[QueueEntry]:
        """What has failed for good."""
        return self._client.items(QueueEntry, Request("GET", "aside", self.name))

    aside = dead_letters

    async def retry(self, id: int) -> bool:
        """Whether that entry was aside. It has all its attempts again."""
        request = Request("POST", "aside", self.name, {"id": id})
        return bool((await self._client.json(request))["count"])

    async def remove(self, id: int) -> bool:
        """Whether that entry was there. Raises Busy while a worker has it."""
        request = Request("DELETE", "aside", self.name, {"id": id})
        return bool((await self._client.json(request))["count"])

    async def drop(self) -> None:
        """Removes a queue that has no workers, with its entries."""
        await self._client.call(Request("DELETE", "queues", self.name))
