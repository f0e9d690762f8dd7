"""The process that forks, kills and reaps the children of a process pool.

A fork of the worker itself could inherit a lock that one of its threads holds. The fork server is
therefore forked once, before the worker starts those threads. It runs no application code, so it
always notices the worker's death and then kills the children.

Each child has a lifeline, which is a socket between the worker and the server. The server sends
the child's process id on it, and later its exit code. The worker shuts it down to kill the child.
"""

from __future__ import annotations

import contextlib
import gc
import os
import selectors
import signal
import socket
import struct
import sys
import threading
from typing import Callable, Iterator, NoReturn, Sequence

from .._core.services.failures import traceback_of

_NUMBER = struct.Struct("i")
_PARENT_CHECK = 0.5  # Another fork of the worker can keep its sockets open after its death.
_PR_SET_PDEATHSIG = 1
_DESCRIPTORS = 3  # A child receives this many.

# It runs in a child, and receives the descriptors that were passed to `ForkServer.fork`.
ChildMain = Callable[[Sequence[int]], None]


class ForkServer:
    """The worker's handle for the server. It is thread-safe."""

    def __init__(self, child_main: ChildMain) -> None:
        self._requests, theirs = socket.socketpair()
        self._sending = threading.Lock()
        worker = os.getpid()
        flush_output()
        with theirs:
            self._pid = os.fork()
            if self._pid == 0:
                self._requests.close()
                _run_and_exit(lambda: _Server(theirs, worker, child_main).serve())

    def fork(self, *descriptors: int) -> socket.socket:
        """Requests a child and returns its lifeline. Raises OSError if the server has died."""
        lifeline, theirs = socket.socketpair()
        try:
            with theirs, self._sending:
                socket.send_fds(self._requests, [b"\0"], [theirs.fileno(), *descriptors])
        except OSError:
            lifeline.close()
            raise
        return lifeline

    def close(self) -> None:
        """Kills the remaining children, and waits for the server to exit."""
        with self._requests, contextlib.suppress(OSError):
            self._requests.shutdown(socket.SHUT_RDWR)
        with contextlib.suppress(ChildProcessError):  # The application may have reaped it.
            os.waitpid(self._pid, 0)


def read_number(lifeline: socket.socket) -> int:
    """Returns the next number. Raises ConnectionError if the server has died or could not fork."""
    data = lifeline.recv(_NUMBER.size)
    if len(data) < _NUMBER.size:
        raise ConnectionError("the fork server has died or cannot fork")
    return int(_NUMBER.unpack(data)[0])


def flush_output() -> None:
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(AttributeError, OSError, ValueError):
            stream.flush()


@contextlib.contextmanager
def ending_forks() -> Iterator[None]:
    """Ends a process that was forked inside the block when it leaves the block."""
    process = os.getpid()
    try:
        yield
    except BaseException as error:
        if os.getpid() != process:
            exit_now(error)
        raise
    if os.getpid() != process:
        exit_now(None)


def _run_and_exit(main: Callable[[], None]) -> NoReturn:
    try:
        main()
    except BaseException as error:
        exit_now(error)
    exit_now(None)


def exit_now(error: BaseException | None) -> NoReturn:
    """Exits as Python would, but without the exit handlers, which belong to the worker."""
    status = 1
    try:
        code = error.code if isinstance(error, SystemExit) else error
        if code is None or isinstance(code, int):
            status = (code or 0) & 0xff
        else:
            print(traceback_of(code) if isinstance(code, BaseException) else code, file=sys.stderr)
        flush_output()
    finally:
        os._exit(status)


class _Server:
    def __init__(self, requests: socket.socket, worker: int, child_main: ChildMain) -> None:
        self._requests = requests
        self._worker = worker
        self._child_main = child_main
        self._lifelines: dict[int, socket.socket] = {}
        self._selector = selectors.DefaultSelector()
        self._wakeups, self._waker = socket.socketpair()
        self._die_with_parent = _find_parent_death_signal()

    def serve(self) -> None:
        gc.freeze()  # Collections would make each child copy the memory of all imported objects.
        # A signal for the worker's process group or its whole service must leave time to clean up.
        os.setsid()
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, signal.SIG_IGN)
        self._waker.setblocking(False)
        signal.set_wakeup_fd(self._waker.fileno(), warn_on_full_buffer=False)
        signal.signal(signal.SIGCHLD, lambda *_: None)
        self._selector.register(self._requests, selectors.EVENT_READ)
        self._selector.register(self._wakeups, selectors.EVENT_READ)
        try:
            while os.getppid() == self._worker and self._handle_events():
                self._reap()
        finally:
            for pid in self._lifelines:
                _kill(pid)
            for pid in self._lifelines:
                os.waitpid(pid, 0)

    def _handle_events(self) -> bool:
        """Returns False once the worker has closed its socket."""
        for key, _ in self._selector.select(_PARENT_CHECK):
            if key.fileobj is self._wakeups:
                self._wakeups.recv(4096)
            elif key.fileobj is self._requests:
                _, descriptors, _, _ = socket.recv_fds(self._requests, 1, 1 + _DESCRIPTORS)
                if len(descriptors) <= _DESCRIPTORS:
                    return False
                self._fork(*descriptors)
            else:
                self._selector.unregister(key.fileobj)
                _kill(key.data)
        return True

    def _fork(self, lifeline_descriptor: int, *descriptors: int) -> None:
        lifeline, server = socket.socket(fileno=lifeline_descriptor), os.getpid()
        pid = os.fork()
        if pid == 0:
            lifeline.close()
            _run_and_exit(lambda: self._become_child(server, descriptors))
        for descriptor in descriptors:
            os.close(descriptor)
        self._lifelines[pid] = lifeline
        self._selector.register(lifeline, selectors.EVENT_READ, pid)
        with contextlib.suppress(OSError):
            lifeline.sendall(_NUMBER.pack(pid))

    def _become_child(self, server: int, descriptors: Sequence[int]) -> None:
        os.setsid()  # Killing its process group also kills the programs that a task has started.
        self._die_with_parent()
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        self._selector.close()
        for inherited in (self._requests, self._wakeups, self._waker, *self._lifelines.values()):
            inherited.close()
        for descriptor in descriptors:
            os.set_inheritable(descriptor, False)
        if os.getppid() == server:
            self._child_main(descriptors)

    def _reap(self) -> None:
        while self._lifelines and (ended := os.waitpid(-1, os.WNOHANG))[0]:
            if lifeline := self._lifelines.pop(ended[0], None):
                with contextlib.suppress(OSError):
                    os.killpg(ended[0], signal.SIGKILL)
                with contextlib.suppress(KeyError):
                    self._selector.unregister(lifeline)
                with lifeline, contextlib.suppress(OSError):
                    lifeline.sendall(_NUMBER.pack(os.waitstatus_to_exitcode(ended[1])))


def _kill(pid: int) -> None:
    for kill in (os.kill, os.killpg):  # A new child may not have its own group yet.
        with contextlib.suppress(OSError):
            kill(pid, signal.SIGKILL)


def _find_parent_death_signal() -> Callable[[], object]:
    """Returns a function that makes Linux kill the calling process if even the server is killed."""
    try:
        import ctypes
        prctl = ctypes.CDLL(None).prctl
    except (ImportError, OSError, AttributeError):
        return lambda: None
    return lambda: prctl(_PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL))
