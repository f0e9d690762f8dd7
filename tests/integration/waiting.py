"""The one way in which the Python tests wait for a condition. It uses only the standard library."""

import collections
import sys
import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")

# A correct build never reaches this deadline, even on a busy machine, so it only decides how soon a failure is reported.
TIMEOUT = 120.0


def eventually(read: Callable[[], T], accept: Callable[[T], object] = bool, *, within: float = TIMEOUT, closely: bool = False) -> T:
    """Calls `read` until `accept` approves of its value, and returns that value. Raises AssertionError with the last value otherwise.

    Set `within` only for a deadline that the product promises, or for work that takes minutes. Most conditions start a process,
    so a long wait polls less often, unless `closely` is set.
    """
    began = time.monotonic()
    while (waited := time.monotonic() - began) < within:
        if accept(value := read()):
            return value
        time.sleep(0.02 if closely else max(0.02, min(waited / 10, 0.25, within - waited)))
    value, calls = read_with_calls(read)
    if accept(value):
        return value
    caller = sys._getframe(1)
    raise AssertionError(f"{caller.f_code.co_filename}:{caller.f_lineno}: after {within:g} s, the last value was {value!r:.1000}{calls}")


def read_with_calls(read: Callable[[], T]) -> tuple[T, str]:
    """Also describes the last results that a lambda received, because `False` says little about `lambda: state() == "ready"`."""
    calls: collections.deque[str] = collections.deque(maxlen=3)

    def record(frame, event, result):
        if event == "return" and frame.f_back.f_code.co_name.startswith("<") and not frame.f_code.co_name.startswith("<"):
            calls.append(f"; {frame.f_code.co_name}() returned {result!r:.1000}")

    sys.setprofile(record)
    try:
        return read(), "".join(calls)
    finally:
        sys.setprofile(None)


def never(read: Callable[[], object], seconds: float) -> bool:
    """Returns True if `read` stays false for this long, and raises AssertionError with its value otherwise."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        assert not (value := read()), f"this was not expected within {seconds:g} s: {value!r:.1000}"
        time.sleep(0.05)
    return True
