"""The identity of this process, and state that a forked child must create again."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Callable, Generic, TypeVar

from . import native

T = TypeVar("T")

INHERITED = "cannot use a lock, watch or worker from before fork(): create it again in the child"

_lock = native.new_reentrant_lock()
# Finalizing inherited objects would change the epoll instance that the parent still uses.
_inherited: list[object] = []


def _replace_lock() -> None:
    global _lock
    _lock = native.new_reentrant_lock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_replace_lock)


class PerProcess(Generic[T]):
    """A value that `renew` replaces when a forked child first uses it. It is thread-safe."""

    def __init__(self, value: T, renew: Callable[[T], T]) -> None:
        self._value = value
        self._renew = renew
        self._process = os.getpid()

    def get(self) -> T:
        if self._process != os.getpid():
            with _lock:
                if self._process != os.getpid():
                    _inherited.append(self._value)
                    self._value = self._renew(self._value)
                    self._process = os.getpid()
        return self._value


def identity() -> str | None:
    """Returns the text with which a local node detects this process's exit, if Linux has it."""
    try:
        boot = Path("/proc/sys/kernel/random/boot_id").read_text("ascii").strip()
        started = int(Path("/proc/self/stat").read_bytes().rpartition(b")")[2].split()[19])
        return f"{boot} {os.readlink('/proc/self/ns/pid')} {os.getpid()} {started}"
    except (OSError, IndexError, ValueError):
        return None
