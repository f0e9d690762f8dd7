"""The worker's side of a process pool: it passes tasks to children, and enforces their limits."""

from __future__ import annotations

import contextlib
import math
import os
import selectors
import signal
import socket
import tempfile
import time
from dataclasses import dataclass, replace
from operator import methodcaller
from typing import IO, Any, Callable, Iterator, cast

from .. import BadArgument, Duration, Failure, Task
from .._blocking.thread import start_handler
from .._core.common.clock import monotonic
from .._core.common.shapes import in_seconds
from .._shared import location
from ._channel import Channel
from ._execution import (
    POLL_INTERVAL, Handler, Outcome, TaskContext, failed, interrupted, label, log, timed_out)
from ._fork_server import ForkServer, read_number
from ._logs import LogForwarding
from ._memory import memory_of_group, private_memory
from ._signals import SIGNAL_SPREAD, Shutdown

# A revoked task has this long to end. The cluster waits 5 s before it delivers the entry again.
KILL_AFTER = 2.0
_STACK_TIME = 0.5  # A child has this long to write its stack.
_EXIT_TIME = 10.0  # A child has this long to exit, or to transfer the rest of a message.
_MAX_IMPORT_BACKOFF = 30.0
_MAX_STACK = 16 << 10
_MEASURING_SHARE = 0.05  # Measuring a large process is slow, and takes at most this part of a CPU.


@dataclass(frozen=True)
class ProcessPool:
    """Makes a TaskWorker run its tasks in child processes, while it keeps the session itself.

    A task's process is killed 2 s after the task has timed out, was cancelled or has lost its
    session. It is also killed after `time_limit` seconds, or when its memory exceeds `memory_limit`
    bytes. Such a kill or a crash is a failed attempt, regardless of `retry_on`.

    A process is replaced after `max_tasks_per_child` tasks, or after a task that has left it with
    more than `max_memory_per_child` bytes. Both memory limits count the private memory of the
    process and of the programs that it has started, except for what the application's imports use.
    They need Linux, and the pool needs fork().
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
        if (self.memory_limit or self.max_memory_per_child) and not private_memory(os.getpid()):
            raise BadArgument("cannot measure memory without /proc: remove the memory limits")


class PoolFailed(SystemExit):
    """The pool has no processes. As for any exit, the entry is lost without using an attempt."""


class _ImportFailed(ChildProcessError):
    """A child has died before it had imported the application."""


class PoolRunner:
    """Runs the tasks of one slot in a child. Its methods raise PoolFailed if it cannot start one.

    An outcome frees the slot in the cluster, and an entry's timeout runs from its delivery. If the
    child will not be ready after an outcome, the runner therefore withholds the slot beforehand.
    """

    def __init__(self, pool: ProcessPool, server: ForkServer, logs: LogForwarding,
                 stopping: Shutdown) -> None:
        self._pool = pool
        self._server = server
        self._logs = logs
        self._stopping = stopping
        self._child: _Child | None = None
        self._is_spent = False
        self._withheld_by: Task | None = None

    def start(self, *, wait: bool = True) -> _Child:
        """Returns the child, which it forks if necessary. `wait` is for `_Child.await_ready`."""
        with _failing_the_pool():
            self._child = self._child or _Child(self._server, self._logs, self._stopping)
            if wait:
                self._child.await_ready()
        return self._child

    def run(self, context: TaskContext, handler: Handler, message: dict[str, Any]) -> Outcome:
        """Runs the task. The caller must report the outcome, and then call `resume`."""
        task, child = context.delivery, self.start()
        if child.has_died_idle():  # Starting its replacement must not use up the task's timeout.
            log.warning("replacing the idle process %d, which has exited", child.pid)
            self._is_spent = True
            self._withhold_slot(task)
            return methodcaller("requeue")
        with _failing_the_pool():
            ending = child.run(task, self._pool, lambda: self._withhold_slot(task))
        self._is_spent = (isinstance(ending, Failure)
                          or child.tasks >= (self._pool.max_tasks_per_child or math.inf)
                          or child.exceeds(self._pool.max_memory_per_child))
        if self._is_spent:
            self._withhold_slot(task)
        if not isinstance(ending, Failure):
            return ending
        if task._piece.is_settled:
            log.warning("%s has reported its outcome, but then %s", label(task), ending.message)
            return lambda task: None
        if task._has_timed_out():
            return timed_out(context, handler.policy, ending)
        if task._is_revoked() or self._stopping.is_signalled:
            return interrupted(context, ending)
        return failed(context, handler.policy, ending)

    def resume(self) -> None:
        """Replaces a spent child, and then lets the cluster fill the slot again."""
        if self._is_spent:
            self._replace_child()
        if task := self._withheld_by:
            self._withheld_by = None
            task._withhold_slots(-1)

    def _replace_child(self) -> None:
        """Retries an import that fails, because it has worked before and the other slots go on."""
        if self._child and not self._stopping.is_set:
            self._child.announce_replacement()
        self.close()
        backoff = 1.0
        while not self._stopping.is_set:
            try:
                self.start()
                return
            except PoolFailed as error:
                if not isinstance(cause := error.__cause__, _ImportFailed):
                    raise
                self.close()
                log.error("%s while it imported the application; trying again in %g s", cause,
                          backoff)
            self._stopping.wait(backoff)
            backoff = min(2 * backoff, _MAX_IMPORT_BACKOFF)

    def _withhold_slot(self, task: Task) -> None:
        if not self._withheld_by:
            self._withheld_by = task
            task._withhold_slots(1)

    def close(self) -> None:
        child, self._child, self._is_spent = self._child, None, False
        if child:
            log.debug("ending process %d after %d tasks", child.pid, child.tasks)
            child.close()


@contextlib.contextmanager
def _failing_the_pool() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise PoolFailed(f"cannot run tasks in the process pool: {error}") from error


class _Child:
    """Its methods raise OSError only if the fork server has failed or the child cannot start."""

    def __init__(self, server: ForkServer, logs: LogForwarding, stopping: Shutdown) -> None:
        with contextlib.ExitStack() as cleanup:
            self._stack_file = cleanup.enter_context(_anonymous_file())
            ours, theirs = _socket_pair(cleanup)
            self._log_socket, their_logs = _socket_pair(cleanup)
            self._channel = Channel(ours)
            self._channel.send("start", location(), logs.names)
            with theirs, their_logs:
                self._lifeline = cleanup.enter_context(
                    server.fork(theirs.fileno(), their_logs.fileno(), self._stack_file.fileno()))
            self._lifeline.setblocking(True)
            self.pid = read_number(self._lifeline)
            self._cleanup = cleanup.pop_all()
        ours.settimeout(_EXIT_TIME)
        self._log_socket.setblocking(True)
        self._logging = start_handler(
            "coterie-logs", lambda: logs.receive_from(Channel(self._log_socket)))
        self.tasks = 0
        self._is_starting = True
        self._initial_memory = 0
        self._stopping = stopping
        self._was_killed = False

    def await_ready(self) -> None:
        """Also returns if the child dies in a shutdown, whose signal it may not handle yet."""
        if self._is_starting:
            self._is_starting = False
            error: type[ChildProcessError] = _ImportFailed
            sources = [self._channel.socket, self._lifeline]
            with contextlib.suppress(ConnectionError):
                while self._channel.socket in _wait_for(sources, None):
                    kind, value = self._channel.receive()
                    if kind == "ready":
                        return
                    self._initial_memory, error = value, ChildProcessError
            if not self._stopping.wait(SIGNAL_SPREAD):
                raise error(f"a new process {self._cause_of_death()}")

    def announce_replacement(self) -> None:
        """Makes the child exit without waiting for its threads when it is closed."""
        with contextlib.suppress(OSError):
            self._channel.send("replace", None)

    def run(self, task: Task, pool: ProcessPool,
            before_report: Callable[[], None]) -> Outcome | Failure:
        """Returns the task's outcome, or else why its process has ended.

        It calls `before_report` if the task reports an outcome itself while it is still running.
        """
        self.tasks += 1
        try:
            self._channel.send("run", replace(task._piece.record, attempts=task.attempts,
                                              handler_timeout=task.handler_timeout))
            if not isinstance(ending := self._serve(task, pool, before_report), str):
                return ending
            self._kill()
            reason = f"the task's process was killed because {ending}"
        except OSError:  # The process has died, or has stopped in the middle of a message.
            reason = f"the task's process {self._cause_of_death()}"
            self._stopping.wait(SIGNAL_SPREAD)  # The task may have reset its signal handlers.
        return Failure("coterie.tasks.TaskFailed", reason, self._stack())

    def _serve(self, task: Task, pool: ProcessPool,
               before_report: Callable[[], None]) -> Outcome | str:
        """Returns the outcome when the task has finished, or else the reason to kill it."""
        time_limit = in_seconds(pool.time_limit) or math.inf
        started, kill_at, notified = monotonic(), math.inf, (False, False)
        measure_at = started
        while True:
            readable = _wait_for([self._channel.socket, self._lifeline], POLL_INTERVAL)
            if self._channel.socket in readable:
                if outcome := self._receive(task, before_report):
                    return outcome
            elif readable:
                raise ConnectionError("the process has exited")
            now, is_revoked = monotonic(), task._is_revoked()
            if is_revoked:
                kill_at = min(kill_at, now + KILL_AFTER)
            if (state := (task.stop.is_set() or is_revoked, is_revoked)) > notified:
                notified = state
                self._channel.send("stop", is_revoked)
            if now >= kill_at:
                return "it kept running after " + (
                    "its timeout" if task._has_timed_out() else "its cancellation or session end")
            if now - started >= time_limit:
                return f"it exceeded the time limit of {time_limit:g} s"
            if now >= measure_at:
                cpu_time = time.thread_time()
                if self.exceeds(pool.memory_limit):
                    return f"it exceeded the memory limit of {(pool.memory_limit or 0) >> 20} MiB"
                measure_at = now + (time.thread_time() - cpu_time) / _MEASURING_SHARE

    def _receive(self, task: Task, before_report: Callable[[], None]) -> Outcome | None:
        """Handles one message, and returns the outcome if it says that the task has finished."""
        kind, value = self._channel.receive()
        if kind == "finished":
            return cast(Outcome, value)
        if kind == "progress":
            task.progress(value)
        elif kind == "wait_for_stop":
            self._channel.send("reply", self._stopping.explains_failure(value))
        elif kind == "is_drained":
            self._channel.send("reply", task._is_drained())
        elif kind == "has_timed_out":
            self._channel.send("reply", task._has_timed_out())
        else:
            before_report()
            try:
                reply = value(task)
            except Exception as error:
                reply = error
            self._channel.send("reply", reply)
        return None

    def exceeds(self, memory: int | None) -> bool:
        return memory is not None and memory_of_group(self.pid) - self._initial_memory > memory

    def has_died_idle(self) -> bool:
        """An idle child sends nothing, and its channel closes before the server reports an exit."""
        return bool(_wait_for([self._channel.socket, self._lifeline], 0))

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
        """Lets the child exit, kills it if it does not, and waits for its last log records."""
        with self._cleanup:
            with contextlib.suppress(OSError):
                if not self._was_killed:
                    self._channel.socket.shutdown(socket.SHUT_RDWR)
                    if not self.has_exited(_EXIT_TIME):
                        log.warning("killing the process %d, which has not exited within %g s: "
                                    "make its threads daemons", self.pid, _EXIT_TIME)
                self._lifeline.shutdown(socket.SHUT_WR)
            with contextlib.suppress(OSError):  # A task's daemon may have inherited the other end.
                self._log_socket.shutdown(socket.SHUT_RD)
            self._logging.join()


def _socket_pair(cleanup: contextlib.ExitStack) -> list[socket.socket]:
    return [cleanup.enter_context(end) for end in socket.socketpair()]


def _anonymous_file() -> IO[bytes]:
    """Prefers memory, because a container may have no writable directory."""
    try:
        return open(os.memfd_create("coterie-stack"), "rb")
    except (AttributeError, OSError):
        return tempfile.TemporaryFile()


def _wait_for(sockets: list[socket.socket], timeout: float | None) -> list[object]:
    """Returns the readable sockets."""
    with selectors.PollSelector() as selector:
        for one in sockets:
            selector.register(one, selectors.EVENT_READ)
        return [key.fileobj for key, _ in selector.select(timeout)]
