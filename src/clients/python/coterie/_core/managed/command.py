"""One run of `coterie attach`. The node is in use for as long as its standard input is open."""

from __future__ import annotations

import contextlib
import functools
import importlib.util
import json
import os
import subprocess
import types
from dataclasses import dataclass
from typing import Any, Iterator

from ...errors import StartFailed
from ..common import native
from ..common.shapes import Json
from .program import find_program

MAX_LINE = 1 << 20

# A fork waits for this lock, so that the child knows every pipe that it has inherited.
_lock = native.new_reentrant_lock()
_running: set[Command] = set()
_inherited: list[Command] = []  # Finalizing these would warn about processes that are running.


def _close_inherited_pipes() -> None:
    global _lock
    _lock = native.new_reentrant_lock()
    while _running:
        _inherited.append(_running.pop())
        _inherited[-1]._input.close()
        _inherited[-1]._output.close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=lambda: _lock.acquire(), after_in_parent=lambda: _lock.release(),
                        after_in_child=_close_inherited_pipes)


@dataclass(frozen=True)
class Invocation:
    """All that determines the node, so that later runs and forked children get the same one."""

    program: str
    settings: bytes
    timeout_ms: int
    directory: str
    environment: dict[str, str]

    @classmethod
    def here(cls, settings: bytes, timeout_ms: int) -> Invocation:
        return cls(find_program(StartFailed), settings, timeout_ms, os.getcwd(), dict(os.environ))


@functools.lru_cache(maxsize=None)
def _unpatched_subprocess() -> Any:
    """Loads the module again, because gevent's version works only in the main thread."""
    spec = importlib.util.find_spec("subprocess")
    assert spec and spec.loader
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    # Since 25.8.1, gevent leaves `os.close` to a hub, which never runs in the supervising thread.
    unpatched = {**vars(os), "close": native.original("os", "close")}
    setattr(module, "os", types.SimpleNamespace(**unpatched))
    return module


class Command:
    """Only `detach` and `kill` may be called from other threads. The constructor raises OSError."""

    def __init__(self, invocation: Invocation) -> None:
        popen = (_unpatched_subprocess() if native.is_patched() else subprocess).Popen
        with _lock:
            self._process = popen(
                [invocation.program, "attach", "--timeout", f"{invocation.timeout_ms}ms"],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, bufsize=0,
                cwd=invocation.directory, env=invocation.environment, start_new_session=True)
            self._input, self._output = self._process.stdin, self._process.stdout
            _running.add(self)
            with contextlib.suppress(BrokenPipeError):  # Its output says why it has exited.
                self._input.write(invocation.settings + b"\n")

    def lines(self) -> Iterator[Json]:
        """Yields the output until it ends. A line that is not a JSON object has the type `text`."""
        rest = b""
        while data := self._output.read(65536):
            *lines, rest = (rest[-MAX_LINE:] + data).split(b"\n")
            yield from map(_parsed, filter(None, lines))
        if rest:
            yield _parsed(rest)

    def detach(self) -> None:
        with _lock:
            self._input.close()

    def kill(self) -> None:
        self._process.kill()

    def wait(self) -> int:
        """Closes the pipes, waits for the exit, and returns its status."""
        with _lock:
            self._input.close()
            self._output.close()
            _running.discard(self)
        return int(self._process.wait())


def _parsed(line: bytes) -> Json:
    with contextlib.suppress(ValueError, RecursionError):
        if isinstance(parsed := json.loads(line), dict):
            return parsed
    return {"type": "text", "message": line.decode(errors="replace")}
