"""Between records and the API's JSON."""

from __future__ import annotations

import dataclasses
import functools
import json
import math
from datetime import datetime, timedelta, timezone
from typing import (
    Any, Callable, Dict, TypeVar, Union, get_args, get_origin, get_type_hints, overload)

from ...errors import BadArgument
from ...records import Duration, Guard

Json = Dict[str, Any]
T = TypeVar("T")
_Convert = Callable[[Any], Any]

_ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))


@overload
def in_seconds(duration: Duration) -> float:
    ...


@overload
def in_seconds(duration: Duration | None) -> float | None:
    ...


def in_seconds(duration: Duration | None) -> float | None:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def ms(duration: Duration | None) -> int | None:
    """What is above zero stays so, for to the API zero has a meaning of its own."""
    if duration is None:
        return None
    seconds = in_seconds(duration)
    if not 0 <= seconds < math.inf:
        raise BadArgument(f"invalid duration {seconds}: use a finite number of seconds, 0 or more")
    return max(round(seconds * 1000), 1) if seconds else 0


def rfc3339(time: datetime | None) -> str | None:
    if time is None:
        return None
    if time.utcoffset() is None:
        raise BadArgument(f"the datetime {time} has no time zone: set tzinfo or call astimezone()")
    return time.astimezone(timezone.utc).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def time_of(text: str) -> datetime:
    return datetime.fromisoformat(text.replace("Z", "+00:00"))


def as_bytes(data: bytes | str) -> bytes:
    if type(data) is bytes:
        return data
    return data.encode() if isinstance(data, str) else bytes(memoryview(data))


def as_text(name: object) -> str:
    return name.decode(errors="surrogateescape") if isinstance(name, bytes) else str(name)


def checked_name(name: T) -> T:
    """Returns the name of a key, lock, queue or other object. Numbers and UUIDs are names too.

    Raises BadArgument for a value that can only be a mistake, and would be used as its `str`.
    """
    if name is None or isinstance(name, (list, dict, set, frozenset)):
        kind = "None" if name is None else f"a {type(name).__name__}"
        raise BadArgument(f"cannot use {kind} as a name or key: pass one string")
    return name


def optional_name(name: T) -> T:
    """Is like `checked_name` for an argument that may be None, such as a prefix."""
    return name if name is None else checked_name(name)


def bytes_member(name: str, data: bytes | str) -> Json:
    return {name: data} if isinstance(data, str) else {name + "_hex": as_bytes(data).hex()}


def guarded(guard: Guard | None) -> Json:
    return {"lock": guard.lock, "fence": guard.fence} if guard else {}


def encoded(members: Json) -> bytes:
    """Without the members that are None."""
    given = {name: value for name, value in members.items() if value is not None}
    return _ENCODER.encode(given).encode()


@functools.lru_cache(maxsize=None)
def _members(kind: Any) -> dict[str, tuple[str, Any]]:
    """Returns the JSON key of each field, and its type without Optional."""
    keys: Json = getattr(kind, "_STORED_NAMES", {})
    return {name: (keys.get(name, name), get_args(hint)[0] if get_origin(hint) is Union else hint)
            for name, hint in get_type_hints(kind).items()}


def json_of(record: Any) -> Json:
    """Of a flat record, whose floats are durations."""
    members: Json = {}
    for name, value in vars(record).items():
        if value is None:
            continue
        key, hint = _members(record.__class__)[name]
        if key == "value":
            members.update(bytes_member(key, value))
        elif hint is float:
            members[key + "_ms"] = ms(value)
        elif isinstance(value, datetime):
            members[key] = rfc3339(value)
        else:
            members[key] = value
    return members


def parse(kind: type[T], members: Json) -> T:
    """Takes each field of a record from one of NAME, NAME_ms and NAME_hex, and ignores the rest."""
    record: Any = kind
    defaults, readers = _readers(record)
    fields = defaults.copy()
    for key, value in members.items():
        if value is not None and key in readers:
            name, convert = readers[key]
            fields[name] = convert(value) if convert else value
    return kind(**fields)


@functools.lru_cache(maxsize=None)
def _readers(kind: Any) -> tuple[Json, dict[str, tuple[str, _Convert | None]]]:
    """Returns the fields of a record without members, and each JSON key's field and converter."""
    defaults: Json = {}
    readers: dict[str, tuple[str, _Convert | None]] = {}
    for name, (key, hint) in _members(kind).items():
        defaults[name] = hint() if hint in (bytes, bool) else None
        readers[key] = name, _converter(hint)
        readers[key + "_ms"] = name, lambda count: count / 1000
        readers[key + "_hex"] = name, bytes.fromhex if hint is bytes else _text_of_hex
    return defaults, readers


def _text_of_hex(digits: str) -> str:
    return as_text(bytes.fromhex(digits))


def _converter(hint: Any) -> _Convert | None:
    if hint is bytes:
        return str.encode
    if hint is bool:
        return bool
    if hint is int:
        return int
    if hint is datetime:
        return time_of
    if get_origin(hint) is list:
        convert = _converter(get_args(hint)[0])
        return lambda items: list(map(convert, items)) if convert else items
    if isinstance(hint, type) and dataclasses.is_dataclass(hint):
        return functools.partial(parse, hint)
    return None
