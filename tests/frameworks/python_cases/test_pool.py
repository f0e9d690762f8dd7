"""The process pool, with workers in child processes."""

import os
import pathlib
import signal

import pytest

import coterie
from coterie.tasks import ProcessPool, TaskFailed, TaskResult
from shop import pool_tasks
from shop.pool_tasks import process_id, spin_with_subprocess
from shop.tasks import has_fresh_connection, has_fresh_connection_in_coroutine, read_line, terminate_child
from support import PATIENCE, read_until
from waiting import eventually


@pytest.fixture
def start_pool(python, queue):
    def start(*arguments, concurrency=1, **options):
        worker = python("-m", "coterie.tasks", "shop.tasks", "shop.pool_tasks", *arguments, "--pool=processes", f"--queue={queue}",
                        f"--concurrency={concurrency}", **options)
        read_until(worker, "ready for tasks")
        return worker
    return start


def is_running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except OSError:
        return False


@pytest.mark.timing
def test_healthy_tasks_continue_beside_bad_ones(start_pool, client, queue):
    expected = {  # Each has the entry's error, its failure's message, and the outcomes of its attempts.
        "hang": ("timed out after 1000 ms", "killed because it kept running", ["timed_out"]),
        "spin": ("timed out after 1000 ms", "killed because it kept running", ["timed_out"]),
        "hang_in_coroutine": ("timed out after 1000 ms", "coroutine was cancelled", ["timed_out"]),
        "leak": ("memory limit of 200 MiB", "memory limit of 200 MiB", ["failed"]),
        "crash": ("killed by SIGSEGV", "killed by SIGSEGV", ["failed"]),
        "exit_abruptly": ("exited with status 3", "exited with status 3", ["failed", "failed"])}
    worker = start_pool("--memory-limit=200MiB", concurrency=len(expected) + 1)
    sessions = [one.session for one in client.instances() if queue in one.queues]
    bad = {name: getattr(pool_tasks, name).using(queue=queue).enqueue() for name in expected}

    def have_all_failed():
        process_id.using(queue=queue).enqueue().get(PATIENCE)
        return all(result.status().state == "dead" for result in bad.values())

    eventually(have_all_failed)
    for name, (error, message, outcomes) in expected.items():
        status = bad[name].status()
        assert error in status.error and status.losses == 0 and [one.outcome for one in status.history] == outcomes, status
        stacks = "".join(one.stack for one in (status.failure, *status.failure.causes))
        assert message in status.failure.message and (name == "exit_abruptly" or f"in {name}" in stacks), status
    healthy = [process_id.using(queue=queue).enqueue() for _ in range(20)]
    assert worker.pid not in [result.get(PATIENCE) for result in healthy]
    assert [one.session for one in client.instances() if queue in one.queues] == sessions
    worker.terminate()
    assert f"task shop.pool_tasks.crash ({bad['crash'].id}) is dead-lettered" in worker.communicate(timeout=PATIENCE)[0]
    assert worker.returncode == 0


def test_children_are_recycled_and_replaced(start_pool, queue):
    def run(leak=0):
        return process_id.using(queue=queue).enqueue(leak).get(PATIENCE)

    worker = start_pool("--max-tasks-per-child=3", "--max-memory-per-child=100MiB")
    pids = [run(), run(), run(), run(), run(120 << 20), run()]
    assert [pids.index(pid) for pid in pids] == [0, 0, 0, 3, 3, 5]
    assert not is_running(pids[0]) and not is_running(pids[3])
    os.kill(pids[5], signal.SIGKILL)
    eventually(lambda: not os.path.exists(f"/proc/{pids[5]}"))
    assert run() not in pids and worker.poll() is None


def test_the_time_limit_also_kills_the_programs_of_a_task(start_pool, queue):
    worker, result = start_pool("--time-limit=2"), spin_with_subprocess.using(queue=queue).enqueue()
    with pytest.raises(TaskFailed, match="time limit of 2 s"):
        result.get(PATIENCE)
    worker.terminate()
    for line in worker.communicate(timeout=PATIENCE)[0].splitlines():  # The output ends only when all processes have exited.
        assert not line.startswith("spinning") or not any(map(is_running, line.split()[1:]))


@pytest.mark.parametrize("victim", ["worker", "group", "fork server"])
def test_no_child_outlives_its_parent(start_pool, queue, victim):
    worker, result = start_pool(start_new_session=True), spin_with_subprocess.using(queue=queue).enqueue()
    server, child, program = map(int, read_until(worker, "spinning").split()[1:])
    os.kill({"worker": worker.pid, "group": -worker.pid, "fork server": server}[victim], signal.SIGKILL)
    eventually(lambda: not any(map(is_running, (server, child, program))))
    if victim == "fork server":
        assert "cannot run tasks in the process pool" in worker.communicate(timeout=PATIENCE)[0] and worker.returncode == 1
        assert (result.status().state, result.status().attempt) == ("ready", 1)


def test_a_task_has_its_context_and_the_client(start_pool, client, queue, tmp_path):
    (tmp_path / "patient.py").write_text(f"import coterie.tasks._pool as pool; pool.KILL_AFTER = {PATIENCE}")
    worker, result = start_pool("patient", concurrency=2, cwd=tmp_path), pool_tasks.use_the_context.using(queue=queue).enqueue(queue)
    assert TaskResult(eventually(lambda: result.status().progress)).get(PATIENCE)
    assert client.values.get(queue).text == str(result.status().fence)
    assert "WARNING shop" in read_until(worker, "logged by process")
    result.cancel()
    with pytest.raises(TaskFailed, match="cancelled"):
        result.get(PATIENCE)
    assert client.values.get(queue).text == "stopped"
    assert terminate_child.using(queue=queue).enqueue(True).get(PATIENCE) == -signal.SIGTERM


def test_a_task_can_choose_its_outcome(start_pool, queue):
    start_pool()
    assert pool_tasks.postpone_once.using(queue=queue).enqueue().get(PATIENCE) == [1, 1]


def test_a_death_after_the_outcome_is_not_logged_as_a_failed_attempt(start_pool, queue):
    worker = start_pool()
    assert pool_tasks.exit_after_completing.using(queue=queue).enqueue().get(PATIENCE) == 17
    assert "has reported its outcome" in read_until(worker, "exited with status 3")


def test_a_stop_signal_for_all_processes_lets_the_task_finish(start_pool, queue):
    worker = start_pool()
    child = process_id.using(queue=queue).enqueue().get(PATIENCE)
    server = int(pathlib.Path(f"/proc/{child}/stat").read_text().rpartition(") ")[2].split()[1])
    result = read_line.using(queue=queue).enqueue()
    read_until(worker, "reading")
    for pid in (child, server, worker.pid):
        os.kill(pid, signal.SIGTERM)
    read_until(worker, "stopping")
    worker.communicate("finished\n", PATIENCE)
    assert (worker.returncode, result.get(PATIENCE), is_running(child), is_running(server)) == (0, "finished", False, False)


def test_a_script_runs_its_own_tasks_inside_its_middleware(python, queue):
    script = python("-c", f"""if True:
        import contextvars, os
        from coterie.tasks import ProcessPool, TaskWorker, configure, task
        entered_in = contextvars.ContextVar("entered_in")

        class Marking:
            def handle(self, delivery):
                entered_in.set(os.getpid())
                print("handled", (yield))

        configure(middleware=[Marking()])
        is_marked = task(queue={queue!r})(lambda: entered_in.get() == os.getpid() != parent)
        parent, result = os.getpid(), is_marked.enqueue()
        with TaskWorker(pool=ProcessPool()):
            result.get({PATIENCE})""")
    output = script.communicate(timeout=PATIENCE)[0]
    assert script.returncode == 0 and output.count("handled") == output.count("Handled(outcome='done', message='true')") == 1, output


def test_a_pool_needs_no_temporary_directory(python, queue):
    without_directory = "import tempfile, coterie.tasks._command as command; tempfile.tempdir = '/dev/null'; command.main()"
    worker = python("-c", without_directory, "shop.pool_tasks", "--pool=processes", f"--queue={queue}")
    process_id.using(queue=queue).enqueue()
    read_until(worker, "returned after")


def test_the_django_command_gives_each_task_a_fresh_connection(django_project, python, queue):
    worker = python("-m", "django", "coterie_worker", "--settings=shop.settings", "--queue", queue, "--concurrency=1", "--pool=processes")
    for function in [has_fresh_connection, has_fresh_connection_in_coroutine] * 2:
        assert function.using(queue=queue).enqueue().get(PATIENCE) is True
    worker.terminate()
    assert worker.wait(PATIENCE) == 0


@pytest.mark.parametrize("option, text", [
    ("--time-limit=5", "use --pool processes"), ("--preload", "use --pool processes"), ("--memory-limit=200000", "with a unit")])
def test_invalid_limits(python, option, text):
    assert text in python("-m", "coterie.tasks", "shop.tasks", "--pool=threads", option).communicate(timeout=PATIENCE)[0]
    for limits in ({"time_limit": 0}, {"memory_limit": "1GiB"}, {"max_tasks_per_child": -1}):
        with pytest.raises(coterie.BadArgument):
            ProcessPool(**limits)
