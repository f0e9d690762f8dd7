"""What a call raises."""

from __future__ import annotations

from typing import Any, Mapping


class Error(Exception):
    """`code` and `remedy` are those of the API; `problem` is all that the node has said."""

    code = "error"

    def __init__(self, detail: str, problem: Mapping[str, Any] | None = None) -> None:
        self.problem = dict(problem or {})
        self.code = str(self.problem.get("code", self.code))
        self.remedy = str(self.problem.get("remedy", ""))
        super().__init__(detail)


class BadArgument(Error, ValueError):
    """A name, an option or an address is not usable."""

    code = "bad_argument"


class NotAllowed(Error):
    """The token is missing, has ended, or does not reach that far."""

    code = "not_allowed"


class NotFound(Error):
    """There is nothing of that name."""

    code = "not_found"


class Exists(Error):
    """It is there already."""

    code = "exists"


class Busy(Error):
    """Another has it, and the wait is over."""

    code = "held"


class LockLost(Error):
    """The hold has ended, or the work was taken back: another may have it by now."""

    code = "lock_lost"


class OtherRevision(Error):
    """A key has not the revision that was expected. Nothing was changed."""

    code = "other_revision"

    @property
    def key(self) -> str:
        return str(self.problem["key"])

    @property
    def revision(self) -> int:
        """The one that it has; 0 when it is not there."""
        return int(self.problem["revision"])


class Limit(Error):
    """Something is too large, or there is too much of it. Nothing was done."""

    code = "limit"


class Unavailable(Error):
    """No node could serve the call in time. Nothing was done."""

    code = "unavailable"


class Indeterminate(Error):
    """Nobody knows whether it was done, or will be yet. Read first, or repeat it with `key`."""

    code = "indeterminate"
    key: str | None = None


class Closed(Error):
    """The client, watch or worker was closed, or belongs to the process before a fork."""

    code = "client_closed"


_BY_CODE: dict[str, type[Error]] = {
    "held": Busy, "exists": Exists, "lock_lost": LockLost, "indeterminate": Indeterminate}
_BY_STATUS: dict[int, type[Error]] = {
    400: BadArgument, 401: NotAllowed, 403: NotAllowed, 404: NotFound, 412: OtherRevision,
    413: Limit, 429: Limit, 431: Limit}


def error_of(problem: Mapping[str, Any]) -> Error:
    """Of problem details. A 5xx that does not say `safe` is a proxy's, which can't know."""
    status = problem.get("status", 0)
    kind = _BY_CODE.get(problem.get("code", ""), _BY_STATUS.get(status, Error))
    if kind is Error and status >= 500:
        kind = Unavailable if problem.get("repeat") == "safe" else Indeterminate
    return kind(str(problem.get("detail") or problem.get("title")), problem)
