"""The operations on single keys and transactions. They do no I/O, and are thread-safe.

`coterie.aio.Values` documents them.
"""

from __future__ import annotations

from typing import Iterable, Mapping

from ...errors import NotFound
from ...records import Add, Committed, Duration, Enqueue, Guard, Step, Value
from ..common.middleware import Adding
from ..common.shapes import as_bytes, as_text, checked_name, guarded, ms
from ..transport.http import Reply, Request
from .client import Client, Operation
from .transactions import encode_transaction


def key_of(key: object) -> str:
    return key if type(key) is str else as_text(checked_name(key))


def get(client: Client, key: str | bytes, *, stale: bool = False,
        max_age: Duration | None = None) -> Operation[Value | None]:
    key = key_of(key)
    try:
        return value_in((yield read_of(key, stale, max_age)), key)
    except NotFound:
        return None


def read_of(key: str, stale: bool, max_age: Duration | None) -> Request:
    return Request("GET", "values", key, {"stale": stale, "max_age_ms": ms(max_age)})


def value_in(reply: Reply, key: str) -> Value:
    return Value(key, reply.body, int(reply.headers["etag"].removeprefix("W/").strip('"')))


def put(client: Client, key: str | bytes, value: bytes | str, *, ttl: Duration | None = None,
        if_revision: int | None = None, guard: Guard | None = None,
        ephemeral: bool = False) -> Operation[int]:
    query = {"ttl_ms": ms(ttl), "ephemeral": ephemeral, **guarded(guard)}
    request = Request("PUT", "values", key_of(key), query, as_bytes(value), _condition(if_revision))
    if ephemeral:
        request.needs_session = "ephemeral=True"
        client.runtime.keep_until_closed()
    return int((yield request).json["revision"])


def remove(client: Client, key: str | bytes, *, if_revision: int | None = None,
           guard: Guard | None = None) -> Operation[bool]:
    try:
        yield Request("DELETE", "values", key_of(key), guarded(guard),
                      headers=_condition(if_revision))
    except NotFound:
        return False
    return True


def transact(client: Client, *steps: Step, if_revisions: Mapping[str, int] | None = None,
             if_exists: str | Iterable[str] = (),
             guard: Guard | None = None) -> Operation[Committed]:
    existing = [if_exists] if isinstance(if_exists, str) else list(if_exists)
    entries = [(step.queue, step.item) for step in steps if isinstance(step, Enqueue)]
    with Adding(client.middleware, entries) as adding:
        headers, body = encode_transaction(steps, adding.entries, if_revisions or {}, existing)
        reply = (yield Request("POST", "transactions", query=guarded(guard), headers=headers,
                               body=body)).json
        adding.ids = reply.get("enqueued", ())
    return Committed(reply["revision"], reply["result"], tuple(reply.get("enqueued", ())),
                     tuple(reply.get("appended", ())))


def add(client: Client, key: str | bytes, amount: int = 1, *,
        ttl: Duration | None = None) -> Operation[int]:
    return (yield from transact(client, Add(key_of(key), amount, ttl))).result


def _condition(revision: int | None) -> dict[str, str]:
    if revision is None:
        return {}
    return {"If-Match": f'"{revision:d}"'} if revision else {"If-None-Match": "*"}
