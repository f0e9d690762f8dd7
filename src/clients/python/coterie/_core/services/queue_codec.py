"""Converts queue entries, filters and results into the forms that the HTTP API expects."""

from __future__ import annotations

import re
from dataclasses import replace

from ...errors import BadArgument
from ...records import EntryFilter, NewTask, _Omitted
from ..common.runtime import log
from ..common.shapes import Json, as_bytes, as_text, json_of

MAX_RESULT = 64 << 10

_TRACEPARENT = re.compile(
    r"(?!ff|00.{53}-)[0-9a-f]{2}(-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-)([0-9a-f]{2})"
    r"(-[^,]*)?")


def valid_traceparent(text: str | None) -> str | None:
    """Returns None for an invalid value, which W3C Trace Context requires to be ignored.

    A later version with additional fields becomes version 00, and keeps only its sampled flag.
    """
    if not (match := _TRACEPARENT.fullmatch(text or "")):
        return None
    ids, flags, additional = match.groups()
    return f"00{ids}0{int(flags, 16) & 1}" if additional else text


def is_binary(data: bytes) -> bool:
    try:
        data.decode()
    except UnicodeDecodeError:
        return True
    return False


def check_start(delay: object, not_before: object) -> None:
    if delay is not None and not_before is not None:
        raise BadArgument("an entry cannot have both `delay` and `not_before`: pass only one")


def key_text(key: object) -> str | None:
    """Converts an idempotency key such as a row's number or a UUID."""
    return key if key is None or isinstance(key, str) else as_text(key)


def entry_json(task: NewTask) -> Json:
    check_start(task.delay, task.not_before)
    # An entry with an empty key would not get one from the request, and could be added twice.
    members = json_of(replace(task, idempotency_key=key_text(task.idempotency_key) or None,
                              traceparent=valid_traceparent(task.traceparent)))
    if isinstance(data := task.message, (bytes, bytearray, memoryview)):
        data = bytes(data)
        members.update({"message": data.hex(), "binary": True} if is_binary(data)
                       else {"message": data.decode()})
    return members


def filter_query(filter: EntryFilter, default_states: str = "all") -> Json:
    """Raises BadArgument for a condition that is None, because a request would omit it."""
    query: Json = {}
    for name in ("states", "failed", "group", "type", "search"):
        value = getattr(filter, name)
        if value is None:
            raise BadArgument(f"the filter's {name!r} is None: pass a value, or omit the condition")
        if value is not _Omitted.CONDITION:
            query[name] = value
    states = query.pop("states", default_states)
    return {"state": states if isinstance(states, str) else ",".join(states), **query}


def bounded_result(result: bytes | str) -> bytes:
    """Returns the bytes to report for a completed entry. Raising would repeat the entry's work.

    An oversized result stays one byte too large, so that the cluster discards it and records why.
    """
    try:
        return as_bytes(result)[:MAX_RESULT + 1]
    except (TypeError, UnicodeEncodeError) as error:
        log.error("discarded a queue entry's result, which must be bytes or valid text: %s", error)
        return b""
