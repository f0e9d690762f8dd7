"""By default, the worker commands run tasks in processes that each import the application."""

import os
import pathlib
import signal
import socketserver
import subprocess
import textwrap
import threading
from typing import Any, Callable, Iterator

import pytest

from coterie.tasks import TaskResult, cluster
from support import PATIENCE, read_until
from waiting import eventually

Start = Callable[..., "subprocess.Popen[str]"]

APPLICATION = """
    import os, queue, socket, threading
    from coterie.tasks import task

    connection = socket.create_connection(("127.0.0.1", {port})).makefile("rw")
    lock, questions, answers = threading.Lock(), queue.Queue(), queue.Queue()

    def answer():
        while True:
            print(questions.get(), file=connection, flush=True)
            answers.put(int(connection.readline()))

    threading.Thread(target=answer, daemon=True).start()

    @task(name="ask")
    def ask(number):
        with lock:
            print(number, file=connection, flush=True)
            return int(connection.readline()), os.getpid()

    @task(name="ask_thread")
    def ask_thread(number):
        questions.put(number)
        return answers.get()
"""
SETTINGS = "from shop.settings import *\nimport application"  # Django imports it before it calls the command.
PROCESS_ID = "import os\nfrom coterie.tasks import task\ntask(name='pid', timeout={timeout})(lambda: os.getpid())\n"


class Echo(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        for line in self.rfile:
            self.wfile.write(line)


@pytest.fixture
def project(tmp_path: pathlib.Path) -> Iterator[pathlib.Path]:
    """Has an application that connects to a server, and starts a thread, when it is imported."""
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Echo) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        (tmp_path / "application.py").write_text(textwrap.dedent(APPLICATION.format(port=server.server_address[1])))
        (tmp_path / "own_settings.py").write_text(SETTINGS)
        yield tmp_path
        server.shutdown()


def call(queue: str, name: str, *args: int) -> TaskResult[Any]:
    entry = cluster().queue(queue).add(f'{{"args": {list(args)}, "kwargs": {{}}}}', type=name)
    return TaskResult(f"{queue}:{entry}")


@pytest.mark.parametrize("command", [("coterie.tasks", "application"), ("django", "coterie_worker", "--settings=own_settings")], ids=lambda words: words[0])
def test_each_process_has_its_own_connections_and_threads(django_project: None, python: Start, queue: str, project: pathlib.Path,
                                                          command: tuple[str, ...]) -> None:
    worker = python("-m", *command, f"--queue={queue}", "--max-tasks-per-child=40", cwd=project)
    results = [call(queue, "ask", number) for number in range(100)]
    answers, processes = zip(*(result.get(PATIENCE) for result in results))
    assert answers == tuple(range(100)) and len(set(processes)) > 1 and worker.pid not in processes
    assert call(queue, "ask_thread", 17).get(PATIENCE) == 17
    worker.terminate()
    assert "WARNING coterie.tasks" not in worker.communicate(timeout=PATIENCE)[0] and worker.returncode == 0


def test_preloading_warns_of_open_connections(python: Start, queue: str, project: pathlib.Path) -> None:
    assert "(1)" in read_until(python("-m", "coterie.tasks", "application", "--preload", f"--queue={queue}", cwd=project), "open sockets")
    assert "ready for tasks" in python("-m", "coterie.tasks", "shop.tasks", "--preload", f"--queue={queue}").stdout.readline()


def test_a_child_repeats_what_the_script_does_before_the_command(django_project: None, python: Start, queue: str, tmp_path: pathlib.Path) -> None:
    (tmp_path / "site").mkdir()
    (tmp_path / "site/manage.py").write_text("""if True:
        import os, django.conf, django.core.management, coterie.tasks
        os.chdir("site")
        django.conf.settings.configure(INSTALLED_APPS=["coterie.django"])
        coterie.tasks.task(name="pid")(lambda: os.getpid())
        django.core.management.execute_from_command_line()
        print("the script goes on")""")
    worker = python("site/manage.py", "coterie_worker", f"--queue={queue}", "--concurrency=1", cwd=tmp_path)
    read_until(worker, "ready for tasks")
    assert call(queue, "pid").get(PATIENCE) != worker.pid
    worker.terminate()
    assert worker.communicate(timeout=PATIENCE)[0].count("the script goes on") == 1


@pytest.mark.parametrize("form, uses_threads", [
    ("call_command(*words)", True), ("call_command(*words, pool='processes')", False), ("execute_from_command_line(['manage.py', *words])", True)])
def test_a_program_that_calls_the_django_command_does_not_run_again(django_project: None, python: Start, queue: str, form: str, uses_threads: bool) -> None:
    worker = python("-c", PROCESS_ID.format(timeout=None) + "import django.core.management; django.setup(); print('the program starts')\n"
                    f"words = 'coterie_worker', '--queue={queue}'; django.core.management.{form}",
                    env={**os.environ, "DJANGO_SETTINGS_MODULE": "shop.settings"})
    assert (call(queue, "pid").get(PATIENCE) == worker.pid) == uses_threads
    worker.terminate()
    assert worker.communicate(timeout=PATIENCE)[0].count("the program starts") == 1


@pytest.fixture
def slow_worker(python: Start, queue: str, tmp_path: pathlib.Path) -> "subprocess.Popen[str]":
    """Each import waits for a line of input."""
    (tmp_path / "slow.py").write_text(PROCESS_ID.format(timeout=PATIENCE) + f"""if True:
        import coterie.tasks._pool
        coterie.tasks._pool.SIGNAL_SPREAD = {PATIENCE}
        input(f"loading {{os.getpid()}}\\n")""")
    return python("-m", "coterie.tasks", "slow", f"--queue={queue}", "--concurrency=1", cwd=tmp_path)


def await_child(worker: "subprocess.Popen[str]") -> int:
    """Returns the id of the next child that begins its import."""
    while (pid := int(read_until(worker, "loading").split()[1])) == worker.pid:
        print(file=worker.stdin, flush=True)
    return pid


def test_an_import_uses_up_no_timeout(slow_worker: "subprocess.Popen[str]", queue: str) -> None:
    for _ in range(2):  # The second child replaces one that was killed while it was idle.
        result, child = call(queue, "pid"), await_child(slow_worker)
        eventually(lambda: result.status().state == "ready")
        print(file=slow_worker.stdin, flush=True)
        assert (result.get(PATIENCE), result.status().attempt) == (child, 1)
        os.kill(child, signal.SIGKILL)
        eventually(lambda: not os.path.exists(f"/proc/{child}"))


def test_a_stop_signal_during_an_import_is_no_error(slow_worker: "subprocess.Popen[str]") -> None:
    child = await_child(slow_worker)
    os.kill(child, signal.SIGTERM)
    eventually(lambda: not os.path.exists(f"/proc/{child}"))
    slow_worker.terminate()
    assert slow_worker.wait(PATIENCE) == 0


def test_an_import_that_fails_in_a_child_stops_the_worker(python: Start, queue: str, tmp_path: pathlib.Path) -> None:
    (tmp_path / "once.py").write_text(PROCESS_ID.format(timeout=None) + "os.mkdir('imported')")
    result, worker = call(queue, "pid"), python("-m", "coterie.tasks", "once", f"--queue={queue}", "--concurrency=1", cwd=tmp_path)
    output = worker.communicate(timeout=PATIENCE)[0]
    assert worker.returncode == 1 and "FileExistsError" in output and "--preload or --pool threads" in output, output
    assert output.index("importing the application in 1 processes") < output.index("FileExistsError")
    assert (result.status().state, result.status().losses) == ("ready", 0)


def test_an_import_that_fails_in_a_replacement_is_retried(python: Start, queue: str, tmp_path: pathlib.Path) -> None:
    (tmp_path / "flaky.py").write_text(PROCESS_ID.format(timeout=None) + "assert not os.path.exists('outage')")
    worker = python("-m", "coterie.tasks", "flaky", f"--queue={queue}", "--concurrency=1", "--max-tasks-per-child=1", cwd=tmp_path)
    read_until(worker, "ready for tasks")
    (tmp_path / "outage").touch()
    call(queue, "pid").get(PATIENCE)
    read_until(worker, "trying again in 1 s")
    result = call(queue, "pid")
    assert result.status().state == "ready"
    (tmp_path / "outage").unlink()
    assert result.get(PATIENCE) and result.status().attempt == 1
    worker.terminate()
    assert worker.wait(PATIENCE) == 0


def test_a_start_hook_that_fails_in_a_replacement_stops_the_worker(python: Start, queue: str, tmp_path: pathlib.Path) -> None:
    (tmp_path / "once.py").write_text(PROCESS_ID.format(timeout=None) + "import coterie.tasks; coterie.tasks.on_process_start(lambda: os.mkdir('started'))")
    worker = python("-m", "coterie.tasks", "once", f"--queue={queue}", "--concurrency=1", "--max-tasks-per-child=1", cwd=tmp_path)
    call(queue, "pid").get(PATIENCE)
    assert worker.wait(PATIENCE) == 1


def test_a_replaced_child_flushes_its_files_without_waiting_for_threads(python: Start, queue: str, tmp_path: pathlib.Path) -> None:
    (tmp_path / "endless.py").write_text("""if True:
        import atexit, threading
        from coterie.tasks import task

        trail = open("trail", "a")

        @task(name="record")
        def record():
            atexit.register(trail.write, "exit")
            threading.Thread(target=threading.Event().wait).start()""")
    python("-m", "coterie.tasks", "endless", f"--queue={queue}", "--concurrency=1", "--max-tasks-per-child=1", cwd=tmp_path)
    call(queue, "record").get(PATIENCE)
    eventually(lambda: (tmp_path / "trail").read_text() == "exit")


def test_a_timed_out_attempt_ends_before_its_retry(python: Start, queue: str, tmp_path: pathlib.Path) -> None:
    (tmp_path / "billing.py").write_text("""if True:
        import os, pathlib, signal, support
        from coterie.tasks import running_task, task

        @task(name="charge", retries=1, backoff=0)
        def charge():
            if running_task().attempt > 1:
                return os.path.exists(f"/proc/{pathlib.Path('first').read_text()}")
            pathlib.Path("first").write_text(str(os.getpid()))
            support.time_out()
            signal.pause()""")
    python("-m", "coterie.tasks", "billing", f"--queue={queue}", "--concurrency=2", cwd=tmp_path)
    assert call(queue, "charge").get(PATIENCE) is False


def test_a_child_flushes_its_files_and_waits_for_its_threads(python: Start, queue: str, tmp_path: pathlib.Path) -> None:
    (tmp_path / "audit.py").write_text("""if True:
        import threading
        from coterie.tasks import task

        trail = open("trail", "a")

        def write_at_exit():
            threading.main_thread().join()
            trail.write(" thread")

        @task(name="record")
        def record():
            trail.write("task")
            threading.Thread(target=write_at_exit).start()""")
    worker = python("-m", "coterie.tasks", "audit", f"--queue={queue}", "--concurrency=1", cwd=tmp_path)
    call(queue, "record").get(PATIENCE)
    worker.terminate()
    assert worker.wait(PATIENCE) == 0 and (tmp_path / "trail").read_text() == "task thread"


def test_a_child_gets_the_variables_that_a_wrapper_has_removed(python: Start, queue: str, tmp_path: pathlib.Path) -> None:
    """opentelemetry-instrument works like this."""
    (tmp_path / "sitecustomize.py").write_text("import os, sys; sys.secret = os.environ.pop('SECRET'); os.environ['PYTHONPATH'] = ''")
    (tmp_path / "wrapped.py").write_text("import sys, coterie.tasks; coterie.tasks.task(name='secret')(lambda: sys.secret)")
    worker = python("-m", "coterie.tasks", "wrapped", f"--queue={queue}", "--concurrency=1", cwd=tmp_path,
                    env={**os.environ, "SECRET": "a=b", "PYTHONPATH": f"{tmp_path}:{os.environ['PYTHONPATH']}"})
    read_until(worker, "ready for tasks")
    assert call(queue, "secret").get(PATIENCE) == "a=b"


def test_a_child_keeps_the_release_of_its_worker(django_project: None, python: Start, queue: str, tmp_path: pathlib.Path) -> None:
    for release in ("old", "newer"):
        (tmp_path / release / "library").mkdir(parents=True)
        (tmp_path / release / "library/version.py").write_text(f"NAME = {release!r}")
        (tmp_path / release / "manage.py").write_text(f"""if True:
            import django.conf, django.core.management, coterie.tasks, version
            django.conf.settings.configure(INSTALLED_APPS=["coterie.django"])
            coterie.tasks.task(name="releases")(lambda: [{release!r}, version.NAME])
            django.core.management.execute_from_command_line()""")
    current = tmp_path / "current"
    current.symlink_to("old")
    worker = python(str(current / "manage.py"), "coterie_worker", f"--queue={queue}", "--concurrency=1", "--max-tasks-per-child=1",
                    env={**os.environ, "PYTHONPATH": f"{current}/library:{os.environ['PYTHONPATH']}"})
    read_until(worker, "ready for tasks")
    current.unlink()
    current.symlink_to("newer")
    assert [call(queue, "releases").get(PATIENCE) for _ in range(2)] == [["old", "old"]] * 2
