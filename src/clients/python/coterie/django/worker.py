"""The task worker for Django projects."""

from __future__ import annotations

from importlib import import_module
from typing import Any, Coroutine

import django
from asgiref.sync import async_to_sync
from django import db
from django.apps import apps
from django.utils.module_loading import module_has_submodule

from .. import Task
from ..tasks import TaskWorker
from ..tasks._execution import Handler

_HAS_DJANGO_TASKS = django.VERSION >= (6, 0)

if _HAS_DJANGO_TASKS:
    from .tasks import configured_queues, find_handler


class DjangoWorker(TaskWorker):
    """A TaskWorker that imports each application's `tasks` module, and also runs `django.tasks`.

    It recycles database connections around each task, as Django does around each request.
    """

    def __init__(self, *args: Any, **options: Any) -> None:
        for app in apps.get_app_configs():
            # This package's own `tasks` module cannot be imported before Django 6.0.
            if app.name != __package__ and module_has_submodule(app.module, "tasks"):
                import_module(f"{app.name}.tasks")
        super().__init__(*args, **options)

    def _default_queues(self) -> set[str]:
        return super()._default_queues() | (configured_queues() if _HAS_DJANGO_TASKS else set())

    def _find_handler(self, name: str, message: dict[str, Any]) -> Handler | None:
        if _HAS_DJANGO_TASKS and "django" in message:
            return find_handler(name, message)
        return super()._find_handler(name, message)

    def _run_coroutine(self, coroutine: Coroutine[Any, Any, object]) -> object:
        async def run() -> object:
            return await coroutine
        # Unlike asyncio.run, this runs ORM calls in this thread, whose connections are recycled.
        return async_to_sync(run)()

    def _execute(self, delivery: Task) -> None:
        db.reset_queries()
        db.close_old_connections()
        try:
            super()._execute(delivery)
        finally:
            db.close_old_connections()

    def _serve(self, *args: Any, **options: Any) -> None:
        try:
            super()._serve(*args, **options)
        finally:
            db.connections.close_all()
