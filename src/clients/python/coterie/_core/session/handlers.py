"""The handlers that the calling thread or task runs, so that closing never waits for its caller."""

from __future__ import annotations

from contextvars import Context, ContextVar, copy_context

from .holdings import WorkItem

# A call of the blocking client runs on the event loop in a copy of its caller's context.
_entered: ContextVar[tuple[WorkItem, ...]] = ContextVar("coterie_handlers", default=())


def enter(piece: WorkItem) -> None:
    _entered.set((*of_caller(), piece))


def of_caller() -> list[WorkItem]:
    return [piece for piece in _entered.get() if not piece.is_settled]


def registration_context() -> Context:
    """Returns the context for a handler that the caller registers now.

    It has the caller's variables, but is not inside the caller's own work items.
    """
    context = copy_context()
    context.run(_entered.set, ())
    return context
