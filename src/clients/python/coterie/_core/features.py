"""Recognizes the errors with which older nodes refuse newer requests."""

from __future__ import annotations

import contextlib
from typing import Iterator

from ..errors import BadArgument, Error, NotFound, Unavailable


def is_unsupported(error: Error, since: str) -> bool:
    """Returns whether the node does not know the request's route, method or one of its fields."""
    # The second wording is that of 0.4.0 and later, which have all features of that version.
    lacks_field = ("' is not known here; these are: " in str(error)
                   or since != "0.4.0" and str(error).startswith("unknown parameter or field"))
    return (error.code == "other_method"
            or isinstance(error, NotFound) and str(error).startswith("there is no such route")
            or isinstance(error, BadArgument) and lacks_field)


@contextlib.contextmanager
def requires(feature: str, since: str = "0.4.0") -> Iterator[None]:
    """Replaces such an error with one that names the feature and the first version that has it."""
    try:
        yield
    except Error as error:
        if is_unsupported(error, since):
            raise Unavailable(f"the node does not support {feature}: upgrade all nodes to {since} "
                              "or later") from error
        raise
