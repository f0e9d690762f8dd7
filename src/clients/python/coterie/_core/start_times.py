"""Sends queue entries with `not_before`, or with the equivalent delay to clusters before 0.5.0."""

from __future__ import annotations

import contextlib
import time
from typing import TYPE_CHECKING, Callable

from ..errors import BadArgument, NotFound
from .fallbacks import NO_START_TIMES
from .http import Reply, Request
from .retries import Tries
from .shapes import Json, ms, time_of

if TYPE_CHECKING:
    from .client import Client

# It returns the fields of a queue entry in the form that the cluster accepts.
Convert = Callable[[Json], Json]


def check_start(delay: object, not_before: object) -> None:
    if delay is not None and not_before is not None:
        raise BadArgument("an entry cannot have both `delay` and `not_before`: pass only one")


async def write_entries(client: Client, build: Callable[[Convert], Request],
                        tries: Tries | None = None) -> Reply:
    """Executes the write that `build` returns. `build` must pass each entry to its argument."""
    has_start_time = False

    def inspect(entry: Json) -> Json:
        nonlocal has_start_time
        has_start_time |= bool(entry.get("not_before"))
        return entry

    request = build(inspect)
    if not has_start_time:
        return await client.sessions.write(request, tries=tries)
    await client.move_to_loop()
    tries = tries or Tries(client, client.timeout, urgent=True)
    if NO_START_TIMES in client.fallbacks:
        return await client.sessions.write(build(_with_delay), tries=tries)
    with contextlib.suppress(BadArgument, NotFound):  # A refusal has no effect.
        return await client.sessions.write(request, tries=tries)
    reply = await client.sessions.write(build(_with_delay), tries=tries)
    client.fallbacks.begin(NO_START_TIMES)
    return reply


def _with_delay(entry: Json) -> Json:
    converted = dict(entry)
    if start := converted.pop("not_before", None):
        converted["delay_ms"] = ms(max(time_of(start).timestamp() - time.time(), 0))
    return converted
