"""Results of django.tasks that cannot be stored, that outlive their task, or that come from a pool."""

import pytest

from coterie import Limit
from coterie.tasks import TaskResult
from support import PATIENCE
from waiting import eventually

pytest.importorskip("django.tasks", reason="django.tasks needs Django 6.0 or later")

from django.tasks import default_task_backend, signals  # noqa: E402

from test_django_tasks import app, finished  # noqa: E402, F401


@pytest.mark.parametrize("kind, error", [("decimal", TypeError), ("nan", ValueError)])
def test_a_result_that_cannot_be_stored_does_not_repeat_the_task(app, queue, kind, error):  # noqa: F811
    seen = []

    def record(task_result, **_):
        seen.append(task_result.status)

    signals.task_finished.connect(record)
    result = finished(app.convert.using(queue_name=queue).enqueue(kind))
    assert (app.calls.count(kind), result.attempts, result.status, seen) == (1, 1, "FAILED", ["FAILED"])
    assert result.errors[0].exception_class is error


def test_a_discarded_result_is_not_none(app, queue):  # noqa: F811
    result = finished(app.convert.using(queue_name=queue).enqueue("large"))
    assert result.status == "SUCCESSFUL"
    with pytest.raises(Limit, match="completed, but"):
        result.return_value


def test_a_result_outlives_its_task(app, queue, monkeypatch):  # noqa: F811
    result = finished(app.add.using(queue_name=queue).enqueue(1, 2))
    monkeypatch.delattr(app, "add")
    found = default_task_backend.get_result(result.id)
    assert (found.return_value, found.task.name) == (3, "missing_task")


def test_a_cancellation_reaches_the_coroutine(app, queue):  # noqa: F811
    result = app.wait_forever.using(queue_name=queue).enqueue()
    eventually(lambda: "waiting" in app.calls)
    TaskResult(result.id).cancel()
    assert finished(result).status == "FAILED"


def test_a_pool_runs_and_retries_tasks(django_project, python, queue):
    from shop import native_tasks
    worker = python("-m", "django", "coterie_worker", "--settings=shop.settings", "--queue", queue, "--pool=processes")
    assert finished(native_tasks.add.using(queue_name=queue).enqueue(1, 2)).return_value == 3
    assert finished(native_tasks.fail.using(queue_name=queue).enqueue(1)).attempts == 2
    worker.terminate()
    assert worker.wait(PATIENCE) == 0
