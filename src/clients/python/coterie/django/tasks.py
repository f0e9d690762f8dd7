"""A back end for `django.tasks`, which requires Django 6.0 or later."""

from __future__ import annotations

import functools
import inspect
import json
import math
import os
import socket
from dataclasses import replace
from datetime import datetime
from typing import Any, Mapping, Sequence

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.tasks import Task, TaskContext, TaskResult, TaskResultStatus, signals, task_backends
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.base import DEFAULT_TASK_QUEUE_NAME, TaskError
from django.tasks.exceptions import InvalidTask, TaskResultDoesNotExist
from django.utils import timezone
from django.utils.json import normalize_json
from django.utils.module_loading import import_string

from .. import EntryStatus, Limit, tasks
from .._callers import ASYNC, Caller, blocking
from .._core.services.failures import traceback_of
from .._workarounds import current_attempt, last_failure
from ..tasks._encoding import encode
from ..tasks._entries import parse_message
from ..tasks._execution import (
    UNKNOWN_TASK, Handler, RetryPolicy, RunCoroutine, UnstorableResult, is_final, log, result_text)

_STATUS_BY_STATE = {
    "active": TaskResultStatus.RUNNING, "completed": TaskResultStatus.SUCCESSFUL,
    "dead": TaskResultStatus.FAILED, "cancelled": TaskResultStatus.FAILED,
    "expired": TaskResultStatus.FAILED}


class _Result(TaskResult):
    @property
    def return_value(self) -> Any:
        """Raises Limit if the task has succeeded, but its result exceeded 64 KiB."""
        value = super().return_value
        if isinstance(value, Limit):
            raise Limit(str(value))
        return value


class CoterieBackend(BaseTaskBackend):
    """Stores tasks in the coterie queues that QUEUES names, for `manage.py coterie_worker`.

    OPTIONS accepts `retries`, `backoff`, `max_backoff` and `retry_on` of `coterie.tasks.task`.
    Django restricts arguments and results to plain JSON.
    """

    supports_async_task = True
    supports_defer = True
    supports_get_result = True
    supports_priority = True

    def __init__(self, alias: str, params: Mapping[str, Any]) -> None:
        super().__init__(alias, params)
        try:
            self._policy = RetryPolicy(**self.options)
        except (TypeError, ValueError) as error:
            raise ImproperlyConfigured(f"invalid OPTIONS in TASKS[{alias!r}]: {error}") from None

    def enqueue(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
        result = blocking(self._enqueue, task, args, kwargs)
        signals.task_enqueued.send(type(self), task_result=result)
        return result

    async def aenqueue(self, task: Task, args: Sequence[Any],
                       kwargs: Mapping[str, Any]) -> TaskResult:
        if type(self) is not CoterieBackend:  # A subclass may override only the blocking methods.
            return await super().aenqueue(task, args, kwargs)
        result = await self._enqueue(ASYNC, task, args, kwargs)
        await signals.task_enqueued.asend(type(self), task_result=result)
        return result

    async def _enqueue(self, caller: Caller, task: Task, args: Sequence[Any],
                       kwargs: Mapping[str, Any]) -> TaskResult:
        self.validate_task(task)
        run_after = task.run_after
        message = normalize_json({"args": args, "kwargs": kwargs, "django": {
            "backend": self.alias, "queue_name": task.queue_name, "priority": task.priority,
            "run_after": run_after and run_after.isoformat(),
            "enqueued_at": timezone.now().isoformat()}})
        entry = await caller.add(
            task.queue_name, encode(message), type=task.module_path, attempts=self._policy.attempts,
            priority=_queue_priority(task.priority),
            not_before=run_after and run_after.astimezone())  # It is naive without USE_TZ.
        return self._ready_result(task, f"{task.queue_name}:{entry}", message)

    def get_result(self, result_id: str) -> TaskResult:
        return blocking(self._get_result, result_id)

    async def aget_result(self, result_id: str) -> TaskResult:
        if type(self) is not CoterieBackend:
            return await super().aget_result(result_id)
        return await self._get_result(ASYNC, result_id)

    async def _get_result(self, caller: Caller, result_id: str) -> TaskResult:
        try:
            entry = await tasks.TaskResult(str(result_id))._status(caller)
            message = parse_message(entry) if entry else {}
        except ValueError:
            raise TaskResultDoesNotExist(result_id) from None
        if entry is None or "django" not in message:
            raise TaskResultDoesNotExist(result_id)
        status = _STATUS_BY_STATE.get(entry.state, TaskResultStatus.READY)
        has_failed = status == TaskResultStatus.FAILED
        attempts = _started_attempts(entry)
        started = _local(entry.started) if attempts else None
        result = replace(
            self._ready_result(self._task_of(entry, message), result_id, message),
            status=status, started_at=started, last_attempted_at=started,
            finished_at=_local(entry.finished), worker_ids=[entry.worker or ""] * attempts,
            errors=[_task_error(entry)] if has_failed or (entry.error and attempts) else [])
        if entry.state == "completed" and entry.error:
            return _with_value(result, Limit(f"task {result_id} completed, but {entry.error}"))
        return _with_value(result, json.loads(entry.result or "null"))

    def _task_of(self, entry: EntryStatus, message: Mapping[str, Any]) -> Task:
        """A result can outlive the code of its task, which a placeholder then stands in for."""
        try:
            return _load_task(entry.type, message)
        except (ImportError, ImproperlyConfigured, InvalidTask):
            return Task(func=missing_task, backend=self.alias, run_after=None, priority=0,
                        queue_name=min(self.queues, default=entry.queue))

    def _ready_result(self, task: Task, id: str, message: Mapping[str, Any]) -> TaskResult:
        enqueued = datetime.fromisoformat(message["django"]["enqueued_at"])
        return _Result(
            task=task, id=id, backend=self.alias, args=message["args"], kwargs=message["kwargs"],
            status=TaskResultStatus.READY, enqueued_at=enqueued, started_at=None,
            last_attempted_at=None, finished_at=None, errors=[], worker_ids=[])

    def _run(self, task: Task, run_coroutine: RunCoroutine, context: tasks.TaskContext,
             message: dict[str, Any]) -> str:
        now, worker = timezone.now(), f"{socket.gethostname()}/{os.getpid()}"
        result = replace(self._ready_result(task, context.id, message),
                         status=TaskResultStatus.RUNNING, started_at=now, last_attempted_at=now,
                         worker_ids=[worker] * context.attempt)

        def finish(value: object, **changes: Any) -> None:
            finished = _with_value(replace(result, finished_at=timezone.now(), **changes), value)
            signals.task_finished.send_robust(type(self), task_result=finished)

        def fail(error: BaseException) -> None:
            path = f"{type(error).__module__}.{type(error).__qualname__}"
            finish(None, status=TaskResultStatus.FAILED, errors=[
                TaskError(exception_class_path=path, traceback=traceback_of(error))])

        signals.task_started.send_robust(type(self), task_result=result)
        leading = [TaskContext(task_result=result)] if task.takes_context else []
        try:
            value = task.func(*leading, *result.args, **result.kwargs)
            stored = result_text(run_coroutine(value) if inspect.iscoroutine(value) else value,
                                 normalize_json)
            if context.delivery._has_timed_out():
                raise TimeoutError("the task returned after the queue's handler timeout")
        except UnstorableResult as unstorable:
            fail(unstorable.error)
            raise
        except BaseException as error:
            if is_final(context, self._policy, error):
                fail(error)
            raise
        finish(json.loads(stored), status=TaskResultStatus.SUCCESSFUL)
        return stored


def missing_task(*args: object, **kwargs: object) -> None:
    """Is the function of a result's `task` if this process cannot load the real one."""
    raise InvalidTask("the task's function was removed or renamed")


def configured_queues() -> set[str]:
    """Returns the queues of all CoterieBackends in the setting TASKS."""
    return {queue for backend in task_backends.all() if isinstance(backend, CoterieBackend)
            for queue in backend.queues or [DEFAULT_TASK_QUEUE_NAME]}


def find_handler(path: str, message: Mapping[str, Any],
                 run_coroutine: RunCoroutine) -> Handler | None:
    """Returns the handler for an enqueued task, or None if this process cannot load the task."""
    try:
        task = _load_task(path, message)
    except Exception as error:
        log.warning("cannot load task %s: %r", path, error)
        return None
    backend = task.get_backend()
    if not isinstance(backend, CoterieBackend):
        return None
    return Handler(functools.partial(backend._run, task, run_coroutine), backend._policy)


def _load_task(path: str, message: Mapping[str, Any]) -> Task:
    task, options = import_string(path), message["django"]
    if not isinstance(task, Task):
        raise ImportError(f"{path} is not a task: decorate it with django.tasks.task")
    run_after = options["run_after"] and datetime.fromisoformat(options["run_after"])
    return task.using(backend=options["backend"], queue_name=options["queue_name"],
                      priority=options["priority"], run_after=run_after)


def _queue_priority(priority: int) -> int:
    """Maps -100 to 100 onto 0 to 9. Only Django's default maps to the queue's default of 4."""
    return 4 + (math.ceil(priority / 20) if priority > 0 else math.floor(priority / 25))


def _started_attempts(entry: EntryStatus) -> int:
    failures, reason = last_failure(entry)
    has_run = entry.state == "dead" and entry.attempts is not None and reason != UNKNOWN_TASK
    return current_attempt(entry) if has_run or entry.state in ("active", "completed") else failures


def _task_error(entry: EntryStatus) -> TaskError:
    reason = last_failure(entry)[1]
    summary, _, trace = reason.partition("\n")
    if trace:
        return TaskError(exception_class_path=summary.partition(":")[0], traceback=trace)
    return TaskError(exception_class_path="coterie.tasks.TaskFailed",
                     traceback=reason or f"the task is {entry.state}")


def _with_value(result: TaskResult, value: object) -> TaskResult:
    object.__setattr__(result, "_return_value", value)  # Django has no public way to set it.
    return result


def _local(moment: datetime | None) -> datetime | None:
    if moment and not settings.USE_TZ:
        return moment.astimezone().replace(tzinfo=None)
    return moment
