"""The text of a task's arguments and results.

A value that JSON can represent is plain JSON, in which no key has a special meaning. A value that
contains a UUID, datetime, date or Decimal is "typed:" followed by JSON. There, each of these is an
object such as {"$date": "2030-01-31"}, and every other key that starts with "$" has a second "$".
"""

from __future__ import annotations

import json
import re
from collections import Counter
from datetime import date, datetime
from decimal import Decimal
from typing import Any, Callable, NamedTuple
from uuid import UUID

_TYPED = "typed:"


class _Type(NamedTuple):
    kind: type
    format: Callable[[Any], str]
    parse: Callable[[str], object]


# A datetime is also a date, so it must come first.
_TYPES = {"$uuid": _Type(UUID, str, UUID),
          "$datetime": _Type(datetime, datetime.isoformat, datetime.fromisoformat),
          "$date": _Type(date, date.isoformat, date.fromisoformat),
          "$decimal": _Type(Decimal, Decimal.__str__, Decimal)}


def encode(value: object) -> str:
    """Raises TypeError or ValueError if the value cannot be represented."""
    try:
        return _json(value)
    except TypeError:
        pass
    try:
        return _TYPED + _json(_tagged(value))
    except RecursionError:
        raise ValueError("the value contains itself or is nested too deeply") from None


def decode(data: bytes) -> Any:
    """Raises ValueError if the data is malformed."""
    if data.startswith(_TYPED.encode()):
        return json.loads(data[len(_TYPED):], object_hook=_untagged)
    return json.loads(data)


def _json(value: object) -> str:
    text = json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
    text = text.encode(errors="backslashreplace").decode()
    if _CONVERTED_KEY.search(text):
        _key_checker.decode(text)
    return text


def _check_keys(members: list[tuple[str, object]]) -> None:
    """JSON turns keys such as 1 and None into strings, and a reader keeps only the last of two."""
    if len(dict(members)) < len(members):
        [(key, _)] = Counter(key for key, _ in members).most_common(1)
        raise ValueError(f"several keys of a dictionary become the string {key!r}: use only "
                         "strings as keys")


# The end of a key that may have been a number, a Boolean or None. Other texts need no second parse.
_CONVERTED_KEY = re.compile(r'":(?:(?<=\d":)|(?<=true":|alse":|null":))')
_key_checker = json.JSONDecoder(object_pairs_hook=_check_keys)


def _tagged(value: object) -> object:
    if isinstance(value, dict):
        return {"$" + key if isinstance(key, str) and key.startswith("$") else key: _tagged(item)
                for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_tagged(item) for item in value]
    for tag, known in _TYPES.items():
        if isinstance(value, known.kind):
            return {tag: known.format(value)}
    return value


def _untagged(members: dict[str, Any]) -> object:
    tag = next((key for key in members if key.startswith("$") and not key.startswith("$$")), None)
    if tag is None:
        return {key.removeprefix("$"): item for key, item in members.items()}
    if tag not in _TYPES or len(members) > 1 or not isinstance(members[tag], str):
        raise ValueError(f"invalid typed value with the key {tag!r}")
    try:
        return _TYPES[tag].parse(members[tag])
    except ArithmeticError:
        raise ValueError(f"invalid decimal {members[tag]!r}") from None
