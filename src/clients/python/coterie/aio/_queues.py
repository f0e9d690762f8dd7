"""Durable work queues."""

from __future__ import annotations

from dataclasses import replace
from typing import AsyncIterator, Iterable

from .._core.deliveries import Source
from .._core.http import Request, key_or_new
from .._core.owner import Owner, Service
from .._core.session_work import DeliveryFeed
from .._core.shapes import as_bytes, as_text, encoded, json_of, ms, parse
from ..errors import BadArgument
from ..records import NewTask, QueueEntry, QueueInfo, QueueOptions
from ._streams import Worker
from ._work import Task


class Queue(Service):
    """A durable work queue. Each entry is delivered at least once, to one worker at a time."""

    def __init__(self, owner: Owner, name: str) -> None:
        super().__init__(owner)
        self.name = name

    async def add(self, message: str, *, type: str | None = None, key: str | None = None,
                  group: str | None = None, priority: int | None = None,
                  delay: float | None = None, expires: float | None = None) -> int:
        """Adds an entry and returns its id once it is durable. Raises Limit if the queue is full.

        `key` is an idempotency key: within the deduplication window, a second call with the same
        key adds nothing and returns the original id. By default the client generates a key so that
        it can retry safely; pass "" to send none.

        Entries with the same `group` are processed one at a time. `priority` is 0 to 9, highest
        first (default: 4). The entry becomes ready after `delay` seconds, and is discarded if it
        has not started within `expires` seconds.
        """
        query = {"type": type, "group": group, "priority": priority, "delay_ms": ms(delay),
                 "expires_ms": ms(expires)}
        request = Request("POST", "queues", self.name, query, as_bytes(message),
                          key=key_or_new(key), is_key_automatic=key is None)
        return int((await self._client.write(request))["ids"][0])

    async def add_all(self, entries: Iterable[NewTask | str], *,
                      key: str | None = None) -> list[int]:
        """Adds the entries atomically and returns their ids.

        Raises Limit if the entries would exceed the queue's size limits.

        An entry without its own idempotency key gets one derived from `key` and its index. By
        default the client generates a key so that it can retry safely; pass "" to send none.
        """
        tasks = [NewTask(one) if isinstance(one, str) else one for one in entries]
        # An empty key of its own would keep an entry from getting that, and be added twice.
        body = encoded({"entries": [json_of(replace(one, key=one.key or None)) for one in tasks]})
        request = Request("POST", "queues", self.name, {"batch": True}, body, key=key_or_new(key),
                          is_key_automatic=key is None and not any(one.key for one in tasks))
        return list((await self._client.write(request))["ids"])

    def work(self, concurrency: int = 1, *, at_a_time: int | None = None) -> Worker[Task]:
        """Returns a worker that yields the queue's entries as Task objects.

        The worker receives up to `concurrency` entries at once. To process them in parallel,
        iterate over it from that many threads or tasks. `at_a_time` is an alias of `concurrency`.
        """
        slots = concurrency if at_a_time is None else at_a_time
        if slots is None:  # Version 0.3.0 accepts the result of os.getenv() for an unset variable.
            slots = 1
        if not str(slots).isdecimal() or int(slots) < 1:
            raise BadArgument(f"invalid concurrency {slots}: use a whole number above 0")
        request = Request("POST", "work/queues", self.name, {"at_a_time": slots})
        source = Source("queues", as_text(self.name))
        return Worker(DeliveryFeed(self._client, request, source, int(slots)), Task)

    async def info(self) -> QueueInfo:
        """Returns the queue's statistics and options. Raises NotFound if it does not exist."""
        return parse(QueueInfo, await self._client.json(Request("GET", "queues", self.name)))

    async def configure(self, options: QueueOptions) -> QueueOptions:
        """Replaces the queue's options cluster-wide, and returns them with defaults filled in."""
        request = Request("PUT", "queues", self.name, body=encoded(json_of(options)))
        return parse(QueueOptions, await self._client.write(request))

    def dead_letters(self) -> AsyncIterator[QueueEntry]:
        """Iterates over the dead letters: entries that were rejected or failed too many times."""
        return self._client.items(QueueEntry, Request("GET", "aside", self.name))

    aside = dead_letters

    async def retry(self, id: int) -> bool:
        """Moves a dead letter back into the queue and resets its attempt count.

        Returns False if there is no dead letter with this id.
        """
        request = Request("POST", "aside", self.name, {"id": id})
        return bool((await self._client.json(request))["count"])

    async def remove(self, id: int) -> bool:
        """Removes a waiting or dead-lettered entry, and returns whether it existed.

        Raises Busy if a worker is processing the entry.
        """
        request = Request("DELETE", "aside", self.name, {"id": id})
        return bool((await self._client.json(request))["count"])

    async def drop(self) -> None:
        """Deletes the queue and all its entries. Fails if the queue still has workers."""
        await self._client.write(Request("DELETE", "queues", self.name))
