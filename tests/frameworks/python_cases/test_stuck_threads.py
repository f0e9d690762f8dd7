"""Tasks that outlast their deliveries in a worker with threads."""

import asyncio
import threading

import pytest

import coterie
from coterie.tasks import TaskFailed, TaskWorker, _slots, _worker, task
from shop.pool_tasks import hang_in_thread_pool
from support import PATIENCE, read_until, time_out
from waiting import eventually


@pytest.fixture
def released():
    event = threading.Event()
    yield event
    event.set()


def test_a_coroutine_is_cancelled_at_its_timeout(queue, monkeypatch):
    monkeypatch.setattr(_slots, "STUCK_AFTER", PATIENCE)
    ended = []

    @task(queue=queue)
    async def fetch():
        time_out()
        try:
            await asyncio.Event().wait()
        finally:
            ended.append(None)

    with TaskWorker(queue, concurrency=1):
        with pytest.raises(TaskFailed, match="timed out"):
            fetch.enqueue().get(PATIENCE)
        assert task(queue=queue)(lambda: len(ended)).enqueue().get(PATIENCE) == 1


def test_stuck_threads_are_logged_and_replaced_up_to_a_limit(queue, released, monkeypatch, caplog):
    @task(queue=queue)
    def hang():
        time_out()
        released.wait()

    monkeypatch.setattr(_worker, "MAX_STUCK_THREADS", 2)
    healthy = task(queue=f"{queue}-healthy")(lambda: "ran").using(queue=queue)
    with pytest.raises(coterie.Error, match="2 threads are stuck"), TaskWorker(queue, concurrency=1) as worker:
        first = hang.enqueue()
        assert healthy.enqueue().get(PATIENCE) == "ran"
        assert "timed out" in first.status().error and f"({first.id}) is stuck" in caplog.text and "in hang" in caplog.text
        hang.enqueue()
        worker.wait()


def test_the_commands_exit_although_a_task_is_stuck_in_a_thread_pool(django_project, python, queue):
    limited = "from coterie.tasks import _command, _worker; _worker.MAX_STUCK_THREADS = 1; _command.main()"
    failing = python("-c", limited, "shop.pool_tasks", "--pool=threads", f"--queue={queue}")
    stopped = python("-m", "django", "coterie_worker", "shop.pool_tasks", "--settings=shop.settings", "--pool=threads", f"--queue={queue}-django")
    for name in (queue, f"{queue}-django"):
        hang_in_thread_pool.using(queue=name).enqueue()
    read_until(stopped, "is stuck")
    stopped.terminate()
    assert "1 threads are stuck" in failing.communicate(timeout=PATIENCE)[0]
    assert (failing.returncode, stopped.wait(PATIENCE)) == (1, 0)


def test_a_cancelled_task_that_still_runs_blocks_its_group(queue, released, monkeypatch, caplog):
    lookups, started, is_still_active = [], threading.Event(), _slots._is_still_active
    monkeypatch.setattr(_slots, "STUCK_AFTER", 0)
    monkeypatch.setattr(_slots, "_is_still_active", lambda task: lookups.append(task) or is_still_active(task))
    hang = task(queue=queue)(lambda: started.set() or released.wait()).using(group="g")
    with TaskWorker(queue):
        first, second = hang.enqueue(), hang.enqueue()
        assert started.wait(PATIENCE) and first.cancel()
        eventually(lambda: len(lookups) > 1)
        states = first.status().state, second.status().state
        released.set()
        assert states == ("active", "blocked") and second.get(PATIENCE) and caplog.text.count("is stuck") == 1
