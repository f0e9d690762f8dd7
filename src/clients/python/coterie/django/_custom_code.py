"""Keeps an application's own code off the event loop in the back ends' asynchronous methods.

In Django, `aget` runs `get` in the request's thread. A subclass may therefore override only the
blocking methods, a key function may read that thread's tenant, and pickling may query the database.
"""

from __future__ import annotations

import contextlib
import functools
import inspect
from collections.abc import Iterator
from typing import Any, Awaitable, Callable, TypeVar

from asgiref.sync import sync_to_async
from django.core.exceptions import SynchronousOnlyOperation

T = TypeVar("T")

_Method = Callable[..., Awaitable[Any]]


def custom_code_in_thread(is_customized: Callable[[Any], bool]) -> Callable[[type[T]], type[T]]:
    """Makes each asynchronous method fall back to its blocking form, in Django's thread.

    That happens for a subclass, for an instance that `is_customized`, and when the call turns out
    to need the database. The class must not run the application's code after a successful write.
    """
    def with_fallback(backend: type, method: _Method) -> _Method:
        @functools.wraps(method)
        async def call(self: object, /, *args: Any, **options: Any) -> Any:
            kinds = map(type, (*args, *options.values()))  # `isinstance` evaluates a lazy object.
            is_repeatable = not any(issubclass(kind, Iterator) for kind in kinds)
            if type(self) is backend and not is_customized(self) and is_repeatable:
                with contextlib.suppress(SynchronousOnlyOperation):
                    return await method(self, *args, **options)
            bound = inspect.signature(method).bind(self, *args, **options)
            bound.apply_defaults()  # Django passes all arguments by position.
            return await sync_to_async(getattr(self, method.__name__[1:]))(*bound.args[1:])
        return call

    def decorate(backend: type[T]) -> type[T]:
        for name, method in list(vars(backend).items()):
            if inspect.iscoroutinefunction(method) and not name.startswith("_"):
                setattr(backend, name, with_fallback(backend, method))
        return backend
    return decorate
