"""The exceptions that the client raises."""

from __future__ import annotations

from typing import Any, Mapping


class Error(Exception):
    """The base class of the client's exceptions.

    `code` is a stable error code, `remedy` suggests a fix (it may be empty), and `problem` contains
    the node's full error response.
    """

    code = "error"

    def __init__(self, detail: str, problem: Mapping[str, Any] | None = None) -> None:
        self.problem = dict(problem or {})
        self.code = str(self.problem.get("code", self.code))
        self.remedy = str(self.problem.get("remedy", ""))
        super().__init__(detail)


class BadArgument(Error, ValueError):
    """A name, option or address is invalid."""

    code = "bad_argument"


class NotAllowed(Error):
    """The API token is missing, expired or revoked, or does not permit this operation.

    If `code` is "internal_error", the request has instead stopped its node. Do not retry it. The
    outcome of such a write is unknown.
    """

    code = "not_allowed"


class NotFound(Error):
    """The requested object, such as a job or a queue, does not exist."""

    code = "not_found"


class Exists(Error):
    """An object with this name, such as a job runner, already exists."""

    code = "exists"


class DuplicateEntry(Exists):
    """A transaction or an append failed because an idempotency key is in use. It had no effect.

    An append fails only if the key belongs to a batch with another number of entries.
    """

    @property
    def id(self) -> int:
        """The id of the earlier entry that has the key."""
        return int(self.problem["id"])

    @property
    def ids(self) -> list[int]:
        """The ids of all earlier entries that have the key, starting with `id`."""
        return list(self.problem.get("ids", [self.id]))


class Busy(Error):
    """Someone else holds the requested lock, leadership or queue entry.

    If the call specified a `wait` time, that time has elapsed.
    """

    code = "held"


class LockLost(Error):
    """The caller no longer holds the lock or work item. Another client may hold it now."""

    code = "lock_lost"


class OtherRevision(Error):
    """A conditional write failed because of a revision mismatch. Nothing was changed."""

    code = "other_revision"

    @property
    def key(self) -> str:
        """The key whose revision did not match."""
        return str(self.problem["key"])

    @property
    def revision(self) -> int:
        """The key's current revision, or 0 if the key does not exist."""
        return int(self.problem["revision"])


class Limit(Error):
    """The request exceeds a size or capacity limit, and had no effect.

    A wait also raises it if its entry has completed with a result that was too large to keep.
    """

    code = "limit"


class Unavailable(Error):
    """No node could serve the call within the timeout. It had no effect and is safe to retry."""

    code = "unavailable"


class Indeterminate(Error):
    """The outcome of a write is unknown: it may have been applied, or may still be applied.

    If `idempotency_key` is set, you can safely retry the call with it within the deduplication
    window. Otherwise, read the current state first.
    """

    code = "indeterminate"
    idempotency_key: str | None = None


class Timeout(Error, TimeoutError):
    """A queue entry did not finish within the time given to `Queue.wait`. It may finish later."""

    code = "timeout"


class StartFailed(Error):
    """A managed node could not be started or kept running. The message says why."""

    code = "start_failed"


class Closed(Error):
    """The client, watch or worker has been closed, or the watch or worker is a parent process's."""

    code = "client_closed"


_BY_CODE: dict[str, type[Error]] = {
    "held": Busy, "exists": Exists, "lock_lost": LockLost, "indeterminate": Indeterminate,
    "session_ended": Unavailable}
_BY_STATUS: dict[int, type[Error]] = {
    400: BadArgument, 401: NotAllowed, 403: NotAllowed, 404: NotFound, 412: OtherRevision,
    413: Limit, 429: Limit, 431: Limit}


def error_of(problem: Mapping[str, Any]) -> Error:
    """Converts an HTTP error response (RFC 9457 problem details) into an exception.

    A 5xx response becomes an Indeterminate (unknown outcome) exception unless it is marked safe to
    retry, because it may come from a proxy that does not know whether the write was applied.
    """
    if "required_level" in problem:
        return Unavailable(f"the call needs feature level {problem['required_level']}: upgrade all "
                           "nodes, and release any hold on the level",
                           {**problem, "code": "unavailable"})
    status = problem.get("status", 0)
    kind = _BY_CODE.get(problem.get("code", ""), _BY_STATUS.get(status, Error))
    if kind is Exists and "id" in problem:
        kind = DuplicateEntry
    if kind is Error and status >= 500:
        kind = Unavailable if problem.get("repeat") == "safe" else Indeterminate
    return kind(str(problem.get("detail") or problem.get("title")), problem)
