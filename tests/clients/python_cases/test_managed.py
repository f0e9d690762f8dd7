"""`start`: its arguments, and its command through errors, crashes, forks and exits."""

import asyncio
import contextlib
import gc
import json
import os
import pathlib
import queue
import signal
import subprocess
import sys
import tempfile
from datetime import timedelta
from unittest import mock

import pytest
from pytest import raises

import coterie
from nodes import COTERIE, alive
from support import CLIENT, PATIENCE, PAUSE_WARNING, needs
from waiting import eventually

# Since Python 3.12, forking a process that has threads causes a warning.
FORK_WARNING = "ignore:This process:DeprecationWarning"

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

CHECKING = """
import os, coterie, waiting
cluster = coterie.start(**SETTINGS)
preview = cluster._inner._client.lifecycle.preview
waiting.eventually(preview.is_ready)  # A health check would register the parent.
if os.fork() == 0:
    print(cluster.instance.ready(), cluster.instance.accepting_requests(), flush=True)
    os._exit(0)
os.wait()
"""

HOLDING = """
import logging, time, coterie, waiting
logging.disable()
cluster = coterie.start(**SETTINGS)
held = cluster.lock("crashed")
expiry = time.monotonic() + held.valid_for
print("held", flush=True)
input()
waiting.eventually(lambda: time.monotonic() + held.valid_for >= expiry + 0.01)
print("renewed", flush=True)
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


def settings_in(folder):
    """The key keeps the node's warning about a missing one out of the programs' output."""
    if not (key := pathlib.Path(folder, "managed.key")).exists():
        subprocess.run([COTERIE, "key", "generate", key], check=True, capture_output=True)
    return {"data": tempfile.mkdtemp(dir=folder), "bind": "127.0.0.1:0", "bootstrap": "single",
            "key_file": str(key), "wait_for_stop": True, "session_ttl": 60, "call_timeout": 60,
            "client": CLIENT}


@pytest.fixture
def settings(folder):
    return settings_in(folder)


def nodes_of(settings):
    """Returns the process ids of the managed nodes in the data directory."""
    def is_node(process):
        with contextlib.suppress(OSError):
            return ((process / "comm").read_text() == "coterie\n" and (process / "cmdline")
                    .read_bytes().endswith(f"--managed-node={settings['data']}\0".encode()))
    return [int(one.name) for one in filter(is_node, pathlib.Path("/proc").glob("[0-9]*"))]


@pytest.fixture
def program():
    """Returns a function that starts a program, which is killed after the test."""
    def start(code, settings):
        code = f"SETTINGS = {settings}\n{code}"
        process = cleanup.enter_context(subprocess.Popen(
            [sys.executable, "-W", "error::ResourceWarning", "-W", FORK_WARNING, "-c", code],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        cleanup.callback(process.kill)
        return process

    with contextlib.ExitStack() as cleanup:
        yield start


def next_line(process):
    return next(line for line in process.stdout if PAUSE_WARNING not in line)


def output_of(process, text=None):
    lines = process.communicate(text, PATIENCE)[0].splitlines(keepends=True)
    return "".join(line for line in lines if PAUSE_WARNING not in line)


def script(folder, code):
    """Returns a context in which `start` runs this shell script instead of the CLI."""
    path = folder / "coterie"
    path.write_text(f"#!/bin/sh\n{code}\n")
    path.chmod(0o700)
    return mock.patch.dict(os.environ, COTERIE_BIN=str(path))


def prints(**line):
    return f"echo '{json.dumps(line)}'"


def test_start_converts_settings_and_relays_the_log(folder, caplog):
    lines = [prints(type="future"), "echo '[1]'", prints(type="log", level="warn", message="100%s"),
             prints(type="ready", data=str(folder), node="n1", more=1)]
    plain = dict(name=None, drain_delay="2s", max_voters=3, non_voter=True, tag={"zone": "a"})
    with script(folder, "; ".join([f"head -n 1 >{folder}/request", *lines, "cat"])):
        with coterie.start(data=folder, linger=1.5, call_timeout=timedelta(minutes=1),
                           session_ttl=8, seeds=("a", "b"), **plain) as cluster:
            assert cluster.instance.name == "n1"
        assert [(one.levelname, one.message) for one in caplog.records] == [("WARNING", "100%s")]
        assert json.loads((folder / "request").read_text()) == {
            "data": str(folder), "linger": "1500ms", "call_timeout": "60000ms",
            "session_ttl": "8000ms", "seeds": ["a", "b"], **plain}
        os.environ.update(COTERIE_INSTANCE="env", COTERIE_API="/ignored")
        for client, name in (({}, "env"), ({"instance": "code"}, "code")):
            with coterie.start(client={**client, "nodes": f"{folder}/b"}) as cluster:
                addresses = list(map(str, cluster._inner._client.transport.nodes))
                assert (cluster.instance.name, addresses) == (name, [str(folder), f"{folder}/b"])


@pytest.mark.parametrize("invalid, message", [
    ({"timeout": 3}, "client={'timeout': ...}"),
    ({"client": {"seeds": []}}, "seeds is not an option of the client"),
    ({"data": b"bytes"}, "invalid type bytes"),
    ({"bootstrap": None}, "data is set but seeds is not"),
    ({"client": {"session_ttl": 1}}, "invalid session_ttl")])
def test_start_explains_an_invalid_setting(settings, invalid, message):
    assert message in str(raises(coterie.BadArgument, coterie.start, **settings | invalid).value)
    assert nodes_of(settings) == []


@pytest.mark.parametrize("code, message", [
    ("printf 'no library' >&2; exit 127", "status 127: no library"),
    (prints(type="error", code="timeout", message="too slow"), "too slow")])
def test_start_explains_a_failed_command(folder, code, message):
    with script(folder, code), raises(coterie.StartFailed, match=message):
        coterie.start()


def test_start_explains_a_silent_or_missing_command(folder, monkeypatch):
    monkeypatch.setattr("coterie._core.managed.attachment.EXIT_TIME", 0.1)
    with script(folder, "exec sleep 600"):
        raises(coterie.StartFailed, coterie.start, start_timeout=0.01).match("did not start a node")
        (folder / "coterie").unlink()
        raises(coterie.StartFailed, coterie.start).match("COTERIE_BIN")


def test_a_killed_command_runs_again_and_reports_failures(folder, settings):
    errors, pid, broken = queue.Queue(), folder / "command.pid", folder / "broken"
    with script(folder, f'[ -e {broken} ] && exit 9; echo $$ >{pid}; exec {COTERIE} "$@"'):
        cluster = coterie.start(**settings | {"client": {**CLIENT, "on_error": errors.put}},
                                linger=PATIENCE)
    with cluster, cluster.lock("kept") as held:
        broken.touch()
        os.kill(int(pid.read_text()), signal.SIGKILL)
        assert "status 9" in str(errors.get(timeout=PATIENCE))
        os.kill(*nodes_of(settings), signal.SIGKILL)
        broken.unlink()
        cluster.values.put("key", "value", guard=held.guard)
    assert nodes_of(settings) == []


def test_a_restarted_node_notices_the_exit_of_a_client_before_its_next_renewal(settings, program):
    settings["client"] = {**CLIENT, "session_ttl": 600}
    with coterie.start(**settings) as survivor:
        holder = program(HOLDING, settings)
        assert holder.stdout.readline() == "held\n"
        os.kill(*nodes_of(settings), signal.SIGKILL)
        print(file=holder.stdin, flush=True)
        assert holder.stdout.readline() == "renewed\n"
        holder.kill()
        survivor.lock("crashed", wait=PATIENCE)


async def test_a_cancelled_start_ends_its_command(folder):
    with script(folder, f"touch {folder}/attached; cat; rm {folder}/attached"):
        starting = asyncio.ensure_future(coterie.aio.start())
        await asyncio.to_thread(eventually, (folder / "attached").exists)
        starting.cancel()
        await asyncio.wait([starting])
    await asyncio.to_thread(eventually, lambda: not (folder / "attached").exists())


def test_a_dropped_client_leaves_its_node(settings):
    coterie.start(**settings).values.put("key", "value")
    eventually(lambda: gc.collect() >= 0 and not nodes_of(settings))


@pytest.mark.timing
def test_a_forked_child_passes_its_first_health_check(settings, program):
    parent = program(CHECKING, settings)
    assert output_of(parent) == "True True\n"


def test_a_forked_child_has_its_own_claim_on_the_node(settings, program):
    parent = program(FORKING, settings)
    child = int(next_line(parent))
    assert parent.wait(PATIENCE) == 0
    eventually(lambda: not nodes_of(settings))  # The idle child has not kept its parent's pipe.
    assert output_of(parent, "\n") == "was here parent\n"
    eventually(lambda: not alive(child))
    assert nodes_of(settings) == []


@pytest.mark.parametrize("kind", ["blocking", "asyncio",
                                  pytest.param("gevent", marks=needs("gevent"))])
def test_an_exit_ends_the_session_and_waits_for_the_node(settings, program, kind):
    assert output_of(program(EXITING[kind], settings)) == ""
    assert nodes_of(settings) == []
    with coterie.start(**settings) as cluster:
        assert (cluster.instances(), bool(cluster.values.get("last"))) == ([], kind == "blocking")


def test_lock_holders_finish_and_the_session_ends_on_every_way_out(folder, program):
    """The node stops before the process does, so it cannot notice the exit."""
    settings = {way: settings_in(folder) for way in WAYS_OUT}
    processes = {way: program(code, settings[way]) for way, (code, _) in WAYS_OUT.items()}
    for way, process in processes.items():
        assert output_of(process) == "finished\n", way
        assert (process.returncode, nodes_of(settings[way])) == (WAYS_OUT[way][1], []), way
        with coterie.start(**settings[way]) as cluster:
            assert (cluster.instances(), list(cluster.locks())) == ([], []), way


def test_close_grants_no_lock_after_its_drain(settings):
    async def main():
        async with await coterie.aio.start(**settings) as holder:
            closing = await coterie.aio.start(**settings)
            held = await holder.lock("contended")
            waiter = asyncio.ensure_future(closing.lock("contended"))
            with coterie.connect(settings["data"], **CLIENT) as observer:
                await asyncio.to_thread(eventually, lambda: observer.lock_info("contended").waiters)

            async def end_after_the_drain():
                await held.release()
                await asyncio.wait([waiter], timeout=PATIENCE)

            closing._client.streams.add(end_after_the_drain)
            await closing.close()
            with raises(coterie.Closed):
                await waiter

    asyncio.run(main())


@pytest.mark.parametrize("event, is_kept", [
    pytest.param("held.lost", False, marks=pytest.mark.timing), ("threading.Event()", True)])
def test_an_exit_keeps_the_node_of_an_overdue_holder(folder, settings, program, event, is_kept):
    seen = folder / "seen"
    # A process that detaches waits for the command, so it is still the parent after the pause.
    with script(folder, f'{COTERIE} "$@"; sleep 0.5; grep PPid /proc/$$/status >{seen}'):
        process = program(OVERDUE.replace("UNTIL", event), settings)
    assert (output_of(process), process.returncode) == ("", 0)
    eventually(lambda: seen.exists() and seen.read_text())
    assert (int(seen.read_text().split()[1]) != process.pid) == is_kept
    with coterie.start(**settings) as cluster:
        assert len(list(cluster.locks())) == is_kept


def test_start_without_data_names_both_choices() -> None:
    raises(coterie.BadArgument, coterie.start).match("set data .* COTERIE_DEVELOPMENT=1")


def test_processes_share_the_name_of_their_instance(settings):
    with coterie.start(**settings) as one, coterie.start(**settings) as two:
        for cluster in (one, two):
            cluster.instance.register()
        assert [each.instance for each in one.instances()] == [one.status().node] * 2
