"""Finds the coterie program for managed nodes and test clusters."""

from __future__ import annotations

import importlib
import os
import shutil
from typing import Callable

FIND_PROGRAM = ("install the package coterie-bin, add the coterie CLI to the PATH, "
                "or set COTERIE_BIN to its path")


def find_program(error: Callable[[str], Exception]) -> str:
    """Returns the absolute path from COTERIE_BIN, coterie-bin or the PATH, or raises `error`."""
    name = os.environ.get("COTERIE_BIN") or _packaged_program() or "coterie"
    if path := shutil.which(name):
        return os.path.abspath(path)
    raise error(f"cannot find the program {name!r}: {FIND_PROGRAM}")


def _packaged_program() -> str | None:
    try:
        return getattr(importlib.import_module("coterie_bin"), "PROGRAM", None)
    except ImportError:
        return None
