"""Assertions for scenarios."""

import contextlib
from collections.abc import Callable, Iterator

from nodes import eventually

TIMEOUT = 90  # Only a failing scenario waits this many seconds.


class CallError(Exception):
    """An error that a client library reported."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(f"{code}: {message}")
        self.code = code


def equal(actual: object, expected: object) -> None:
    assert actual == expected, f"expected {expected!r}, but got {actual!r}"


def becomes(read: Callable[[], object], expected: object = True) -> None:
    """Waits until `read` returns the expected value."""
    if not eventually(lambda: read() == expected, TIMEOUT):
        equal(read(), expected)


@contextlib.contextmanager
def fails(*codes: str, naming: str = "") -> Iterator[None]:
    """Expects the block to fail with one of these error codes, and with `naming` in its message."""
    try:
        yield
    except CallError as error:
        if error.code not in codes or naming not in str(error):
            raise
    else:
        raise AssertionError(f"expected the error {' or '.join(codes)}, but the call succeeded")
