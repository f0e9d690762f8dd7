"""Sends calls and opens streams at whichever node works, and retries what is safe to retry."""

from __future__ import annotations

import asyncio
import contextlib
import copy
import math
from typing import Awaitable, Callable, Iterator

from ...errors import Error, Indeterminate, Limit, Unavailable, error_of
from ..common.clock import monotonic
from ..common.fallbacks import NO_QUORUM
from ..common.runtime import Runtime
from ..common.shapes import Json, ms
from ..common.waiting import gather
from .addresses import BRIEF, Addresses
from .connections import Connection
from .failover import LATENESS, Failover, Settings
from .http import NODE_SHARE, Path, Reply, Request, Timing
from .lanes import Attempt, Lanes
from .nodes import Node
from .replies import NotSent
from .retries import Failure, Tries, interruption_of, is_committed, passes, stopped_node

SILENCE = 15.0  # a stream without a line for so long is dead
UPLOAD_RATE = 1 << 20  # The end of an upload is invisible, so this many bytes add a second.
ORDINARY_REFUSALS = (404, 409, 412)  # With these statuses, a call may return instead of raising.
CONFIRMED_ROUTES = ("sessions", "session/renew")  # They succeed only at a node with a quorum.


class Transport(Failover):
    def __init__(self, runtime: Runtime, settings: Settings) -> None:
        super().__init__(runtime, settings)
        self._lanes = {node: Lanes(runtime, pool, self.fallbacks)
                       for node, pool in self.pools.items()}
        self.addresses = Addresses(self)
        # While it is set, a call that a node has answered awaits it, for at most the given time.
        self.on_answer: Callable[[Node, float], Awaitable[None]] | None = None

    # ---- calls

    async def call(self, request: Request, lasts: float = 0, *, tries: Tries | None = None,
                   only_at: Node | None = None, failure: Failure | None = None,
                   extends_timeout: bool = True) -> Reply:
        """Calls any node. `lasts` is how long the request waits for an event by its nature.

        That time is added to the call's timeout, unless `extends_timeout` is false. `failure` is
        the outcome of a first attempt that the caller has made itself.
        """
        tries = tries or Tries(self, urgent=self.settings.fails_over_early)
        fails_over_early = self.settings.fails_over_early and not only_at
        end = tries.end + (lasts if extends_timeout else 0)
        doubt: Indeterminate | None = None
        no_quorum: Error | None = None
        try:
            while True:
                node = failure.node if failure else only_at or self.node
                try:
                    if failure:
                        raise failure.error
                    if request.follows_majority and self.addresses.follows_majority:
                        node = await self.addresses.route(node, tries.left())
                    if fails_over_early and not request.may_repeat:
                        await self._check_responsive(node, tries)
                    timing = self.timing_of_call(request, tries, fails_over_early, lasts, end)
                    return await self.send(node, request, timing)
                except Indeterminate as error:
                    if not request.may_repeat:
                        self.avoid(node)
                        raise
                    if request.method != "GET":
                        doubt, error.idempotency_key = error, request.key
                    await tries.after(node, Unavailable(str(error)))
                except Error as error:
                    if not (passes(error) if only_at else tries.may_retry(error)):
                        raise
                    if request.needs_quorum and error.code == "no_quorum":
                        no_quorum = error
                    await tries.after(node, error)
                failure = None
        except Error as error:
            if no_quorum and passes(error):  # The last address may simply be down.
                raise no_quorum from None
            # A later error says nothing about the earlier attempt.
            if doubt and not stopped_node(error):
                raise doubt from error
            raise

    async def call_only(self, node: Node, request: Request) -> Reply:
        """Calls one node, and retries only a temporary limit and a call that was never sent."""
        tries = Tries(self)
        timing = Timing(ms(self.patience), self.patience + LATENESS, tries.end)
        while True:
            try:
                return await self.send(node, request, timing)
            except Error as error:
                if not (isinstance(error, Limit) and passes(error) or isinstance(error, NotSent)):
                    raise
                await tries.after(node, error)

    # ---- attempts

    def timing_of_attempt(self, request: Request, limit: float, lasts: float = 0,
                          end: float = math.inf) -> Timing:
        """Limits an attempt to a node that is `limit` seconds late. This method is thread-safe."""
        self.addresses.fail_back()
        lasts += len(request.body) / UPLOAD_RATE
        return Timing(int((limit * NODE_SHARE + lasts) * 1000), limit + lasts, end)

    def timing_of_call(self, request: Request, tries: Tries, fails_over_early: bool, lasts: float,
                       end: float) -> Timing:
        """Returns the limits of the next attempt of `call`. This method is thread-safe."""
        if fails_over_early and request.may_repeat:
            return self.timing_of_attempt(request, tries.begin_attempt(), lasts, end)
        # A request that cannot be retried has no better use for its time than to wait.
        waits = self.patience if request.may_repeat else max(tries.left(), self.patience)
        return Timing(ms(self.patience), waits + lasts + LATENESS, end)

    async def attempt(self, node: Node, request: Request, limit: float, lasts: float = 0,
                      end: float = math.inf) -> Reply:
        """Makes one attempt, which fails if the node is silent for `limit` seconds too long."""
        return await self.send(node, request, self.timing_of_attempt(request, limit, lasts, end))

    async def send(self, node: Node, request: Request, timing: Timing) -> Reply:
        """Makes one attempt. If the node fails it, the calls that wait for that node move on."""
        is_alone = request.path is Path.ALONE or request.path is Path.PINNED
        send = self.pools[node].exchange if is_alone else self._lanes[node].send
        self.runtime.check_open()
        try:
            reply = await send(request, timing)
        except (Unavailable, Indeterminate) as error:
            self._move_on_after(node, error)
            raise
        except Error as error:
            if error.problem.get("status") in ORDINARY_REFUSALS:
                await self._after_answer(node, request, timing.deadline)
            raise
        if request.needs_quorum:
            self.fallbacks.end(NO_QUORUM)
        if request.route in CONFIRMED_ROUTES or reply.json.get("quorum"):
            self.addresses.confirm(node)
        await self._after_answer(node, request, timing.deadline)
        return reply

    @contextlib.contextmanager
    def begin_reads(self, node: Node, requests: list[Request],
                    tries: Tries) -> Iterator[list[Attempt]]:
        """Makes the first attempt of `call` for reads that differ only in their names.

        This saves a task and a timer for each of them. It cannot be used while `on_answer` is set.
        """
        def on_done(attempt: Attempt) -> None:
            if not attempt.cancelled() and (error := attempt.exception()):
                self._move_on_after(node, error)

        self.runtime.check_open()
        timing = self.timing_of_call(requests[0], tries, self.settings.fails_over_early, 0,
                                     tries.end)
        with self._lanes[node].send_together(requests, timing) as attempts:
            for attempt in attempts:
                attempt.add_done_callback(on_done)
            yield attempts

    async def finish_read(self, node: Node, request: Request, tries: Tries,
                          attempt: Attempt) -> Reply:
        """Continues one read of `begin_reads` as a call of its own."""
        failure = None
        try:
            if reply := await attempt:
                return reply
        except Error as error:
            failure = Failure(node, error.with_traceback(None))
        return await self.call(request, tries=copy.copy(tries), failure=failure)

    def _move_on_after(self, node: Node, error: BaseException) -> None:
        """Sends the calls that wait for the node elsewhere, if the error is a failure of it."""
        if isinstance(error, (Unavailable, Indeterminate)) and len(self.nodes) > 1 and not (
                isinstance(error, NotSent) or is_committed(error)
                or error.code in ("session_ended", "passive")):
            self._lanes[node].move_on(has_responded="status" in error.problem)

    async def _after_answer(self, node: Node, request: Request, end: float) -> None:
        """Leaves half of the remaining time for the call's further requests."""
        if self.on_answer and request.route != "sessions":
            await self.on_answer(node, min(end - monotonic(), self.timeout) / 2)

    async def _check_responsive(self, node: Node, tries: Tries) -> None:
        """Keeps a request that cannot be retried away from a node that is already frozen."""
        is_stale = monotonic() > self.pools[node].responded + self.attempt_time
        if len(self.nodes) > 1 and is_stale:
            try:
                await self.attempt(node, Request("GET", "status", headers=BRIEF),
                                   tries.begin_attempt(), end=tries.end)
            except Indeterminate as error:
                raise Unavailable(str(error)) from error

    # ---- streams

    async def open(self, node: Node, request: Request, limit: float | None = None) -> Connection:
        """Begins a stream on a connection of its own. The caller gives the connection back."""
        silence = min(limit or self.stream_time, SILENCE)
        end = monotonic() + silence
        timing = Timing(None, silence, monotonic() + SILENCE)
        connection = await self.pools[node].open(request, timing)
        connection.timing = Timing(None, SILENCE)
        if request.needs_quorum:
            self.fallbacks.end(NO_QUORUM)
        try:
            await self._after_answer(node, request, end)
        except BaseException:
            self.give_back(connection)
            raise
        return connection

    async def line(self, connection: Connection) -> Json | None:
        """None after the last one. Raises the error that this has."""
        line = await connection.line()
        if line["type"] != "end":
            return line
        with contextlib.suppress(Indeterminate):
            await connection.whole()
        if line.get("error"):
            raise interruption_of(error_of(line["error"]))
        return None

    def give_back(self, connection: Connection) -> None:
        self.pools[connection.node].give_back(connection)

    # ---- closing

    def disconnect(self) -> list[asyncio.Task[object]]:
        """Closes all connections and cancels all background tasks. Returns these tasks."""
        tasks = self.runtime.close()
        for pool in self.pools.values():
            pool.close()
        return tasks

    async def close(self) -> None:
        await gather(self.disconnect(), return_exceptions=True)
        for pool in self.pools.values():
            await pool.wait_closed(LATENESS)
