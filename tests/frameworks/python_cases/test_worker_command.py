"""The worker commands: signals, crashes and errors."""

import signal

import pytest

from coterie.tasks import TaskResult, TaskWorker, _definition
from shop.process_tasks import loop_id
from shop.tasks import has_fresh_connection, has_fresh_connection_in_coroutine, read_line, terminate_child, work_until_stopped
from support import PATIENCE, read_until
from waiting import eventually


@pytest.fixture
def start_worker(python, queue):
    return lambda *modules, **options: python("-m", "coterie.tasks", "shop.tasks", *modules, "--queue", queue, "--concurrency", "1", **options)


def test_sigterm_finishes_the_running_task_and_starts_no_other(start_worker, queue):
    forking = [terminate_child.using(queue=queue).enqueue(wait_for_start) for wait_for_start in (True, False)]
    running, waiting = (read_line.using(queue=queue).enqueue() for _ in range(2))
    worker = start_worker()
    assert [result.get(PATIENCE) for result in forking] == [-signal.SIGTERM] * 2
    read_until(worker, "reading")
    worker.terminate()
    read_until(worker, "stopping")
    output = worker.communicate("first\nsecond\n", PATIENCE)[0]
    assert worker.returncode == 0, output
    assert running.get(PATIENCE) == "first"
    status = waiting.status()
    assert (status.state, status.attempt, status.losses) == ("ready", 1, 0)


def test_a_postponed_task_without_retries_survives_a_forced_exit(start_worker, queue, monkeypatch):
    result = read_line.using(queue=queue).enqueue()
    monkeypatch.delitem(_definition.registry, read_line.name)
    with TaskWorker(queue):
        eventually(lambda: result.status().error)
    worker = start_worker()
    read_until(worker, "reading")
    worker.send_signal(signal.SIGINT)
    read_until(worker, "stopping")
    worker.send_signal(signal.SIGINT)
    assert worker.wait(PATIENCE) == 130
    print("again", file=start_worker().stdin, flush=True)
    assert result.get(PATIENCE) == "again"


@pytest.mark.long
def test_a_task_that_obeys_stop_is_requeued(start_worker, queue):
    result, worker = work_until_stopped.using(queue=queue).enqueue(), start_worker()
    read_until(worker, "working")
    worker.terminate()
    assert worker.wait(PATIENCE) == 0
    assert (result.status().state, result.status().attempt) == ("ready", 1)


def test_a_script_can_enqueue_its_own_task(python, start_worker, queue, tmp_path):
    (tmp_path / "script.py").write_text(f"from coterie.tasks import task\n@task(queue={queue!r})\ndef answer(): return 42\n"
                                        "if __name__ == '__main__': print(answer.enqueue().id)")
    start_worker("script", cwd=tmp_path)
    assert TaskResult(read_until(python(tmp_path / "script.py"), queue).strip()).get(PATIENCE) == 42


def test_the_log_level_overrides_that_of_the_application(start_worker, queue, tmp_path):
    (tmp_path / "quiet.py").write_text("import logging; logging.basicConfig(level='ERROR', format='own: %(message)s')")
    worker = start_worker("quiet", "--log-level=info", cwd=tmp_path)
    print(file=worker.stdin, flush=True)
    read_line.using(queue=queue).enqueue().get(PATIENCE)
    worker.terminate()
    assert "own: task shop.tasks.read_line" in worker.communicate(timeout=PATIENCE)[0]


@pytest.mark.parametrize("args, status, text", [
    (["shop/tasks.py"], 2, "cannot find the module"), (["shop"], 1, "no tasks are defined"), (["shop.tasks", "--concurrency=0"], 1, "invalid concurrency")])
def test_usage_errors(python, args, status, text):
    worker = python("-m", "coterie.tasks", *args)
    output = worker.communicate(timeout=PATIENCE)[0]
    assert worker.returncode == status and text in output and "Traceback" not in output, output


def test_the_django_command_discovers_tasks_and_recycles_connections(django_project, python, queue):
    worker = python("-m", "django", "coterie_worker", "shop.process_tasks", "--settings=shop.settings", "--queue", queue, "--concurrency=1",
                    "--pool=threads")
    read_until(worker, "ready for tasks")
    for function in [has_fresh_connection, has_fresh_connection_in_coroutine] * 2:
        result = function.using(queue=queue).enqueue()
        assert result.get(PATIENCE) is True and result.status().worker.startswith("shop/")
    assert len({loop_id.using(queue=queue).enqueue().get(PATIENCE) for _ in range(2)}) == 1
    worker.terminate()
    assert worker.wait(PATIENCE) == 0


@pytest.mark.parametrize("pool", ["threads", "processes"])
@pytest.mark.parametrize("ending", [pytest.param("signal", marks=pytest.mark.timing), "drain"])
def test_a_task_that_ignores_the_deadline_keeps_its_entry_and_is_named(python, client, queue, pool, ending):
    worker = python("-c", f"""if True:
        import signal, threading
        from coterie.tasks import _command, cluster, configure
        configure(instance={queue!r}, timeout={3 if ending == "signal" else PATIENCE})
        signal.signal(signal.SIGUSR1, lambda *_: threading.Thread(target=lambda: cluster().instance.passivate(drain=0.1)).start())
        _command.main()""", "shop.tasks", f"--queue={queue}", f"--pool={pool}")
    result = read_line.using(queue=queue).enqueue()
    read_until(worker, "reading")
    fence = result.status().fence
    with TaskWorker(queue):
        worker.send_signal(signal.SIGTERM if ending == "signal" else signal.SIGUSR1)
        assert f"entry {result.status().id} of queue {queue}" in read_until(worker, "coterie instance revoke")
        print("finished", file=worker.stdin, flush=True)
        assert (result.get(PATIENCE), result.status().fence) == ("finished", fence)
