"""Durable work queues."""

from __future__ import annotations

import math
from datetime import datetime
from typing import Any, AsyncIterator, Awaitable, Callable, Iterable

from .._core.common.clock import monotonic
from .._core.common.middleware import Adding
from .._core.common.shapes import (
    Json, as_bytes, as_text, checked_name, encoded, in_seconds, json_of, ms, parse, rfc3339)
from .._core.services.adds import Adds
from .._core.services.deliveries import Source
from .._core.services.owner import NamedService
from .._core.services.queue_codec import (
    check_start, entry_json, filter_query, is_binary, key_text, valid_traceparent)
from .._core.services.session_work import DeliveryFeed
from .._core.transport.http import Path, Request, key_or_new
from .._core.transport.retries import Tries
from ..errors import BadArgument, Error, Indeterminate, NotFound, Timeout
from ..records import (
    AddedEntry, Duration, EntryFilter, EntryStatus, NewTask, QueueEntry, QueueInfo, QueueOptions)
from ._streams import Worker
from ._work import Task

MAX_POLL = 5.0  # One request of `wait` lasts at most this many seconds.

_FINAL_STATES = ("completed", "dead", "cancelled", "expired")


class Queue(NamedService):
    """A durable work queue. Each entry is delivered at least once, to one worker at a time."""

    async def add(self, message: str | bytes, *, type: str | None = None,
                  idempotency_key: str | None = None, group: str | None = None,
                  priority: int | None = None, delay: Duration | None = None,
                  expires: Duration | None = None, handler_timeout: Duration | None = None,
                  traceparent: str | None = None, not_before: datetime | None = None,
                  attempts: int | None = None) -> int:
        """Adds an entry and returns its id once it is durable. Raises Limit if the queue is full.

        Within the deduplication window, a second call with the same `idempotency_key` adds nothing
        and returns the original id. By default the client generates a key so that it can retry
        safely; pass "" to send none.

        Entries with the same `group` are processed one at a time. `priority` is 0 to 9, highest
        first (default: 4). The entry becomes ready after `delay` seconds, or at the timezone-aware
        time `not_before`. An outage of the cluster prolongs a delay, but does not move that time.
        The entry is discarded if it has not started within `expires` seconds.

        `handler_timeout` replaces the queue's handler timeout. `traceparent` is a W3C trace context
        to pass to the worker; an invalid one is ignored. `attempts` replaces the queue's maximum
        number of attempts.

        Concurrent calls share requests, but keep their own outcomes. A client's calls of `add` and
        `add_all` for one queue take effect in order, unless they raise Indeterminate.
        """
        entry = NewTask(message, type, idempotency_key, group, priority, delay, expires,
                        handler_timeout, traceparent, not_before, attempts)
        with self._adding([entry]) as adding:
            adding.ids = [await self._add(adding.entries[0])]
        return adding.ids[0]

    def _adding(self, entries: Iterable[NewTask | str | bytes]) -> Adding:
        return Adding(self._client.middleware, ((self.name, one) for one in entries))

    async def _add(self, entry: NewTask) -> int:
        check_start(entry.delay, entry.not_before)
        body, trace = as_bytes(entry.message), valid_traceparent(entry.traceparent)
        query = {"type": entry.type, "group": entry.group, "priority": entry.priority,
                 "delay_ms": ms(entry.delay), "expires_ms": ms(entry.expires),
                 "handler_timeout_ms": ms(entry.handler_timeout), "attempts": entry.attempts,
                 "not_before": rfc3339(entry.not_before), "binary": is_binary(body)}
        request = Request("POST", "queues", self.name, query, body,
                          {"Traceparent": trace} if trace else {},
                          key=key_text(entry.idempotency_key),
                          is_key_automatic=entry.idempotency_key is None)
        return (await self._client.part(Adds).add(request))[0]

    async def add_if_absent(self, message: str | bytes, *, idempotency_key: str | None = None,
                            **options: Any) -> AddedEntry:
        """Adds an entry like `add`, and also returns whether `idempotency_key` was in use.

        The call is not ordered with concurrent adds.
        """
        entry = NewTask(message, idempotency_key=idempotency_key, **options)
        with self._adding([entry]) as adding:
            added = await self._add_if_absent(adding.entries[0])
            adding.ids = [added.id]
        return added

    async def _add_if_absent(self, entry: NewTask) -> AddedEntry:
        if not entry.idempotency_key:
            raise BadArgument("add_if_absent needs an idempotency_key that is not empty")
        request = Request("POST", "queue-batches", self.name, key=key_text(entry.idempotency_key),
                          body=encoded({"entries": [entry_json(entry)]}))
        reply = await self._client.write(request)
        return AddedEntry(reply["ids"][0], "duplicates" in reply)

    async def add_all(self, entries: Iterable[NewTask | str | bytes], *,
                      idempotency_key: str | None = None) -> list[int]:
        """Adds the entries atomically and returns their ids.

        Raises Limit if the entries would exceed the queue's size limits.

        An entry without its own key gets one derived from `idempotency_key` and its index. By
        default the client generates a key so that it can retry safely; pass "" to send none.
        """
        with self._adding(entries) as adding:
            adding.ids = await self._add_all(adding.entries, idempotency_key)
        return list(adding.ids)

    async def _add_all(self, entries: list[NewTask], key: str | None) -> list[int]:
        if not entries:
            self._client.check_open()
            return []
        tasks, key = [entry_json(one) for one in entries], key_text(key)
        request = Request(
            "POST", "queue-batches", self.name, body=encoded({"entries": tasks}),
            key=key_or_new(key),
            is_key_automatic=key is None and not any("key" in one for one in tasks))
        return await self._client.part(Adds).add(request)

    def work(self, concurrency: int = 1) -> Worker[Task]:
        """Returns a worker that yields the queue's entries as Task objects.

        The worker receives up to `concurrency` entries at once. To process them in parallel,
        iterate over it from that many threads or tasks.
        """
        if not str(concurrency).isdecimal() or int(concurrency) < 1:
            raise BadArgument(f"invalid concurrency {concurrency}: use a whole number above 0")
        request = Request("POST", "work/queues", self.name, {"at_a_time": concurrency},
                          needs_quorum=True)
        source = Source("queues", as_text(self.name))
        return Worker(DeliveryFeed(self._client, request, source, int(concurrency)), Task)

    async def info(self) -> QueueInfo:
        """Returns the queue's statistics and options. Raises NotFound if it does not exist."""
        return parse(QueueInfo, await self._client.json(Request("GET", "queues", self.name)))

    async def configure(self, options: QueueOptions) -> QueueOptions:
        """Replaces the queue's options cluster-wide, and returns them with defaults filled in.

        If `start_offline` defers the call, it returns the options without the defaults.
        """
        request = Request("PUT", "queues", self.name, body=encoded(json_of(options)))
        stored = await self._client.startup.declare(request)
        return options if stored is None else parse(QueueOptions, stored)

    async def pause(self) -> None:
        """Stops deliveries cluster-wide. Running handlers continue, and entries can be added."""
        await self._control({"paused": True}, self._client.write)

    async def resume(self) -> None:
        """Resumes the deliveries of a paused queue."""
        await self._control({"paused": False}, self._client.write)

    async def set_controls(self, *, max_concurrency: int | None = None,
                           rate_limit: int | None = None, rate_period: Duration | None = None,
                           handler_timeout: Duration | None = None,
                           result_ttl: Duration | None = None,
                           on_failure: str | None = None) -> None:
        """Changes the given controls and keeps the others. A value of 0 switches a control off.

        Across the cluster, at most `max_concurrency` entries are active, and at most `rate_limit`
        are delivered in any `rate_period`. After `handler_timeout`, a handler is asked to stop and
        its attempt fails. Finished entries and their results are kept for `result_ttl`.

        `on_failure` names another queue, or is "" for none. That queue receives a FailureNotice for
        each entry that is dead-lettered or expires.
        """
        await self._control({
            "max_concurrency": max_concurrency, "rate_limit": rate_limit,
            "rate_period_ms": ms(rate_period), "handler_timeout_ms": ms(handler_timeout),
            "result_ttl_ms": ms(result_ttl), "on_failure": on_failure},
            self._client.startup.declare)

    async def _control(self, changes: Json, send: Callable[[Request], Awaitable[object]]) -> None:
        await send(Request("PATCH", "queues", self.name, body=encoded(changes)))

    def entries(self, filter: EntryFilter = EntryFilter()) -> AsyncIterator[EntryStatus]:
        """Iterates over the matching entries in the order of their ids.

        Results are fetched in pages, so they are not a consistent snapshot.
        """
        request = Request("GET", "entries", self.name,
                          {**filter_query(filter), "newest_first": filter.newest_first})
        return self._client.items(EntryStatus, request)

    async def entry(self, id: int) -> EntryStatus | None:
        """Returns the entry's status, or None if it does not exist or is no longer kept."""
        try:
            return await self._look_up(id)
        except NotFound:
            return None

    async def wait(self, id: int, timeout: Duration | None = None) -> EntryStatus:
        """Waits until the entry is completed, dead, cancelled or expired, and returns its status.

        Raises Timeout after `timeout` seconds; a failover can delay that. Raises NotFound if the
        entry does not exist, and BadArgument if the queue has no result TTL. Raises Limit if the
        entry has completed, but its result exceeded 64 KiB.
        """
        timeout = in_seconds(timeout)
        deadline = math.inf if timeout is None else monotonic() + timeout
        while True:
            status = await self._look_up(id, min(max(deadline - monotonic(), 0), MAX_POLL))
            if status.state in _FINAL_STATES:
                return status
            if monotonic() >= deadline:
                raise Timeout(f"entry {id} of queue {self.name!r} is still {status.state} after "
                              f"{timeout} s: wait again, or cancel it")

    async def _look_up(self, id: int, wait: float | None = None) -> EntryStatus:
        transport, lasts = self._client.transport, wait or 0
        request = Request("GET", "entry", self.name, {"id": id, "wait_ms": ms(wait)},
                          needs_quorum=wait is not None,
                          path=Path.SHARED if wait is None else Path.ALONE)
        tries = Tries(transport, transport.timeout + lasts, urgent=self._client.options.enabled)
        reply = await transport.call(request, lasts, tries=tries)
        return parse(EntryStatus, reply.json)

    async def retry_now(self, id: int) -> bool:
        """Makes a delayed or dead-lettered entry ready. Returns False for any other entry."""
        return await self._change("retry", {"id": id}) > 0

    async def cancel(self, id: int) -> bool:
        """Cancels a waiting or active entry. Returns False for any other entry.

        The handler of an active entry is asked to stop, and its outcome is ignored. The entry stays
        active, and blocks its group, until the handler returns or its session ends.
        """
        return await self._change("cancel", {"id": id}) > 0

    async def retry_all(self, filter: EntryFilter = EntryFilter()) -> int:
        """Applies `retry_now` to the matching entries, and returns how many it changed.

        A filter without `states` selects dead letters. Like `cancel_all` and `purge`, this method
        commits one page at a time, so an error can leave some of the entries changed.
        """
        return await self._change("retry", filter_query(filter, "dead"))

    async def cancel_all(self, filter: EntryFilter = EntryFilter()) -> int:
        """Applies `cancel` to the matching entries, and returns how many it changed."""
        return await self._change("cancel", filter_query(filter))

    async def purge(self, filter: EntryFilter = EntryFilter(), *,
                    release_keys: bool = False) -> int:
        """Deletes the matching entries, by default all, and returns their number.

        Active entries are cancelled. `release_keys` also releases the entries' idempotency keys.
        """
        return await self._change("purge", {**filter_query(filter), "release_keys": release_keys})

    async def _change(self, action: str, selection: Json) -> int:
        request = Request("POST", "entries", self.name, {"action": action, **selection})
        count = 0
        try:
            async for page in self._client.pages(request):
                count += page["count"]
        except Error as error:
            if not count:
                raise
            raise Indeterminate(f"{count} entries were changed before an error: {error}") from error
        return count

    async def release_key(self, key: str) -> bool:
        """Lets an idempotency key add an entry again, and returns whether the key was in use."""
        request = Request("DELETE", "queue-keys", self.name, {"key": checked_name(key)})
        return bool((await self._client.write(request))["count"])

    def dead_letters(self) -> AsyncIterator[QueueEntry]:
        """Iterates over the dead letters: entries that were rejected or failed too many times."""
        return self._client.items(QueueEntry, Request("GET", "aside", self.name))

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
