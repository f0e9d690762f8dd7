"""For how long what a stream holds is sure, by this machine's monotonic clock."""

from __future__ import annotations

import asyncio
import os
import time
from typing import Callable

from .clock import monotonic
from .shapes import Json

DRIFT = 0.001  # by so much the node's clock may be slower

_LEASE_CLOCK = getattr(time, "CLOCK_BOOTTIME", getattr(time, "CLOCK_MONOTONIC", None))


def lease_clock() -> float:
    """Reads a monotonic clock that keeps running while the machine is suspended."""
    return monotonic() if _LEASE_CLOCK is None else time.clock_gettime(_LEASE_CLOCK)


class Timeline:
    """Estimates when the node read the request, so that a late line does not count from now."""

    def __init__(self, sent: float) -> None:
        self._base = self._seen = sent

    def sure_until(self, line: Json, now: float) -> float:
        at: float = line["at_ms"] / 1000
        valid: float = line["valid_ms"] / 1000
        self._base = min(self._base + DRIFT * (now - self._seen), now - at)
        self._seen = now
        return self._base + at + valid


class Validity:
    """Once it is over it stays so. Any thread may ask; the child of a fork holds nothing."""

    def __init__(self, until: float, on_end: Callable[[], None],
                 clock: Callable[[], float] = monotonic) -> None:
        self._clock = clock
        self._until = until
        self._on_end = on_end
        self._is_over = False
        self._process = os.getpid()
        self._timer = self._set_timer()

    def is_over(self) -> bool:
        if self._clock() >= self._until or os.getpid() != self._process:
            self._is_over = True
        return self._is_over

    def left(self) -> float:
        return 0.0 if self.is_over() else max(self._until - self._clock(), 0.0)

    def renew(self, until: float) -> None:
        if not self.is_over():
            self._until = until
            self._timer.cancel()
            self._timer = self._set_timer()

    def cancel(self) -> None:
        """Ends it without calling `on_end`."""
        self._is_over = True
        self._timer.cancel()

    def _set_timer(self) -> asyncio.TimerHandle:
        return asyncio.get_running_loop().call_later(self.left(), self._end)

    def _end(self) -> None:
        self._is_over = True
        self._on_end()
