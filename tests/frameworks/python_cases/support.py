"""Helpers that the cases share."""

import time

PATIENCE = 90  # Only a failing case waits this long.


def until(condition):
    """Returns the first true value of `condition()`."""
    deadline = time.monotonic() + PATIENCE
    while not (value := condition()):
        assert time.monotonic() < deadline, "the condition never became true"
        time.sleep(0.05)
    return value


def read_until(process, text):
    """Reads the output of a process, and returns the first line that contains `text`."""
    seen = []
    for line in process.stdout:
        if text in line:
            return line
        seen.append(line)
    raise AssertionError(f"the process ended without printing {text!r}:\n{''.join(seen)}")
