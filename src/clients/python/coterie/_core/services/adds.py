"""Keeps the order of the adds to a queue, and combines concurrent ones into batches."""

from __future__ import annotations

import asyncio
import copy
import json
from collections import OrderedDict
from dataclasses import replace
from typing import Callable

from ...errors import Error, Indeterminate, Limit, Unavailable
from ..common.clock import monotonic
from ..common.shapes import Json, as_text
from ..common.waiting import start_task
from ..transport.http import Request, check_key, key_or_new
from ..transport.retries import Tries, is_committed, passes, shortest_attempt, stopped_node
from .client import Client

MAX_BATCH = 256
MAX_MIXED_BATCH = 16  # Automatic keys are forgotten early only if their request has no other keys.
MAX_BATCH_BYTES = 256 << 10


class _Add:
    """One call. `request` adds its entries alone. An automatic key is chosen when it is sent."""

    def __init__(self, request: Request, timeout: float) -> None:
        self.request = request
        self.is_list = request.route == "queue-batches"  # It is atomic, so it shares no request.
        # Entries with and without keys cannot share a request.
        self.kind = self if self.is_list else request.is_key_automatic or bool(request.key)
        self.deadline = monotonic() + timeout
        self.outcome: asyncio.Future[list[int]] = asyncio.get_running_loop().create_future()
        self.doubt: Indeterminate | None = None  # An earlier batch may have added the entry.
        self.obstacle: Error | None = None  # The latest temporary error that has delayed the entry.

    def entry(self) -> Json:
        """Converts options to the same text as `Request.encoded`. For enums, JSON would differ."""
        request = self.request
        members: Json = {**request.query, "key": f"{request.key}" if request.key else None,
                         "traceparent": request.headers.get("Traceparent")}
        entry = {name: value if isinstance(value, int) else as_text(value)
                 for name, value in members.items() if value is not None and value is not False}
        entry["message"] = request.body.hex() if "binary" in entry else request.body.decode()
        return entry

    def fail(self, error: Exception) -> None:
        if stopped_node(error):
            self.doubt = None
        if self.doubt:
            self.doubt.__cause__ = error
            if isinstance(error, Indeterminate) and is_committed(error):
                self.doubt.idempotency_key = None  # The cluster may have forgotten it.
        if not self.outcome.done():
            self.outcome.set_exception(self.doubt or error)

    def time_out(self) -> None:
        self.fail(copy.copy(self.obstacle)
                  or Unavailable("the add timed out while it waited for earlier adds"))

    def on_batch_error(self, error: Error, derived_key: str) -> None:
        if isinstance(error, Indeterminate):
            if self.request.is_key_automatic:
                self.request = replace(self.request, key=derived_key, is_key_automatic=False)
            if self.request.resent_after is None:
                self.request = replace(self.request, resent_after=error.problem.get("resent_after"))
            self.doubt = copy.copy(error)
            self.doubt.idempotency_key = self.request.key or None
            if not self.request.key or is_committed(error):
                self.fail(error)


class Adds:
    """Routes each add to its lane. A lane exists only while it has adds."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._lanes: dict[str, _Lane] = {}

    async def add(self, request: Request) -> list[int]:
        """Returns the ids of the entries."""
        self._client.check_open()
        if request.key:
            check_key(request.key)
        queue = as_text(request.name)
        if queue not in self._lanes:
            self._lanes[queue] = _Lane(self._client, lambda: self._lanes.pop(queue))
        return await self._lanes[queue].add(_Add(request, self._client.transport.timeout))


class _Lane:
    """Keeps one request in flight, which preserves the order of the calls."""

    def __init__(self, client: Client, on_empty: Callable[[], object]) -> None:
        self._client = client
        self._on_empty = on_empty
        self._waiting: OrderedDict[_Add, None] = OrderedDict()
        self._batch: list[_Add] = []
        self._task: asyncio.Task[None] | None = None
        asyncio.get_running_loop().call_soon(self._next_batch)

    async def add(self, add: _Add) -> list[int]:
        self._waiting[add] = None
        try:
            return await add.outcome
        except asyncio.CancelledError:
            self._waiting.pop(add, None)
            if self._task and all(one.outcome.done() for one in self._batch):
                self._task.cancel()
            raise

    def _next_batch(self, _: object = None) -> None:
        for add in self._batch:
            add.outcome.cancel()  # An outcome is missing only if the task was cancelled.
        self._batch = _take_batch(self._waiting)
        if self._batch:
            # Closing the client must not cancel this task, which reports what may have been added.
            self._task = start_task(self._send(self._batch))
            self._task.add_done_callback(self._next_batch)
        else:
            self._on_empty()

    async def _send(self, batch: list[_Add]) -> None:
        """Gives each add its outcome. A failed batch is halved until each error has one owner."""
        now = monotonic()
        for add in batch:
            if add.deadline <= now + shortest_attempt(self._client.transport.timeout):
                add.time_out()
        batch = [add for add in batch if not add.outcome.done()]
        if not batch:
            return
        key = key_or_new(None)
        # A queue that is too full for the batch may have room for a part of it.
        tries = Tries(self._client.transport, batch[0].deadline - now, urgent=True,
                      retries_limits=len(batch) == 1)
        try:
            reply = await self._client.send(_request_for(batch, key), tries)
            ids = reply.json["ids"]
            for index, add in enumerate(batch):
                if not add.outcome.done():
                    add.outcome.set_result(ids if add.is_list else [int(ids[index])])
            return
        except Exception as error:
            if isinstance(error, Error) and passes(error):
                # A full queue is also the reason why the later adds cannot succeed.
                delayed = [*self._batch, *self._waiting] if isinstance(error, Limit) else batch
                for add in delayed:
                    add.obstacle = error
            for index, add in enumerate(batch):
                if isinstance(error, Error) and len(batch) > 1 and not stopped_node(error):
                    add.on_batch_error(error, f"{key}/{index}")
                else:
                    add.fail(error)
        await self._send(batch[:len(batch) // 2])
        await self._send(batch[len(batch) // 2:])


def _take_batch(waiting: OrderedDict[_Add, None]) -> list[_Add]:
    batch: list[_Add] = []
    size, key_kinds = 0, set()
    while waiting and len(batch) < MAX_BATCH:
        add = next(iter(waiting))
        if not add.outcome.done():
            size += len(add.request.body)
            key_kinds.add(add.request.is_key_automatic)
            if batch and (size > MAX_BATCH_BYTES or add.kind != batch[0].kind
                          or len(key_kinds) > 1 and len(batch) >= MAX_MIXED_BATCH):
                break
            batch.append(add)
        del waiting[add]
    return batch


def _request_for(batch: list[_Add], key: str) -> Request:
    """The node gives the key KEY/INDEX to each entry of a batch that has none."""
    first = batch[0].request
    if len(batch) == 1:
        return replace(first, key=key if first.is_key_automatic else first.key)
    body = json.dumps({"entries": [add.entry() for add in batch]}).encode()
    # A resent batch is a part of one earlier batch, so its adds have the same `resent_after`.
    return Request("POST", "queue-batches", first.name, body=body,
                   key=key if first.key or first.is_key_automatic else None,
                   is_key_automatic=all(add.request.is_key_automatic for add in batch),
                   resent_after=first.resent_after)
