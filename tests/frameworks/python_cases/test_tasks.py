"""The task decorator, with workers in this process."""

import asyncio
import dataclasses
import random
import sys
import threading
import uuid
from datetime import datetime, timedelta, timezone
from unittest import mock

import pytest

import coterie
from coterie import _workarounds
from coterie.tasks import TaskFailed, TaskResult, TaskWorker, _entries, _execution, running_task, task
from coterie.tasks._schedules import declare_schedule
from support import PATIENCE
from waiting import eventually


@task
def echo(*args, **kwargs):
    return args, kwargs


def test_arguments_and_results(queue):
    text = "é\0\ud800\\😀"
    result = echo.using(queue=queue).enqueue(text, 2 ** 70, self=None, delay=1.5)
    with pytest.raises(coterie.Timeout):
        result.get(0)
    with TaskWorker(queue):
        assert TaskResult(result.id).get(PATIENCE) == [[text, 2 ** 70], {"self": None, "delay": 1.5}]
    assert echo(1) == ((1,), {})
    with pytest.raises(RuntimeError, match="no task is running"):
        running_task()
    with pytest.raises(coterie.NotFound):
        TaskResult(f"{queue}:999999").get(0)


def test_coroutines_and_concurrency(queue):
    barrier = threading.Barrier(3, timeout=PATIENCE)

    @task(queue=queue)
    async def meet():
        barrier.wait()
        return running_task().id

    results = [asyncio.run(meet.aenqueue()) for _ in range(3)]
    with TaskWorker(queue, concurrency=3):
        assert [result.get(PATIENCE) for result in results] == [result.id for result in results]


def test_invalid_calls_and_definitions(queue):
    single = task(queue=queue)(lambda value: None)
    for error, args in [(TypeError, []), (TypeError, [object()]), (ValueError, [float("nan")]), (coterie.Limit, ["x" * (1 << 20)])]:
        with pytest.raises(error):
            single.enqueue(*args)
    with pytest.raises(TypeError, match="task test_tasks.echo: .*set.*pass JSON values"):
        echo.enqueue(uuid.uuid4(), {1})
    for options in [{"retries": -1}, {"backoff": -1}, {"retry_on": [OSError]}, {"zone": "UTC"},
                    {"cron": "* * * * *", "every": 1}, {"name": echo.name}]:
        with pytest.raises(coterie.BadArgument):
            task(**options)(lambda: None)
    with pytest.raises(TypeError, match="value"):
        task(every=1)(lambda value: None)
    with pytest.raises(coterie.BadArgument, match="time zone"):
        single.using(at=datetime.now())
    with pytest.raises(coterie.BadArgument, match="invalid expires.*timedelta"):
        single.using(expires=datetime.now(timezone.utc))
    for cron in ("61 * * * *", "often", "@reboot"):
        task(queue=queue, name="bad.cron", cron=cron)(lambda: None)
        with pytest.raises(coterie.BadArgument, match="cannot schedule bad.cron"), TaskWorker(queue):
            pass


def test_retries_exceed_the_queue_default_and_restart_for_a_dead_letter(client, queue):
    attempts = []

    @task(queue=queue, retries=11, backoff=0)
    def flaky():
        attempts.append(running_task().attempt)
        if len(attempts) < 14:
            raise OSError("é" * 2000 + " the end")

    with TaskWorker(queue):
        result = flaky.enqueue()
        with pytest.raises(TaskFailed, match="(?s)OSError: é.* the end") as failure:
            result.get(PATIENCE)
        assert failure.value.code == "dead"
        client.queue(queue).retry_all()
        assert result.get(PATIENCE) is None
    assert attempts == [*range(1, 13), 1, 2]


def test_backoff_doubles_up_to_its_maximum():
    delays = [_execution.RetryPolicy().delay_after(attempt) for attempt in (1, 2, 3, 100_000)]
    assert delays == pytest.approx([10, 20, 40, 3600], rel=0.2)


@pytest.mark.parametrize("action, error, text", [
    (lambda: 1 / 0, TaskFailed, "ZeroDivisionError"), (sys.exit, TaskFailed, "SystemExit"),
    (object, TaskFailed, "not JSON serializable"), (lambda: "x" * 70_000, coterie.Limit, "completed, but")])
def test_outcomes_that_are_not_retried(queue, action, error, text):
    result = task(queue=queue, retries=3, backoff=0, retry_on=TypeError)(lambda: action()).enqueue()
    with TaskWorker(queue, concurrency=1):
        with pytest.raises(error, match=text):
            result.get(PATIENCE)
        assert result.status().attempt == 1
        assert echo.using(queue=queue).enqueue().get(PATIENCE) == [[], {}]


def test_a_start_time_is_sent_as_an_absolute_time(queue):
    start = datetime(2100, 1, 1, tzinfo=timezone.utc)
    with mock.patch.object(coterie.Queue, "add", return_value=1) as add:
        echo.using(delay=5).using(at=start).using(priority=1).enqueue()
    assert (add.call_args.kwargs["not_before"], add.call_args.kwargs["delay"]) == (start, None)


def test_delay_key_and_cancellation(queue):
    later = echo.using(queue=queue, at=datetime.now(timezone.utc) + timedelta(hours=1)).using(idempotency_key="once", priority=0)
    with TaskWorker(queue):
        result = later.enqueue()
        assert later.enqueue().id == result.id
        assert later.using(delay=0.01, idempotency_key="other").enqueue(1).get(PATIENCE) == [[1], {}]
        assert (result.status().state, result.status().priority) == ("delayed", 0)
        assert result.cancel()
        with pytest.raises(TaskFailed, match="cancelled"):
            result.get(PATIENCE)


def test_timeouts_use_up_retries_and_queue_settings_are_kept(client, queue):
    client.queue(queue).configure(coterie.QueueOptions(backoff=0.01, max_backoff=0.01))
    client.queue(queue).set_controls(result_ttl=777)
    result = task(queue=queue, timeout=1)(lambda: running_task().delivery.stop.wait(PATIENCE)).enqueue()
    with TaskWorker(queue), pytest.raises(TaskFailed, match="timed out"):
        result.get(PATIENCE)
    info = client.queue(queue).info()
    assert (info.options.backoff, info.controls.result_ttl) == (0.01, 777)


def test_an_unknown_task_waits_for_new_code_and_keeps_its_retries(client, queue):
    attempts = []
    result = TaskResult(f"{queue}:{client.queue(queue).add('{}', type='added.later')}")
    with TaskWorker(queue, concurrency=1):
        eventually(lambda: "does not know" in (result.status().error or ""))
        assert echo.using(queue=queue).enqueue().get(PATIENCE) == [[], {}]

    @task(name="added.later", retries=1, backoff=0)
    def added():
        attempts.append(running_task().attempt)
        assert len(attempts) == 2

    with TaskWorker(queue):
        result.get(PATIENCE)
    assert attempts == [1, 2]


def test_permanently_unknown_and_malformed_tasks_are_dead_lettered(client, queue, monkeypatch):
    monkeypatch.setattr(_execution, "MAX_POSTPONEMENTS", 3)
    monkeypatch.setattr(_execution, "MAX_POSTPONEMENT_DELAY", 0)
    with TaskWorker(queue):
        for message, attempt, reason in [("{}", 1, "does not know"), (b"\xff", 1, "not a task"), ("[" * 100_000, 1, "not a task")]:
            status = client.queue(queue).wait(client.queue(queue).add(message, type="removed"), PATIENCE)
            assert (status.state, status.attempt) == ("dead", attempt) and reason in status.error


def test_two_workers_enqueue_each_scheduled_run_once(client, queue):
    calls = []
    task(queue=queue, name="rare", cron="0 0 3 1 1 ? 2099", zone="UTC")(lambda: calls.append(running_task().id))
    job = f"{queue}/rare"
    with TaskWorker(queue, schedules=False):
        assert client.jobs.get(job) is None
    with TaskWorker(queue), TaskWorker(queue):
        assert client.jobs.get(job).next == datetime(2099, 1, 1, 3, tzinfo=timezone.utc)
        for count in (1, 2):
            client.jobs.run(job)
            eventually(lambda: len(calls) == count)
        eventually(lambda: all(run.outcome for run in client.jobs.history(job)))
    assert [run.message for run in client.jobs.history(job)] == [f"enqueued {id}" for id in reversed(calls)]
    client.jobs.pause(job)
    with TaskWorker(queue):
        assert client.jobs.get(job).paused


def test_an_interval_fires_repeatedly(client, queue):
    calls = []
    task(queue=queue, name="frequent", every=0.1)(lambda: calls.append(None))
    with TaskWorker(queue):
        eventually(lambda: len(calls) >= 2)
    client.jobs.remove(f"{queue}/frequent")


def test_the_notification_of_a_stored_schedule_enqueues_no_task(client, queue):
    calls, job = [], f"{queue}/missed.{queue}"
    task(queue=queue, name=f"missed.{queue}", every=86400)(lambda: calls.append(None))
    client.jobs.put(job, runner=queue, every=86400, on_failure=job)
    with client.jobs.runner(queue) as runner:
        client.jobs.run(job)
        runner.take(PATIENCE).reject("missed")
    [notification] = client.jobs.all(runner=job)
    with TaskWorker(queue) as worker:
        eventually(lambda: any(run.outcome == "success" for run in client.jobs.history(notification.id)))
        worker.wait_until_idle(PATIENCE)
    assert (calls, client.jobs.get(job).on_failure) == ([], None)


def test_a_time_without_workers_runs_when_one_returns(client: coterie.Cluster, queue: str) -> None:
    calls: list[None] = []
    job = f"{queue}/nightly"
    due = (datetime.now(timezone.utc) + timedelta(seconds=3)).replace(microsecond=0)
    declare_schedule(task(queue=queue, name="nightly", cron=f"{due.second} {due.minute} {due.hour} * * ?")(lambda: calls.append(None)), replace=True)
    eventually(lambda: datetime.now(timezone.utc) > due + timedelta(seconds=1))
    with TaskWorker(queue):
        eventually(lambda: calls)
    assert [run.scheduled for run in client.jobs.history(job)] == [due]


def test_waiting_until_idle_follows_tasks_across_queues(queue):
    calls, queues, released = [], [queue, f"{queue}-other"], threading.Event()

    @task(queue=queue)
    def bounce(count):
        released.wait(PATIENCE)
        calls.append(count)
        bounce.using(queue=queues[count % 2], delay=3600 if count == 9 else None).enqueue(count + 1)

    with TaskWorker(queues) as worker:
        bounce.enqueue(0)
        with pytest.raises(coterie.Timeout, match=queue):
            worker.wait_until_idle(0)
        released.set()
        worker.wait_until_idle(PATIENCE)
        assert calls == list(range(10))


def test_fuzzed_entries(queue):
    entry, generator = dataclasses.replace(echo.using(queue=queue).enqueue().status(), attempts=None), random.Random(1)
    parts = ["{", "}", "[", "]", '{"args":', '{"kwargs":', "[]", "{}", "null", "7", "[attempts: ", "] ", "\n", "²", "\0", "é" * 400]
    for _ in range(2000):
        text = "".join(generator.choices(parts, k=generator.randrange(5)))
        assert 1 <= _workarounds.current_attempt(dataclasses.replace(entry, error=text, attempt=5)) <= 5
        reason = _entries.describe(ValueError(text))
        stored = _workarounds.counted_error(entry, 999_999, reason)
        assert len(stored.encode()) <= 1000 and _workarounds.last_failure(dataclasses.replace(entry, error=stored)) == (999_999, reason)
        try:
            message = _entries.parse_message(dataclasses.replace(entry, message=text))
        except ValueError:
            continue
        assert isinstance(message["args"], list) and isinstance(message["kwargs"], dict)
