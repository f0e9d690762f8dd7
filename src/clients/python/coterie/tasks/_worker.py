"""The threads that receive tasks and scheduled runs."""

from __future__ import annotations

import functools
import hashlib
import threading
from typing import Any, Callable, Iterable, TypeVar

from .. import BadArgument, LockLost, Run, Task, Work, Worker
from .._shared import cluster
from ._definition import TaskFunction, registry
from ._entries import prepare_queue
from ._execution import Handler, execute, log

W = TypeVar("W", bound=Work)

DEFAULT_CONCURRENCY = 4


class TaskWorker:
    """Runs tasks in background threads for the duration of a `with` block.

    `queues` defaults to the queues of all imported tasks, and each gets `concurrency` threads. With
    `schedules`, the worker also creates and serves the jobs of those queues' scheduled tasks.
    Leaving the block stops new deliveries, and waits for the running tasks.
    """

    def __init__(self, queues: Iterable[str] = (), *, concurrency: int = DEFAULT_CONCURRENCY,
                 schedules: bool = True) -> None:
        named = {queues} if isinstance(queues, str) else set(queues)
        self.queues = sorted(named or self._default_queues())
        if not self.queues:
            raise BadArgument("no tasks are defined: import a module that uses @task")
        self._concurrency = concurrency
        self._has_schedules = schedules
        self._streams: list[Worker[Any]] = []
        self._threads: list[threading.Thread] = []
        self._is_finishing = False
        self._failure: BaseException | None = None

    def __enter__(self) -> TaskWorker:
        if self._streams:
            raise RuntimeError("cannot start a TaskWorker twice: create a new one")
        try:
            for function in list(registry.values()):
                if self._has_schedules and function._schedule and function.queue in self.queues:
                    self._start_schedule(function)
            for queue in map(cluster().queue, self.queues):
                prepare_queue(queue)
                self._start(queue.work(self._concurrency), self._execute, self._concurrency)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *error: object) -> None:
        self.finish()
        self.wait()

    def finish(self) -> None:
        """Starts a graceful shutdown and returns immediately. A signal handler may call this."""
        self._is_finishing = True
        for stream in self._streams:
            stream.finish()

    def wait(self) -> None:
        """Blocks until the worker has shut down.

        If a permanent error stopped it, such as NotAllowed for a revoked token, raises that error.
        """
        for thread in self._threads:
            thread.join()
        for stream in self._streams:
            stream.close()
        failure, self._failure = self._failure, None
        if failure:
            raise failure

    def _default_queues(self) -> set[str]:
        return {function.queue for function in registry.values()}

    def _find_handler(self, name: str, message: dict[str, Any]) -> Handler | None:
        return registry[name]._handler if name in registry else None

    def _execute(self, delivery: Task) -> None:
        try:
            execute(delivery, self._find_handler)
        except LockLost as error:
            log.warning("the outcome of task %s was ignored: %s", delivery.type, error)

    def _start_schedule(self, function: TaskFunction[..., Any]) -> None:
        # Each schedule has its own runner, so it stops firing once no worker's code declares it.
        jobs, name = cluster().jobs, f"{function.queue}/{function.name}"
        try:
            jobs.put(name, runner=name, rerun_if_lost=True, retries=5, retry_pause=5,
                     on_overlap="allow", **function._schedule)
        except BadArgument as error:
            raise BadArgument(f"cannot schedule {function.name}: {error}", error.problem) from None
        self._start(jobs.runner(name), functools.partial(_enqueue_run, function), 1)

    def _start(self, stream: Worker[W], handle: Callable[[W], None], threads: int) -> None:
        self._streams.append(stream.__enter__())
        if self._is_finishing:
            stream.finish()
        for _ in range(threads):
            thread = threading.Thread(target=self._serve, args=(stream, handle),
                                      name="coterie-task", daemon=True)
            thread.start()
            self._threads.append(thread)

    def _serve(self, stream: Worker[W], handle: Callable[[W], None]) -> None:
        try:
            for item in stream:
                try:
                    with item:
                        handle(item)
                except LockLost:  # The shutdown requeued the item before it started.
                    continue
        except BaseException as error:
            self._failure = self._failure or error
        finally:
            self.finish()


def _enqueue_run(function: TaskFunction[..., Any], run: Run) -> None:
    """The key deduplicates a repeated run, and the group keeps the tasks from overlapping."""
    key = hashlib.sha256(f"{run.job} {run.scheduled.isoformat()}".encode()).hexdigest()
    run.done(f"enqueued {function.using(key=key, group=function.name).enqueue().id}")
