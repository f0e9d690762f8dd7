"""Recognizes the errors with which nodes before 0.4.0 refuse newer requests."""

from __future__ import annotations

import contextlib
from typing import Iterator

from ..errors import BadArgument, Error, NotFound, Unavailable


def is_unsupported(error: Error) -> bool:
    """Returns whether the node does not know the request's route, method or one of its fields."""
    return (error.code == "other_method"
            or isinstance(error, NotFound) and str(error).startswith("there is no such route")
            or isinstance(error, BadArgument) and "' is not known here; these are: " in str(error))


@contextlib.contextmanager
def requires(feature: str) -> Iterator[None]:
    """Replaces such an error with one that names the feature and the remedy."""
    try:
        yield
    except Error as error:
        if is_unsupported(error):
            raise Unavailable(f"the node does not support {feature}: upgrade all nodes to 0.4.0 "
                              "or later") from error
        raise
