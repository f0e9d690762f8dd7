"""The key-value store."""

from __future__ import annotations

from typing import AsyncIterator, Literal, Mapping

from .._core.features import requires
from .._core.http import Request
from .._core.owner import Service
from .._core.shapes import as_bytes, as_text, guarded, ms
from .._core.start_times import Convert, write_entries
from .._core.transactions import transaction_body
from .._core.watches import ValueWatch
from ..errors import NotFound
from ..records import Change, Committed, Guard, Step, Value
from ._streams import Watch


class Values(Service):
    """The cluster's replicated key-value store. Reads are linearizable by default."""

    async def get(self, key: str | bytes, *, stale: bool = False,
                  max_age: float | None = None) -> Value | None:
        """Returns the key's value and revision, or None if the key does not exist.

        With `stale=True`, the node answers from its local replica. Such a read works without a
        quorum, but may return outdated data. Setting `max_age` also allows a stale read, but the
        read fails unless the replica is known to be at most that many seconds out of date.
        """
        key = as_text(key)
        request = Request("GET", "values", key, {"stale": stale, "max_age_ms": ms(max_age)})
        try:
            reply = await self._client.call(request)
        except NotFound:
            return None
        return Value(key, reply.body, int(reply.headers["etag"].removeprefix("W/").strip('"')))

    async def put(self, key: str | bytes, value: bytes | str, *, ttl: float | None = None,
                  if_revision: int | None = None, guard: Guard | None = None,
                  ephemeral: bool = False) -> int:
        """Sets the key and returns its new revision.

        If `ttl` is given, the key expires after that many seconds. An `ephemeral` key is deleted
        when the client's session ends, and the client does not write it again.

        With `if_revision` (compare-and-set), raises OtherRevision unless the key has that revision;
        0 means that the key must not exist. If you pass a lock's `guard`, the call raises LockLost
        if you no longer hold that lock.
        """
        query = {"ttl_ms": ms(ttl), "ephemeral": ephemeral, **guarded(guard)}
        request = Request("PUT", "values", as_text(key), query, as_bytes(value),
                          _condition(if_revision))
        if ephemeral:
            self._client.keep_until_closed()
        reply = await self._client.sessions.write(request, "ephemeral=True" if ephemeral else None)
        return int(reply.json["revision"])

    async def remove(self, key: str | bytes, *, if_revision: int | None = None,
                     guard: Guard | None = None) -> bool:
        """Removes the key and returns whether it existed.

        With `if_revision`, raises OtherRevision unless the key has that revision. If you pass a
        lock's `guard`, the call raises LockLost if you no longer hold that lock.
        """
        try:
            await self._client.write(Request("DELETE", "values", as_text(key), guarded(guard),
                                             headers=_condition(if_revision)))
        except NotFound:
            return False
        return True

    def items(self, prefix: str = "", *, stale: bool = False) -> AsyncIterator[Value]:
        """Iterates in key order over the values whose keys start with `prefix`.

        Results are fetched in pages, so they are not a consistent snapshot. With `stale=True`, the
        node answers from its local replica. Such a read works without a quorum, but may return
        outdated data.
        """
        query = {"prefix": prefix, "stale": stale}
        return self._client.items(Value, Request("GET", "values", query=query))

    async def keys(self, prefix: str = "", *, stale: bool = False) -> AsyncIterator[str]:
        """Iterates in order over the keys that start with `prefix`, without fetching values."""
        query = {"prefix": prefix, "stale": stale, "keys_only": True, "limit": 1000}
        async for item in self._client.items(Value, Request("GET", "values", query=query)):
            yield item.key

    async def transact(self, *steps: Step, if_revisions: Mapping[str, int] | None = None,
                       guard: Guard | None = None) -> Committed:
        """Applies the operations in one atomic transaction.

        Put, Remove, RemovePrefix, Add and Touch change keys. Enqueue and Append add entries to
        queues and journals. With Complete, a queue handler's changes are applied exactly once;
        Complete and IfCurrent raise LockLost if the task no longer belongs to the handler.

        Returns the new revision and the result of the last operation. Raises OtherRevision, and
        changes nothing, unless each key in `if_revisions` has the given revision; 0 means that the
        key must not exist. If you pass a lock's `guard`, the call raises LockLost if you no longer
        hold that lock.
        """
        def build(convert: Convert) -> Request:
            return Request("POST", "transactions", query=guarded(guard),
                           body=transaction_body(steps, if_revisions or {}, convert))

        with requires("queues and journals in transactions"):
            reply = (await write_entries(self._client, build)).json
        return Committed(reply["revision"], reply["result"], tuple(reply.get("enqueued", ())),
                         tuple(reply.get("appended", ())))

    def watch(self, prefix: str = "", *,
              after: int | Literal["now"] | None = None) -> Watch[Change]:
        """Returns a watch of the keys that start with `prefix`.

        The watch first lists the existing keys: it yields a Reset event, one Value per key, and a
        Listed event. It then yields one Value or Removed event for each change. With `after`, it
        skips the listing and starts after that revision. If the cluster no longer retains the
        required changes, the watch yields Reset and lists the keys again.
        """
        query = {"prefix": prefix, "watch": True, "after": after}
        return Watch(ValueWatch(self._client, Request("GET", "values", query=query)))

    def watch_key(self, key: str, *, after: int | Literal["now"] | None = None) -> Watch[Change]:
        """Returns a watch of a single key. It yields the same events as `watch`."""
        query = {"watch": True, "after": after}
        return Watch(ValueWatch(self._client, Request("GET", "values", key, query)))


def _condition(revision: int | None) -> dict[str, str]:
    if revision is None:
        return {}
    return {"If-Match": f'"{revision:d}"'} if revision else {"If-None-Match": "*"}
