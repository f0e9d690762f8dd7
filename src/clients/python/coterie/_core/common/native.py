"""Thread primitives that work between operating system threads, with or without gevent."""

from __future__ import annotations

import importlib
import sys
import threading
from typing import Any, Callable


def uses_gevent() -> bool:
    """Returns whether gevent has replaced threads with greenlets. This can change after a fork."""
    monkey = sys.modules.get("gevent.monkey")
    return bool(monkey and monkey.is_module_patched("threading"))


def is_patched() -> bool:
    """Returns whether gevent has replaced any part of the standard library."""
    monkey = sys.modules.get("gevent.monkey")
    return bool(monkey and monkey.saved)


def original(module: str, name: str) -> Any:
    """Returns a member of the standard library as it was before any monkey patching by gevent."""
    if monkey := sys.modules.get("gevent.monkey"):
        return monkey.get_original(module, name)
    return getattr(importlib.import_module(module), name)


# A greenlet must not yield while it holds one of these locks.
new_lock: Callable[[], threading.Lock] = original("_thread", "allocate_lock")
new_reentrant_lock: Callable[[], threading.RLock] = original("_thread", "RLock")
thread_id: Callable[[], int] = original("_thread", "get_ident")


def start_thread(run: Callable[[], None]) -> Callable[[], object]:
    """Starts a daemon thread, and returns a function that waits for it to finish."""
    if not uses_gevent():
        thread = threading.Thread(target=run, name="coterie", daemon=True)
        thread.start()
        return thread.join
    finished = Latch()

    def run_and_notify() -> None:
        try:
            run()
        finally:
            finished.set()

    original("_thread", "start_new_thread")(run_and_notify, ())
    return finished.wait


class Latch:
    """A flag that any thread can set once, and that threads and greenlets can wait for.

    It shares no lock with its waiters, so a KeyboardInterrupt in a waiter cannot block the setter.
    """

    def __init__(self) -> None:
        self.is_set = False
        self._wakers: dict[Callable[[], None], None] = {}

    def set(self) -> None:
        self.is_set = True
        while True:
            try:
                wake, _ = self._wakers.popitem()
            except KeyError:
                return
            wake()

    def wait(self, timeout: float | None = None) -> bool:
        if self.is_set:
            return True
        if uses_gevent():
            return self._wait_in_greenlet(timeout)
        lock = new_lock()
        lock.acquire()
        seconds = -1 if timeout is None else max(timeout, 0)
        return self._wait(lock.release, lambda: lock.acquire(timeout=seconds))

    def _wait_in_greenlet(self, timeout: float | None) -> bool:
        woken = importlib.import_module("gevent.event").Event()
        watcher = sys.modules["gevent"].get_hub().loop.async_()
        guard = new_lock()  # A closed watcher must not be signalled.

        def wake() -> None:
            with guard:
                if watcher.active:
                    watcher.send()

        watcher.start(woken.set)
        try:
            return self._wait(wake, lambda: woken.wait(timeout))
        finally:
            with guard:
                watcher.stop()
                watcher.close()

    def _wait(self, wake: Callable[[], None], block: Callable[[], object]) -> bool:
        self._wakers[wake] = None
        try:
            if not self.is_set:
                block()
        finally:
            self._wakers.pop(wake, None)
        return self.is_set
