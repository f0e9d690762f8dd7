"""Keys, results, attempts, middleware and schedules of tasks."""

import asyncio
import contextvars
import threading
import uuid
from unittest import mock

import pytest

import coterie
from coterie import _shared
from coterie.tasks import TaskFailed, TaskResult, TaskWorker, _worker, running_task, task
from support import PATIENCE
from waiting import eventually


def test_the_key_of_another_task_is_refused(queue):
    charge, ship = (task(queue=queue, name=f"{queue}.{name}")(lambda: None) for name in ("charge", "ship"))
    for key in ("order-17", 17, uuid.uuid4()):
        result = charge.using(idempotency_key=key).enqueue()
        assert result.status().idempotency_key == str(key) and charge.using(idempotency_key=key).enqueue().id == result.id
        with pytest.raises(coterie.Exists, match=f"charge .{result.id}. has used the key"):
            ship.using(idempotency_key=key).enqueue()
    with mock.patch.object(coterie.Queue, "entry", side_effect=coterie.Unavailable("down")), pytest.raises(coterie.Indeterminate) as doubt:
        ship.using(idempotency_key="new").enqueue()
    assert doubt.value.idempotency_key == "new"


def test_results_can_be_awaited_without_a_thread_each(queue):
    async def main():
        results = [await double.aenqueue(number) for number in range(50)]
        with pytest.raises(TimeoutError):
            await results[0].aget(0)
        abandoned = asyncio.ensure_future(results[0].aget())
        waiting = asyncio.gather(*results)
        results.append(await double.aenqueue(None))
        abandoned.cancel()
        with TaskWorker(queue):
            assert await waiting == list(range(0, 100, 2))
            with pytest.raises(TaskFailed) as failed:
                await TaskResult[int](results[-1].id)
        assert failed.value.failure.type == "builtins.TypeError"

    double = task(queue=queue)(lambda number: 2 * number)
    asyncio.run(main())
    with pytest.raises(RuntimeError, match="no task is running"):
        running_task()


def test_the_entry_counts_its_attempts_and_explains_each(client, queue):
    @task(queue=queue, retries=11, backoff=0)
    def fetch():
        raise OSError(f"attempt {running_task().attempt}") from KeyError("cause")

    with TaskWorker(queue), pytest.raises(TaskFailed):
        (result := fetch.enqueue()).get(PATIENCE)
    status = result.status()
    assert (status.attempt, status.attempts, client.queue(queue).info().options.attempts) == (12, 12, 10)
    assert status.error.startswith("builtins.OSError: attempt 12\n") and "in fetch" in status.failure.stack
    assert [(one.outcome, one.failure.message) for one in status.history] == [("failed", f"attempt {number}") for number in range(3, 13)]
    assert [cause.type for cause in status.failure.causes] == ["builtins.KeyError"]


def test_an_operator_can_switch_results_off(client, queue):
    with TaskWorker(queue):
        task(queue=queue)(lambda: None).enqueue().get(PATIENCE)
    client.queue(queue).set_controls(result_ttl=0)
    with TaskWorker(queue):
        assert client.queue(queue).info().controls.result_ttl == 0


def test_middleware_encloses_each_attempt(local, queue, monkeypatch):
    class Observer:
        def handle(self, delivery):
            current.set(running_task().attempt)
            try:
                seen.append((yield))
            except KeyError as error:
                seen.append(error.args)
                raise

    seen, current = [], contextvars.ContextVar("current")
    monkeypatch.setattr(_shared, "_overrides", [])
    monkeypatch.setattr(_shared, "_configured", {"middleware": [Observer()]})
    with local.as_default(), TaskWorker(queue):
        task(queue=queue, retries=1, backoff=0)(lambda: {2: "second"}[current.get()]).enqueue().get(PATIENCE)
    assert seen == [(1,), coterie.Handled("done", '"second"')]


def test_an_unstorable_result_is_not_retried_if_middleware_replaces_the_error(local, queue, monkeypatch):
    class Wrapping:
        def handle(self, delivery):
            try:
                yield
            except Exception as error:
                raise OSError("wrapped") from error

    runs = []
    monkeypatch.setattr(_shared, "_overrides", [])
    monkeypatch.setattr(_shared, "_configured", {"middleware": [Wrapping()]})
    with local.as_default(), TaskWorker(queue), pytest.raises(TaskFailed):
        task(queue=queue, retries=1, backoff=0)(lambda: runs.append(None) or object()).enqueue().get(PATIENCE)
    assert len(runs) == 1


def test_a_periodic_task_keeps_one_entry_waiting(client, queue):
    job, started, released = f"{queue}/slow", threading.Event(), threading.Event()
    task(queue=queue, name="slow", every=0.1)(lambda: started.set() or released.wait(PATIENCE))
    with TaskWorker(queue), TaskWorker(queue):
        assert started.wait(PATIENCE)
        eventually(lambda: sum(run.message.startswith("skipped") for run in client.jobs.history(job)) >= 5)
        info = client.queue(queue).info()
        released.set()
        assert (info.active, info.length) == (1, 1)
        eventually(lambda: client.queue(queue).info().totals["done"] >= 3)
    client.jobs.remove(job)


def test_a_worker_declares_everything_again_after_the_cluster_has_lost_its_data(coterie_cluster):
    client, node, ticks = coterie_cluster.connect(), coterie_cluster.nodes[0], []
    task(queue="restored", name="restored.tick", every=0.1)(lambda: ticks.append(None))
    with TaskWorker("restored"):
        eventually(lambda: ticks)
        node.kill()
        (coterie_cluster.directory / node.name).rename(coterie_cluster.directory / "lost")
        node.restart()
        ticks.clear()
        eventually(lambda: client.jobs.get("restored/restored.tick") and ticks)
        assert client.queue("restored").info().controls.result_ttl == 24 * 3600


def test_a_worker_survives_an_overload_while_it_declares_a_queue_again(queue):
    overload = coterie.Limit("the node is overloaded", {"retry_after": 1})
    with TaskWorker(queue) as worker, mock.patch.object(_worker, "prepare_queue", side_effect=[overload, None]) as prepare:
        worker._declared_in[queue] = "an earlier session"
        eventually(lambda: prepare.call_count == 2 or worker._is_finishing)


def test_the_worker_fixture_checks_schedules(python, tmp_path):
    (tmp_path / "test_it.py").write_text("""if True:
        from zoneinfo import ZoneInfo
        from coterie.tasks import task
        task(name="valid", cron="30 2 * * *", zone=ZoneInfo("Europe/Berlin"))(lambda: None)
        task(name="interval", every=60)(lambda: None)
        task(name="invalid", cron="61 2 * * *")(lambda: None)
        def test(coterie_worker): pass""")
    output = python("-m", "pytest", "test_it.py", cwd=tmp_path).communicate(timeout=PATIENCE)[0]
    assert "cannot schedule invalid" in output, output
