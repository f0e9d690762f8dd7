"""The worker's definition of a task decides its timeout and retries, and `entry` adds a call elsewhere."""

import json
import logging
import sys
import threading
from datetime import datetime, timedelta, timezone
from unittest import mock

import pytest

import coterie
from coterie.tasks import TaskFailed, TaskResult, TaskWorker, _slots, running_task, task
from shop import pool_tasks
from support import PATIENCE, read_until, time_out
from waiting import eventually


def logged(caplog, result: TaskResult) -> list[tuple[str, str]]:
    """Returns the level and the first line of each warning or error about the task."""
    records = [one for one in caplog.records if one.levelno >= logging.WARNING and "replacing" not in one.getMessage()]
    return [(one.levelname, one.getMessage().partition("\n")[0].partition(f"({result.id}) ")[2]) for one in records]


def test_the_worker_replaces_only_options_that_differ(client, queue):
    def define(**options):
        @task(queue=queue, name=queue, backoff=0, **options)
        def succeed_in(attempt):
            assert running_task().attempt == attempt
        return succeed_in

    old = define(timeout=777)
    with TaskWorker(queue), pytest.raises(TaskFailed):
        (retried := old.enqueue(3)).get(PATIENCE)
    client.queue(queue).retry_all()
    foreign = client.queue(queue).add('{"args": [3]}', type=queue)
    results = [retried, old.enqueue(3), TaskResult(f"{queue}:{foreign}"), define(timeout=timedelta(seconds=888.0004), retries=2).enqueue(3)]
    with mock.patch.object(coterie.Task, "_set_options", autospec=True, side_effect=coterie.Task._set_options) as set_options, TaskWorker(queue):
        assert [result.get(PATIENCE) for result in results] == [None] * 4
    assert {(one.attempt, one.attempts, one.handler_timeout) for one in map(TaskResult.status, results)} == {(3, 3, 888)}
    assert set_options.call_count == 3

    waiting = define(timeout=777, retries=2).enqueue(3)
    define()
    with TaskWorker(queue), pytest.raises(TaskFailed):
        waiting.get(PATIENCE)
    assert (waiting.status().attempt, waiting.status().handler_timeout) == (1, None)


def test_a_task_does_not_start_until_its_options_are_stored(client, queue):
    def set_options(delivery, *options):
        if not failures:
            failures.append(delivery.fence)
            raise coterie.Unavailable("no quorum")
        original(delivery, *options)

    failures, original = [], coterie.Task._set_options
    task(queue=queue, name=queue, timeout=777)(lambda: running_task().delivery.handler_timeout)
    with mock.patch.object(coterie.Task, "_set_options", set_options), TaskWorker(queue):
        status = client.queue(queue).wait(client.queue(queue).add("{}", type=queue), PATIENCE)
    assert (json.loads(status.result), status.attempt) == (777, 1) and status.fence != failures[0]


def test_a_task_keeps_its_stored_options_if_a_proxy_blocks_the_change(client, queue: str) -> None:
    blocked = coterie.Indeterminate("a proxy has responded", {"proxy_status": 403})
    task(queue=queue, name=queue, timeout=777)(lambda: running_task().delivery.handler_timeout)
    with mock.patch.object(coterie.Task, "_set_options", side_effect=blocked), TaskWorker(queue):
        assert client.queue(queue).wait(client.queue(queue).add("{}", type=queue), PATIENCE).result == b"null"


@pytest.mark.timing
def test_a_stored_timeout_that_has_just_passed_uses_no_attempt(client, queue):
    def set_options_late(delivery, *options):
        original(delivery, 0.001, 1)
        eventually(delivery._has_timed_out)
        original(delivery, *options)

    original, runs = coterie.Task._set_options, []
    task(queue=queue, name=queue)(lambda: runs.append(running_task().attempt))
    with mock.patch.object(coterie.Task, "_set_options", set_options_late), TaskWorker(queue):
        status = client.queue(queue).wait(client.queue(queue).add("{}", type=queue, handler_timeout=777, attempts=1), PATIENCE)
    assert (status.state, runs) == ("completed", [1])


@pytest.mark.parametrize("ending", ["raises", "returns", "is stuck"])
@pytest.mark.timing
def test_a_timeout_is_logged_and_followed_by_the_tasks_backoff(client, queue, ending, caplog, monkeypatch):
    @task(queue=queue, retries=1, backoff=3000)
    def slow():
        time_out()
        if ending == "is stuck":
            released.wait(PATIENCE)
        assert ending != "raises"

    released = threading.Event()
    if ending == "is stuck":
        monkeypatch.setattr(_slots, "STUCK_AFTER", 0)
    with TaskWorker(queue, concurrency=1):
        result = slow.enqueue()
        eventually(lambda: result.status().state == "delayed" and not client.queue(queue).info().controls.handler_timeout)
        assert result.status().due > datetime.now(timezone.utc) + timedelta(seconds=2000)
        client.queue(queue).retry_all(coterie.EntryFilter(states="delayed"))
        eventually(lambda: "is dead-lettered" in caplog.text)
        released.set()
        with pytest.raises(TaskFailed, match="timed out after 1 ms"):
            result.get(PATIENCE)
    lines = [(level, text[:26]) for level, text in logged(caplog, result) if not text.startswith(("is stuck", "was ignored"))]
    assert lines == [("WARNING", "timed out, and is retried "), ("ERROR", "is dead-lettered because i")]


def test_a_pool_applies_the_definition_and_logs_a_final_timeout(client, python, queue):
    worker = python("-m", "coterie.tasks", "shop.pool_tasks", "--pool=processes", f"--queue={queue}", "--log-level=error")
    flaky = client.queue(queue).add("{}", type=pool_tasks.fail_twice.name, attempts=1)
    eventually(lambda: client.queue(queue).entry(flaky).state == "completed")
    for function in (pool_tasks.time_out_in_coroutine, pool_tasks.time_out_and_hang):
        client.queue(queue).add("{}", type=function.name, handler_timeout=777, attempts=5)
        line = read_until(worker, "is dead-lettered")
        assert " ERROR " in line and "because it timed out" in line, line


def test_entries_for_a_chain_and_a_fan_out(client, queue):
    @task(retries=2, timeout=777, priority=7)
    def double(number):
        return 2 * number

    @task(queue=queue)
    def chain(number):
        following = double.using(queue=queue, group="chained")
        client.values.transact(coterie.Enqueue(following.queue, following.entry(number)), coterie.Complete(running_task().delivery))

    with pytest.raises(TypeError, match="number"):
        double.entry()
    ids = client.queue(queue).add_all(double.using(priority=1, idempotency_key=number).entry(number=number) for number in (1, 2, 1))
    assert ids[0] == ids[2]
    assert [(one.type, one.priority, one.attempts, one.handler_timeout) for one in client.queue(queue).entries()] == [(double.name, 1, 3, 777)] * 2
    with TaskWorker(queue) as worker:
        assert chain.enqueue(21).get(PATIENCE) is None
        worker.wait_until_idle(PATIENCE)
    assert [(one.result, one.group) for one in client.queue(queue).entries(coterie.EntryFilter(type=double.name))] == [
        (b"2", None), (b"4", None), (b"42", "chained")]


@pytest.mark.parametrize("cron", ["@hourly", "@daily", "@weekly", "@monthly", "@yearly"])
def test_a_cron_macro(client, queue, cron):
    task(queue=queue, name=queue, cron=cron, zone="Europe/Berlin")(lambda: None)
    with TaskWorker(queue):
        client.jobs.run(f"{queue}/{queue}")
        assert eventually(lambda: next(client.queue(queue).entries(coterie.EntryFilter(states="completed")), None)).type == queue


@pytest.mark.skipif(sys.version_info < (3, 14), reason="annotations are lazy since Python 3.14")
def test_annotations_may_name_what_only_type_checkers_import(queue):
    @task(queue=queue)
    def annotated(value: Missing, other: Missing.Inner | None = None) -> list[Missing]:  # noqa: F821
        return [value]

    with pytest.raises(TypeError, match="value"):
        annotated.enqueue()
    with TaskWorker(queue):
        assert annotated.enqueue(1).get(PATIENCE) == [1]


def test_a_task_that_postpones_itself_logs_no_warning(queue, caplog):
    @task(queue=queue)
    def patient():
        if not running_task().delivery.postponements:
            return running_task().delivery.postpone(0.01)
        return running_task().attempt

    with TaskWorker(queue):
        assert (result := patient.enqueue()).get(PATIENCE) == 1
    assert logged(caplog, result) == []


def test_waiting_for_the_own_queue_is_logged_once(queue, caplog):
    child = task(name=f"{queue}.child")(lambda: 1)
    parent = task(queue=queue, name=queue)(lambda target: child.using(queue=target).enqueue().get(PATIENCE))
    with TaskWorker([queue, f"{queue}.other"]):
        for target, warnings in ((f"{queue}.other", 0), (queue, 1), (queue, 1)):
            assert parent.enqueue(target).get(PATIENCE) == 1
            assert caplog.text.count(f"task {queue} waits for a task of its own queue") == warnings


def test_a_task_whose_default_name_another_function_took_is_not_enqueued(queue):
    def logged_call(function):
        def wrapper():
            return function()
        return wrapper

    welcome, delete = (task(queue=queue)(logged_call(text.upper)) for text in ("welcomed", "deleted"))
    for call in (welcome.enqueue, welcome.entry, welcome.using(delay=1).enqueue):
        with pytest.raises(coterie.BadArgument, match="wrapper: a later task has the same default name.*functools.wraps"):
            call()
    task(queue=queue, retries=1)(delete.__wrapped__)
    with TaskWorker(queue):
        assert delete.using(priority=1).enqueue().get(PATIENCE) == "DELETED"


def test_an_application_factory_can_be_called_twice(queue):
    def create_app(factor=2, offset=0):
        def scale(number):
            return settings["factor"] * number

        @task(queue=queue)
        def compute(number, offset=offset):
            return compute(-number) if number < 0 else scale(number) + offset

        settings = {"factor": factor}
        return compute

    first, _ = create_app(), create_app()
    with TaskWorker(queue):
        assert first.enqueue(-21).get(PATIENCE) == 42
    for different in ({"factor": 3}, {"factor": 2.0}, {"offset": 1}):
        create_app(**different)
        with pytest.raises(coterie.BadArgument, match="same default name"):
            first.enqueue(21)


def test_a_task_can_be_enqueued_after_its_module_was_reloaded(queue):
    modules = [{"__name__": queue, "task": task} for _ in range(2)]
    for module in modules:
        exec("@task(queue=__name__)\ndef ping(): pass", module)
    assert modules[0]["ping"].enqueue().status().type == f"{queue}.ping"
