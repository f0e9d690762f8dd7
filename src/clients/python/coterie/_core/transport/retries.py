"""Which errors are retried, and the timeouts and backoff of the attempts."""

from __future__ import annotations

import asyncio
import contextlib
import math
import random
import ssl
from contextvars import ContextVar
from typing import Iterator, NamedTuple

from ...errors import Error, Limit, Unavailable
from ..common.clock import monotonic
from .failover import Failover
from .http import NODE_SHARE
from .nodes import Node
from .replies import NotSent

# Background failures are reported once they have lasted this long, which an election does not.
RECURRING = 5.0

_random = random.SystemRandom()  # differs after a fork, and leaves the program's seed alone
_time_limit: ContextVar[float] = ContextVar("coterie_time_limit", default=math.inf)


class Failure(NamedTuple):
    """The outcome of an attempt that has failed."""

    node: Node
    error: Error


@contextlib.contextmanager
def time_limit(seconds: float) -> Iterator[None]:
    """Shortens the timeout of each call that the caller makes inside the block."""
    token = _time_limit.set(seconds)
    try:
        yield
    finally:
        _time_limit.reset(token)


def shortest_attempt(timeout: float) -> float:
    """Returns the time that a retry needs. With less, a write would probably end in doubt."""
    return min(timeout / 10, 0.25)


def passes(error: Error) -> bool:
    """Whether nothing was done, and it may go better later or elsewhere."""
    return isinstance(error, Unavailable) and "required_level" not in error.problem or (
        isinstance(error, Limit) and "retry_after" in error.problem and not is_too_large(error))


def interruption_of(error: Error) -> Error:
    """Converts the error that ended an admitted stream.

    The token may only have been narrowed, which the response to a new request shows.
    """
    return Unavailable(str(error), {"code": error.code}) if error.code == "no_token" else error


def is_too_large(error: Error) -> bool:
    """Whether the request can never succeed because of its size."""
    return error.problem.get("status") in (413, 431)


def is_refused_by_proxy(error: Error) -> bool:
    return error.problem.get("proxy_status") == 413


def is_committed(error: Error) -> bool:
    """Returns whether the error is the final outcome of a session's write."""
    return "log_index" in error.problem


def stopped_node(error: Exception) -> bool:
    """Returns whether the request must never be repeated. Such a write may have been applied."""
    return isinstance(error, Error) and error.code == "internal_error"


class Tries:
    """Between the attempts at one thing: the next node, a growing pause, and the deadline.

    `urgent` keeps the backoff well below the session's TTL. After `refusal_deadline`, a missing
    quorum or a passive node is no longer waited out. No caller receives the errors of attempts
    that have no timeout or are `in_background`, so those are reported if they keep recurring.
    """

    # Most calls need one attempt, so the state of the retries starts with these shared values.
    _failures = _timeouts = 0
    _failing_since = _times_out_at = math.inf
    _attempt_factor = 1
    _longest = 0.02
    _error: Error | None = None  # The error of the latest attempt that was sent.
    _too_large: Error | None = None  # A proxy's 413, after which each address is tried.
    _tried: frozenset[Node] = frozenset()
    _untrusted: frozenset[Node] = frozenset()

    def __init__(self, failover: Failover, timeout: float | None = None, *, urgent: bool = False,
                 refusal_deadline: float = math.inf, retries_limits: bool = True,
                 in_background: bool = False) -> None:
        timeout = failover.timeout if timeout is None else timeout
        self._is_in_background = in_background or timeout == math.inf
        limit = _time_limit.get()
        self._timeout = limit if limit < timeout else timeout
        self.end = monotonic() + self._timeout
        self._failover = failover
        self._is_urgent = urgent
        self._refusal_deadline = refusal_deadline
        self._retries_limits = retries_limits

    def left(self) -> float:
        return self.end - monotonic()

    def cap(self, seconds: float) -> float:
        """Shortens a timeout to the time that is left."""
        return max(min(seconds, self.end - monotonic()), 0.001)

    def begin_attempt(self) -> float:
        """Returns the attempt's timeout, which doubles whenever three attempts have timed out."""
        limit = self._failover.attempt_time * self._attempt_factor
        self._times_out_at = monotonic() + limit * NODE_SHARE
        return limit

    def may_retry(self, error: Error) -> bool:
        """Like `passes`, but also lets `after` try the other addresses after a proxy's 413."""
        if is_refused_by_proxy(error):
            self._too_large = error
        return passes(error) or error is self._too_large

    async def after(self, node: Node, error: Error, *, is_in_doubt: bool = False) -> None:
        """Raises the error when there is to be no further attempt."""
        failover = self._failover
        failover.runtime.check_open()
        if isinstance(error, NotSent):  # The call continues at the next address without a backoff.
            if self.left() <= shortest_attempt(self._timeout):
                raise self._error or error
            failover.avoid(node)
            return await asyncio.sleep(0)
        # Only a deadline needs the error later. Without one, this object can last as long as the
        # client, and the error's traceback would keep its predecessors and their sessions alive.
        earlier, self._error = self._error, error if self.end < math.inf else None
        if (earlier and earlier.code == "no_quorum" and not is_committed(earlier)
                and self.left() < 0):
            error = earlier  # It explains more than an attempt that the deadline has cut short.
        if self._too_large:
            self._tried |= {node}
            if len(self._tried) == len(failover.pools):
                raise self._too_large
        if isinstance(error, Limit) and not self._retries_limits and not is_in_doubt:
            raise error
        if error.code != "session_ended":
            failover.avoid(node)
        now = monotonic()
        self._failures += 1
        self._timeouts += now >= self._times_out_at
        self._attempt_factor = 2 ** min(self._timeouts // 3, 5)
        self._times_out_at = math.inf
        self._failing_since = min(self._failing_since, now)
        if (self._is_in_background and self._failures >= failover.attempts_per_round
                and now >= self._failing_since + RECURRING):
            failover.runtime.report(error)
        if isinstance(error.__cause__, ssl.SSLCertVerificationError):
            self._untrusted |= {node}
        hopeless = self.end < math.inf and len(self._untrusted) == len(failover.nodes)
        is_overdue = (now > self._refusal_deadline and error.code in ("no_quorum", "passive")
                      and self._failures >= len(failover.nodes))
        pause = error.problem.get("retry_after", 0) + self._longest * _random.uniform(0.5, 1)
        self._longest = min(self._longest * 2, 2.0)
        if self._is_urgent and not isinstance(error, Limit):
            pause = min(pause, failover.attempt_time * _random.uniform(0.125, 0.25))
        if hopeless or is_overdue or pause + shortest_attempt(self._timeout) >= self.left():
            raise error
        await failover.runtime.pause(pause)
