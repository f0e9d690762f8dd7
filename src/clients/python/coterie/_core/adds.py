"""Combines concurrent adds to a queue into batches."""

from __future__ import annotations

import asyncio
import copy
import json
import time
from collections import OrderedDict
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from ..errors import Error, Indeterminate, Unavailable
from .http import Request, check_key, key_or_new
from .retries import Tries, passes
from .shapes import Json, as_text

if TYPE_CHECKING:
    from .client import Client

MAX_BATCH = 256
MAX_BATCH_BYTES = 256 << 10


class _Obstacle(NamedTuple):
    """The latest temporary error in a lane, and when it occurred."""

    error: Error
    seen: float


class _Add:
    """One call. `request` adds its entry alone; an automatic key is chosen only when it is sent."""

    def __init__(self, request: Request, timeout: float) -> None:
        self.request = request
        self.started = time.monotonic()
        self.deadline = self.started + timeout
        self.outcome: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self.doubt: Indeterminate | None = None  # An earlier batch may have added the entry.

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
        if self.doubt:
            self.doubt.__cause__ = error
        if not self.outcome.done():
            self.outcome.set_exception(self.doubt or error)

    def time_out(self, obstacle: _Obstacle | None) -> None:
        """Fails with the error that delayed this call, e.g. Limit if the queue was full."""
        if obstacle and obstacle.seen >= self.started:
            self.fail(copy.copy(obstacle.error))
        else:
            self.fail(Unavailable("the add timed out before it could be sent"))

    def on_batch_error(self, error: Error, derived_key: str) -> None:
        if isinstance(error, Indeterminate):
            if self.request.is_key_automatic:
                self.request = replace(self.request, key=derived_key, is_key_automatic=False)
            self.doubt = copy.copy(error)
            self.doubt.key = self.request.key or None
            if not self.request.key:
                self.fail(error)


class _Lane(NamedTuple):
    """The adds that can share a request. Automatic, explicit and missing keys cannot be mixed."""

    queue: str
    has_automatic_keys: bool
    has_explicit_keys: bool


class Adds:
    """Keeps one request in flight for each lane, which preserves the order of its calls."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._waiting: dict[_Lane, OrderedDict[_Add, None]] = {}
        self._sending: dict[_Lane, tuple[list[_Add], asyncio.Task[None]]] = {}
        self._obstacles: dict[_Lane, _Obstacle] = {}

    async def add(self, request: Request) -> int:
        """Returns the id of the request's entry."""
        self._client.check_open()
        if request.key:
            check_key(request.key)
        lane = _Lane(as_text(request.name), request.is_key_automatic, bool(request.key))
        add = _Add(request, self._client.timeout)
        if lane not in self._waiting:
            self._waiting[lane] = OrderedDict()
            asyncio.get_running_loop().call_soon(self._start_batch, lane)
        self._waiting[lane][add] = None
        try:
            return await add.outcome
        except asyncio.CancelledError:
            if lane in self._sending:
                self._waiting[lane].pop(add, None)
                batch, task = self._sending[lane]
                if all(one.outcome.done() for one in batch):
                    task.cancel()
            raise

    def _start_batch(self, lane: _Lane) -> None:
        def on_done(_: object) -> None:
            for add in self._sending.pop(lane)[0]:
                add.outcome.cancel()  # An outcome is missing only if the task was cancelled.
            self._start_batch(lane)

        if batch := _take_batch(self._waiting[lane]):
            # Closing the client must not cancel this task, which reports what may have been added.
            task = asyncio.ensure_future(self._send(lane, batch))
            task.add_done_callback(on_done)
            self._sending[lane] = batch, task
        else:
            del self._waiting[lane]
            self._obstacles.pop(lane, None)

    async def _send(self, lane: _Lane, batch: list[_Add]) -> None:
        """Gives each add its outcome. A failed batch is halved until each error has one owner."""
        now = time.monotonic()
        for add in batch:
            if add.deadline <= now:
                add.time_out(self._obstacles.get(lane))
        batch = [add for add in batch if not add.outcome.done()]
        if not batch:
            return
        key = key_or_new(None)
        # A queue that is too full for the batch may have room for a part of it.
        tries = Tries(self._client, batch[0].deadline - now, urgent=True,
                      retries_limits=len(batch) == 1)
        try:
            reply = await self._client.sessions.write(_request_for(batch, key), tries=tries)
            for index, add in enumerate(batch):
                if not add.outcome.done():
                    add.outcome.set_result(int(reply.json["ids"][index]))
            return
        except Exception as error:
            if isinstance(error, Error) and passes(error):
                self._obstacles[lane] = _Obstacle(error, time.monotonic())
            for index, add in enumerate(batch):
                if isinstance(error, Error) and len(batch) > 1:
                    add.on_batch_error(error, f"{key}/{index}")
                else:
                    add.fail(error)
        await self._send(lane, batch[:len(batch) // 2])
        await self._send(lane, batch[len(batch) // 2:])


def _take_batch(waiting: OrderedDict[_Add, None]) -> list[_Add]:
    batch: list[_Add] = []
    size = 0
    while waiting and len(batch) < MAX_BATCH:
        add = next(iter(waiting))
        if not add.outcome.done():
            size += len(add.request.body)
            if batch and size > MAX_BATCH_BYTES:
                break
            batch.append(add)
        del waiting[add]
    return batch


def _request_for(batch: list[_Add], key: str) -> Request:
    """The node gives the key KEY/INDEX to each entry of a batch that has none."""
    first = batch[0].request
    if len(batch) == 1:
        return replace(first, key=key) if first.is_key_automatic else first
    body = json.dumps({"entries": [add.entry() for add in batch]}).encode()
    return Request("POST", "queues", first.name, {"batch": True}, body,
                   key=key if first.key or first.is_key_automatic else None,
                   is_key_automatic=first.is_key_automatic)
