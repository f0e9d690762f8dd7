"""The session options of `connect`, with their defaults from the environment."""

from __future__ import annotations

import os
from dataclasses import dataclass, field
from typing import Mapping

from ...errors import BadArgument


@dataclass(frozen=True)
class SessionOptions:
    enabled: bool = False
    application: str = "default"
    instance: str | None = None
    tags: dict[str, str] = field(default_factory=dict)
    advertise: str | None = None
    ttl: float = 15
    job_concurrency: int | None = None
    follow_node: bool = False
    start_offline: bool = False
    drain_delay: float = 2
    local_caches_only: bool = False


def session_options(*, enabled: bool | None, application: str | None, instance: str | None,
                    tags: Mapping[str, str] | None, advertise: str | None, ttl: float,
                    job_concurrency: int | None, follow_node: bool, start_offline: bool,
                    drain_delay: float, local_caches_only: bool) -> SessionOptions:
    """Applies the environment's defaults. Raises BadArgument for an invalid option."""
    enabled = _enabled_by_environment() if enabled is None else enabled
    application = application or os.environ.get("COTERIE_APP") or "default"
    instance = (os.environ.get("COTERIE_INSTANCE") if instance is None else instance) or None
    tags = dict(tags or {})
    if "/" in application:
        raise BadArgument(f"invalid application name {application!r}: remove the '/'")
    if not all(isinstance(text, str) for text in (*tags, *tags.values())):
        raise BadArgument(f"invalid tags {tags!r}: use strings as names and values")
    if not 2 <= ttl <= 600:
        raise BadArgument(f"invalid session_ttl {ttl}: use 2 to 600 seconds")
    if job_concurrency is not None and job_concurrency < 1:
        raise BadArgument(f"invalid job_concurrency {job_concurrency}: use 1 or more")
    if not 0 <= drain_delay <= 600:
        raise BadArgument(f"invalid drain_delay {drain_delay}: use 0 to 600 seconds")
    if follow_node and not enabled:
        raise BadArgument("follow_node requires sessions: enable them or remove the option")
    return SessionOptions(enabled, application, instance, tags, advertise, ttl, job_concurrency,
                          follow_node, start_offline, drain_delay, local_caches_only)


def _enabled_by_environment() -> bool:
    text = os.environ.get("COTERIE_SESSIONS", "").strip().lower()
    if text not in ("", "true", "1", "false", "0"):
        raise BadArgument(f"invalid COTERIE_SESSIONS {text!r}: use true or false")
    return text not in ("false", "0")
