"""The threads that receive tasks and scheduled runs."""

from __future__ import annotations

import asyncio
import functools
import hashlib
import threading
import time
from datetime import datetime
from typing import Any, Callable, Coroutine, Iterable, TypeVar

from .. import (
    BadArgument, Duration, Indeterminate, LockLost, Run, Task, Timeout, Unavailable, Work, Worker)
from .._blocking.thread import start_handler
from .._core.common.shapes import in_seconds
from .._shared import cluster
from ._definition import TaskFunction, registry
from ._entries import prepare_queue
from ._execution import Handler, execute, log

W = TypeVar("W", bound=Work)

DEFAULT_CONCURRENCY = 4
_CATCH_UP = 24 * 3600
_IDLE_POLL_INTERVAL = 0.02
_START_RETRY = 1.0


class TaskWorker:
    """Runs tasks in background threads for the duration of a `with` block.

    `queues` defaults to the queues of all imported tasks, and each gets `concurrency` threads. With
    `schedules`, the worker also creates and serves the jobs of those queues' scheduled tasks.
    Leaving the block stops new deliveries, and waits for the running tasks.

    The worker uses the shared client, so `configure(start=...)` gives it a managed node.
    If the client has `start_offline`, entering the block never waits for the cluster.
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
        if self._threads:
            raise RuntimeError("cannot start a TaskWorker twice: create a new one")
        steps: list[Callable[[], None]] = [
            functools.partial(self._start_schedule, function) for function in registry.values()
            if self._has_schedules and function._schedule and function.queue in self.queues]
        steps += [functools.partial(self._start_queue, name) for name in self.queues]
        try:
            if cluster()._inner._client.options.start_offline:
                self._threads.append(start_handler("coterie-start", lambda: self._insist(steps)))
            else:
                for step in steps:
                    step()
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

    def wait_until_idle(self, timeout: Duration = 60) -> None:
        """Blocks until no task in the worker's queues is ready or running. It is meant for tests.

        It does not wait for delays or retry backoffs. Raises Timeout after `timeout` seconds.
        """
        timeout = in_seconds(timeout)
        deadline, earlier_totals = time.monotonic() + timeout, None
        while True:
            queues = [cluster().queue(name).info() for name in self.queues]
            busy = [queue.name for queue in queues if queue.due or queue.taken]
            # A task may have added another to a queue that was already read, so read them twice.
            totals = None if busy else [queue.totals for queue in queues]
            if totals and totals == earlier_totals:
                return
            if (busy or earlier_totals) and time.monotonic() >= deadline:
                raise Timeout(f"these queues still have tasks after {timeout} s: "
                              f"{', '.join(busy or self.queues)}")
            earlier_totals = totals
            time.sleep(_IDLE_POLL_INTERVAL)

    def _default_queues(self) -> set[str]:
        return {function.queue for function in registry.values()}

    def _find_handler(self, name: str, message: dict[str, Any]) -> Handler | None:
        return registry[name]._handler(self._run_coroutine) if name in registry else None

    def _run_coroutine(self, coroutine: Coroutine[Any, Any, object]) -> object:
        return asyncio.run(coroutine)

    def _execute(self, delivery: Task) -> None:
        try:
            execute(delivery, self._find_handler)
        except LockLost as error:
            log.warning("the outcome of task %s was ignored: %s", delivery.type, error)

    def _insist(self, steps: list[Callable[[], None]]) -> None:
        """Takes the steps of the start, and repeats each while the cluster is unreachable."""
        while steps and not self._is_finishing:
            try:
                steps[0]()
                del steps[0]
            except (Unavailable, Indeterminate) as error:
                log.warning("cannot start the worker yet: %s", error)
                time.sleep(_START_RETRY)
            except BaseException as error:
                self._failure = self._failure or error
                self.finish()

    def _start_queue(self, name: str) -> None:
        queue = cluster().queue(name)
        prepare_queue(queue)
        self._start(queue.work(self._concurrency), self._execute, self._concurrency)

    def _start_schedule(self, function: TaskFunction[..., Any]) -> None:
        # Each schedule has its own runner, so it stops firing once no worker's code declares it.
        jobs, name = cluster().jobs, f"{function.queue}/{function.name}"
        try:
            # A run waits only a minute for a worker, but its failure notification waits a day.
            jobs.put(name, runner=name, rerun_if_lost=True, retries=5, retry_pause=5,
                     on_overlap="allow", on_failure=name, catch_up=_CATCH_UP, **function._schedule)
        except BadArgument as error:
            raise BadArgument(f"cannot schedule {function.name}: {error}", error.problem) from None
        self._start(jobs.runner(name), functools.partial(_enqueue_run, function), 1)

    def _start(self, stream: Worker[W], handle: Callable[[W], None], threads: int) -> None:
        self._streams.append(stream.__enter__())
        if self._is_finishing:
            stream.finish()
        for _ in range(threads):
            self._threads.append(start_handler("coterie-task", lambda: self._serve(stream, handle)))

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
    job, scheduled = run.job, _unix_ms(run.scheduled)
    if run.params:  # Only a failure notification has parameters.
        job, scheduled = run.params["job"], run.params["scheduled"]
        if not _should_catch_up(job, scheduled):
            run.done("skipped: the job has a later run, is paused or was removed")
            return
        log.warning("task %s missed its scheduled time, and is enqueued now", function.name)
    key = hashlib.sha256(f"{job} {scheduled}".encode()).hexdigest()
    run.done(f"enqueued {function.using(key=key, group=function.name).enqueue().id}")


def _should_catch_up(name: str, scheduled: int) -> bool:
    jobs = cluster().jobs
    job = jobs.get(name)
    if job is None or job.paused:
        return False
    return all(_unix_ms(run.scheduled) <= scheduled for run in jobs.history(name))


def _unix_ms(moment: datetime) -> int:
    return round(moment.timestamp() * 1000)
