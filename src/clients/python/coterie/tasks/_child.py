"""A child process of a pool, which runs one task at a time.

The worker sends ("start", Location, its log handlers), ("run", Delivery), ("stop", is_revoked),
("reply", value) and ("replace", None). The child sends ("imported", its memory), ("ready", None),
("progress", text) and ("finished", Outcome). It waits for a reply to ("report", Outcome), by which
a task reports its own outcome, to ("wait_for_stop", seconds), to ("has_timed_out", None), and to
("is_drained", None).
"""

from __future__ import annotations

import atexit
import contextlib
import faulthandler
import functools
import logging
import os
import queue
import signal
import socket
import sys
import threading
from operator import methodcaller
from typing import Any, Callable, Iterator, Sequence, cast

from .. import Closed, LockLost, Task
from .._core.common.process import INHERITED
from .._core.common.waiting import Signal
from .._core.services.exits import close_at_exit
from .._core.services.failures import failure_of
from .._core.services.progress import MAX_TEXT
from .._shared import use_cluster_at
from ..records import Delivery
from ._channel import Channel
from ._execution import Outcome
from ._fork_server import exit_now, flush_output
from ._hooks import process_hooks
from ._logs import forward_logs
from ._memory import private_memory
from ._signals import WaitForStop, handling_stop_signals

SHUTDOWN_DELAY = 5.0  # After a signal for all processes, the worker has this long to react.
_OUTCOMES = ("done", "retry", "reject", "requeue", "postpone")


class RemoteTask(Delivery):
    """Stands in for the worker's Task, and forwards its progress and its outcome."""

    def __init__(self, delivery: Delivery, channel: Channel) -> None:
        vars(self).update(vars(delivery))
        self.stop = Signal(lambda: False).for_threads
        self._channel = channel
        self._process = os.getpid()
        self._replies: queue.SimpleQueue[object] = queue.SimpleQueue()
        self._calling = threading.Lock()
        self._was_revoked = False
        self._was_signalled = False
        self._has_ended = False  # A thread that outlives the task must not affect the next one.

    def progress(self, text: str) -> None:
        if not self._has_ended and self._process == os.getpid():
            self._channel.send("progress", str(text)[:MAX_TEXT])

    def __getattr__(self, name: str) -> Callable[..., None]:
        if name not in _OUTCOMES:
            raise AttributeError(f"a task's delivery has no attribute {name!r}")
        return functools.partial(self._report, name)

    def _report(self, method: str, *args: object, **options: Any) -> None:
        if options.get("error") is not None:
            options["error"] = failure_of(options["error"])
        flush_output()
        if isinstance(error := self._ask("report", methodcaller(method, *args, **options)),
                      Exception):
            raise error

    def _wait_for_stop(self, timeout: float) -> bool:
        """A signal alone proves no shutdown: the task may have sent it, e.g. with `kill 0`."""
        return bool(self._ask("wait_for_stop", SHUTDOWN_DELAY if self._was_signalled else timeout))

    def _ask(self, *message: object) -> object:
        if self._process != os.getpid():
            raise Closed(INHERITED)
        with self._calling:
            if self._has_ended:
                raise LockLost("an outcome has already been reported for this work item")
            self._channel.send(*message)
            return self._replies.get()

    def _is_revoked(self) -> bool:
        return self._was_revoked

    def _is_drained(self) -> bool:
        return bool(self._ask("is_drained", None))

    def _has_timed_out(self) -> bool:
        """Asks the worker, because its "stop" message can be up to a poll interval late."""
        return bool(self._ask("has_timed_out", None))


def serve_tasks(descriptors: Sequence[int],
                execute: Callable[[Task, WaitForStop], Outcome]) -> None:
    """Runs tasks in the main thread until the worker closes the channel.

    The descriptors are the channel, the channel for log records and a file. A crash writes the
    stack to that file. So does SIGUSR2, which also ends the process. Neither needs the GIL.
    """
    *sockets, stack_file = descriptors
    signal.signal(signal.SIGUSR2, signal.SIG_DFL)
    faulthandler.register(signal.SIGUSR2, stack_file, all_threads=False, chain=True)
    faulthandler.enable(stack_file, all_threads=False)
    channel, log_channel = map(_channel_at, sockets)
    _, location, handlers = channel.receive()
    forward_logs(handlers, log_channel)
    use_cluster_at(location)
    channel.send("imported", private_memory(os.getpid()))
    tasks: queue.SimpleQueue[RemoteTask | None] = queue.SimpleQueue()
    threading.Thread(target=_listen, args=(channel, tasks), name="coterie", daemon=True).start()
    task: RemoteTask | None = None

    def on_signal(number: int, frame: object) -> None:
        """A service manager signals all processes, but only the worker may stop a task."""
        if task:
            task._was_signalled = True

    with handling_stop_signals(on_signal), process_hooks():
        channel.send("ready", None)
        while task := tasks.get():
            outcome = execute(cast(Task, task), task._wait_for_stop)
            flush_output()
            with task._calling:
                task._has_ended = True
                channel.send("finished", outcome)


def _channel_at(descriptor: int) -> Channel:
    connection = socket.socket(fileno=descriptor)
    connection.setblocking(True)
    return Channel(connection)


@contextlib.contextmanager
def exiting_child() -> Iterator[None]:
    """Runs the exit handlers that are registered inside the block, and then ends the process.

    The worker's handlers could delete what it still uses, and so could their objects' finalizers
    after atexit._clear(). Handlers run in reverse order, so the exit precedes those of the worker.
    """
    error = None

    def finish_reporting() -> None:
        try:
            close_at_exit()
            if sentry := sys.modules.get("sentry_sdk"):  # Its own handler belongs to the worker.
                sentry.flush()
            logging.shutdown()
        finally:
            exit_now(error)

    atexit.register(finish_reporting)
    try:
        yield
    except BaseException as raised:
        error = raised
    atexit._run_exitfuncs()
    finish_reporting()  # A task has cleared the handlers.


def _listen(channel: Channel, tasks: queue.SimpleQueue[RemoteTask | None]) -> None:
    with contextlib.suppress(ConnectionError):
        while True:
            kind, value = channel.receive()
            if kind == "run":
                tasks.put(task := RemoteTask(value, channel))
            elif kind == "stop":
                task._was_revoked = value
                task.stop.set()
            elif kind == "replace":
                # A slot is idle until this process has exited. Python calls this function to wait
                # for threads, before it runs the exit handlers and flushes the files.
                vars(threading)["_shutdown"] = lambda: None
            else:
                task._replies.put(value)
    tasks.put(None)
