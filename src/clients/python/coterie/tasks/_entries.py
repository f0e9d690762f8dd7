"""How tasks are stored in a queue.

An entry's type is the task's name, and its message is an object with "args" and "kwargs", in the
format of `_encoding`. Its `attempts` are the task's retries plus one. The call of an `on_failure`
hook also has the member "failed_task", with the fields of FailedTask.
"""

from __future__ import annotations

from typing import Any

from .. import Failure, NotFound, QueueEntry, aio
from .._callers import Caller
from .._core.services.failures import message_of, traceback_of
from .._workarounds import UNLIMITED_ATTEMPTS
from ._encoding import decode

RESULT_TTL = 24 * 3600
MAX_MESSAGE = 1 << 20

# With an attempt count, these stay below the 1,000 bytes that a queue keeps of an error.
_MAX_SUMMARY = 250
_MAX_TRACEBACK = 700


async def prepare_queue(caller: Caller, name: str) -> None:
    """Gives a new queue a result TTL. Once it has been used, an operator can switch that off."""
    if await caller.on_loop(lambda client: _needs_result_ttl(client.queue(name))):
        await caller.call(lambda client: client.queue(name).set_controls(result_ttl=RESULT_TTL))


async def _needs_result_ttl(queue: aio.Queue) -> bool:
    try:
        info = await queue.info()
    except NotFound:
        return True
    is_used = info.totals["done"] or info.options.attempts == UNLIMITED_ATTEMPTS
    return not is_used and not (info.controls and info.controls.result_ttl)


def parse_message(entry: QueueEntry) -> dict[str, Any]:
    """Returns the entry's message with defaults filled in, or raises ValueError."""
    try:
        message: dict[str, Any] = {"args": [], "kwargs": {}, **decode(entry.body)}
        if isinstance(message["args"], list) and isinstance(message["kwargs"], dict):
            return message
    except (TypeError, ValueError, RecursionError):
        pass
    raise ValueError('the message is not a task: expected {"args": [...], "kwargs": {...}}')


def describe(error: BaseException | Failure) -> str:
    """Returns the line "MODULE.CLASS: MESSAGE", followed by the end of the traceback."""
    if isinstance(error, Failure):
        summary, trace = f"{error.type}: {error.message}", error.stack
    else:
        kind = type(error)
        summary = f"{kind.__module__}.{kind.__qualname__}: {message_of(error)}".partition("\n")[0]
        trace = traceback_of(error)
    text = _utf8(summary)[:_MAX_SUMMARY] + b"\n" + _utf8(trace)[-_MAX_TRACEBACK:]
    return text.decode(errors="ignore")


def _utf8(text: str) -> bytes:
    return text.encode(errors="backslashreplace")
