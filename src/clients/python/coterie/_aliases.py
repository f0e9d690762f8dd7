"""Supports the older names of methods and options, which docs/reference/aliases.md lists.

Only overloads could mark the keyword of a method as deprecated. Type checkers would then refuse
valid calls such as `asyncio.to_thread(queue.add, message)`, so the docstrings name those keywords.
"""

from __future__ import annotations

import dataclasses
import functools
import inspect
import operator
import sys
from typing import TYPE_CHECKING, Any, Callable, TypeVar

from .errors import BadArgument

T = TypeVar("T")

MYPY = False  # mypy treats this name as true.


def _document(message: str) -> Callable[[T], T]:
    def decorate(function: T) -> T:
        function.__doc__ = f"Deprecated. {message}"
        return function
    return decorate


# At run time, the marker only sets the docstring. A mypy from before Python 3.13 lacks it.
if not TYPE_CHECKING or (MYPY and sys.version_info < (3, 13)):
    deprecated = _document
else:
    from typing_extensions import deprecated as deprecated  # noqa: F401


def one_of(**names: T | None) -> T | None:
    """Returns the value of an option with two names. Raises BadArgument if both have a value."""
    (standard, value), (older, older_value) = names.items()
    if value is not None and older_value is not None:
        raise BadArgument(f"`{older}` is the older name of `{standard}`: pass only `{standard}`")
    return older_value if value is None else value


def describe(record: object, fields: dict[str, str]) -> str:
    """Returns the `repr` of a data class. `fields` has the field of each standard name."""
    names = {field: standard for standard, field in fields.items()}
    shown = (f"{names.get(name, name)}={value!r}" for name, value in vars(record).items())
    return f"{type(record).__name__}({', '.join(shown)})"


def standard_names(**fields: str) -> Callable[[type[T]], type[T]]:
    """Lets a data class accept and return each of these fields under its standard name.

    The fields keep their names, on which `asdict` and stored pickles depend.
    """
    def decorate(record: Any) -> Any:
        init, signature = record.__init__, inspect.signature(record.__init__)
        all_fields = {field.name for field in dataclasses.fields(record)}

        @functools.wraps(init)
        def __init__(self: object, *values: object, **options: object) -> None:
            # `dataclasses.replace` passes every field, besides the names that it changes.
            is_copy = options.keys() >= all_fields
            for standard in options.keys() & fields:
                field, value = fields[standard], options.pop(standard)
                if not is_copy:
                    value = one_of(**{standard: value, field: options.get(field)})
                options[field] = value
            init(self, *values, **options)

        setattr(__init__, "__signature__", signature.replace(parameters=[
            *signature.parameters.values(),
            *(signature.parameters[field].replace(name=name, kind=inspect.Parameter.KEYWORD_ONLY)
              for name, field in fields.items())]))
        record.__init__, record.__repr__ = __init__, lambda self: describe(self, fields)
        for standard, field in fields.items():
            setattr(record, standard, property(operator.attrgetter(field)))
        return record
    return decorate
