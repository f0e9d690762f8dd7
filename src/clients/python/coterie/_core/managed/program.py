"""Finds the coterie program for managed nodes and test clusters, or the node that replaces them."""

from __future__ import annotations

import importlib
import os
import shutil
import sys
from typing import Callable

from ...errors import BadArgument

EXTERNAL_NODE = "COTERIE_EXTERNAL_NODE"
FIND_PROGRAM = ("install the package coterie-bin, add the coterie CLI to the PATH, "
                "or set COTERIE_BIN to its path")

_PLATFORMS = {"darwin": "macOS", "win32": "Windows"}


def external_node() -> str | None:
    """Returns the address of the node to use instead of running the program, if there is one."""
    address = os.environ.get(EXTERNAL_NODE, "").strip()
    if address and not address.startswith(("http://", "https://")):
        raise BadArgument(f"invalid {EXTERNAL_NODE} {address!r}: use http://HOST:PORT or "
                          "https://HOST:PORT")
    return address or None


def find_program(error: Callable[[str], Exception]) -> str:
    """Returns the absolute path from COTERIE_BIN, coterie-bin or the PATH, or raises `error`."""
    if sys.platform != "linux":
        raise error(f"cannot start a node on {_PLATFORMS.get(sys.platform, sys.platform)}: a node "
                    f"runs only on Linux, so run one in a container and set {EXTERNAL_NODE}; see "
                    '"Develop on macOS or Windows" in docs/how-to/install.md')
    name = os.environ.get("COTERIE_BIN") or _packaged_program() or "coterie"
    if path := shutil.which(name):
        return os.path.abspath(path)
    raise error(f"cannot find the program {name!r}: {FIND_PROGRAM}")


def _packaged_program() -> str | None:
    try:
        return getattr(importlib.import_module("coterie_bin"), "PROGRAM", None)
    except ImportError:
        return None
