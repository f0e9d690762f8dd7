"""Converts a handler's exception into the structured failure that the cluster stores."""

from __future__ import annotations

import traceback
from dataclasses import asdict
from typing import Any, Iterator

from ..._outcomes import Failure, FailureCause
from ...errors import Error
from ..common.shapes import Json

# The cluster would cut a stack at its end, where Python has the innermost call. These limits keep
# a failure within the size that the cluster stores unchanged.
MAX_BYTES = 8_000
MAX_CAUSES = 8
MAX_TYPE = 120
MAX_MESSAGE = 1_000
MAX_CAUSE_MESSAGE = 300

_OMISSION = b"...\n"


def failure_of(error: BaseException | Failure) -> Failure:
    """Returns the failure for an exception, or a copy of a Failure, within the size limits."""
    if isinstance(error, Failure):
        parts = [FailureCause(error.type, error.message, error.stack), *error.causes[:MAX_CAUSES]]
    else:
        parts = [FailureCause(f"{type(one).__module__}.{type(one).__qualname__}", message_of(one),
                              "".join(traceback.format_tb(one.__traceback__)))
                 for one in _chain(error)]
    kinds = [_start(part.type, MAX_TYPE) for part in parts]
    messages = [_start(part.message, MAX_CAUSE_MESSAGE if index else MAX_MESSAGE)
                for index, part in enumerate(parts)]
    stacks = _shorten_stacks([_utf8(part.stack) for part in parts],
                             MAX_BYTES - sum(map(len, kinds + messages)))
    first, *causes = (FailureCause(*(text.decode(errors="ignore") for text in texts))
                      for texts in zip(kinds, messages, stacks))
    return Failure(first.type, first.message, first.stack, causes)


def failure_json(error: BaseException | Failure) -> Json:
    return asdict(failure_of(error))


def is_passive_refusal(error: BaseException) -> bool:
    """Returns whether the exception or one of its causes has the code "passive"."""
    return any(isinstance(one, Error) and one.code == "passive" for one in _chain(error))


def message_of(error: BaseException) -> str:
    try:
        return str(error)
    except Exception:
        return "<exception str() failed>"


def traceback_of(error: BaseException) -> str:
    """Formats an exception as Python does, or else without the attributes that cannot be read."""
    try:
        return "".join(traceback.format_exception(type(error), error, error.__traceback__))
    except Exception:
        failure = failure_of(error)
        return f"{failure.stack}{failure.type}: {failure.message}\n"


def _chain(error: BaseException) -> Iterator[BaseException]:
    """Yields the exception, its causes and the members of exception groups, each only once."""
    pending = [error]
    seen: set[int] = set()
    while pending and len(seen) <= MAX_CAUSES:
        if id(one := pending.pop(0)) in seen:
            continue
        seen.add(id(one))
        yield one
        cause = one.__cause__ if one.__suppress_context__ else one.__context__
        pending += [other for other in (*_members(one), cause) if other is not None]


def _members(error: Any) -> tuple[BaseException, ...]:
    """Before Python 3.11, the base class of groups comes from the package exceptiongroup."""
    is_group = any(kind.__name__ == "BaseExceptionGroup" for kind in type(error).__mro__)
    return tuple(error.exceptions) if is_group else ()


def _shorten_stacks(stacks: list[bytes], budget: int) -> list[bytes]:
    """Divides the budget evenly, except that a short stack leaves its rest to the longer ones."""
    shortened = list(stacks)
    for done, index in enumerate(sorted(range(len(stacks)), key=lambda one: len(stacks[one]))):
        share = budget // (len(stacks) - done)
        if len(stacks[index]) > share:
            shortened[index] = _OMISSION + stacks[index][len(_OMISSION) - share:]
        budget -= len(shortened[index])
    return shortened


def _start(text: str, limit: int) -> bytes:
    return _utf8(text[:limit])[:limit]


def _utf8(text: str) -> bytes:
    return text.encode(errors="backslashreplace")
