"""The conversion between an application's values and bytes."""

from __future__ import annotations

import json
from typing import Callable, Generic, TypeVar

from ...errors import BadArgument

T = TypeVar("T")


def _to_json(value: object) -> str:
    return json.dumps(value, allow_nan=False, separators=(",", ":"))


class Codec(Generic[T]):
    """Converts the values of a setting or a by-copy cache. By default, it uses JSON.

    `schema` is the version of the encoding. A cache ignores copies with another version, so
    increase it whenever the encoding changes. A cache calls `decode` on the client's event loop, so
    that function must be quick and must not use the client.
    """

    def __init__(self, encode: Callable[[T], bytes | str] = _to_json,
                 decode: Callable[[bytes], T] = json.loads, schema: int = 1) -> None:
        if type(schema) is not int or not 0 <= schema < 1 << 32:
            raise BadArgument(f"invalid schema {schema!r}: use an integer from 0 to 4294967295")
        self.encode = encode
        self.decode = decode
        self.schema = schema
