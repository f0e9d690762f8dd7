"""How tasks are stored in a queue.

An entry's type is the task's name, and its message is a JSON object with "args" and "kwargs".

The queue also counts a delivery to a worker that does not know the task as an attempt. Workers
therefore start each error with the number of real attempts, and enforce the retry limit themselves.
A crash or a timeout replaces the error, and the queue's own count applies from then on.
"""

from __future__ import annotations

import json
import re
import traceback
from dataclasses import replace
from typing import Any

from .. import NotFound, Queue, QueueEntry, QueueOptions

RESULT_TTL = 24 * 3600
UNLIMITED_ATTEMPTS = 1_000_000

# With the attempt count, these stay below the 1,000 bytes that a queue keeps of an error.
_MAX_SUMMARY = 250
_MAX_TRACEBACK = 700
_FAILURE = re.compile(r"\[attempts: ([0-9]{1,7})\] (.*)", re.DOTALL)


def prepare_queue(queue: Queue) -> None:
    """Sets a queue up for tasks once, so that an operator can change its result TTL afterwards."""
    try:
        info = queue.info()
        options, keeps_results = info.options, bool(info.controls and info.controls.result_ttl)
    except NotFound:
        options, keeps_results = QueueOptions(), False
    if options.attempts != UNLIMITED_ATTEMPTS:
        if not keeps_results:
            queue.set_controls(result_ttl=RESULT_TTL)
        if (options.longest_pause or 0) < (options.pause or 0):  # Only 0.4.0 and older accept this.
            options = replace(options, longest_pause=options.pause)
        queue.configure(replace(options, attempts=UNLIMITED_ATTEMPTS))


def to_json(value: object) -> str:
    """Raises TypeError or ValueError if JSON cannot represent the value."""
    text = json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
    return _utf8(text).decode()


def parse_message(entry: QueueEntry) -> dict[str, Any]:
    """Returns the entry's message with defaults filled in, or raises ValueError."""
    try:
        message: dict[str, Any] = {"args": [], "kwargs": {}, **json.loads(entry.body)}
        if isinstance(message["args"], list) and isinstance(message["kwargs"], dict):
            return message
    except (TypeError, ValueError, RecursionError):
        pass
    raise ValueError('the message is not a task: expected {"args": [...], "kwargs": {...}}')


def describe(error: BaseException) -> str:
    """Returns the line "MODULE.CLASS: MESSAGE", followed by the end of the traceback."""
    kind = type(error)
    report = traceback.TracebackException.from_exception(error)
    summary = f"{kind.__module__}.{kind.__qualname__}: {report}".partition("\n")[0]
    text = _utf8(summary)[:_MAX_SUMMARY] + b"\n" + _utf8("".join(report.format()))[-_MAX_TRACEBACK:]
    return text.decode(errors="ignore")


def failure_text(attempts: int, reason: str) -> str:
    return f"[attempts: {attempts}] {reason}"


def last_failure(entry: QueueEntry) -> tuple[int, str]:
    """Returns the number of failed attempts and the reason for the last one."""
    if match := _FAILURE.fullmatch(entry.error or ""):
        return int(match[1]), match[2]
    return entry.attempt - 1, entry.error or ""


def current_attempt(entry: QueueEntry) -> int:
    """Returns the attempt's number. Retrying a dead letter restarts it at 1."""
    return min(last_failure(entry)[0] + 1, entry.attempt)


def has_timed_out(entry: QueueEntry) -> bool:
    """Returns whether the cluster ended the previous attempt because of its handler timeout."""
    return (entry.error or "").startswith("the handler timed out")


def _utf8(text: str) -> bytes:
    return text.encode(errors="backslashreplace")
