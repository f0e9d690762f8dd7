"""The key-value store."""

from __future__ import annotations

from typing import AsyncGenerator, AsyncIterator, Iterable, Literal, Mapping

from .._core.common.shapes import checked_name, optional_name, parse
from .._core.services import values
from .._core.services.many import MAX_WRITES, call_each, get_each, refuses_key
from .._core.services.owner import Service
from .._core.services.views import View
from .._core.services.watches import ValueWatch
from .._core.transport.http import Request
from ..errors import BadArgument, Error, Indeterminate
from ..records import Change, Committed, Duration, Guard, Step, Value
from ._streams import Watch


class Values(Service):
    """The cluster's replicated key-value store. Reads are linearizable by default."""

    async def get(self, key: str | bytes, *, stale: bool = False,
                  max_age: Duration | None = None) -> Value | None:
        """Returns the key's value and revision, or None if the key does not exist.

        With `stale=True`, the node answers from its local replica. Such a read works without a
        quorum, but may return outdated data. Setting `max_age` also allows a stale read, but the
        read fails unless the replica is known to be at most that many seconds out of date.
        """
        client = self._client
        return await client.perform(values.get(client, key, stale=stale, max_age=max_age))

    async def get_many(self, keys: Iterable[str | bytes], *, stale: bool = False,
                       max_age: Duration | None = None) -> dict[str, Value]:
        """Returns the values of the keys that exist, in the order of `keys`.

        Each key is read as with `get`, so the result is not a snapshot. The reads share requests.
        """
        if isinstance(keys, (str, bytes)):
            raise BadArgument("get_many takes several keys: pass a list, or call get")
        distinct = list(dict.fromkeys(map(values.key_of, keys)))
        return await get_each(self._client, distinct, stale, max_age)

    async def put(self, key: str | bytes, value: bytes | str, *, ttl: Duration | None = None,
                  if_revision: int | None = None, guard: Guard | None = None,
                  ephemeral: bool = False) -> int:
        """Sets the key and returns its new revision.

        If `ttl` is given, the key expires after that many seconds. An `ephemeral` key is deleted
        when the client's session ends, and the client does not write it again.

        With `if_revision` (compare-and-set), raises OtherRevision unless the key has that revision;
        0 means that the key must not exist. If you pass a lock's `guard`, the call raises LockLost
        if you no longer hold that lock.
        """
        client = self._client
        return await client.perform(values.put(
            client, key, value, ttl=ttl, if_revision=if_revision, guard=guard, ephemeral=ephemeral))

    async def put_many(self, items: Mapping[str, bytes | str], *,
                       ttl: Duration | None = None) -> dict[str, int]:
        """Sets the keys, and returns the new revision of each. The writes share requests.

        Each key is written as with `put`, in no particular order. Unlike `transact`, this is not
        atomic: after an error, some keys may be set. The call then raises Indeterminate, unless
        the error is a permanent refusal of a key: BadArgument, NotAllowed or Limit.
        """
        items = {checked_name(key): value for key, value in dict(items).items()}
        revisions: dict[str, int] = {}
        try:
            await call_each(items, lambda key: self.put(key, items[key], ttl=ttl), MAX_WRITES,
                            revisions)
        except Error as error:
            if refuses_key(error) or not revisions or isinstance(error, Indeterminate):
                raise
            raise Indeterminate(f"only {len(revisions)} of {len(items)} keys were set: "
                                f"{error}") from error
        return {key: revisions[key] for key in items}

    async def add(self, key: str | bytes, amount: int = 1, *, ttl: Duration | None = None) -> int:
        """Atomically adds `amount` to a counter, and returns the sum. A missing key counts as 0.

        `ttl` applies only if this call creates the key. Raises BadArgument if the key's value is
        not a decimal integer. To add under a condition, pass Add to `transact`.
        """
        client = self._client
        return await client.perform(values.add(client, key, amount, ttl=ttl))

    async def remove(self, key: str | bytes, *, if_revision: int | None = None,
                     guard: Guard | None = None) -> bool:
        """Removes the key and returns whether it existed.

        With `if_revision`, raises OtherRevision unless the key has that revision. If you pass a
        lock's `guard`, the call raises LockLost if you no longer hold that lock.
        """
        client = self._client
        return await client.perform(
            values.remove(client, key, if_revision=if_revision, guard=guard))

    def items(self, prefix: str = "", *, stale: bool = False) -> AsyncIterator[Value]:
        """Iterates in key order over the values whose keys start with `prefix`.

        Results are fetched in pages, so unlike `snapshot` they can mix revisions. With
        `stale=True`, the node answers from its local replica. Such a read works without a quorum,
        but may return outdated data.
        """
        query = {"prefix": optional_name(prefix), "stale": stale}
        return self._client.items(Value, Request("GET", "values", query=query))

    async def snapshot(self, prefix: str = "") -> AsyncGenerator[Value, None]:
        """Iterates in key order over the values under `prefix`, as they were at one revision.

        One node keeps that revision until the iterator ends or is closed. If it restarts, or no
        page is fetched for 60 s, the iterator raises an Error with the code "retention_gap".
        """
        view = View(self._client, prefix)
        try:
            while (page := await view.next_page()) is not None:
                for value in page:
                    yield value
        finally:
            await view.close()

    def keys(self, prefix: str = "", *, stale: bool = False) -> AsyncIterator[str]:
        """Iterates in order over the keys that start with `prefix`, without fetching values."""
        query = {"prefix": optional_name(prefix), "stale": stale, "keys_only": True, "limit": 1000}
        request = Request("GET", "values", query=query)
        return self._client.listing(lambda item: parse(Value, item).key, request)

    async def transact(self, *steps: Step, if_revisions: Mapping[str, int] | None = None,
                       if_exists: str | Iterable[str] = (),
                       guard: Guard | None = None) -> Committed:
        """Applies the operations in one atomic transaction.

        Put, Remove, RemovePrefix, Add and Touch change keys. Enqueue and Append add entries to
        queues and journals. With Complete, a queue handler's changes are applied exactly once;
        Complete and IfCurrent raise LockLost if the task no longer belongs to the handler.
        Enqueue raises DuplicateEntry if its idempotency key is in use, and nothing is changed.

        Returns the new revision and the result of the last operation. Raises OtherRevision, and
        changes nothing, unless each key in `if_revisions` has the given revision; 0 means that the
        key must not exist. If you pass a lock's `guard`, the call raises LockLost if you no longer
        hold that lock.

        `if_exists` names one or more keys that must exist at any revision. For a missing one, the
        call raises OtherRevision.
        """
        client = self._client
        return await client.perform(values.transact(
            client, *steps, if_revisions=if_revisions, if_exists=if_exists, guard=guard))

    def watch(self, prefix: str = "", *,
              after: int | Literal["now"] | None = None) -> Watch[Change]:
        """Returns a watch of the keys that start with `prefix`.

        The watch first lists the existing keys: it yields a Reset event, one Value per key, and a
        Listed event. It then yields one Value or Removed event for each change. With `after`, it
        skips the listing and starts after that revision. If the cluster no longer retains the
        required changes, the watch yields Reset and lists the keys again.
        """
        query = {"prefix": optional_name(prefix), "watch": True, "after": after}
        return Watch(ValueWatch(self._client, Request("GET", "values", query=query)))

    def watch_key(self, key: str, *, after: int | Literal["now"] | None = None) -> Watch[Change]:
        """Returns a watch of a single key. It yields the same events as `watch`."""
        query = {"watch": True, "after": after}
        return Watch(ValueWatch(self._client, Request("GET", "values", checked_name(key), query)))
