"""Tasks and the Django back ends beside the released clients, and on released nodes."""

import os
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from unittest import mock

import pytest

import coterie
from coterie.tasks import TaskFailed, TaskResult, TaskWorker, _definition, _execution, _failures, task
from coterie.testing import LocalCluster
from shop import pool_tasks
from shop.versioned_tasks import describe, succeed_in
from support import PATIENCE, read_until
from waiting import eventually

before_typed_values = pytest.mark.parametrize("version", ["0.4.0", "0.5.0", "0.6.0"])


@pytest.fixture(params=os.environ.get("RELEASES", "").split())
def version(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture
def released_python(python, tmp_path, version):
    if not os.path.isdir(path := os.path.join(os.environ.get("RELEASED_CLIENTS", ""), version)):
        pytest.skip(f"git does not have version {version}")
    return lambda *args: python(*args, cwd=tmp_path, env={**os.environ, "PYTHONPATH": os.pathsep.join([path, os.getcwd()])})


def released_cluster(version: str) -> LocalCluster:
    if not (program := os.environ.get(f"RELEASED_NODE_{version.replace('.', '_')}")):
        pytest.skip(f"COTERIE_RELEASED does not name version {version}")
    with mock.patch.dict(os.environ, COTERIE_BIN=program):
        return LocalCluster(timeout=PATIENCE)


@pytest.fixture
def released_node(client):
    with released_cluster("0.4.0") as local, local.as_default():
        yield local.connect()


def assert_retry_policy(queue):
    """The task has twelve attempts, which is more than a queue allows by default."""
    saved, doomed = (succeed_in.using(queue=queue).enqueue(attempt) for attempt in (12, 13))
    assert saved.get(PATIENCE) == 12
    with pytest.raises(TaskFailed, match="'dead': builtins.OSError: attempt 12\n"):
        doomed.get(PATIENCE)


def test_a_released_producer_with_a_new_worker(released_python, version, queue):
    with TaskWorker(queue):
        producer = released_python("-c", f"""if True:
            import coterie, coterie.tasks
            from shop.versioned_tasks import succeed_in
            saved, doomed = (succeed_in.using(queue={queue!r}).enqueue(attempt) for attempt in (12, 13))
            print(coterie.__version__, saved.get({PATIENCE}))
            doomed.get({PATIENCE})""")
        output = producer.communicate(timeout=PATIENCE)[0]
    assert output.startswith(f"{version} 12\n") and "'dead': builtins.OSError: attempt 12\n" in output, output


def test_a_new_producer_with_a_released_worker_and_with_both(released_python, version, queue):
    worker = released_python("-c", f"""if True:
        import logging, coterie.tasks, shop.versioned_tasks
        logging.disable()
        with coterie.tasks.TaskWorker({queue!r}, concurrency=1):
            print(coterie.__version__)
            input()""")
    read_until(worker, version)
    assert_retry_policy(queue)
    with TaskWorker(queue, concurrency=1):
        assert_retry_policy(queue)


@before_typed_values
def test_a_released_worker_keeps_typed_arguments_as_a_dead_letter_without_running_them(released_python, client, queue):
    worker = released_python("-m", "coterie.tasks", "shop.versioned_tasks", "--queue", queue)
    typed, plain = (describe.using(queue=queue).enqueue(value) for value in ([Decimal("9.90")], {"$decimal": "1"}))
    assert plain.get(PATIENCE) == "{'$decimal': '1'}"
    with pytest.raises(TaskFailed, match="'dead': the message is not a task"):
        typed.get(PATIENCE)
    worker.terminate()
    assert worker.communicate(timeout=PATIENCE)[0].count("describing") == 1
    assert client.queue(queue).retry_all(coterie.EntryFilter(search="typed:")) == 1
    with TaskWorker(queue):
        assert typed.get(PATIENCE) == "[Decimal('9.90')]"


@before_typed_values
def test_a_released_producer_fails_to_read_a_typed_result(released_python, queue):
    with TaskWorker(queue):
        (result := task(queue=queue, name=queue)(lambda: Decimal(1)).enqueue()).get(PATIENCE)
    reader = released_python("-c", f"import coterie.tasks; coterie.tasks.TaskResult({result.id!r}).get({PATIENCE})")
    assert "JSONDecodeError" in reader.communicate(timeout=PATIENCE)[0]


@pytest.mark.parametrize("version", ["0.4.0"])  # Later workers postpone an entry without using an attempt.
def test_an_entry_that_a_released_worker_has_postponed_keeps_its_retries(released_python, client, queue):
    entry = client.queue(queue).add('{"args": [12]}', type=succeed_in.name)
    result = TaskResult(f"{queue}:{entry}")
    worker = released_python("-m", "coterie.tasks", "shop.tasks", "--queue", queue)
    eventually(lambda: result.status().attempt > 1)
    worker.terminate()
    worker.wait(PATIENCE)
    with TaskWorker(queue):
        assert result.get(PATIENCE) == 12


def test_hooks_and_the_deployed_retries_apply_after_the_upgrade_to_level_7(client, queue, caplog, monkeypatch):
    def attempts_of_a_failing_call():
        old = local.connect().queue(queue)
        return old.wait(old.add("{}", type="failing", attempts=1), PATIENCE).attempt

    calls = []
    monkeypatch.setattr(_failures, "CHECK_INTERVAL", 0.1)
    with released_cluster("0.6.0") as local, local.as_default(), mock.patch.dict(_definition.registry, clear=True):
        task(name="failing", queue=queue, retries=1, backoff=0, on_failure=task(name="hook", queue=queue)(lambda failed: calls.append(failed)))(lambda: 1 / 0)
        with TaskWorker() as worker:
            assert attempts_of_a_failing_call() == 1
            worker.wait_until_idle(PATIENCE)
            assert "tasks keep the timeout and the attempts that their producers stored" in caplog.text and not calls
            local.nodes[0]._command[0] = os.environ["COTERIE_BIN"]
            local.nodes[0].restart()
            upgraded = local.connect().queue(queue)
            eventually(lambda: upgraded.info().controls.on_failure)
            shared = coterie.tasks.cluster()
            shared._thread.run(shared._inner._client.transport.fallbacks.check)
            assert attempts_of_a_failing_call() == 2
            assert eventually(lambda: calls)[0].attempt == 2
    assert "on_failure hooks do not run" in caplog.text and "upgrade all nodes to 1.0.0" in caplog.text


def test_tasks_below_level_6(released_node, queue, monkeypatch):
    monkeypatch.setattr(_execution, "MAX_POSTPONEMENT_DELAY", 0.01)
    monkeypatch.setattr(_execution, "MAX_POSTPONEMENTS", 1_000_000)
    with pytest.raises(coterie.Unavailable, match="0.5.0"):
        released_node.queue(queue).add("", attempts=1)
    with TaskWorker(queue):
        with mock.patch.dict(_definition.registry, clear=True):
            postponed = succeed_in.using(queue=queue).enqueue(12)
            eventually(lambda: postponed.status().attempt > 12)
        assert postponed.get(PATIENCE) == 12
        assert_retry_policy(queue)


def test_django_storage_below_level_6(django_project, released_node):
    from django.contrib.sessions.backends.base import UpdateError

    from coterie.django.cache import CoterieCache
    from coterie.django.sessions import SessionStore

    cache, session = CoterieCache("", {}), SessionStore()
    cache.set_many({"count": 0, "text": "1"})
    with ThreadPoolExecutor(4) as pool:
        assert sorted(pool.map(lambda _: cache.incr("count"), range(12))) == list(range(1, 13))
    for key, error in (("missing", ValueError), ("text", TypeError)):
        with pytest.raises(error, match=key):
            cache.incr(key)
    session.save()
    session.save()
    SessionStore(session.session_key).flush()
    with pytest.raises(UpdateError):
        session.save()


def test_a_pool_below_level_6(released_node, python, queue):
    released_node.queue(queue).configure(coterie.QueueOptions(pause=0.01, longest_pause=0.01))
    errors = {"hang": "timed out", "spin": "timed out", "hang_in_coroutine": "timed out", "leak": "memory limit", "crash": "(?s)SIGSEGV.*in crash",
              "exit_abruptly": "exited with status 3"}
    worker = python("-m", "coterie.tasks", "shop.pool_tasks", "--queue", queue, "--pool=processes", "--memory-limit=200MiB", "--concurrency=6")
    for result, error in [(getattr(pool_tasks, name).using(queue=queue).enqueue(), error) for name, error in errors.items()]:
        with pytest.raises(TaskFailed, match=error):
            result.get(PATIENCE)
    assert pool_tasks.process_id.using(queue=queue).enqueue().get(PATIENCE) != worker.pid
    worker.terminate()
    worker.communicate(timeout=PATIENCE)
    assert worker.returncode == 0
