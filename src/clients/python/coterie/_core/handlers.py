"""The handlers that the calling thread or task runs, so that closing never waits for its caller."""

from __future__ import annotations

from contextvars import ContextVar
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .work import Piece

# A call of the blocking client runs on the event loop in a copy of its caller's context.
_entered: ContextVar[tuple[Piece, ...]] = ContextVar("coterie_handlers", default=())


def enter(piece: Piece) -> None:
    _entered.set((*of_caller(), piece))


def of_caller() -> list[Piece]:
    return [piece for piece in _entered.get() if not piece.is_settled]
