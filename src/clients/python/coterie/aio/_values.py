"""Values by key."""

from __future__ import annotations

from typing import AsyncIterator, Literal, Mapping

from .._core.client import Client
from .._core.http import Request
from .._core.shapes import as_bytes, encoded, guarded, json_of, ms, parse
from .._core.watches import ValueWatch
from ..errors import NotFound
from ..records import Add, Change, Committed, Guard, Put, Remove, RemovePrefix, Step, Touch, Value
from ._streams import Watch

_OPS = {Put: "put", Remove: "remove", RemovePrefix: "remove_prefix", Add: "add", Touch: "touch"}


class Values:
    """`if_revision` makes a change depend on the key's revision; 0 is a key that is not there.

    Another revision raises OtherRevision. `stale` reads what one node has, without a majority;
    `max_age` does so, too, unless that may be older.
    """

    def __init__(self, client: Client) -> None:
        self._client = client

    async def get(self, key: str, *, stale: bool = False,
                  max_age: float | None = None) -> Value | None:
        request = Request("GET", "values", key, {"stale": stale, "max_age_ms": ms(max_age)})
        try:
            reply = await self._client.call(request)
        except NotFound:
            return None
        return Value(key, reply.body, int(reply.headers["etag"].removeprefix("W/").strip('"')))

    async def put(self, key: str, value: bytes | str, *, ttl: float | None = None,
                  if_revision: int | None = None, guard: Guard | None = None) -> int:
        """Gives the new revision. With `ttl` the value ends after so many seconds."""
        request = Request("PUT", "values", key, {"ttl_ms": ms(ttl), **guarded(guard)},
                          as_bytes(value), _condition(if_revision))
        return int((await self._client.json(request))["revision"])

    async def remove(self, key: str, *, if_revision: int | None = None,
                     guard: Guard | None = None) -> bool:
        """Whether it was there."""
        try:
            await self._client.call(
                Request("DELETE", "values", key, guarded(guard), headers=_condition(if_revision)))
        except NotFound:
            return False
        return True

    def items(self, prefix: str = "", *, stale: bool = False) -> AsyncIterator[Value]:
        """In the order of their keys. Each page is read by itself."""
        query = {"prefix": prefix, "stale": stale}
        return self._client.items(Value, Request("GET", "values", query=query))

    async def keys(self, prefix: str = "", *, stale: bool = False) -> AsyncIterator[str]:
        query = {"prefix": prefix, "stale": stale, "keys_only": True, "limit": 1000}
        async for item in self._client.items(Value, Request("GET", "values", query=query)):
            yield item.key

    async def transact(self, *steps: Step, if_revisions: Mapping[str, int] | None = None,
                       guard: Guard | None = None) -> Committed:
        """All steps under one revision, or none."""
        body = encoded({
            "if": [{"key": key, "revision": n} for key, n in (if_revisions or {}).items()],
            "then": [{"op": _OPS[type(step)], **json_of(step)} for step in steps]})
        request = Request("POST", "transactions", query=guarded(guard), body=body)
        return parse(Committed, await self._client.json(request))

    def watch(self, prefix: str = "", *,
              after: int | Literal["now"] | None = None) -> Watch[Change]:
        """Reset, each Value, Listed, and then each Value that is put and each Removed, once.

        With `after` it begins with the changes behind that revision. When changes are not kept
        any more it begins again with Reset.
        """
        query = {"prefix": prefix, "watch": True, "after": after}
        return Watch(ValueWatch(self._client, Request("GET", "values", query=query)))

    def watch_key(self, key: str, *, after: int | Literal["now"] | None = None) -> Watch[Change]:
        """As `watch`, for this key alone."""
        query = {"watch": True, "after": after}
        return Watch(ValueWatch(self._client, Request("GET", "values", key, query)))


def _condition(revision: int | None) -> dict[str, str]:
    if revision is None:
        return {}
    return {"If-Match": f'"{revision:d}"'} if revision else {"If-None-Match": "*"}
