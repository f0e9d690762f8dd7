"""One node of a test cluster."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
from pathlib import Path
from typing import Callable, Mapping, NoReturn, Sequence

from .._core.managed.program import EXTERNAL_NODE
from ..errors import Closed

# The shell becomes the node, after starting a watchdog that reads a pipe from the test process.
# The pipe closes however that process ends. The watchdog then kills the node and deletes its files.
_WITH_WATCHDOG = """
directory=$1; shift
exec 3<&0 </dev/null
{ read -r line <&3; kill -KILL $$; sleep 1; rm -rf -- "$directory"; } &
exec "$@" 3<&-
"""


class LocalNode:
    """One node of a LocalCluster.

    `address` is its data directory, which `coterie.connect` and `coterie --node` accept.
    """

    def __init__(self, name: str, directory: Path, command: Sequence[str], env: Mapping[str, str],
                 wait_until_ready: Callable[[], None]) -> None:
        self.name = name
        self.address = str(directory / name)
        self._directory = directory
        self._command = [*command, "--name", name, "--data", self.address]
        self._env = env
        self._wait_until_ready = wait_until_ready
        self._log = directory / f"{name}.log"
        self._process: subprocess.Popen[bytes] | None = None
        self._is_frozen = False

    @property
    def pid(self) -> int | None:
        """The node's process id, or None after `kill`."""
        return self._process.pid if self._process else None

    def log(self) -> str:
        """Returns everything that the node has logged."""
        return self._log.read_text(errors="replace")

    def kill(self) -> None:
        """Crashes the node with SIGKILL, if it is running, and waits for it to exit."""
        process, self._process = self._process, None
        if process:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.communicate()

    def restart(self) -> None:
        """Kills the node if it is running, and starts it again with its data.

        If a majority of the nodes is then running, this also waits until the cluster is ready.
        """
        if not self._directory.exists():
            raise Closed(f"cannot restart node {self.name}: its cluster is closed")
        self.kill()
        self._start()
        self._wait_until_ready()

    def freeze(self) -> None:
        """Pauses the node with SIGSTOP. Its connections stay open, but it does not respond."""
        pid = self._running_pid()
        os.kill(pid, signal.SIGSTOP)
        os.waitid(os.P_PID, pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        self._is_frozen = True

    def thaw(self) -> None:
        """Resumes a frozen node."""
        os.kill(self._running_pid(), signal.SIGCONT)
        self._is_frozen = False

    def _running_pid(self) -> int:
        if self.pid is None or self._exit_status() is not None:
            raise RuntimeError(f"node {self.name} is not running: call restart() first")
        return self.pid

    def _start(self) -> None:
        self._is_frozen = False
        with self._log.open("ab") as log:
            self._process = subprocess.Popen(
                ["/bin/sh", "-c", _WITH_WATCHDOG, "sh", str(self._directory), *self._command],
                env=self._env, stdin=subprocess.PIPE, stdout=log, stderr=log,
                start_new_session=True)

    def _should_respond(self) -> bool:
        return self._process is not None and not self._is_frozen

    def _exit_status(self) -> int | None:
        return self._process.poll() if self._process else None


class ExternalNode(LocalNode):
    """The node at COTERIE_EXTERNAL_NODE. Its `address` is a URL, and its `pid` is None."""

    def __init__(self, name: str, address: str) -> None:
        self.name = name
        self.address = address
        self._process = None

    def _refuse(self) -> NoReturn:
        raise RuntimeError(f"cannot kill, restart, freeze or thaw the node at {self.address}, or "
                           f"read its log: run this test on Linux, without {EXTERNAL_NODE}")

    log = kill = restart = freeze = thaw = _refuse

    def _should_respond(self) -> bool:
        return True
