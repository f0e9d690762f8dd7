"""Finds the application's file, by which the node recognizes the project of this process."""

from __future__ import annotations

import os
import sys
import traceback

_PACKAGE = __name__.rsplit(".", 3)[0]


def calling_file() -> str | None:
    """Returns the file of the innermost caller outside this package, if it has one."""
    for frame, _ in traceback.walk_stack(sys._getframe()):
        if not f"{frame.f_globals.get('__name__')}.".startswith(f"{_PACKAGE}."):
            return resolved(frame.f_globals.get("__file__"))
    return None


def resolved(file: object) -> str | None:
    """Returns the real path of a module's `__file__`, or None for one such as `<stdin>`."""
    return os.path.realpath(file) if isinstance(file, str) and file[:1] != "<" else None
