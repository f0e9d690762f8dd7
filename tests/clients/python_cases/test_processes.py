"""The client in its process: finding nodes, fork, Ctrl-C, and what is left after closing."""

import contextlib
import signal
import subprocess
import sys
import tempfile

import pytest
from pytest import raises

import coterie
from coterie._core.transport import nodes as places
from nodes import COTERIE
from support import PATIENCE
from waiting import eventually

# The debug mode of asyncio reports callbacks that take 0.1 s, which depends on the load.
PRELUDE = """
import functools, gc, logging, os, signal, sys, threading, coterie
from waiting import eventually
logging.getLogger("asyncio").addFilter(lambda record: not record.msg.startswith("Executing"))
signal.signal(signal.SIGINT, signal.default_int_handler)
coterie._core.transport.failover.ATTEMPT_TIME = 90
NAME = sys.argv[1]
connect = functools.partial(coterie.connect, timeout=90, session_ttl=600, application=NAME)
"""
UNWATCHED = "coterie._core.common.process.identity = lambda: None  # The node cannot see the exit."


@pytest.fixture
def program(nodes, name):
    """Returns a function that starts a program, which is killed after the test."""
    def start(code, first=""):
        process = cleanup.enter_context(subprocess.Popen(
            [sys.executable, "-u", "-X", "dev", "-W", "ignore::DeprecationWarning",
             "-c", first + PRELUDE + code, name], text=True, env=nodes.for_programs(),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        cleanup.callback(process.kill)
        return process

    with contextlib.ExitStack() as cleanup:
        yield start


def ending_of(process):
    return process.communicate(timeout=PATIENCE)[0], process.returncode


def test_nodes_of_this_machine_are_found(nodes, folder, monkeypatch):
    def cluster_here():
        with contextlib.suppress(coterie.Unavailable), coterie.connect(timeout=PATIENCE) as cluster:
            return cluster.status().cluster

    assert cluster_here()
    directories = [places.own_directory(), f"{folder}/coterie"]
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(folder))
    monkeypatch.setenv("TMPDIR", str(folder))
    raises(coterie.Unavailable, coterie.connect).match("coterie dev")
    with subprocess.Popen([COTERIE, "dev", "--nodes", "1"], stdin=subprocess.DEVNULL) as dev:
        try:
            eventually(lambda: cluster_here() == "dev")
            monkeypatch.setenv("XDG_RUNTIME_DIR", tempfile.mkdtemp(dir=folder))
            monkeypatch.setattr(places, "other_directories", lambda: directories)
            raises(coterie.BadArgument, cluster_here).match("several clusters")
        finally:
            dev.terminate()


@pytest.mark.usefixtures("both_modes")
def test_a_child_keeps_no_lock_and_ends_none(program, other, name):
    parent = program("""
with connect() as cluster, cluster.lock(NAME) as held:
    instance = cluster.instance.name
    if os.fork() == 0:
        with cluster.lock("child"):
            print(held.lost.is_set() and cluster.instance.name != instance, cluster.status().node)
        sys.exit()  # This leaves the outer block.
    os.wait()
    cluster.values.put(NAME, "", guard=held.guard)
    if os.fork() == 0:
        print("second child")
    sys.stdin.read()
    os._exit(0)
""")
    assert [parent.stdout.readline() for _ in range(2)] == ["True a\n", "second child\n"]
    raises(coterie.Busy, other.lock, name, wait=0)
    parent.kill()
    other.lock(name, wait=PATIENCE)


def test_a_child_has_its_own_readiness_owners_and_settings(program):
    assert ending_of(program("""
cluster = connect(drain_delay=0)
config = cluster.config(NAME, 0)
config.set(1)
parent = cluster.instance.owner_of("key"), config.get(), cluster.instance.ready()
if os.fork() == 0:
    eventually(cluster.instance.ready)
    print(config.get(), bool(cluster.instance.owner_of("key")), len(cluster.instances(NAME)))
else:
    os.wait()
""")) == ("1 True 2\n", 0)


@pytest.mark.usefixtures("both_modes")
def test_ctrl_c_ends_a_wait_and_leaves_nothing_held(program, other, name):
    with other.lock(name):
        waiter = program("""
cluster = connect()
try:
    cluster.lock(NAME)
except KeyboardInterrupt:
    print(cluster.status().node)
sys.stdin.read()
watch = iter(cluster.values.watch(NAME))
next(watch)  # The program ends without closing it.
""")
        eventually(lambda: other.lock_info(name).waiters == 1)
        waiter.send_signal(signal.SIGINT)
        assert waiter.stdout.readline() == "a\n"
        eventually(lambda: other.lock_info(name).waiters == 0)
    other.lock(name, wait=PATIENCE)
    assert ending_of(waiter) == ("", 0)


@pytest.mark.usefixtures("both_modes")
def test_closing_leaves_no_thread_no_socket_and_no_lock(program, other, name):
    other.lock("taken")
    assert ending_of(program("""
connect().close()
before, cluster = os.listdir("/proc/self/fd"), connect()
held = cluster.lock(NAME, delay=60)
worker, watch = cluster.queue(NAME).work(), cluster.values.watch(NAME)
def wait():
    try:
        cluster.lock("taken")
    except coterie.Closed:
        pass
threads = [threading.Thread(target=f) for f in (wait, lambda: list(watch), lambda: list(worker))]
for thread in threads:
    thread.start()
eventually(lambda: cluster.lock_info("taken").waiters)
cluster.close()
for thread in threads:
    thread.join()
print(held.lost.is_set(), threading.active_count(), os.listdir("/proc/self/fd") == before)
""")) == ("True 1 True\n", 0)
    other.lock(name, wait=0)


def test_a_dropped_client_closes_unless_something_still_uses_it(program, other, name):
    user = program("""
connect().close()
before = os.listdir("/proc/self/fd")
for _ in range(10):
    values = connect().values
    gc.collect()
    values.put(NAME, "")
del values
connect().cached_reference(NAME, int).get()
eventually(lambda: gc.collect() >= 0 and threading.active_count() == 1)
print(os.listdir("/proc/self/fd") == before)
lost = connect(application="kept").lock(NAME).lost
gc.collect()
print(lost.is_set())
sys.stdin.read()
""")
    assert [user.stdout.readline() for _ in range(2)] == ["True\n", "False\n"]
    assert other.instances(name) == []
    raises(coterie.Busy, other.lock, name, wait=0)


def test_every_exit_handler_still_has_the_session(program, other, name):
    assert ending_of(program(UNWATCHED + """
cluster = connect(instance="one")
cluster.journal(NAME).append("skipped")
cluster.journal(NAME).reset("index")
cluster.instance.passivate()
def last():
    cluster.values.put(NAME, "", ephemeral=True)
    try:
        cluster.lock(NAME)
    except coterie.Unavailable as error:
        print(error.code, cluster.journal(NAME).count("index"))
""", first="import atexit; atexit.register(lambda: last())")) == ("passive 0\n", 0)
    assert (other.instances(name), other.values.get(name)) == ([], None)


def test_a_normal_exit_closes_all_sessions_and_lock_delays_apply(program, other, name):
    assert ending_of(program(UNWATCHED + """
import asyncio, warnings
warnings.simplefilter("ignore", ResourceWarning)
async def main():
    await (await coterie.aio.connect(**connect.keywords)).lock("asyncio")
    await (await coterie.aio.connect(**connect.keywords)).values.put(NAME, "")
asyncio.run(main())
cluster = connect()
cluster.lock(NAME, delay=60)
cluster.queue(NAME).work()
""")) == ("", 0)
    assert other.instances(name) == [] and other.lock_info(name).delayed
