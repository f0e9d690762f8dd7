"""Which errors are retried, and the timeouts and backoff of the attempts."""

from __future__ import annotations

import logging
import math
import random
import ssl
import time
from typing import TYPE_CHECKING

from ..errors import BadArgument, Error, Limit, NotAllowed, Unavailable
from .nodes import Node

if TYPE_CHECKING:
    from .client import Client

# A node gets this share of an attempt's time, so that its own error arrives before the timeout.
NODE_SHARE = 0.8

log = logging.getLogger("coterie")
_random = random.SystemRandom()  # differs after a fork, and leaves the program's seed alone


def passes(error: Error) -> bool:
    """Whether nothing was done, and it may go better later or elsewhere."""
    return isinstance(error, Unavailable) or (
        isinstance(error, Limit) and "retry_after" in error.problem and not is_too_large(error))


def interruption_of(error: Error) -> Error:
    """Converts the error that ended an admitted stream.

    The token may only have been narrowed, which the response to a new request shows.
    """
    return Unavailable(str(error), {"code": error.code}) if error.code == "no_token" else error


def is_too_large(error: Error) -> bool:
    """Whether the request can never succeed because of its size."""
    return error.problem.get("status") in (413, 431)


def is_committed(error: Error) -> bool:
    """Returns whether the error is the final outcome of a session's write."""
    return "log_index" in error.problem


def is_proxy_refusal(error: Error) -> bool:
    """Returns whether a proxy refused the request for a reason that may be temporary."""
    return ("status" in error.problem and "code" not in error.problem
            and not isinstance(error, (BadArgument, NotAllowed)) and not is_too_large(error))


class Tries:
    """Between the attempts at one thing: the next node, a growing pause, and the deadline.

    `urgent` keeps the backoff well below the session's TTL. After `refusal_deadline`, a missing
    quorum or a passive node is no longer waited out.
    """

    def __init__(self, client: Client, timeout: float, *, urgent: bool = False,
                 refusal_deadline: float = math.inf, retries_limits: bool = True) -> None:
        self._client = client
        self._end = time.monotonic() + timeout
        self._is_urgent = urgent
        self._refusal_deadline = refusal_deadline
        self._retries_limits = retries_limits
        self._longest = 0.02
        self._untrusted: set[Node] = set()
        self._failures = 0
        self._timeouts = 0
        self._times_out_at = math.inf

    def left(self) -> float:
        return self._end - time.monotonic()

    def begin_attempt(self) -> float:
        """Returns the attempt's timeout, which doubles whenever three attempts have timed out."""
        shortest = self._client.attempt_time
        limit = min(shortest * (1 << min(self._timeouts // 3, 5)), max(self.left(), shortest))
        self._times_out_at = time.monotonic() + limit * NODE_SHARE
        return limit

    async def after(self, node: Node, error: Error, *, is_in_doubt: bool = False) -> None:
        """Raises the error when there is to be no further attempt."""
        await self._client.move_to_loop()
        self._client.check_open()
        if isinstance(error, Limit) and not self._retries_limits and not is_in_doubt:
            raise error
        if error.code != "session_ended":
            self._client.avoid(node)
        now = time.monotonic()
        self._failures += 1
        self._timeouts += now >= self._times_out_at
        self._times_out_at = math.inf
        if isinstance(error.__cause__, ssl.SSLCertVerificationError):
            self._untrusted.add(node)
        hopeless = self._end < math.inf and len(self._untrusted) == len(self._client.nodes)
        is_overdue = (now > self._refusal_deadline and error.code in ("no_quorum", "passive")
                      and self._failures >= len(self._client.nodes))
        pause = error.problem.get("retry_after", 0) + self._longest * _random.uniform(0.5, 1)
        self._longest = min(self._longest * 2, 2.0)
        if self._is_urgent and not isinstance(error, Limit):
            pause = min(pause, self._client.attempt_time * _random.uniform(0.125, 0.25))
        if hopeless or is_overdue or pause >= self.left():
            raise error
        await self._client.pause(pause)
