"""The task worker for Django projects."""

from __future__ import annotations

from importlib import import_module
from typing import Any, Coroutine

import django
from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django import db
from django.apps import apps
from django.utils.module_loading import module_has_submodule

from ..tasks import TaskContext, TaskWorker
from ..tasks._definition import task_queues
from ..tasks._execution import Handler, Outcome, log

_HAS_DJANGO_TASKS = django.VERSION >= (6, 0)

if _HAS_DJANGO_TASKS:
    from .tasks import configured_queues, find_handler


def discover_queues() -> set[str]:
    """Imports each application's `tasks` module, and returns the queues of the project's tasks."""
    for app in apps.get_app_configs():
        # This package's own `tasks` module cannot be imported before Django 6.0.
        if app.name != __package__ and module_has_submodule(app.module, "tasks"):
            import_module(f"{app.name}.tasks")
    return task_queues() | (configured_queues() if _HAS_DJANGO_TASKS else set())


class DjangoWorker(TaskWorker):
    """A TaskWorker that imports each application's `tasks` module, and also runs `django.tasks`.

    It recycles database connections around each task, as Django does around each request.
    """

    def __init__(self, *args: Any, **options: Any) -> None:
        self._discovered_queues = discover_queues()
        super().__init__(*args, **options)

    def _default_queues(self) -> set[str]:
        return self._discovered_queues

    def _find_handler(self, name: str, message: dict[str, Any]) -> Handler | None:
        if _HAS_DJANGO_TASKS and "django" in message:
            return find_handler(name, message, self._run_coroutine)
        return super()._find_handler(name, message)

    def _run_coroutine(self, coroutine: Coroutine[Any, Any, object]) -> object:
        async def run() -> object:
            # As for an ASGI request, the ORM calls of this attempt get a thread of their own.
            async with ThreadSensitiveContext():
                try:
                    return await coroutine
                finally:
                    await sync_to_async(db.connections.close_all)()
        return super()._run_coroutine(run())

    def _run_task(self, context: TaskContext, handler: Handler,
                  message: dict[str, Any]) -> Outcome:
        db.reset_queries()
        db.close_old_connections()
        outcome = super()._run_task(context, handler, message)
        try:
            db.close_old_connections()
        except Exception:  # The task has ended, so its outcome stands.
            log.exception("cannot close a database connection")
        return outcome

    def _before_fork(self) -> None:
        for connection in db.connections.all():
            connection.close()
            if hasattr(connection, "close_pool"):
                connection.close_pool()

    def _after_last_task(self) -> None:
        db.connections.close_all()
