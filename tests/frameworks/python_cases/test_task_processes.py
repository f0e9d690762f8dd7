"""What a task finds in its process: event loops, stop signals, forks, hooks, logging and memory limits."""

import asyncio
import contextlib
import gzip
import http.server
import json
import os
import pathlib
import signal
import textwrap
import threading

import pytest

from coterie.tasks import TaskFailed, TaskWorker, _memory, _signals, task
from shop import process_tasks
from shop.pool_tasks import process_id
from support import PATIENCE, read_until
from waiting import eventually

all_pools = pytest.mark.parametrize("pool", ["--pool=threads", "--pool=processes", "--preload"])
both_pools = pytest.mark.parametrize("pool", ["--pool=threads", "--pool=processes"])
both_kinds_of_children = pytest.mark.parametrize("pool", ["--pool=processes", "--preload"])


@pytest.fixture
def start(python, queue, tmp_path):
    """Starts a worker after the application's code in `setup`."""
    def start(*arguments, setup="", ready="ready for tasks", **options):
        (tmp_path / "setup.py").write_text(textwrap.dedent(setup))
        worker = python("-m", "coterie.tasks", "setup", "shop.process_tasks", "shop.pool_tasks", f"--queue={queue}", "--concurrency=1", *arguments,
                        cwd=tmp_path, **options)
        if ready:
            read_until(worker, ready)
        return worker
    return start


def stop(worker):
    worker.terminate()
    output = worker.communicate(timeout=PATIENCE)[0]
    assert worker.returncode == 0, output
    return output


def test_coroutines_keep_their_loop(start, queue):
    def loops(name):
        return {process_tasks.loop_id.using(queue=name).enqueue().get(PATIENCE) for _ in range(6)}

    start("--pool=processes")
    with TaskWorker(f"{queue}-threads"):
        assert len(loops(queue)) == len(loops(f"{queue}-threads")) == 1


def test_a_coroutine_that_blocks_does_not_stop_the_others(queue):
    both = threading.Barrier(2)

    @task(queue=queue)
    async def meet():
        return both.wait(PATIENCE)

    with TaskWorker(queue):
        assert {result.get(PATIENCE) for result in (meet.enqueue(), meet.enqueue())} == {0, 1}


def test_only_a_cancelled_attempt_takes_its_asyncio_tasks_along(queue):
    spawned = []

    @task(queue=queue)
    async def spawn(hang):
        spawned.append(asyncio.ensure_future(asyncio.Event().wait()))
        if hang:
            await asyncio.Event().wait()

    with TaskWorker(queue, concurrency=1):
        spawn.enqueue(False)
        hanging = spawn.enqueue(True)
        eventually(lambda: len(spawned) == 2)
        hanging.cancel()
    assert [one.done() for one in spawned] == [False, True]


@all_pools
def test_hooks_enclose_the_tasks_of_each_process(start, queue, pool):
    worker = start(pool, "--concurrency=3", ready=None, setup="""
        import asyncio, atexit, os
        from coterie.tasks import on_process_start, on_process_stop, task
        atexit.register(os.write, 1, b"worker exits\\n")

        @on_process_start
        async def start():
            global loop
            loop = asyncio.get_running_loop()
            atexit.register(os.write, 1, b"process exits\\n")

        @task(name="check")
        async def check():
            await asyncio.sleep(0.1)
            return loop is asyncio.get_running_loop()

        on_process_stop(lambda: os.write(1, b"process stops\\n"))
        on_process_stop(lambda: 1 / 0)""")
    check = task(queue=queue, name="check")(lambda: None)
    assert all(result.get(PATIENCE) for result in [check.enqueue() for _ in range(6)])
    output, processes = stop(worker), 1 if pool == "--pool=threads" else 3
    imports = 4 if pool == "--pool=processes" else 1
    assert [output.count(text) for text in ("process stops", "ZeroDivisionError", "process exits", "worker exits")] == [processes] * 3 + [imports], output


@both_kinds_of_children
def test_a_child_keeps_the_objects_of_the_workers_exit_handlers(start, queue, tmp_path, pool):
    worker = start(pool, "--max-tasks-per-child=1", setup="""
        import atexit, tempfile
        atexit.register(tempfile.TemporaryDirectory(prefix="scratch", dir=".").cleanup)""")
    for _ in range(2):
        process_id.using(queue=queue).enqueue().get(PATIENCE)
    assert list(tmp_path.glob("scratch*"))
    stop(worker)
    assert not list(tmp_path.glob("scratch*"))


def test_a_worker_obeys_a_stop_signal_that_another_thread_receives(start):
    worker = start("--pool=threads", setup="""
        import signal, threading
        threading.Thread(target=lambda: (input(), signal.raise_signal(signal.SIGTERM)), daemon=True).start()""")
    assert "stopping" in worker.communicate("\n", PATIENCE)[0] and worker.returncode == 0


def test_a_worker_exits_although_its_shared_loop_is_stuck(start):
    worker = start("--pool=threads", setup="""
        import threading
        from coterie.tasks import _hooks, on_process_start, on_process_stop
        _hooks.STOP_TIME = 0.1

        @on_process_start
        async def share_loop():
            pass

        @on_process_stop
        async def block():
            threading.Event().wait()""")
    assert "TimeoutError" in stop(worker)


@both_pools
def test_a_start_hook_that_fails_stops_the_worker_before_it_takes_a_task(start, queue, pool):
    result = process_id.using(queue=queue).enqueue()
    worker = start(pool, ready="ZeroDivisionError", setup="import coterie.tasks; coterie.tasks.on_process_start(lambda: 1 / 0)")
    assert worker.wait(PATIENCE) == 1 and (result.status().state, result.status().losses) == ("ready", 0)


@both_pools
def test_a_task_whose_program_gets_the_stop_signal_first_is_requeued(start, queue, pool):
    worker = start(pool, setup=f"import coterie.tasks._signals as signals; signals.SIGNAL_SPREAD = {PATIENCE}")
    result = process_tasks.run_program.using(queue=queue).enqueue()
    program = int(read_until(worker, "running").split()[1])
    os.kill(program, signal.SIGTERM)
    eventually(lambda: not os.path.exists(f"/proc/{program}"))
    assert "was interrupted" in stop(worker) and (result.status().state, result.status().attempt) == ("ready", 1)


@both_pools
def test_any_failure_after_the_stop_signal_is_an_interruption(start, queue, pool):
    worker, result = start(pool), process_tasks.fail_after_a_line.using(queue=queue).enqueue()
    read_until(worker, "reading")
    worker.terminate()
    read_until(worker, "stopping")
    worker.communicate("\n", PATIENCE)
    assert (worker.returncode, result.status().state, result.status().attempt) == (0, "ready", 1)


def test_a_program_that_fails_without_a_stop_signal_fails_its_task(queue):
    with TaskWorker(queue), pytest.raises(TaskFailed, match="CalledProcessError"):
        process_tasks.run_python.using(queue=queue).enqueue("exit(1)").get(PATIENCE)


def test_a_task_that_signals_its_own_processes_is_not_requeued(start, queue):
    worker = start("--pool=processes", setup="import coterie.tasks._child as child; child.SHUTDOWN_DELAY = 0.1")
    result = process_tasks.run_python.using(queue=queue).enqueue("import os; os.killpg(0, 15)")
    assert "is dead-lettered" in read_until(worker, result.id)


@pytest.mark.parametrize("ending, state", [("return", "dead"), ("exit", "ready"), ("program", "ready")])
def test_leaving_the_block_of_a_worker_is_not_a_stop_signal(queue, monkeypatch, ending, state):
    running, worker = threading.Event(), TaskWorker(queue)
    # The programs of earlier cases must not count if they end during this one.
    monkeypatch.setattr(_signals, "_ended_programs", lambda: ending == "program" and running.is_set())

    @task(queue=queue)
    def fail_during_shutdown():
        running.set()
        eventually(lambda: worker._is_finishing)
        raise ValueError

    with contextlib.suppress(SystemExit), worker:
        result = fail_during_shutdown.enqueue()
        assert running.wait(PATIENCE)
        if ending == "exit":
            raise SystemExit
    assert result.status().state == state


@both_pools
def test_the_forks_of_a_task_can_exit(start, queue, pool):
    worker = start(pool)
    for function in (process_tasks.fork, process_tasks.fork_in_coroutine):
        assert [function.using(queue=queue).enqueue(status).get(PATIENCE) for status in (0, 7, "return", "raise")] == [0, 7, 0, 1]
    assert stop(worker).count("returned after") == 8


def test_a_slot_takes_no_entry_while_its_child_is_busy(start, client, queue):
    def is_held_back(result):
        client.values.put(queue, "")  # The cluster would have delivered the entry before this write.
        return result.status().state == "ready"

    first, second = process_tasks.complete_and_read_line.using(queue=queue).enqueue(), process_id.using(queue=queue).enqueue()
    worker = start("--pool=processes", "--max-tasks-per-child=1", ready="starting", setup=f"""
        from coterie.tasks import _pool, on_process_start, on_process_stop
        _pool._EXIT_TIME = {PATIENCE}
        on_process_start(lambda: input("starting\\n"))
        on_process_stop(lambda: input("ending\\n"))""")
    assert is_held_back(first)
    print(file=worker.stdin, flush=True)
    assert first.get(PATIENCE) == 17
    for phase in ("ending", "starting"):
        assert is_held_back(second)
        print(file=worker.stdin, flush=True)
        read_until(worker, phase)
    assert is_held_back(second)
    print(file=worker.stdin, flush=True)
    second.get(PATIENCE)
    assert is_held_back(process_id.using(queue=queue).enqueue())


def test_children_use_the_cluster_of_their_worker_in_any_directory(python, tmp_path):
    (elsewhere := tmp_path / "elsewhere").mkdir()
    script = python("-c", f"""if True:
        from coterie.tasks import ProcessPool, TaskResult, TaskWorker, configure
        from shop.process_tasks import enqueue_elsewhere
        configure(start=dict(data="data", bootstrap="single", bind="127.0.0.1:0", wait_for_stop=True))
        with TaskWorker(pool=ProcessPool()):
            assert enqueue_elsewhere.enqueue({str(elsewhere)!r}).get({PATIENCE}) == "default:2"
            TaskResult("default:2").get({PATIENCE})""", cwd=tmp_path)
    output = script.communicate(timeout=PATIENCE)[0]
    assert script.returncode == 0 and not list(elsewhere.iterdir()), output


@both_kinds_of_children
def test_the_handlers_of_the_worker_receive_each_record_once(start, queue, tmp_path, pool):
    worker = start(pool, "--max-tasks-per-child=2", ready=None, setup="""
        import atexit, contextlib, json, logging, logging.handlers, os, queue
        from coterie.tasks import running_task

        class Recording(logging.Handler):
            def emit(self, record):
                trace = record.exc_info and logging.Formatter().formatException(record.exc_info)
                with open("records", "a") as file:
                    print(json.dumps({**vars(record), "exc_info": trace, "writer": os.getpid()}, default=str), file=file)

        def add_task(record):
            record.task = None
            with contextlib.suppress(RuntimeError):
                record.task = running_task().id
            return True

        records, recording = queue.Queue(), Recording()
        recording.addFilter(add_task)
        logging.basicConfig(level="WARNING", format="%(message)s", handlers=[logging.handlers.QueueHandler(records), recording])
        listener = logging.handlers.QueueListener(records, logging.StreamHandler())
        listener.start()
        atexit.register(listener.stop)""")
    results = [process_tasks.log_and_fail.using(queue=queue).enqueue(number) for number in range(3)]
    results.append(process_tasks.log_and_exit.using(queue=queue).enqueue())
    eventually(lambda: results[-1].status().state == "dead")
    output = stop(worker)
    records = [json.loads(line) for line in (tmp_path / "records").read_text().splitlines()]
    records = [one for one in records if one["name"] in ("shop", "coterie.tasks")]  # A slow client may warn.
    assert output.count("last words") == 1 and output.count("in log_and_fail") == 3 and len(records) == 8, output
    assert {one["writer"] for one in records} == {worker.pid}
    for number in range(3):
        line, failure = records[2 * number:2 * number + 2]
        assert output.count(f"line {number} with <_io") == 1, output
        assert (line["task"], line["order"]) == (results[number].id, {"id": number}) and len(line["big"]) < 1 << 20
        assert "in log_and_fail" in failure["exc_info"] and failure["exc_info"].endswith(f"\nValueError: declined {number}")


@both_kinds_of_children
def test_sentry_receives_each_failure_once(start, queue, pool):
    pytest.importorskip("sentry_sdk", reason="apt-get install python3-sentry-sdk")
    events = []

    class Sentry(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = gzip.decompress(self.rfile.read(int(self.headers["Content-Length"])))
            events.extend(event["exception"]["values"][-1] for event in map(json.loads, body.splitlines()) if "exception" in event)
            self.send_response(200)
            self.end_headers()

    with http.server.HTTPServer(("127.0.0.1", 0), Sentry) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        worker = start(pool, "--max-tasks-per-child=1", setup=f"""
            import time, sentry_sdk, sentry_sdk.transport, coterie.tasks._pool

            class Slow(sentry_sdk.transport.HttpTransport):
                def _send_request(self, *args, **options):
                    time.sleep(0.2)  # The event is still on its way when its child is recycled.
                    return super()._send_request(*args, **options)

            coterie.tasks._pool._EXIT_TIME = {PATIENCE}
            sentry_sdk.init("http://key@127.0.0.1:{server.server_port}/1", transport=Slow, shutdown_timeout={PATIENCE}, http_proxy="",
                            auto_enabling_integrations=False, _experiments={{"transport_compression_algo": "gzip"}})""")
        results = [process_tasks.log_and_fail.using(queue=queue).enqueue(number) for number in range(3)]
        eventually(lambda: results[-1].status().state == "dead")
        stop(worker)
        server.shutdown()
    assert [(event["value"], event["stacktrace"]["frames"][-1]["function"]) for event in events] == [(f"declined {n}", "log_and_fail") for n in range(3)]


@both_kinds_of_children
def test_memory_limits_count_programs_but_not_what_was_imported(start, queue, pool):
    start(pool, "--memory-limit=100MiB", "--max-memory-per-child=100MiB", setup="model = b'x' * (150 << 20)")
    run_python = process_tasks.run_python.using(queue=queue)
    child = process_id.using(queue=queue).enqueue(60 << 20).get(PATIENCE)
    assert process_id.using(queue=queue).enqueue().get(PATIENCE) == child
    with pytest.raises(TaskFailed, match="memory limit of 100 MiB"):
        run_python.enqueue("import signal; data = b'x' * (60 << 20); signal.pause()").get(PATIENCE)


def test_memory_is_measured_without_smaps_rollup(monkeypatch):
    monkeypatch.setattr(_memory, "Path", lambda name: pathlib.Path(name.replace("rollup", "missing")))
    data = b"x" * (8 << 20)
    assert _memory.private_memory(os.getpid()) >= len(data)


def test_a_program_that_is_starting_does_not_count_its_parent_again(python, tmp_path):
    def members():
        found = 0
        for path in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                found += os.getpgid(int(path.name)) == parent.pid
        return found

    os.mkfifo(tmp_path / "fifo")  # Opening it blocks the program between vfork() and exec().
    parent = python("-c", """if True:
        import os
        data = b"x" * (60 << 20)
        os.posix_spawnp("true", ["true"], os.environ, file_actions=[(os.POSIX_SPAWN_OPEN, 0, "fifo", os.O_RDONLY, 0)])""",
                    cwd=tmp_path, start_new_session=True)
    try:
        eventually(lambda: members() == 2)
        eventually(lambda: 60 << 20 < _memory.memory_of_group(parent.pid) < 120 << 20)
    finally:
        os.killpg(parent.pid, signal.SIGKILL)


@both_pools
def test_an_exception_without_attributes_is_reported(start, queue, pool):
    worker, result = start(pool), process_tasks.raise_odd.using(queue=queue).enqueue()
    with pytest.raises(TaskFailed, match="Odd: no attributes") as failed:
        result.get(PATIENCE)
    assert "in raise_odd" in failed.value.failure.stack and result.status().attempt == 1
    output = stop(worker)
    assert "is dead-lettered" in output and "in raise_odd" in output and "Logging error" not in output, output
