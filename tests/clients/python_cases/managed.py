"""`start`: its arguments, and its command through errors, crashes, forks and exits."""

import asyncio
import contextlib
import gc
import json
import logging
import os
import pathlib
import queue
import signal
import subprocess
import sys
import tempfile
from datetime import timedelta
from unittest import mock

import coterie
from nodes import COTERIE, alive

from .servers import python_with_servers
from .support import PATIENCE, equal, raises, take, until

CLIENT = {"timeout": PATIENCE, "session_ttl": PATIENCE}

FORKING = """
import multiprocessing, os, sys, coterie
cluster = coterie.start(**SETTINGS)
held = cluster.lock("parent")
os.chdir("/")
fork = multiprocessing.get_context("fork")
worker = fork.Process(target=cluster.values.put, args=("worker", "was here"))
worker.start()
worker.join()
assert not held.lost.is_set()
if os.fork() == 0:
    print(os.getpid(), flush=True)
    input()
    print(cluster.values.get("worker").text, cluster.lock("parent", wait=0).name, flush=True)
"""

HOLDING = """
import logging, time, coterie
logging.disable()
cluster = coterie.start(**SETTINGS)
held = cluster.lock("crashed")
expiry, deadline = time.monotonic() + held.valid_for, time.monotonic() + 60
print("held", flush=True)
input()
while time.monotonic() + held.valid_for < expiry + 0.01 and time.monotonic() < deadline:
    time.sleep(0.01)
print("renewed" if time.monotonic() < deadline else "not renewed", flush=True)
input()
"""

EXITING = {"blocking": """
import atexit
atexit.register(lambda: cluster.values.put("last", "word"))
import coterie
cluster = coterie.start(**SETTINGS)
cluster.instance.register()
""", "asyncio": """
import asyncio, coterie
async def main():
    global cluster
    cluster = await coterie.aio.start(**SETTINGS)
    await cluster.instance.register()
asyncio.run(main())
""", "gevent": """
from gevent import monkey; monkey.patch_all()
import coterie
cluster = coterie.start(**SETTINGS)
cluster.instance.register()
"""}

# The work goes on for longer than any grace period, and the loop then requests the lock again.
WORKING = """
import os, signal, sys, threading, time, coterie
cluster, holding = coterie.start(**SETTINGS), threading.Event()
def work():
    while True:
        with cluster.lock("work") as held:
            holding.set()
            held.ending.wait()
            time.sleep(2.5)
            cluster.values.put("finished", "", guard=held.guard)
            print("finished", flush=True)
def work_until_closed():
    try:
        work()
    except coterie.Closed:
        pass
"""
IN_THREAD = "threading.Thread(target=work_until_closed, daemon=True).start(); holding.wait()\n"
TERMINATE = "os.kill(os.getpid(), signal.SIGTERM)"
WORKING_ASYNC = """
import asyncio, coterie
async def work(cluster, then):
    async with cluster.lock("work") as held:
        then()
        await held.ending.wait()
        await asyncio.sleep(2.5)
        await cluster.values.put("finished", "", guard=held.guard)
        print("finished", flush=True)
async def close():
    holding = asyncio.Event()
    async with coterie.aio.start(**SETTINGS) as cluster:
        task = asyncio.ensure_future(work(cluster, holding.set))
        await holding.wait()
    await task
"""
WAYS_OUT = {
    "close": (WORKING + IN_THREAD + "cluster.close()", 0),
    "exit": (WORKING + IN_THREAD, 0),
    "handler": (WORKING + IN_THREAD + "signal.signal(signal.SIGTERM, lambda *_: sys.exit(3))\n"
                + f"{TERMINATE}; time.sleep(600)", 3),
    "asyncio close": (WORKING_ASYNC + "asyncio.run(close())", 0)}

OVERDUE = """
import threading, coterie
coterie._core.services.holders.DRAIN = 0.1
coterie._core.common.process.identity = lambda: None  # The node must not detect the exit by itself.
cluster, holding = coterie.start(**SETTINGS), threading.Event()
def work():
    held = cluster.lock("work")
    holding.set()
    UNTIL.wait()
threading.Thread(target=work, daemon=True).start()
holding.wait()
"""

CRON_JOB = """
import sys, coterie
try:
    coterie.start(development=True if sys.argv[1:] else None, wait_for_stop=True).close()
    print("started")
except coterie.BadArgument as error:
    print("refused", "development" in str(error))
"""


def single(folder):
    """The key keeps the node's warning about a missing one out of the programs' output."""
    if not (key := pathlib.Path(folder, "managed.key")).exists():
        subprocess.run([COTERIE, "key", "generate", key], check=True, capture_output=True)
    return {"data": tempfile.mkdtemp(dir=folder), "bind": "127.0.0.1:0", "bootstrap": "single",
            "key_file": str(key), "wait_for_stop": True, "client": CLIENT}


def nodes_of(settings):
    """Returns the process ids of the managed nodes in the data directory."""
    def is_node(process):
        with contextlib.suppress(OSError):
            return ((process / "comm").read_text() == "coterie\n" and (process / "cmdline")
                    .read_bytes().endswith(f"--managed-node={settings['data']}\0".encode()))
    return [int(one.name) for one in filter(is_node, pathlib.Path("/proc").glob("[0-9]*"))]


def program(code, settings, python=sys.executable):
    return subprocess.Popen(
        [python, "-W", "error::ResourceWarning", "-c", f"SETTINGS = {settings!r}\n{code}"],
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        env={**os.environ, "PYTHONPATH": str(pathlib.Path(coterie.__file__).parents[1])})


def script(folder, code):
    """Returns a context in which `start` runs this shell script instead of the CLI."""
    path = pathlib.Path(tempfile.mkdtemp(dir=folder), "coterie")
    path.write_text(f"#!/bin/sh\n{code}\n")
    path.chmod(0o700)
    return mock.patch.dict(os.environ, COTERIE_BIN=str(path))


def prints(**line):
    return f"echo '{json.dumps(line)}'"


def case_start_converts_settings_and_relays_the_log(folder):
    lines = [prints(type="future"), "echo '[1]'", prints(type="log", level="warn", message="100%s"),
             prints(type="ready", data=str(folder), node="n1", more=1)]
    with script(folder, "; ".join([f"head -n 1 >{folder}/request", *lines, "cat"])):
        with mock.patch.object(logging.getLogger("coterie"), "handle") as handle, coterie.start(
                data=folder, linger=1.5, session_ttl=8, call_timeout=timedelta(minutes=1),
                name=None, drain_delay="2s", max_voters=3, non_voter=True, seeds=("a", "b"),
                tag={"zone": "a"}) as cluster:
            equal(cluster.instance.name, "n1")
        equal([(call.args[0].levelname, call.args[0].getMessage())
               for call in handle.call_args_list], [("WARNING", "100%s")])
        equal(json.loads((folder / "request").read_text()), {
            "data": str(folder), "linger": "1500ms", "session_ttl": "8000ms", "name": None,
            "call_timeout": "60000ms", "drain_delay": "2s", "max_voters": 3, "non_voter": True,
            "seeds": ["a", "b"], "tag": {"zone": "a"}})
        with mock.patch.dict(os.environ, COTERIE_INSTANCE="env", COTERIE_API="/ignored"):
            for client, name in (({}, "env"), ({"instance": "code"}, "code")):
                with coterie.start(client={**client, "nodes": "/b,/c"}) as cluster:
                    equal(cluster.instance.name, name)
                    nodes = cluster._inner._client.transport.nodes
                    equal(list(map(str, nodes)), [str(folder), "/b", "/c"])


def case_start_explains_its_errors(folder):
    def fails(kind, text, **settings):
        error = raises(kind, coterie.start, **settings)
        assert text in str(error), error

    fails(coterie.BadArgument, "client={'timeout': ...}", timeout=3)
    fails(coterie.BadArgument, "seeds is not an option of the client", client={"seeds": []})
    fails(coterie.BadArgument, "invalid type bytes", data=b"bytes")
    fails(coterie.BadArgument, "data is set but seeds is not", data=folder / "unused")
    settings = {**single(folder), "client": {"session_ttl": 1}}
    fails(coterie.BadArgument, "invalid session_ttl", **settings)
    equal(nodes_of(settings), [])
    with mock.patch.dict(os.environ, COTERIE_BIN=str(folder / "missing")):
        fails(coterie.StartFailed, "COTERIE_BIN")
    for code, text in (("echo \"coterie: coterie has no command 'attach'\" >&2; exit 2", "0.5.0"),
                       ("printf 'no library' >&2; exit 127", "status 127: no library"),
                       (prints(type="error", code="timeout", message="too slow"), "too slow")):
        with script(folder, code):
            fails(coterie.StartFailed, text)
    with script(folder, "exec sleep 600"):
        with mock.patch("coterie._core.managed.attachment.EXIT_TIME", 0.1):
            fails(coterie.StartFailed, "did not start a node", start_timeout=0.01)


def case_a_killed_command_runs_again_and_reports_failures(folder):
    errors, settings = queue.Queue(), single(folder)
    pid, broken = folder / "command.pid", folder / "broken"
    with script(folder, f'[ -e {broken} ] && exit 9; echo $$ >{pid}; '
                        f'exec {os.environ["COTERIE_BIN"]} "$@"'):
        cluster = coterie.start(**{**settings, "client": {**CLIENT, "on_error": errors.put}})
    with cluster, cluster.lock("kept") as held:
        broken.touch()
        os.kill(int(pid.read_text()), signal.SIGKILL)
        assert "status 9" in str(errors.get(timeout=PATIENCE))
        os.kill(*nodes_of(settings), signal.SIGKILL)
        broken.unlink()
        cluster.values.put("key", "value", guard=held.guard)
    equal(nodes_of(settings), [])


def case_a_restarted_node_notices_the_exit_of_a_client_before_its_next_renewal(folder):
    settings = {**single(folder), "client": {"timeout": PATIENCE, "session_ttl": 600}}
    with coterie.start(**settings) as survivor, program(HOLDING, settings) as holder:
        try:
            equal(holder.stdout.readline(), "held\n")
            os.kill(*nodes_of(settings), signal.SIGKILL)
            print(file=holder.stdin, flush=True)
            equal(holder.stdout.readline(), "renewed\n")
        finally:
            holder.kill()
        survivor.lock("crashed", wait=PATIENCE)


def case_a_cancelled_or_dropped_client_leaves_its_node(folder):
    async def cancel():
        starting = asyncio.ensure_future(coterie.aio.start())
        await asyncio.to_thread(until, (folder / "attached").exists)
        starting.cancel()
        await asyncio.wait([starting])

    with script(folder, f"touch {folder}/attached; cat; rm {folder}/attached"):
        asyncio.run(cancel())
    until(lambda: not (folder / "attached").exists())
    settings = single(folder)
    coterie.start(**settings).values.put("key", "value")
    until(lambda: gc.collect() >= 0 and not nodes_of(settings))


def case_a_forked_child_has_its_own_claim_on_the_node(folder):
    settings = single(folder)
    with program(FORKING, settings) as parent:
        child = int(parent.stdout.readline())
        equal(parent.wait(PATIENCE), 0)
        until(lambda: not nodes_of(settings))  # The idle child has not kept its parent's pipe.
        print(file=parent.stdin, flush=True)
        equal(parent.stdout.read(), "was here parent\n")
    until(lambda: not alive(child))
    equal(nodes_of(settings), [])


def case_an_exit_ends_the_session_and_waits_for_the_node(folder):
    settings = single(folder)
    for kind, code in EXITING.items():
        python = python_with_servers() if kind == "gevent" else sys.executable
        with program(code, settings, python) as process:
            equal((kind, process.communicate(timeout=PATIENCE)[0]), (kind, ""))
        equal((kind, nodes_of(settings)), (kind, []))
    with coterie.start(**settings) as cluster:
        equal((cluster.instances(), cluster.values.get("last").text), ([], "word"))


def case_lock_holders_finish_and_the_session_ends_on_every_way_out(folder):
    """The node stops before the process does, so it cannot notice the exit."""
    settings = {way: single(folder) for way in WAYS_OUT}
    processes = {way: program(code, settings[way]) for way, (code, _) in WAYS_OUT.items()}
    try:
        for way, process in processes.items():
            equal((way, process.communicate(timeout=PATIENCE)[0], process.returncode),
                  (way, "finished\n", WAYS_OUT[way][1]))
            equal((way, nodes_of(settings[way])), (way, []))
            with coterie.start(**settings[way]) as cluster:
                equal((way, cluster.instances(), list(cluster.locks())), (way, [], []))
    finally:
        for process in processes.values():
            process.kill()


def case_an_exit_keeps_the_session_and_the_node_of_an_overdue_lock_holder(folder):
    for waits_for, is_kept in (("held.lost", False), ("threading.Event()", True)):
        settings, seen = single(folder), pathlib.Path(tempfile.mkdtemp(dir=folder), "seen")
        # A process that detaches waits for the command, so it is still the parent after the pause.
        with script(folder, f'{os.environ["COTERIE_BIN"]} "$@"; sleep 0.5; '
                            f'grep PPid /proc/$$/status >{seen}'):
            with program(OVERDUE.replace("UNTIL", waits_for), settings) as process:
                equal((process.communicate(timeout=PATIENCE)[0], process.returncode), ("", 0))
        until(lambda: seen.exists() and seen.read_text())
        parent = seen.read_text().split()[1]
        with coterie.start(**settings) as cluster:
            equal((int(parent) != process.pid, len(list(cluster.locks()))), (is_kept, int(is_kept)))


def case_a_script_without_its_environment_is_refused_beside_production(folder):
    def run(project, directory, *arguments):
        kept = {"COTERIE_BIN": os.environ["COTERIE_BIN"], "HOME": folder, "XDG_RUNTIME_DIR": other,
                "PYTHONPATH": pathlib.Path(coterie.__file__).parents[1]}
        return subprocess.run(
            ["env", "-i", *(f"{name}={value}" for name, value in kept.items()), sys.executable,
             project / "jobs/nightly.py", *arguments],
            cwd=directory, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
            timeout=PATIENCE).stdout

    shop, other = (pathlib.Path(tempfile.mkdtemp(dir=folder)) for _ in range(2))
    for project in (shop, other):
        (project / "jobs").mkdir()
        (project / "pyproject.toml").touch()
        (project / "jobs/nightly.py").write_text(CRON_JOB)
    serving = f"import os, coterie; os.chdir({str(shop)!r})\nwith coterie.start(**SETTINGS): "
    with program(serving + "print(flush=True); input()", single(folder)) as production:
        production.stdout.readline()
        equal([run(shop, "/"), run(shop, other), run(shop, "/", "on purpose"), run(other, other)],
              ["refused True\n", "refused True\n", "started\n", "started\n"])
        production.communicate("\n", timeout=PATIENCE)


def case_the_command_learns_the_file_of_the_application(folder):
    project = pathlib.Path(tempfile.mkdtemp(dir=folder)).resolve()
    for name, code in {"blocking": "coterie.start()",
                       "later": "async def main(): await opening\nopening = coterie.aio.start()",
                       "configured": "tasks.configure(start=True)",
                       "unconfigured": "tasks.task(name='idle')(lambda: None)"}.items():
        (project / f"{name}.py").write_text(f"import coterie; from coterie import tasks\n{code}\n")
    (project / "link.py").symlink_to("blocking.py")
    environment = {"PYTHONPATH": str(pathlib.Path(coterie.__file__).parents[1]),
                   "COTERIE_CALLER": "/inherited"}
    with script(folder, 'echo "caller ${COTERIE_CALLER-unset}."; exit 1'):
        for caller, *arguments in (
                (project / "blocking.py", "link.py"),
                (project / "later.py", "-c", "import asyncio, later; asyncio.run(later.main())"),
                (project / "configured.py", "-c", "from configured import *; tasks.cluster()"),
                (project / "unconfigured.py", "-m", "coterie.tasks", "--start", "unconfigured"),
                ("unset", "-c", "import coterie; coterie.start()")):
            errors = subprocess.run([sys.executable, *arguments], cwd=project, text=True,
                                    env={**os.environ, **environment}, stderr=subprocess.PIPE,
                                    timeout=PATIENCE).stderr
            assert f"caller {caller}." in errors, (caller, errors)


def case_processes_share_the_name_and_cursor_of_their_instance(folder):
    settings = single(folder)
    with coterie.start(**settings) as one, coterie.start(**settings) as two:
        one.journal("orders").append("first")
        with one.journal("orders").process("index") as working:
            with take(working) as batch:
                equal(batch.entries[0].message, "first")
            standby = two.journal("orders").process("index").__enter__()
            equal({each.instance for each in one.instances()}, {one.status().node})
            with two.journal("orders").follow() as own:
                equal(take(own).message, "first")
        one.journal("orders").append("second")
        with standby, take(standby) as batch:
            equal([entry.message for entry in batch.entries], ["second"])
