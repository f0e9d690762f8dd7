"""The back end for django.tasks."""

import importlib
from datetime import timedelta
from decimal import Decimal
from unittest import mock

import pytest

from coterie.tasks import TaskFailed, TaskResult
from coterie.tasks._execution import RetryPolicy
from waiting import eventually

pytest.importorskip("django.tasks", reason="django.tasks needs Django 6.0 or later")

from django.tasks import exceptions, signals  # noqa: E402
from django.test import override_settings  # noqa: E402
from django.utils import timezone  # noqa: E402

from coterie.django.worker import DjangoWorker  # noqa: E402


@pytest.fixture
def app(django_project, queue):
    with DjangoWorker(queue):
        yield importlib.import_module("shop.native_tasks")


def finished(result):
    eventually(lambda: result.refresh() or result.is_finished)
    return result


@pytest.mark.parametrize("use_tz", [True, False])
def test_a_result(app, queue, use_tz):
    with override_settings(USE_TZ=use_tz):
        task = app.add.using(queue_name=queue, priority=7, run_after=timezone.now())
        result = app.add.get_result(finished(task.enqueue(1, right=2)).id)
    assert (result.task, result.args, result.kwargs, result.return_value, result.attempts, result.errors) == (task, [1], {"right": 2}, 3, 1, [])
    assert result.started_at <= result.finished_at and timezone.is_aware(result.enqueued_at) == use_tz


def test_django_refuses_typed_arguments_before_anything_is_enqueued(app, client, queue):
    with pytest.raises(TypeError, match="Unsupported type.*Decimal"):
        app.add.using(queue_name=queue).enqueue(Decimal(1), 2)
    assert list(client.queue(queue).entries()) == []


@pytest.mark.parametrize("failures, status", [(1, "SUCCESSFUL"), (2, "FAILED")])
def test_retries_and_signals(app, queue, failures, status):
    seen = []

    def record(task_result, **_):
        seen.append(task_result.status)

    signals.task_started.connect(record)
    signals.task_finished.connect(record)
    result = finished(app.fail.using(queue_name=queue).enqueue(failures))
    assert (result.status, result.attempts, seen) == (status, 2, ["RUNNING", "RUNNING", status])
    if status == "FAILED":
        assert result.errors[0].exception_class is KeyError and result.errors[0].traceback.endswith("KeyError: 'attempt 2'\n")
    else:
        assert result.return_value == result.id


def test_the_workers_retries_apply_and_a_final_timeout_sends_a_signal(app, client, queue):
    seen = []

    def record(task_result, **_):
        seen.append(task_result.status)

    signals.task_finished.connect(record)
    with mock.patch.object(app.return_late.get_backend(), "_policy", RetryPolicy()):
        client.queue(queue).pause()
        result = app.return_late.using(queue_name=queue).enqueue()
    client.queue(queue).resume()
    assert (finished(result).status, result.attempts, seen) == ("FAILED", 2, ["FAILED"])


def test_priorities_deferral_and_cancellation(app, queue):
    later = app.add.using(queue_name=queue, run_after=timezone.now() + timedelta(hours=1))
    results = [later.using(priority=priority).enqueue(1, 2) for priority in (-100, -1, 0, 1, 100)]
    assert [app.add.get_result(result.id) for result in results] == results
    entries = [TaskResult(result.id).status() for result in results]
    assert [(entry.state, entry.priority) for entry in entries] == [("delayed", priority) for priority in (0, 3, 4, 5, 9)]
    TaskResult(results[0].id).cancel()
    assert finished(results[0]).errors[0].exception_class is TaskFailed and results[0].attempts == 0


def test_run_after_is_sent_as_an_absolute_time(app, queue):
    start = timezone.now() + timedelta(hours=1)
    with mock.patch("coterie.Queue.add", return_value=1) as add:
        app.add.using(queue_name=queue, run_after=start).enqueue(1, 2)
    assert add.call_args.kwargs["not_before"] == start


def test_missing_results(app, queue):
    for id in ["", "17", "Not a queue:1", "missing:1", f"{queue}:0", f"{queue}:999999", f"{queue}:{10 ** 30}"]:
        with pytest.raises(exceptions.TaskResultDoesNotExist):
            app.add.get_result(id)


def test_a_function_that_is_not_yet_a_task_is_postponed(app, queue, monkeypatch):
    task = app.add.using(queue_name=queue)
    with monkeypatch.context() as old_code:
        old_code.setattr(app, "add", task.func)
        result = task.enqueue(1, 2)
        eventually(lambda: TaskResult(result.id).status().error)
    assert finished(result).return_value == 3
