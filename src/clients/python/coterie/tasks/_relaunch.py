"""Starts a pool's child by running the worker's command line again.

Such a child imports the application itself, so it shares none of the worker's connections, and has
its own copy of each thread that an import starts. Repeating the whole command line also repeats
whatever a script such as `manage.py` does before it calls the command.
"""

from __future__ import annotations

import contextlib
import os
import signal
import sys
from typing import NoReturn, Sequence

_DESCRIPTORS = "_COTERIE_POOL_DESCRIPTORS"


class Relaunch:
    """Create it before the application is imported, which may change what it records."""

    def __init__(self) -> None:
        self._arguments = [sys.executable, *_interpreter_arguments()]
        self._directory = os.getcwd()
        self._environment = _initial_environment()

    def __call__(self, descriptors: Sequence[int]) -> NoReturn:
        """Replaces the calling process, which is a new child of the fork server."""
        for descriptor in descriptors:
            os.set_inheritable(descriptor, True)
        for number in (signal.SIGINT, signal.SIGTERM):  # Programs inherit an ignored signal.
            signal.signal(number, signal.SIG_DFL)
        os.chdir(self._directory)
        os.execve(sys.executable, self._arguments,
                  {**self._environment, _DESCRIPTORS: " ".join(map(str, descriptors))})


def take_descriptors() -> list[int]:
    """Returns the descriptors that `Relaunch` has passed to this process, or none in a worker."""
    descriptors = [int(word) for word in os.environ.pop(_DESCRIPTORS, "").split()]
    for descriptor in descriptors:
        os.set_inheritable(descriptor, False)
    return descriptors


def _initial_environment() -> dict[str, str]:
    """Restores the variables that the process has changed or removed since its start.

    For example, opentelemetry-instrument removes itself from PYTHONPATH. The others remain, because
    setting the process's title can erase the initial ones.
    """
    environment = dict(os.environ)
    with contextlib.suppress(OSError), open("/proc/self/environ", "rb") as file:
        for entry in os.fsdecode(file.read()).split("\0"):
            name, equals, value = entry.partition("=")
            if name and equals:
                environment[name] = value
    return environment


def _interpreter_arguments() -> list[str]:
    """Makes the path of a script absolute, because the script may have changed the directory."""
    if sys.version_info >= (3, 10):
        arguments = sys.orig_argv[1:]
    else:
        import ctypes
        count, words = ctypes.c_int(), ctypes.POINTER(ctypes.c_wchar_p)()
        ctypes.pythonapi.Py_GetArgcArgv(ctypes.byref(count), ctypes.byref(words))
        arguments = words[1:count.value]
    main = sys.modules["__main__"]
    if main.__spec__ is None and sys.argv[0] in arguments:
        arguments[arguments.index(sys.argv[0])] = getattr(main, "__file__", sys.argv[0])
    return arguments
