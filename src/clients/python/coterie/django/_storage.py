"""The key-value operations that the cache and the session engine share."""

from __future__ import annotations

import hashlib
import math
from typing import ContextManager

from django.conf import settings

from .. import Add, Committed, OtherRevision, Put, Remove
from .._callers import Caller
from .._core.common.shapes import in_seconds
from .._core.transport.retries import time_limit

MAX_TTL = 10 * 365 * 24 * 3600


def limited() -> ContextManager[None]:
    """Applies the setting COTERIE_STORAGE_TIMEOUT to each call inside the block."""
    return time_limit(in_seconds(getattr(settings, "COTERIE_STORAGE_TIMEOUT", None) or math.inf))


def session_prefix() -> str:
    return str(getattr(settings, "COTERIE_SESSION_PREFIX", "django/sessions/"))


def digest(key: str) -> str:
    return hashlib.sha256(key.encode(errors="surrogatepass")).hexdigest()


def write_step(key: str, value: bytes | str, ttl: float | None) -> Put | Remove:
    """Returns the operation that stores a value. A TTL of 0 or less removes the key instead."""
    if ttl is None:
        return Put(key, value)
    return Put(key, value, min(ttl, MAX_TTL)) if ttl > 0 else Remove(key)


async def apply(caller: Caller, step: Put | Remove, if_revision: int | None = None) -> None:
    if isinstance(step, Put):  # A transaction would send the value in hexadecimal.
        put = step
        await caller.call(lambda client: client.values.put(
            put.key, put.value, ttl=put.ttl, if_revision=if_revision))
    else:
        await caller.call(lambda client: client.values.transact(
            step, if_revisions={} if if_revision is None else {step.key: if_revision}))


async def apply_if_absent(caller: Caller, step: Put | Remove) -> bool:
    """Applies the operation and returns True, unless its key exists."""
    try:
        await apply(caller, step, if_revision=0)
    except OtherRevision:
        return False
    return True


async def apply_if_present(caller: Caller, step: Put | Remove | Add) -> Committed | None:
    """Applies the operation, or returns None if its key does not exist."""
    try:
        return await caller.call(lambda client: client.values.transact(step, if_exists=step.key))
    except OtherRevision:
        return None
