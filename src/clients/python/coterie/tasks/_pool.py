"""The worker's side of a process pool: it passes tasks to children, and enforces their limits."""

from __future__ import annotations

import contextlib
import math
import os
import selectors
import signal
import socket
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

from .. import BadArgument, Duration, Failure, Task
from .._core.common.clock import monotonic
from .._core.common.shapes import in_seconds
from ._child import Channel
from ._execution import (
    POLL_INTERVAL, Handler, TaskContext, label, log, report_failure, report_interruption)
from ._fork_server import ForkServer, read_number

# A revoked task has this long to end. The cluster waits 5 s before it delivers the entry again.
KILL_AFTER = 2.0
_STACK_TIME = 0.5  # A child has this long to write its stack.
_EXIT_TIME = 10.0  # A child has this long to exit, or to transfer the rest of a message.
_MAX_STACK = 16 << 10


@dataclass(frozen=True)
class ProcessPool:
    """Makes a TaskWorker run its tasks in child processes, while it keeps the session itself.

    A task's process is killed 2 s after the task has timed out, was cancelled or has lost its
    session. It is also killed after `time_limit` seconds, or when its resident memory exceeds
    `memory_limit` bytes. Such a kill or a crash is a failed attempt, regardless of `retry_on`.

    A process is replaced after `max_tasks_per_child` tasks, or after a task that has left it with
    more than `max_memory_per_child` bytes. The pool needs fork(), and its memory limits need Linux.
    """

    time_limit: Duration | None = None
    memory_limit: int | None = None
    max_tasks_per_child: int | None = None
    max_memory_per_child: int | None = None

    def __post_init__(self) -> None:
        for name, value in {**vars(self), "time_limit": in_seconds(self.time_limit)}.items():
            if value is not None and not (isinstance(value, (int, float)) and value > 0):
                raise BadArgument(f"invalid {name} {value!r}: use a number above 0")
        if not hasattr(os, "fork"):
            raise BadArgument("a process pool needs fork(), which this system lacks: use threads")
        if (self.memory_limit or self.max_memory_per_child) and not _memory_of(os.getpid()):
            raise BadArgument("cannot measure memory without /proc: remove the memory limits")


class PoolFailed(SystemExit):
    """The pool has no processes. As for any exit, the entry is lost without using an attempt."""


class PoolRunner:
    """Runs the tasks of one slot in a child, which it starts when it needs one."""

    def __init__(self, pool: ProcessPool, server: ForkServer) -> None:
        self._pool = pool
        self._server = server
        self._child: _Child | None = None

    def run(self, context: TaskContext, handler: Handler, message: dict[str, Any]) -> None:
        try:
            failure = self._run(context.delivery)
        except OSError as error:
            raise PoolFailed(f"cannot run tasks in the process pool: {error}") from error
        if failure and context.delivery._piece.is_settled:
            log.warning("%s has reported its outcome, but then %s", label(context.delivery),
                        failure.message)
        elif failure and context.delivery._is_revoked():
            report_interruption(context, failure)
        elif failure:
            report_failure(context, handler.policy, failure)

    def _run(self, task: Task) -> Failure | None:
        if self._child and self._child.has_exited():
            log.warning("replacing the idle process %d, which has exited", self._child.pid)
            self.close()
        child = self._child = self._child or _Child(self._server)
        if failure := child.run(task, self._pool):
            self.close()
        elif (child.tasks >= (self._pool.max_tasks_per_child or math.inf)
              or child.exceeds(self._pool.max_memory_per_child)):
            log.debug("recycling process %d after %d tasks", child.pid, child.tasks)
            self.close()
        return failure

    def close(self) -> None:
        child, self._child = self._child, None
        if child:
            child.close()


class _Child:
    """Its methods raise OSError only if the fork server has failed."""

    def __init__(self, server: ForkServer) -> None:
        with contextlib.ExitStack() as cleanup:
            self._stack_file = cleanup.enter_context(_anonymous_file())
            ours, theirs = socket.socketpair()
            cleanup.enter_context(ours)
            with theirs:
                self._lifeline = cleanup.enter_context(
                    server.fork(theirs.fileno(), self._stack_file.fileno()))
            self._lifeline.setblocking(True)
            self.pid = read_number(self._lifeline)
            self._cleanup = cleanup.pop_all()
        ours.settimeout(_EXIT_TIME)
        self.tasks = 0
        self._channel = Channel(ours)
        self._was_killed = False

    def run(self, task: Task, pool: ProcessPool) -> Failure | None:
        """Returns None if the task has ended normally, or else why its process has ended."""
        self.tasks += 1
        try:
            self._channel.send("run", task._piece.record)
            if not (reason := self._serve(task, pool)):
                return None
            self._kill()
            reason = f"the task's process was killed because {reason}"
        except OSError:  # The process has died, or has stopped in the middle of a message.
            reason = f"the task's process {self._cause_of_death()}"
        return Failure("coterie.tasks.TaskFailed", reason, self._stack())

    def _serve(self, task: Task, pool: ProcessPool) -> str | None:
        """Returns None when the task has finished, or else the reason to kill it."""
        time_limit = in_seconds(pool.time_limit) or math.inf
        started, kill_at, notified = monotonic(), math.inf, (False, False)
        while True:
            readable = _wait_for([self._channel.socket, self._lifeline], POLL_INTERVAL)
            if self._channel.socket in readable:
                if not self._receive(task):
                    return None
            elif readable:
                raise ConnectionError("the process has exited")
            now, is_revoked = monotonic(), task._is_revoked()
            if is_revoked:
                kill_at = min(kill_at, now + KILL_AFTER)
            if (state := (task.stop.is_set() or is_revoked, is_revoked)) > notified:
                notified = state
                self._channel.send("stop", is_revoked)
            if now >= kill_at:
                return "it kept running after its timeout, its cancellation or its session's end"
            if now - started >= time_limit:
                return f"it exceeded the time limit of {time_limit:g} s"
            if self.exceeds(pool.memory_limit):
                return f"it exceeded the memory limit of {(pool.memory_limit or 0) >> 20} MiB"

    def _receive(self, task: Task) -> bool:
        """Handles one message, and returns False if it says that the task has finished."""
        kind, *values = self._channel.receive()
        if kind == "progress":
            task.progress(*values)
        elif kind == "call":
            method, args, options = values
            try:
                getattr(task, method)(*args, **options)
            except Exception as error:
                self._channel.send("reply", error)
            else:
                self._channel.send("reply", None)
        return bool(kind != "finished")

    def exceeds(self, memory: int | None) -> bool:
        return memory is not None and _memory_of(self.pid) > memory

    def has_exited(self, timeout: float = 0) -> bool:
        return bool(_wait_for([self._lifeline], timeout))

    def _kill(self) -> None:
        """Makes the child write its stack, kills it, and waits until it has stopped running."""
        if not self.has_exited():
            self._was_killed = True
            with contextlib.suppress(OSError):
                os.kill(self.pid, signal.SIGUSR2)
            if not self.has_exited(_STACK_TIME):
                self._lifeline.shutdown(socket.SHUT_WR)
                self.has_exited(_EXIT_TIME)

    def _cause_of_death(self) -> str:
        if not self.has_exited(_EXIT_TIME):
            self._kill()
            return "was killed because it had stopped responding"
        try:
            code = read_number(self._lifeline)
        except OSError:  # Without the fork server, nobody else kills the task's programs.
            with contextlib.suppress(OSError):
                os.killpg(self.pid, signal.SIGKILL)
            raise
        if code >= 0:
            return f"exited with status {code}"
        if -code == signal.SIGKILL:
            return "was killed by SIGKILL, possibly because the machine is out of memory"
        name = next((one.name for one in signal.Signals if one == -code), f"signal {-code}")
        return f"was killed by {name}"

    def _stack(self) -> str:
        """Returns the frames in the order of a traceback. The file has the innermost one first."""
        text = os.pread(self._stack_file.fileno(), _MAX_STACK, 0).decode(errors="replace")
        return "".join(f"{line}\n" for line in reversed(text.splitlines())
                       if line.startswith("  File "))

    def close(self) -> None:
        """Lets the child exit, and kills it if it does not."""
        with self._cleanup, contextlib.suppress(OSError):
            if not self._was_killed:
                self._channel.socket.shutdown(socket.SHUT_RDWR)
                self.has_exited(_EXIT_TIME)
            self._lifeline.shutdown(socket.SHUT_WR)


def _anonymous_file() -> IO[bytes]:
    """Prefers memory, because a container may have no writable directory."""
    try:
        return open(os.memfd_create("coterie-stack"), "rb")
    except (AttributeError, OSError):
        return tempfile.TemporaryFile()


def _wait_for(sockets: list[socket.socket], timeout: float) -> list[object]:
    """Returns the readable sockets."""
    with selectors.PollSelector() as selector:
        for one in sockets:
            selector.register(one, selectors.EVENT_READ)
        return [key.fileobj for key, _ in selector.select(timeout)]


def _memory_of(pid: int) -> int:
    """Returns the resident memory of a process in bytes, or 0 if it is unknown."""
    try:
        return int(Path(f"/proc/{pid}/statm").read_bytes().split()[1]) * os.sysconf("SC_PAGESIZE")
    except (OSError, IndexError, ValueError):
        return 0
