"""Converts the operations of a transaction into its request's headers and body."""

from __future__ import annotations

from typing import Iterable, Mapping

from ...errors import BadArgument
from ...records import (
    Add, Append, Complete, Enqueue, IfCurrent, NewTask, Put, Remove, RemovePrefix, Step, Touch)
from ..common.shapes import Json, bytes_member, checked_name, encoded, json_of
from .queue_codec import entry_json

_OPS = {Put: "put", Remove: "remove", RemovePrefix: "remove_prefix", Add: "add", Touch: "touch"}


def encode_transaction(steps: Iterable[Step], entries: Iterable[NewTask],
                       if_revisions: Mapping[str, int],
                       if_exists: Iterable[str]) -> tuple[dict[str, str], bytes]:
    """`entries` has the item of each Enqueue, as the middleware has left it."""
    headers: dict[str, str] = {}
    skipping: list[Json] = []
    items = iter(entries)
    body: Json = {"if": [*({"key": key, "revision": n} for key, n in if_revisions.items()),
                         *({"key": key, "exists": True} for key in if_exists)],
                  "then": []}
    for step in steps:
        if isinstance(step, Enqueue):
            entry: Json = {"queue": checked_name(step.queue), **entry_json(next(items))}
            body.setdefault("enqueue", []).append(entry)
            if "key" in entry and step.skip_if_duplicate:
                skipping.append(entry)
            elif "key" in entry:
                headers["Coterie-If-Duplicate"] = "fail"
        elif isinstance(step, Append):
            checked_name(step.journal)
            body.setdefault("append", []).append(json_of(step))
        elif isinstance(step, (Complete, IfCurrent)):
            body["delivery"] = _delivery_json(step, body.get("delivery"))
        else:
            checked_name(step.key)
            body["then"].append({"op": _OPS[type(step)], **json_of(step)})
    if headers:  # Without the header, entries are skipped anyway.
        for entry in skipping:
            entry["skip_if_duplicate"] = True
    return headers, encoded(body)


def _delivery_json(step: Complete | IfCurrent, earlier: Json | None) -> Json:
    entry = step.delivery
    if entry.fence is None:
        raise BadArgument(f"entry {entry.id} is not a delivery: pass a Task from `Queue.work`")
    identity = {"queue": entry.queue, "id": entry.id, "fence": str(entry.fence)}
    if earlier and not identity.items() <= earlier.items():
        raise BadArgument("a transaction can depend on only one delivery: use one for each task")
    if isinstance(step, Complete):
        return {**identity, "complete": True, **bytes_member("result", step.result)}
    return earlier or identity
