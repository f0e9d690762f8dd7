"""Converts the node settings of `start` into the line that `coterie attach` reads and validates."""

from __future__ import annotations

import json
import os
from datetime import timedelta
from typing import Collection, Mapping

from ...errors import BadArgument
from ..common.shapes import ms

_DURATIONS = {"linger", "session_ttl", "call_timeout", "drain_delay", "gate_delay",
              "verify_interval"}
# A node has settings with the names of these client options.
_SHARED_NAMES = {"advertise", "ca", "drain_delay", "job_concurrency", "session_ttl"}


def settings_line(settings: Mapping[str, object], client_options: Collection[str]) -> bytes:
    """Raises BadArgument if a setting is one of the client's options or cannot be encoded."""
    for name in settings:
        if name in client_options and name not in _SHARED_NAMES:
            raise BadArgument(f"{name} is an option of the client, not a setting of the node: "
                              f"pass client={{{name!r}: ...}}")
    return json.dumps({name: _converted(name, value) for name, value in settings.items()}).encode()


def _converted(name: str, value: object) -> object:
    if value is None or isinstance(value, (str, bool)):
        return value
    if isinstance(value, (int, float, timedelta)):
        is_duration = isinstance(value, timedelta) or name.replace("-", "_") in _DURATIONS
        return f"{ms(value)}ms" if is_duration else value
    if isinstance(value, os.PathLike):
        return os.fsdecode(value)
    if isinstance(value, Mapping):
        return {str(key): _converted(name, item) for key, item in value.items()}
    if isinstance(value, (list, tuple, set, frozenset)):
        return [_converted(name, item) for item in value]
    raise BadArgument(f"invalid type {type(value).__name__} for the node setting {name}: use a "
                      "string, a number, a boolean, a path, a duration, a list or a dictionary")
