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
    """Create it before the application is imported, which may change what it records.

    It resolves links, so that children keep the worker's release when a deploy switches one.
    """

    def __init__(self) -> None:
        self._arguments = [_in_real_directory(sys.executable), *_interpreter_arguments()]
        self._directory = os.getcwd()
        self._environment = _initial_environment()
        main, script = sys.modules["__main__"], sys.argv[0]
        file = getattr(main, "__file__", None)
        if file and not getattr(main, "__spec__", None) and script in self._arguments:
            self._arguments[self._arguments.index(script)] = _in_real_directory(file)
            if file.endswith(os.sep + script):  # The script may have left its initial directory.
                self._directory = file.removesuffix(script)
        if paths := self._environment.get("PYTHONPATH"):
            self._environment["PYTHONPATH"] = os.pathsep.join(
                os.path.realpath(os.path.join(self._directory, path))
                for path in paths.split(os.pathsep))

    def __call__(self, descriptors: Sequence[int]) -> NoReturn:
        """Replaces the calling process, which is a new child of the fork server."""
        for descriptor in descriptors:
            os.set_inheritable(descriptor, True)
        for number in (signal.SIGINT, signal.SIGTERM):  # Programs inherit an ignored signal.
            signal.signal(number, signal.SIG_DFL)
        os.chdir(self._directory)
        os.execve(self._arguments[0], self._arguments,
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
    if sys.version_info >= (3, 10):
        arguments = sys.orig_argv[1:]
    else:
        import ctypes
        count, words = ctypes.c_int(), ctypes.POINTER(ctypes.c_wchar_p)()
        ctypes.pythonapi.Py_GetArgcArgv(ctypes.byref(count), ctypes.byref(words))
        arguments = words[1:count.value]
    return arguments


def _in_real_directory(file: str) -> str:
    """Does not resolve the file itself, because a virtual environment's interpreter is a link."""
    directory, name = os.path.split(file)
    return os.path.join(os.path.realpath(directory), name)
