"""The key-value operations that the cache and the session engine share."""

from __future__ import annotations

import hashlib
import math
import random
import time
from typing import Callable, ContextManager

from django.conf import settings

from .. import Committed, OtherRevision, Put, Remove, Step, Value
from .._core.common.shapes import in_seconds
from .._core.transport.retries import time_limit
from .._shared import cluster

MAX_TTL = 10 * 365 * 24 * 3600
_CONFLICT_TIMEOUT = 30
_MAX_CONFLICT_BACKOFF = 0.1


def limited() -> ContextManager[None]:
    """Applies the setting COTERIE_STORAGE_TIMEOUT to each call inside the block."""
    return time_limit(in_seconds(getattr(settings, "COTERIE_STORAGE_TIMEOUT", None) or math.inf))


def digest(key: str) -> str:
    return hashlib.sha256(key.encode(errors="surrogatepass")).hexdigest()


def write_step(key: str, value: bytes | str, ttl: float | None) -> Put | Remove:
    """Returns the operation that stores a value. A TTL of 0 or less removes the key instead."""
    if ttl is None:
        return Put(key, value)
    return Put(key, value, min(ttl, MAX_TTL)) if ttl > 0 else Remove(key)


def apply(step: Put | Remove, if_revision: int | None = None) -> None:
    values = cluster().values
    if isinstance(step, Put):  # A transaction would send the value in hexadecimal.
        values.put(step.key, step.value, ttl=step.ttl, if_revision=if_revision)
    else:
        values.transact(step, if_revisions={} if if_revision is None else {step.key: if_revision})


def apply_if_absent(step: Put | Remove) -> bool:
    """Applies the operation and returns True, unless its key exists."""
    try:
        apply(step, if_revision=0)
    except OtherRevision:
        return False
    return True


def apply_if_present(key: str, step_for: Callable[[Value], Step]) -> Committed | None:
    """Changes an existing key with compare-and-set, or returns None if it does not exist.

    Raises OtherRevision if concurrent writers win every attempt for 30 s.
    """
    values, backoff = cluster().values, 0.002
    deadline = time.monotonic() + _CONFLICT_TIMEOUT
    while current := values.get(key):
        try:
            return values.transact(step_for(current), if_revisions={key: current.revision})
        except OtherRevision:
            if time.monotonic() > deadline:
                raise
        time.sleep(random.SystemRandom().uniform(0, backoff))
        backoff = min(2 * backoff, _MAX_CONFLICT_BACKOFF)
    return None
