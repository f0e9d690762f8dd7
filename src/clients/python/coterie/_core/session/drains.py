"""The procedure by which a passivation and `close` end work and locks at one deadline."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Callable, Iterable, Sequence

from ..common.runtime import log
from ..common.waiting import Bell
from .holdings import Hold, WorkItem
from .session import Session

GRACE = 2.0  # Handlers have this long to react to `stop` before a warning names them.
MAX_NAMED = 10


@dataclass
class Drain:
    """`work` and `holds` return what remains, and `bell` rings when that changes."""

    bell: Bell
    work: Callable[[], Sequence[WorkItem]]
    holds: Callable[[], Sequence[Hold]]
    is_cancelled: Callable[[], bool] = lambda: False

    async def run(self, seconds: float) -> None:
        """Sets `ending`, waits for up to `seconds`, and sets `stop` on the remaining work.

        The caller takes the remaining locks: a passivation at once, and `close` after the handlers.
        """
        for held in self.holds():
            held.ending._set()
        await self.bell.until(lambda: self.is_cancelled() or not (self.holds() or self.work()),
                              seconds)
        if not self.is_cancelled():
            for item in self.work():
                item.halt()

    async def await_stop(self, activity: str, session: Session | None) -> None:
        """Gives the handlers a moment to return, and then warns about the remaining ones."""
        if not await self.bell.until(lambda: not self.work(), GRACE):
            warn_about(self.work(), activity, session)


def warn_about(work: Iterable[WorkItem], activity: str, session: Session | None) -> None:
    """Logs the items whose handlers have ignored `stop`, if there are any."""
    running = [item for item in work if item.may_have_started() and not item.is_settled]
    if not running:
        return
    names = ", ".join(sorted(item.describe() for item in running)[:MAX_NAMED])
    if len(running) > MAX_NAMED:
        names += f" and {len(running) - MAX_NAMED} more"
    remedy = ""
    if session and session.is_valid():
        remedy = (f". To free the session's work and locks although that code is still running, "
                  f"run `coterie instance revoke {session.id}`")
    log.warning("%s is waiting for handlers that were asked to stop: %s%s", activity, names, remedy)
