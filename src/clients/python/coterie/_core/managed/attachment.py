"""Keeps `coterie attach` running for one client in one process.

It has a thread of its own, because it outlives the event loop of an asyncio client that is never
closed, and because a forked child attaches before its client has a loop.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
from typing import Callable, NamedTuple

from ...errors import BadArgument, Error, StartFailed
from ..common import native
from ..common.clock import monotonic
from ..common.runtime import log
from ..common.shapes import Json
from ..common.waiting import Bell
from .command import Command, Invocation
from .program import FIND_PROGRAM

EXIT_TIME = 30.0  # The command waits for at most 25 s for a node that is stopping.
MIN_BACKOFF, MAX_BACKOFF = 0.1, 5.0
STABLE_AFTER = 10.0  # A run of this length resets the backoff.

_LEVELS = {"debug": logging.DEBUG, "warn": logging.WARNING, "error": logging.ERROR}

_unfinished: set[Attachment] = set()


class Ready(NamedTuple):
    data: str
    node: str
    rewind: bool


class Attachment:
    """Without `report`, a failure of the first run is final, and `until_ready` raises it."""

    def __init__(self, invocation: Invocation,
                 report: Callable[[Error], object] | None = None) -> None:
        self.invocation = invocation
        self.report = report
        self._process = os.getpid()
        self._command: Command | None = None
        self._ready: Ready | None = None
        self._failure: Error | None = None
        self._detached, self._finished = native.Latch(), native.Latch()
        self._wakers: set[Callable[[], object]] = set()
        native.start_thread(self._supervise)

    async def until_ready(self) -> Ready:
        timeout = self.invocation.timeout_ms / 1000
        await self._until(lambda: self._ready or self._finished.is_set, timeout + EXIT_TIME)
        if self._ready:
            return self._ready
        self._kill()
        raise self._failure or StartFailed(
            f"{self.invocation.program} did not start a node within {timeout} s")

    def detach(self) -> None:
        """Gives up the node without waiting. This method is thread-safe."""
        if self._process == os.getpid():
            self._detached.set()
            if self._command:
                self._command.detach()

    async def close(self) -> None:
        """Detaches, and waits for the command, which may itself wait for the node to stop."""
        self.detach()
        if not await self._until(lambda: self._finished.is_set, EXIT_TIME):
            self._kill()

    def _kill(self) -> None:
        if self._command:
            self._command.kill()

    async def _until(self, condition: Callable[[], object], timeout: float) -> bool:
        loop, bell = asyncio.get_running_loop(), Bell()

        def wake() -> None:
            with contextlib.suppress(RuntimeError):  # The loop has been closed.
                loop.call_soon_threadsafe(bell.ring)

        self._wakers.add(wake)
        try:
            return await bell.until(condition, timeout)
        finally:
            self._wakers.discard(wake)

    # ---- the thread

    def _wake(self) -> None:
        for wake in self._wakers.copy():
            wake()

    def _supervise(self) -> None:
        _unfinished.add(self)
        try:
            backoff = 0.0
            while True:
                began = monotonic()
                was_ready, refusal, why = self._run()
                self._failure = refusal or StartFailed(why)
                if self._detached.is_set or not (self._ready or self.report):
                    return
                is_stable = was_ready and monotonic() - began > STABLE_AFTER
                backoff = min(max(0 if is_stable else 2 * backoff, MIN_BACKOFF), MAX_BACKOFF)
                if self.report and (refusal or not was_ready or backoff == MAX_BACKOFF):
                    self.report(self._failure)
                else:
                    log.warning("%s", self._failure)
                # A command that gives up a running node must not replace it with an empty one.
                if was_ready and refusal or self._detached.wait(backoff):
                    return
        finally:
            self._finished.set()
            _unfinished.discard(self)
            self._wake()

    def _run(self) -> tuple[bool, Error | None, str]:
        """Runs the command. Returns whether it got ready, its error line, and how it ended."""
        program = self.invocation.program
        try:
            command = self._command = Command(self.invocation)
        except OSError as error:
            return False, None, f"cannot run {program} ({error}): {FIND_PROGRAM}"
        was_ready, refusal, text = False, None, ""
        try:
            if self._detached.is_set:
                command.detach()
            for line in command.lines():
                kind, message = line.get("type"), str(line.get("message"))
                if kind == "log":
                    log.log(_LEVELS.get(str(line.get("level")), logging.INFO), "%s", message)
                elif kind == "ready":
                    was_ready = True
                    self._ready = Ready(line["data"], line["node"], bool(line.get("rewind")))
                    self._wake()
                elif kind == "error":
                    refusal = _error_of(line)
                elif kind == "text":
                    text = message[:500]
        finally:
            status = command.wait()
        ending = f"was killed by signal {-status}" if status < 0 else f"exited with status {status}"
        return was_ready, refusal, f"`{program} attach` {ending}{text and ': '}{text}"


def _error_of(line: Json) -> Error:
    kind = BadArgument if line.get("code") == BadArgument.code else StartFailed
    return kind(str(line.get("message")))


def detach_all() -> None:
    """Detaches this process from all nodes at its exit, and waits as `Attachment.close` does."""
    own = [one for one in _unfinished.copy() if one._process == os.getpid()]
    for one in own:
        one.detach()
    end = monotonic() + EXIT_TIME
    for one in own:
        one._finished.wait(end - monotonic())
