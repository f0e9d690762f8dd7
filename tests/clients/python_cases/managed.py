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
from nodes import alive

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


def single(folder):
    return {"data": tempfile.mkdtemp(dir=folder), "bind": "127.0.0.1:0", "bootstrap": "single",
            "wait_for_stop": True, "client": CLIENT}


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
