"""All support for older nodes: how they refuse newer requests, and what replaces those."""

from __future__ import annotations

import contextlib
import time
from dataclasses import replace
from typing import Any, Awaitable, Callable, Generator, Iterator, TypeVar

from ..errors import BadArgument, Error, NotFound, Unavailable
from ..records import QueueOptions
from .common.fallbacks import Fallback, Fallbacks
from .common.shapes import Json, ms, time_of

R = TypeVar("R")
T = TypeVar("T")

# It returns the fields of a queue entry in the form that the cluster accepts.
Convert = Callable[[Json], Json]

DEFAULT_MAX_BACKOFF = 3600

NO_SESSIONS = Fallback("the cluster does not support sessions",
                       "locks and work are tied to their connections, and journal consumers use "
                       "their node's cursors")
NO_LEASES = Fallback("the cluster does not support cache leases",
                     "caches can serve outdated values beside a frozen node")
NO_COPIES = Fallback("a node is older than 0.5.0", "caches send invalidations instead of copies")
NO_START_TIMES = Fallback("the cluster does not support not_before",
                          "entries get the equivalent delay, which an outage prolongs")


def no_client_ids(node: object) -> Fallback:
    return Fallback(f"{node} is older than 0.4.0", "it cannot tell its clients apart")


def no_senders(node: object) -> Fallback:
    return Fallback(f"{node} is older than 0.5.0", "messages do not name their instance")


def no_batches(node: object) -> Fallback:
    return Fallback(f"{node} does not accept batches", "each call takes its own request")


def no_shared_polls(node: object) -> Fallback:
    return Fallback(f"{node} does not accept one poll for many caches",
                    "each cache takes its own connection")


def no_prefixes(node: object) -> Fallback:
    return Fallback(f"{node} is older than 0.6.0", "near caches miss expiries and other writers")


def lacks_route(error: Error) -> bool:
    """Returns whether an address lacks a route that has no objects which could be missing.

    A proxy in front of a new node may only let through what the clients of 0.4.0 sent.
    """
    return (isinstance(error, NotFound) and "required_level" not in error.problem
            or error.problem.get("proxy_status") in (403, 404, 405, 413))


def is_unsupported(error: Error, since: str) -> bool:
    """Returns whether the node or the feature level lacks a request's route, method or field."""
    # The second wording is that of 0.4.0 and later, which have all features of that version.
    lacks_field = ("' is not known here; these are: " in str(error)
                   or since != "0.4.0" and str(error).startswith("unknown parameter or field"))
    return (error.code == "other_method" or "required_level" in error.problem
            or isinstance(error, NotFound) and str(error).startswith("there is no such route")
            or isinstance(error, BadArgument) and lacks_field)


def refuses_failure(error: Error) -> bool:
    """Returns whether an older node has refused the `failure` in the result of a job run.

    After an attempt without a response, that refusal is the cause of an Indeterminate.
    """
    refusal = error.__cause__ or error
    return isinstance(refusal, BadArgument) and "'failure'" in str(refusal)


def without_overdue_entries(work: list[Json]) -> list[Json]:
    """Removes the notices with which a node of 0.6.0 offers to requeue a drain's running entries.

    A reply would give such an entry to a second worker. The ticket of a run begins with "0.".
    """
    return [one for one in work
            if "entry" in one or one["runner"] or one["ticket"].startswith("0.")]


def refusal_of_rewind(error: Error) -> Error:
    """Converts an older node's refusal of `rewind` into that of any node but the managed one."""
    if isinstance(error, BadArgument) and "unknown parameter or field 'rewind'" in str(error):
        return Unavailable("only the managed node can rewind this cursor: wait until it responds")
    return error


@contextlib.contextmanager
def requires(feature: str, since: str = "0.4.0") -> Iterator[None]:
    """Replaces such an error with one that names the feature and the first version that has it."""
    try:
        yield
    except Error as error:
        if is_unsupported(error, since):
            part = "cluster" if "required_level" in error.problem else "node"
            raise Unavailable(f"the {part} does not support {feature}: upgrade all nodes to "
                              f"{since} or later", {"remedy": error.remedy}) from error
        raise


class BelowLevel6(Unavailable):
    """The cluster has refused an option that needs feature level 6. The call had no effect."""


@contextlib.contextmanager
def requires_level_6(feature: str, is_used: bool) -> Iterator[None]:
    """Encloses a write. An old node does not know the option, and a new one responds with 404."""
    try:
        yield
    except (BadArgument, NotFound) as error:
        if is_used and (isinstance(error, NotFound) or is_unsupported(error, "0.5.0")):
            raise BelowLevel6(f"the cluster does not support {feature}: upgrade all nodes to 0.5.0 "
                              "or later, which raises the feature level to 6") from error
        raise


async def with_parameters(fallbacks: Fallbacks[Any], fallback: Fallback,
                          send: Callable[[], Awaitable[T]],
                          send_without: Callable[[], Awaitable[T]], *, is_stream: bool) -> T:
    """Sends a request with newer parameters, or without them to a node that refuses them."""
    # A stream always tries the parameters, because it would go without them until it ends.
    if fallback in fallbacks and not is_stream:
        return await send_without()
    try:
        result = await send()
        fallbacks.end(fallback)
    except BadArgument:
        result = await send_without()
        fallbacks.begin(fallback)
    return result


def with_start_times(fallbacks: Fallbacks[Any],
                     build: Callable[[Convert], R]) -> Generator[R, T, T]:
    """Yields the write that `build` returns. `build` must pass each queue entry to its argument.

    A cluster before 0.5.0 gets the equivalent delay instead of an entry's `not_before`.
    """
    has_start_time = False

    def inspect(entry: Json) -> Json:
        nonlocal has_start_time
        has_start_time |= bool(entry.get("not_before"))
        return entry

    request = build(inspect)
    if not has_start_time:
        return (yield request)
    if NO_START_TIMES in fallbacks:
        return (yield build(_with_delay))
    with contextlib.suppress(BadArgument, NotFound):  # A refusal has no effect.
        return (yield request)
    reply = yield build(_with_delay)
    fallbacks.begin(NO_START_TIMES)
    return reply


def _with_delay(entry: Json) -> Json:
    converted = dict(entry)
    if start := converted.pop("not_before", None):
        converted["delay_ms"] = ms(max(time_of(start).timestamp() - time.time(), 0))
    return converted


def with_max_backoff(options: QueueOptions) -> QueueOptions:
    """Keeps nodes before 0.5.0 from cutting a long backoff to their default maximum."""
    if options.max_backoff is None and (options.backoff or 0) > DEFAULT_MAX_BACKOFF:
        return replace(options, max_backoff=options.backoff)
    return options
