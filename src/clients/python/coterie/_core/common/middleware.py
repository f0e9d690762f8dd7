"""Runs the application's middleware around adding and handling queue entries.

A hook is a generator, because a handler is a `with` block and cannot be passed as a function. This
also lets one middleware serve the blocking client and asyncio. This module does no I/O.
"""

from __future__ import annotations

import contextvars
import inspect
from typing import Any, Generator, Iterable, Sequence

from ...errors import BadArgument
from ...records import NewTask

_Hook = Generator[Any, Any, object]


def checked_middleware(middleware: Iterable[object]) -> tuple[object, ...]:
    """Raises BadArgument unless each object has at least one hook, and all are generators."""
    if not isinstance(middleware, Iterable):
        raise BadArgument(f"invalid middleware {middleware!r}: pass a list of objects")
    layers = tuple(middleware)
    for layer in layers:
        hooks = [getattr(layer, name) for name in ("add", "handle") if hasattr(layer, name)]
        if isinstance(layer, type) or not hooks or not all(
                inspect.isgeneratorfunction(inspect.unwrap(hook)) for hook in hooks):
            raise BadArgument(f"invalid middleware {layer!r}: pass an object with the methods "
                              "add(queue, entry) or handle(delivery), each of which yields once")
    return layers


class Hooks:
    """The hooks that are suspended at their `yield`, outermost first."""

    def __init__(self) -> None:
        self._suspended: list[_Hook] = []

    def enter(self, hook: _Hook) -> Any:
        """Runs the hook up to its `yield`, and returns the value that it yields."""
        try:
            value = next(hook)
        except StopIteration:
            raise RuntimeError(f"the middleware {hook!r} returned without yielding") from None
        self._suspended.append(hook)
        return value

    def leave(self, value: object, error: BaseException | None) -> BaseException | None:
        """Resumes the hooks with the value or the error, and returns the error that remains."""
        while self._suspended:
            hook = self._suspended.pop()
            try:
                hook.send(value) if error is None else hook.throw(error)
                hook.close()
                raise RuntimeError(f"the middleware {hook!r} yielded more than once")
            except StopIteration:
                error = None
            except BaseException as raised:
                # A generator turns the handler's StopIteration into a RuntimeError.
                if not (isinstance(error, StopIteration) and isinstance(raised, RuntimeError)
                        and raised.__cause__ is error):
                    error = raised
        return error


def enter_handle_hooks(middleware: Sequence[Any], delivery: object) -> Hooks:
    """Enters the `handle` hooks. If one fails, the outer ones see its error, which is raised."""
    hooks = Hooks()
    try:
        for layer in middleware:
            if hasattr(layer, "handle"):
                hooks.enter(layer.handle(delivery))
    except BaseException as error:
        raise hooks.leave(None, error) or error
    return hooks


class Adding:
    """Encloses a write of new entries, each with its queue's name, in the `add` hooks.

    The block sends `entries`, which the hooks may have replaced, and stores the result in `ids`.
    Each entry's hooks run in their own copy of the caller's context, so that the entries of a batch
    do not appear to be nested in each other.
    """

    def __init__(self, middleware: Sequence[Any],
                 entries: Iterable[tuple[str, NewTask | str | bytes]]) -> None:
        self.entries: list[NewTask] = []
        self.ids: Sequence[int] = ()
        self._layers = [layer for layer in middleware if hasattr(layer, "add")]
        self._given = entries
        self._entered: list[tuple[contextvars.Context, Hooks]] = []

    def __enter__(self) -> Adding:
        try:
            for queue, given in self._given:
                entry = NewTask(given) if isinstance(given, (str, bytes)) else given
                if self._layers:
                    context, hooks = contextvars.copy_context(), Hooks()
                    self._entered.append((context, hooks))
                    entry = context.run(self._enter, hooks, queue, entry)
                self.entries.append(entry)
        except BaseException as error:
            self.__exit__(None, error, None)
            raise
        return self

    def _enter(self, hooks: Hooks, queue: str, entry: NewTask) -> NewTask:
        for layer in self._layers:
            if (changed := hooks.enter(layer.add(queue, entry))) is not None:
                if not isinstance(changed, NewTask):
                    raise TypeError(f"the middleware {layer!r} must yield a NewTask or None")
                entry = changed
        return entry

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        """A hook can replace an error but cannot suppress it, because there is no id to return."""
        remaining = [context.run(hooks.leave, self.ids[index] if error is None else None, error)
                     for index, (context, hooks) in enumerate(self._entered)]
        for raised in remaining:
            if raised is not None and raised is not error:
                raise raised
