"""The `coterie-worker` command, and the parts that `manage.py coterie_worker` shares with it."""

from __future__ import annotations

import argparse
import contextlib
import dataclasses
import importlib
import logging
import os
import re
import stat
import sys
from typing import Any, Iterator, Mapping

from .. import BadArgument, Error
from .._core.services.exits import close_at_exit
from .._shared import require_node
from ._execution import log
from ._fork_server import flush_output
from ._pool import ProcessPool
from ._relaunch import Relaunch, take_descriptors
from ._signals import handling_stop_signals
from ._slots import has_slot_threads
from ._worker import DEFAULT_CONCURRENCY, TaskWorker

DESCRIPTION = ("Run background tasks until SIGTERM or SIGINT, and then wait for the running ones. "
               "A second signal exits immediately, and the interrupted tasks are delivered again.")


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--queue", action="append", default=[], metavar="NAME",
                        help="Process this queue; repeat for several. Default: all tasks' queues.")
    parser.add_argument("--concurrency", type=int, default=DEFAULT_CONCURRENCY, metavar="N",
                        help="Run this many tasks of each queue at once. Default: %(default)s.")
    parser.add_argument("--pool", choices=("processes", "threads"),
                        help="Run tasks in child processes, which are killed after a timeout, or "
                        "in threads, which share memory. Default: processes on Linux, and "
                        "threads elsewhere.")
    parser.add_argument("--preload", action="store_true",
                        help="Fork the processes after importing the application, instead of "
                        "importing it in each. This saves memory, but they share every connection "
                        "that was opened at import.")
    limits = parser.add_argument_group("limits of processes, which are off by default")
    limits.add_argument("--time-limit", type=float, metavar="SECONDS",
                        help="Kill a task that has run for this long.")
    limits.add_argument("--memory-limit", type=size, metavar="SIZE",
                        help="Kill a task whose processes use more private memory than this, e.g. "
                        "2GiB.")
    limits.add_argument("--max-tasks-per-child", type=int, metavar="N",
                        help="Replace a process after this many tasks.")
    limits.add_argument("--max-memory-per-child", type=size, metavar="SIZE",
                        help="Replace a process that uses more memory than this after a task.")
    parser.add_argument("--start", action="store_true",
                        help="Start or share a managed node instead of connecting to a cluster. "
                        "The COTERIE_NODE_* variables configure it, so prefer the application's "
                        "option start in production. Default: as the application is configured.")
    parser.add_argument("--log-level", choices=("debug", "info", "warning", "error"),
                        help="Log at this level and above. If the application configures logging, "
                        "this affects only coterie's messages. Default: its level, or else info.")


def size(text: str) -> int:
    """Parses a number of bytes. It requires a unit, because Celery's sizes are in kilobytes."""
    if match := re.fullmatch(r"([0-9]{1,15}) ?([kmg])(i?)b", text.lower()):
        return int(int(match[1]) * (1024 if match[3] else 1000) ** ("kmg".index(match[2]) + 1))
    raise argparse.ArgumentTypeError(f"invalid size {text!r}: use a whole number with a unit, "
                                     "e.g. 500MB or 2GiB")


def _pool_of(options: Mapping[str, Any], is_command_line: bool) -> ProcessPool | None:
    limits = {field.name: options[field.name] for field in dataclasses.fields(ProcessPool)
              if options[field.name] is not None}
    default = "processes" if sys.platform == "linux" and is_command_line else "threads"
    if (options["pool"] or default) == "processes":
        return ProcessPool(**limits)
    if limits or options["preload"]:
        name = min(limits, default="preload").replace("_", "-")
        raise BadArgument(f"--{name} does not apply to threads: use --pool processes")
    return None


def run(worker_class: type[TaskWorker], options: Mapping[str, Any], *,
        is_command_line: bool = True) -> None:
    """Imports the modules, and runs a worker until a signal or a permanent error stops it.

    In a child that `Relaunch` has started, it serves tasks instead, and ends the process. Without
    `is_command_line`, the caller is a program that must not run again, so children are forks.
    """
    descriptors = take_descriptors()
    pool = _pool_of(options, is_command_line)
    relaunch = Relaunch() if pool and is_command_line and not options["preload"] else None
    if options["start"]:
        require_node()
    for module in options["modules"]:
        importlib.import_module(module)
    worker = worker_class(options["queue"], concurrency=options["concurrency"], pool=pool)
    level = options["log_level"] and options["log_level"].upper()
    if level:
        logging.getLogger("coterie").setLevel(level)
    if not log.hasHandlers():
        logging.basicConfig(level=level or "INFO",
                            format="%(asctime)s %(levelname)s %(name)s: %(message)s")
    if descriptors:
        worker._serve_in_child(descriptors)
        sys.exit()
    worker._relaunch = relaunch
    if pool and not relaunch:
        worker._before_fork()
        _warn_of_shared_sockets()

    def on_signal(number: int, frame: object) -> None:
        if worker._is_finishing:
            # A normal exit would end the session, and so redeliver tasks that are still running.
            os._exit(128 + number)
        worker.finish()
        log.info("stopping after the running tasks; send the signal again to exit immediately")

    with handling_stop_signals(on_signal), worker:
        log.info("ready for tasks from: %s", ", ".join(worker.queues))
        worker.wait()


def _warn_of_shared_sockets() -> None:
    """It does not refuse them, because some libraries reconnect after a fork."""
    sockets = 0
    for descriptor in map(int, os.listdir("/dev/fd")):
        with contextlib.suppress(OSError):  # The listing's own descriptor is closed.
            sockets += descriptor > 2 and stat.S_ISSOCK(os.fstat(descriptor).st_mode)
    if sockets:
        log.warning("all processes share the application's open sockets (%d), so a task can "
                    "receive another's response: connect in an @on_process_start function", sockets)


@contextlib.contextmanager
def exiting_despite_stuck_threads() -> Iterator[None]:
    """Encloses a whole command, and ends the process immediately if a task's thread is stuck.

    A normal exit waits for all thread pools, so it would hang if the task is stuck in one.
    """
    def exit_if_stuck(status: int) -> None:
        if has_slot_threads():
            close_at_exit()
            logging.shutdown()
            flush_output()
            os._exit(status)

    try:
        yield
    except SystemExit:
        exit_if_stuck(1)
        raise
    exit_if_stuck(0)


@exiting_despite_stuck_threads()
def main() -> None:
    parser = argparse.ArgumentParser(prog="coterie-worker", description=DESCRIPTION)
    parser.add_argument("modules", nargs="+", metavar="MODULE",
                        help="Import the tasks of this module, e.g. shop.tasks.")
    add_options(parser)
    options = parser.parse_args()
    sys.path.insert(0, os.getcwd())
    try:
        run(TaskWorker, vars(options))
    except ModuleNotFoundError as error:
        if not any(f"{module}.".startswith(f"{error.name}.") for module in options.modules):
            raise
        parser.error(f"cannot find the module {error.name!r}: pass a dotted name such as "
                     "shop.tasks, and run the command in the directory that contains it")
    except Error as error:
        parser.exit(1, f"coterie-worker: {error}\n")
