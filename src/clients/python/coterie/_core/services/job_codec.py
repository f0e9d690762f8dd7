"""Converts a job's definition to and from the API's JSON."""

from __future__ import annotations

import math
from datetime import date, datetime, timezone, tzinfo
from typing import Any, Iterable, Mapping

from ...errors import BadArgument
from ...records import Duration
from ..common.shapes import Json, ms, rfc3339, time_of

_ARGUMENT_NAMES = {"except": "except_dates", "retry_pause_ms": "retry_backoff_ms"}


def schedule_of(*, every: Duration | None, at: datetime | None, begin: datetime | None,
                end: datetime | None, except_dates: Iterable[date | str],
                zone: str | tzinfo | None, **strings: str | None) -> Json:
    return {**strings, "every_ms": ms(every), "at": rfc3339(at), "begin": rfc3339(begin),
            "end": rfc3339(end), "except": [str(day) for day in except_dates] or None,
            "zone": _zone_name(zone)}


def put_arguments(definition: Json) -> Json:
    """Returns the keyword arguments with which `Jobs.put` sends this definition."""
    arguments: Json = {}
    for key, value in definition.items():
        name = _ARGUMENT_NAMES.get(key, key)
        if name.endswith("_ms"):
            arguments[name[:-len("_ms")]] = value / 1000
        else:
            arguments[name] = time_of(value) if name in ("at", "begin", "end") else value
    return arguments


def _zone_name(zone: str | tzinfo | None) -> str | None:
    if zone is None or isinstance(zone, str):
        return zone
    # A ZoneInfo has `key`, and a zone of pytz has `zone`.
    name = "UTC" if zone == timezone.utc else getattr(zone, "key", getattr(zone, "zone", None))
    if not isinstance(name, str):
        raise BadArgument(f"invalid zone {zone!r}: use a ZoneInfo or a name such as Europe/Berlin")
    return name


def checked_params(params: Mapping[str, Any] | None) -> Json:
    """Raises BadArgument for a value that the job's runner would not receive exactly."""
    checked = dict(params or {})
    for name, value in checked.items():
        for item in value if isinstance(value, (list, tuple)) else [value]:
            if not (isinstance(item, str) or isinstance(item, int) and -1 << 63 <= item < 1 << 63
                    or isinstance(item, float) and math.isfinite(item)):
                raise BadArgument(
                    f"invalid {type(item).__name__} in the job parameter {name!r}: use a string, a "
                    "boolean, a 64-bit integer, a finite float, or a list of these")
    return checked
