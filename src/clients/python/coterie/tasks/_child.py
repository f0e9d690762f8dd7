"""A child process of a pool, which runs one task at a time, and its channel to the worker.

The worker sends ("run", Delivery), ("stop", is_revoked) and ("reply", error). The child sends
("progress", text), ("call", method, args, options) for an outcome, and ("finished",).
"""

from __future__ import annotations

import contextlib
import faulthandler
import functools
import logging
import pickle
import queue
import signal
import socket
import threading
from typing import Any, Callable, cast

from .. import LockLost, Task
from .._core.common.waiting import Signal
from .._core.services.exits import close_at_exit
from .._core.services.failures import failure_of
from .._core.services.progress import MAX_TEXT
from ..records import Delivery
from ._fork_server import flush_output
from ._signals import handling_stop_signals

_OUTCOMES = ("done", "retry", "reject", "requeue", "postpone", "again", "failed", "back",
             "_interrupt")


class Channel:
    """Sends tuples over a socket. Any thread can send, but only one may receive."""

    def __init__(self, connection: socket.socket) -> None:
        self.socket = connection
        self._sending = threading.Lock()

    def send(self, *message: object) -> None:
        data = pickle.dumps(message)
        with self._sending:
            self.socket.sendall(len(data).to_bytes(8, "big") + data)

    def receive(self) -> tuple[Any, ...]:
        """Raises ConnectionError if the other side has closed the channel."""
        return tuple(pickle.loads(self._read(int.from_bytes(self._read(8), "big"))))

    def _read(self, size: int) -> bytearray:
        data = bytearray()
        while len(data) < size:
            if not (part := self.socket.recv(min(size - len(data), 1 << 16))):
                raise ConnectionError("the channel is closed")
            data += part
        return data


class RemoteTask(Delivery):
    """Stands in for the worker's Task, and forwards its progress and its outcome."""

    def __init__(self, delivery: Delivery, channel: Channel) -> None:
        vars(self).update(vars(delivery))
        self.stop = Signal(lambda: False).for_threads
        self._channel = channel
        self._replies: queue.SimpleQueue[Exception | None] = queue.SimpleQueue()
        self._calling = threading.Lock()
        self._was_revoked = False
        self._has_ended = False  # A thread that outlives the task must not affect the next one.

    def progress(self, text: str) -> None:
        if not self._has_ended:
            self._channel.send("progress", str(text)[:MAX_TEXT])

    def __getattr__(self, name: str) -> Callable[..., None]:
        if name not in _OUTCOMES:
            raise AttributeError(f"a task's delivery has no attribute {name!r}")
        return functools.partial(self._call, name)

    def _call(self, method: str, *args: object, **options: Any) -> None:
        if options.get("error") is not None:
            options["error"] = failure_of(options["error"])
        flush_output()
        with self._calling:
            if self._has_ended:
                raise LockLost("an outcome has already been reported for this work item")
            self._channel.send("call", method, args, options)
            if error := self._replies.get():
                raise error

    def _is_revoked(self) -> bool:
        return self._was_revoked


def serve_tasks(descriptor: int, stack_file: int, execute: Callable[[Task], None]) -> None:
    """Runs tasks in the main thread until the worker closes the channel.

    A crash writes the stack to `stack_file`. So does SIGUSR2, which also ends the process. Neither
    needs the GIL.
    """
    signal.signal(signal.SIGUSR2, signal.SIG_DFL)
    faulthandler.register(signal.SIGUSR2, stack_file, all_threads=False, chain=True)
    faulthandler.enable(stack_file, all_threads=False)
    channel = Channel(socket.socket(fileno=descriptor))
    channel.socket.setblocking(True)
    tasks: queue.SimpleQueue[RemoteTask | None] = queue.SimpleQueue()
    threading.Thread(target=_listen, args=(channel, tasks), name="coterie", daemon=True).start()
    # A service manager signals all processes, but only the worker decides when a task must stop.
    with handling_stop_signals(lambda *_: None):
        while task := tasks.get():
            execute(cast(Task, task))
            flush_output()
            with task._calling:
                task._has_ended = True
                channel.send("finished")
    close_at_exit()
    logging.shutdown()


def _listen(channel: Channel, tasks: queue.SimpleQueue[RemoteTask | None]) -> None:
    with contextlib.suppress(ConnectionError):
        while True:
            kind, value = channel.receive()
            if kind == "run":
                tasks.put(task := RemoteTask(value, channel))
            elif kind == "stop":
                task._was_revoked = value
                task.stop.set()
            else:
                task._replies.put(value)
    tasks.put(None)
