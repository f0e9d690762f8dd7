"""The worker, which declares the queues and schedules and supervises their slots."""

from __future__ import annotations

import contextlib
import functools
import inspect
import threading
import time
from operator import methodcaller
from typing import Any, Callable, Coroutine, Iterable, Iterator, Sequence

from .. import BadArgument, Closed, Duration, Error, Indeterminate, LockLost, Task, Timeout, Worker
from .._blocking.thread import start_handler
from .._callers import blocking
from .._core.common.clock import monotonic
from .._core.common.shapes import in_seconds, ms
from .._core.transport.replies import is_blocked_by_proxy
from .._core.transport.retries import Tries, passes
from .._shared import cluster, middleware
from .._workarounds import can_have_attempts, needed_queue_attempts, raise_queue_attempts
from ._child import exiting_child, serve_tasks
from ._definition import TaskFunction, registry, task_queues
from ._entries import prepare_queue
from ._execution import (
    POLL_INTERVAL, Handler, Outcome, Runner, TaskContext, cancellable, execute, label, log,
    log_own_dead_letter, run_task)
from ._failures import FailureHooks
from ._fork_server import ChildMain, ForkServer
from ._hooks import process_hooks, start_hooks
from ._logs import LogForwarding
from ._loops import run_on_loop, use_single_loop
from ._pool import PoolFailed, PoolRunner, ProcessPool
from ._schedules import declare_schedule, enqueue_run, job_name, scheduled_tasks
from ._signals import Shutdown
from ._slots import OpenHandler, Slot

DEFAULT_CONCURRENCY = 4
MAX_STUCK_THREADS = 32
_IDLE_POLL_INTERVAL = 0.02
_START_RETRY = 1.0


class TaskWorker:
    """Runs tasks in the background for the duration of a `with` block.

    `queues` defaults to the queues of all imported tasks, and each runs `concurrency` at once. With
    `schedules`, the worker also creates and serves the jobs of those queues' scheduled tasks.
    If a task has `on_failure`, it also sends each queue's failure notices to QUEUE.task-failures,
    and consumes them.

    Leaving the block stops new deliveries, and waits for the running tasks. A task that fails after
    `finish`, KeyboardInterrupt or SystemExit is requeued.

    With a `pool`, tasks run in child processes, which are copies of this process as it is when the
    block is entered. Otherwise, they run in threads. A thread that is stuck after its task's
    timeout is replaced, and the worker stops with an Error once 32 threads are stuck.

    The worker uses the shared client, so `configure(start=...)` gives it a managed node.
    If the client has `start_offline`, entering the block never waits for the cluster.
    """

    def __init__(self, queues: Iterable[str] = (), *, concurrency: int = DEFAULT_CONCURRENCY,
                 schedules: bool = True, pool: ProcessPool | None = None) -> None:
        named = {queues} if isinstance(queues, str) else set(queues)
        self.queues = sorted(named or self._default_queues())
        if not self.queues:
            raise BadArgument("no tasks are defined: import a module that uses @task")
        if pool is not None and not isinstance(pool, ProcessPool):
            raise BadArgument(f"invalid pool {pool!r}: pass a ProcessPool, or None for threads")
        self._concurrency = concurrency
        self._has_schedules = schedules
        self._pool = pool
        self._relaunch: ChildMain | None = None  # With it, children import the application.
        self._new_runner: Callable[[], PoolRunner] | None = None
        self._started_runners: list[PoolRunner] = []  # Each waits for a slot to take it.
        self._cleanup = contextlib.ExitStack()  # It closes after the last slot has ended.
        self._middleware: tuple[object, ...] = ()
        self._streams: list[Worker[Any]] = []
        self._slots: list[Slot] = []
        self._supervisor: threading.Thread | None = None
        self._stopping = Shutdown()
        self._failure: BaseException | None = None
        # For each queue, these hold its stream, the session or connection in which it was last
        # declared, and its limit of attempts if a task has depended on that.
        self._queue_streams: dict[str, Worker[Task]] = {}
        self._declared_in: dict[str, object] = {}
        self._queue_attempts: dict[str, int] = {}
        self._failure_hooks: dict[str, FailureHooks] = {}  # It has the queues that send notices.
        self._declaring = threading.Lock()

    def __enter__(self) -> TaskWorker:
        if self._supervisor:
            raise RuntimeError("cannot start a TaskWorker twice: create a new one")
        steps: list[Callable[[], None]] = [self._await_session, self._run_start_hooks]
        steps += [functools.partial(self._start_schedule, function)
                  for function in self._scheduled_tasks(self.queues)]
        steps += [functools.partial(start, name) for name in self.queues
                  for start in (self._start_failure_hooks, self._start_queue)]
        self._middleware = middleware()
        if self._pool:  # This precedes the first use of the client, which starts threads.
            self._start_fork_server(self._pool)
        try:
            if not cluster()._inner._client.options.start_offline:
                while steps:
                    steps.pop(0)()
        except BaseException:
            self._drain()
            self._supervisor = start_handler("coterie-supervisor", lambda: self._supervise([]))
            self.wait()
            raise
        self._supervisor = start_handler("coterie-supervisor", lambda: self._supervise(steps))
        return self

    def __exit__(self, kind: object, error: object, trace: object) -> None:
        if isinstance(error, (KeyboardInterrupt, SystemExit)):
            self.finish()
        else:
            self._drain()
        self.wait()

    def finish(self) -> None:
        """Starts a graceful shutdown and returns immediately. A signal handler may call this."""
        self._stopping.is_signalled = True
        self._drain()

    def _drain(self) -> None:
        self._stopping.set()
        for stream in self._streams:
            stream.finish()

    @property
    def _is_finishing(self) -> bool:
        return self._stopping.is_set

    def wait(self) -> None:
        """Blocks until the worker has shut down.

        If a permanent error stopped it, such as NotAllowed for a revoked token, raises that error.
        """
        # A signal that another thread receives does not interrupt this one. Its handler runs only
        # when the main thread wakes up.
        while self._supervisor and self._supervisor.is_alive():
            self._supervisor.join(POLL_INTERVAL)
        for stream in self._streams:
            stream.close()
        failure, self._failure = self._failure, None
        if failure:
            raise failure

    def wait_until_idle(self, timeout: Duration = 60) -> None:
        """Blocks until no task in the worker's queues is ready or running. It is meant for tests.

        It also waits for `on_failure` hooks, but not for delays or retry backoffs. Raises Timeout
        after `timeout` seconds.
        """
        timeout = in_seconds(timeout)
        deadline, earlier_totals = monotonic() + timeout, None
        while True:
            names = [*self.queues, *(one.target for one in list(self._failure_hooks.values()))]
            queues = [cluster().queue(name).info() for name in names]
            busy = [queue.name for queue in queues if queue.ready or queue.active]
            # A task may have added another to a queue that was already read, so read them twice.
            totals = None if busy else [queue.totals for queue in queues]
            if totals and totals == earlier_totals:
                return
            if (busy or earlier_totals) and monotonic() >= deadline:
                raise Timeout(f"these queues still have tasks after {timeout} s: "
                              f"{', '.join(busy or self.queues)}")
            earlier_totals = totals
            time.sleep(_IDLE_POLL_INTERVAL)

    def _default_queues(self) -> set[str]:
        return task_queues()

    def _find_handler(self, name: str, message: dict[str, Any]) -> Handler | None:
        return registry[name]._handler(self._run_coroutine) if name in registry else None

    def _run_coroutine(self, coroutine: Coroutine[Any, Any, object]) -> object:
        return run_on_loop(cancellable(coroutine))

    def _run_task(self, context: TaskContext, handler: Handler,
                  message: dict[str, Any]) -> Outcome:
        return run_task(context, handler, message, self._middleware)

    def _before_fork(self) -> None:
        """Closes the resources that child processes must not share with this one."""

    def _after_last_task(self) -> None:
        """Closes the resources that tasks have opened in the calling thread or child process."""

    # ---- starting

    def _scheduled_tasks(self, queues: list[str]) -> list[TaskFunction[..., Any]]:
        return scheduled_tasks(queues) if self._has_schedules else []

    def _await_session(self) -> None:
        """Keeps `start_offline` from deferring a declaration, whose error must stop the worker."""
        client = cluster()._inner._client
        if client.options.start_offline:
            cluster()._thread.run(lambda: client.sessions.current(Tries(client.transport)))

    def _start_fork_server(self, pool: ProcessPool) -> None:
        self._before_fork()
        logs = LogForwarding()
        server = ForkServer(self._relaunch or exiting_child()(self._serve_in_child))
        self._cleanup.callback(server.close)
        self._new_runner = functools.partial(PoolRunner, pool, server, logs, self._stopping)

    def _run_start_hooks(self) -> None:
        """This precedes the first delivery, so that imports and hooks use up no task's timeout."""
        if not self._new_runner:
            if any(map(inspect.iscoroutinefunction, start_hooks)):
                use_single_loop()
            self._cleanup.enter_context(process_hooks())
        elif start_hooks or self._relaunch:
            for _ in range(len(self.queues) * int(self._concurrency)):
                self._started_runners.append(runner := self._new_runner())
                self._cleanup.callback(runner.close)
            if self._relaunch:
                log.info("importing the application in %d processes", len(self._started_runners))
            try:
                for wait in (False, True):  # The children start at the same time.
                    for runner in self._started_runners:
                        runner.start(wait=wait)
            except PoolFailed as error:
                remedy = ("; if the application cannot be imported by several processes, use "
                          "--preload or --pool threads" if self._relaunch else "")
                raise Error(f"{error}{remedy}") from None

    def _start_failure_hooks(self, name: str) -> None:
        """This precedes the first delivery, at which an entry can already expire."""
        hooks = FailureHooks(cluster(), name, self._find_handler)
        if hooks.declare():
            self._start(cluster().queue(hooks.target).work(),
                        lambda: contextlib.nullcontext(hooks.handle), 1)
            self._failure_hooks[name] = hooks
        if hooks.are_defined:
            start_handler("coterie-failures", lambda: hooks.keep_declared(self._stopping))

    def _start_queue(self, name: str) -> None:
        blocking(prepare_queue, name)
        stream = cluster().queue(name).work(self._concurrency)
        stream._logs_timeouts = False
        self._declared_in[name] = stream._feed.latest_shift()
        self._queue_streams[name] = stream
        self._start(stream, self._open_task_handler, int(self._concurrency))

    def _start_schedule(self, function: TaskFunction[..., Any]) -> None:
        declare_schedule(function, replace=True)
        self._start(cluster().jobs.runner(job_name(function)),
                    lambda: contextlib.nullcontext(functools.partial(enqueue_run, function)), 1)

    def _start(self, stream: Worker[Any], open_handler: OpenHandler, slots: int) -> None:
        self._streams.append(stream.__enter__())
        if self._is_finishing:
            stream.finish()
        for _ in range(slots):
            self._slots.append(Slot(stream, open_handler, self._stop))

    def _insist(self, steps: list[Callable[[], None]]) -> None:
        """Takes the steps of the start, and repeats each while the cluster is unreachable."""
        while steps and not self._is_finishing:
            try:
                steps[0]()
                del steps[0]
            except BaseException as error:
                if _is_temporary(error):
                    log.warning("cannot start the worker yet: %s", error)
                    time.sleep(_START_RETRY)
                else:
                    self._stop(error)

    # ---- running tasks

    @contextlib.contextmanager
    def _open_task_handler(self) -> Iterator[Callable[[Task], None]]:
        if not self._new_runner:
            try:
                yield functools.partial(self._execute, self._run_task)
            finally:
                self._after_last_task()
            return
        runner = self._started_runners.pop() if self._started_runners else self._new_runner()

        def handle(delivery: Task) -> None:
            try:
                self._execute(runner.run, delivery)
            finally:
                runner.resume()

        with contextlib.closing(runner):
            yield handle

    def _execute(self, run: Runner, delivery: Task) -> None:
        def find_handler(name: str, message: dict[str, Any]) -> Handler | None:
            if not (handler := self._find_handler(name, message)):
                self._allow_attempts(delivery, 0)
            return handler

        def run_as_defined(context: TaskContext, handler: Handler,
                           message: dict[str, Any]) -> Outcome:
            if not _apply_definition(delivery, handler):
                return methodcaller("requeue")
            self._allow_attempts(delivery, handler.policy.retries)
            return run(context, handler, message)

        self._declare_again(delivery.queue)  # Otherwise, this task's result might not be kept.
        try:
            if self._is_finishing:  # The stream may not know yet.
                return delivery.requeue()
            report = execute(delivery, find_handler, run_as_defined,
                             self._stopping.explains_failure)
            if not delivery._piece.is_settled:  # The task may have reported its own outcome.
                report(delivery)
            else:
                log_own_dead_letter(delivery)
        except LockLost as error:
            log.warning("the outcome of %s was ignored: %s", label(delivery), error)

    def _allow_attempts(self, delivery: Task, retries: int) -> None:
        name, needed = delivery.queue, needed_queue_attempts(delivery, retries)
        if needed > self._queue_attempts.get(name, 1):
            try:
                self._queue_attempts[name] = raise_queue_attempts(cluster(), name, needed)
            except Error as error:
                log.warning("cannot raise the attempts of queue %s: %s", name, error)

    def _serve_in_child(self, descriptors: Sequence[int]) -> None:
        """Runs the tasks of the worker that has started this process."""
        try:
            self._middleware = middleware()
            serve_tasks(descriptors, lambda delivery, wait_for_stop: execute(
                delivery, self._find_handler, self._run_task, wait_for_stop))
        finally:
            self._after_last_task()

    # ---- supervising

    def _supervise(self, steps: list[Callable[[], None]]) -> None:
        self._insist(steps)
        while serving := [slot.thread for slot in self._slots
                          if slot.thread.is_alive() and not slot.is_abandoned]:
            serving[0].join(POLL_INTERVAL)
            try:
                if not self._pool:
                    self._replace_stuck_threads()
                for name in self._queue_streams:
                    self._declare_again(name)
            except Exception as error:
                self._stop(error)
        self._cleanup.close()

    def _replace_stuck_threads(self) -> None:
        self._slots = [slot for slot in self._slots if slot.thread.is_alive()]
        for slot in [slot for slot in self._slots if slot.abandon_if_stuck()]:
            stuck = sum(one.is_abandoned for one in self._slots)
            if stuck >= MAX_STUCK_THREADS:
                self._stop(Error(f"{stuck} threads are stuck in tasks: restart the worker, and run "
                                 "such tasks in a process pool"))
            elif not self._is_finishing:
                log.warning("replacing a stuck thread; the worker stops when %d more are stuck",
                            MAX_STUCK_THREADS - stuck)
                self._slots.append(slot.replacement())

    def _declare_again(self, name: str) -> None:
        """Restores the queue and its jobs in a new session, since the cluster may have lost them.

        An existing job stays as it is, because a worker with newer code may have declared it.
        """
        shift = self._queue_streams[name]._feed.latest_shift()
        if shift in (None, self._declared_in[name]) or self._is_finishing:
            return
        with self._declaring:
            try:
                if shift is not self._declared_in[name]:
                    self._queue_attempts.pop(name, None)
                    blocking(prepare_queue, name)
                    if hooks := self._failure_hooks.get(name):
                        hooks.declare()
                    for function in self._scheduled_tasks([name]):
                        declare_schedule(function, replace=False)
                    self._declared_in[name] = shift
            except Error as error:
                if _is_temporary(error) or isinstance(error, Closed):
                    log.warning("cannot declare queue %s and its schedules again yet: %s", name,
                                error)
                else:
                    self._stop(error)

    def _stop(self, error: BaseException | None) -> None:
        if isinstance(error, PoolFailed):
            error = Error(str(error))
        self._failure = self._failure or error
        self._drain()


def _apply_definition(delivery: Task, handler: Handler) -> bool:
    """Stores the task's timeout and attempts in its entry. Returns False if it must not start."""
    attempts = handler.policy.attempts if can_have_attempts(delivery) else 0
    try:
        if (ms(handler.timeout or 0), attempts) == (ms(delivery.handler_timeout or 0),
                                                    delivery.attempts or 0):
            return True
        delivery._set_options(handler.timeout, attempts)
    except LockLost:
        return False
    except Error as error:
        log.warning("cannot apply the timeout and retries of %s: %s", label(delivery), error)
        if _is_temporary(error) and not is_blocked_by_proxy(error):
            return False
    return not delivery._is_revoked()  # The earlier timeout may have passed, and is withdrawn.


def _is_temporary(error: BaseException) -> bool:
    return isinstance(error, Indeterminate) or isinstance(error, Error) and passes(error)
