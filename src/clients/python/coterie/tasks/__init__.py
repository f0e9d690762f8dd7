"""Background tasks: decorate a function with `task`, call its `enqueue`, and run `coterie-worker`.

All durations are in seconds.
"""

from .._shared import cluster, configure, lifespan
from ..testing._django import isolate_django_tests
from ._definition import TaskFunction, task
from ._execution import TaskContext, running_task
from ._hooks import on_process_start, on_process_stop
from ._pool import ProcessPool
from ._results import FailedTask, TaskFailed, TaskResult
from ._worker import TaskWorker

__all__ = ["FailedTask", "ProcessPool", "TaskContext", "TaskFailed", "TaskFunction", "TaskResult",
           "TaskWorker", "cluster", "configure", "lifespan", "on_process_start", "on_process_stop",
           "running_task", "task"]

isolate_django_tests()  # A project can use tasks without the application coterie.django.
