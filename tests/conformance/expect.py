"""Assertions for scenarios."""

import contextlib
from collections.abc import Callable, Iterator

import waiting

TIMEOUT = int(waiting.TIMEOUT)  # The drivers take whole seconds.
# The libraries have different codes for a call that reached no node in time, and for a call of a closed client.
NO_EFFECT = ("unavailable", "unreachable", "no_quorum", "timeout", "bad_answer")
CLOSED = ("closed", "client_closed")


class CallError(Exception):
    """An error that a client library reported. `key` is the idempotency key that it offers for a retry."""

    def __init__(self, code: str, message: str, key: str | None = None) -> None:
        super().__init__(f"{code}: {message}")
        self.code, self.key = code, key


def equal(actual: object, expected: object) -> None:
    assert actual == expected, f"expected {expected!r}, but got {actual!r}"


def equals(expected: object) -> Callable[[object], bool]:
    """Returns a condition for `eventually`."""
    return lambda actual: actual == expected


@contextlib.contextmanager
def fails(*codes: str, naming: str = "") -> Iterator[list[CallError]]:
    """Expects the block to fail with one of these error codes, and with `naming` in its message. Yields a list that receives the error."""
    errors: list[CallError] = []
    try:
        yield errors
    except CallError as error:
        if error.code not in codes or naming not in str(error):
            raise
        errors.append(error)
    else:
        raise AssertionError(f"expected the error {' or '.join(codes)}, but the call succeeded")
