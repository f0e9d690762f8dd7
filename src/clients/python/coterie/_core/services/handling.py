"""Runs the `handle` hooks of the middleware around a queue entry's `with` block."""

from __future__ import annotations

from typing import Any, cast

from ..._outcomes import Handled
from ...records import QueueEntry
from ..common.middleware import Hooks, enter_handle_hooks
from .work import Piece


def begin_handling(piece: Piece, item: object) -> Hooks:
    is_entry = isinstance(piece.record, QueueEntry)
    return enter_handle_hooks(piece.middleware if is_entry else (), item)


def end_handling(piece: Piece, hooks: Hooks, error: BaseException | None) -> BaseException | None:
    """Returns the error that counts for the entry, which a hook may have replaced or suppressed."""
    if outcome := piece.outcome:
        handled = Handled(cast(Any, outcome.what), outcome.message)
    else:
        handled = Handled("requeue" if piece.may_see_stop and piece.stop.is_set() else "done")
    return hooks.leave(handled, error)


def leave_block(error: BaseException | None, remaining: BaseException | None,
                is_handled: bool) -> bool:
    """Returns the result of `__exit__`. No hook can suppress an exit or a cancellation."""
    if remaining is error:
        return is_handled
    if remaining is not None and not isinstance(remaining, Exception):
        raise remaining
    return isinstance(error, Exception)
