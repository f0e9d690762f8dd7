"""The client in its process: finding nodes, fork, Ctrl-C, and what is left after closing."""

import contextlib
import os
import signal
import subprocess
import sys
import tempfile
from unittest import mock

import coterie
from coterie._core.transport import nodes as places
from nodes import COTERIE

from .support import PATIENCE, equal, raises, until, without_sessions


@contextlib.contextmanager
def program(nodes, text, first=""):
    """It has `cluster`, and writes to the pipe that this gives."""
    begin = ("import logging, os, signal, sys, threading, time, coterie\n"
             # asyncio's debug mode reports callbacks that take 0.1 s, which depends on the load.
             "logging.getLogger('asyncio').addFilter(lambda r: not r.msg.startswith('Executing'))\n"
             "signal.signal(signal.SIGINT, signal.default_int_handler)\n"
             "cluster = coterie.connect(timeout=90, session_ttl=600)\n")
    with subprocess.Popen([sys.executable, "-u", "-X", "dev", "-W", "ignore::DeprecationWarning",
                           "-c", first + begin + text], text=True, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          env=nodes.for_programs("a")) as process:
        try:
            yield process
        finally:
            process.kill()


def case_nodes_of_this_machine_are_found(nodes):
    def cluster_here():
        with contextlib.suppress(coterie.Unavailable), coterie.connect(timeout=PATIENCE) as cluster:
            return cluster.status().cluster

    assert cluster_here()
    own, run = places.own_directory(), nodes.folder / "dev"
    run.mkdir(mode=0o700)
    with mock.patch.dict(os.environ, XDG_RUNTIME_DIR=str(run), TMPDIR=str(run)):
        assert "coterie dev" in str(raises(coterie.Unavailable, coterie.connect))
        nodes.dev = subprocess.Popen([COTERIE, "dev", "--nodes", "1"], stdin=subprocess.DEVNULL,
                                     stdout=subprocess.DEVNULL)
        try:
            until(lambda: cluster_here() == "dev")
            with coterie.connect(timeout=PATIENCE) as cluster:
                equal(cluster.values.get("first"), None)
            os.environ["XDG_RUNTIME_DIR"] = tempfile.mkdtemp(dir=run)
            with mock.patch.object(places, "other_directories", lambda: [own, f"{run}/coterie"]):
                error = raises(coterie.BadArgument, coterie.connect, timeout=PATIENCE)
                assert "several clusters" in str(error)
        finally:
            nodes.dev.terminate()


def case_a_child_keeps_no_lock_and_ends_none(nodes):
    with nodes.connect("b") as other, program(nodes, """
with cluster, cluster.lock("forked") as held:
    name = cluster.instance.name
    if os.fork() == 0:
        with cluster.lock("child"):
            print(held.lost.is_set() and cluster.instance.name != name, cluster.status().node)
        sys.exit()  # leaves the with
    os.wait()
    cluster.values.put("forked", "", guard=held.guard)
    if os.fork() == 0:
        print("second child")
    sys.stdin.read()
    os._exit(0)
""") as parent:
        equal(parent.stdout.readline(), "True a\n")
        equal(parent.stdout.readline(), "second child\n")
        raises(coterie.Busy, other.lock, "forked", wait=0)
        parent.kill()
        other.lock("forked", wait=PATIENCE).release()


def case_ctrl_c_ends_a_wait_and_leaves_nothing_held(nodes):
    with nodes.connect("b") as other, program(nodes, """
sys.stdin.readline()
try:
    cluster.lock("wanted")
except KeyboardInterrupt:
    print(cluster.status().node)
sys.stdin.read()
watch = iter(cluster.values.watch("wanted"))
next(watch)  # it ends without closing
""") as waiter:
        with other.lock("wanted"):
            print(file=waiter.stdin, flush=True)
            until(lambda: other.lock_info("wanted").waiters == 1)
            waiter.send_signal(signal.SIGINT)
            equal(waiter.stdout.readline(), "a\n")
            until(lambda: other.lock_info("wanted").waiters == 0)
        other.lock("wanted", wait=PATIENCE).release()
        equal((waiter.communicate(timeout=PATIENCE)[0], waiter.returncode), ("", 0))


def case_closing_leaves_no_thread_no_socket_and_no_lock(nodes):
    with nodes.connect("b") as other, other.lock("taken"), program(nodes, """
cluster.close()
before = os.listdir("/proc/self/fd")
cluster = coterie.connect(timeout=90)
held = cluster.lock("left", delay=60)
worker = cluster.queue("left").work()
watch = cluster.values.watch("left")
def wait():
    try:
        cluster.lock("taken")
    except coterie.Closed:
        pass
threads = [threading.Thread(target=f) for f in (wait, lambda: list(watch), lambda: list(worker))]
for thread in threads:
    thread.start()
while cluster.lock_info("taken").waiters == 0:
    time.sleep(0.02)
cluster.close()
for thread in threads:
    thread.join()
print(held.lost.is_set(), threading.active_count(), os.listdir("/proc/self/fd") == before)
""") as user:
        equal(user.communicate(timeout=PATIENCE)[0], "True 1 True\n")
        other.lock("left", wait=0).release()


@without_sessions()
def case_fork_ctrl_c_and_closing_without_sessions(nodes):
    case_a_child_keeps_no_lock_and_ends_none(nodes)
    case_ctrl_c_ends_a_wait_and_leaves_nothing_held(nodes)
    case_closing_leaves_no_thread_no_socket_and_no_lock(nodes)


def case_a_dropped_client_closes_unless_something_still_uses_it(nodes):
    with nodes.connect("b") as other, program(nodes, """
import gc
cluster.close()
before = os.listdir("/proc/self/fd")
for _ in range(10):
    values = coterie.connect(timeout=90, session_ttl=600, application="dropped").values
    gc.collect()
    values.put("dropped", "")
del values
coterie.connect(timeout=90).cached_reference("dropped", int).get()
while threading.active_count() > 1:
    gc.collect()
    time.sleep(0.02)
print(os.listdir("/proc/self/fd") == before)
lost = coterie.connect(timeout=90, session_ttl=600).lock("singleton").lost
gc.collect()
print(lost.is_set())
sys.stdin.read()
""") as user:
        equal([user.stdout.readline() for _ in range(2)], ["True\n", "False\n"])
        equal(other.instances("dropped"), [])
        raises(coterie.Busy, other.lock, "singleton", wait=0)


def case_every_exit_handler_still_has_the_session(nodes):
    with nodes.connect("b") as other, program(nodes, """
coterie._core.common.process.identity = lambda: None  # The node must not detect the exit by itself.
cluster = coterie.connect(timeout=90, session_ttl=600, application="late", instance="one")
cluster.journal("late").append("skipped")
cluster.journal("late").reset("index")
cluster.instance.passivate()
def last():
    cluster.values.put("late", "", ephemeral=True)
    try:
        cluster.lock("late")
    except coterie.Unavailable as error:
        print(error.code, cluster.journal("late").count("index"))
""", first="import atexit; atexit.register(lambda: last())\n") as user:
        equal((user.communicate(timeout=PATIENCE)[0], user.returncode), ("passive 0\n", 0))
        equal((other.instances("late"), other.values.get("late")), ([], None))


def case_a_normal_exit_closes_the_session(nodes):
    with nodes.connect("b") as other, program(nodes, """
import asyncio, warnings
warnings.simplefilter("ignore", ResourceWarning)
coterie._core.common.process.identity = lambda: None  # The node must not detect the exit by itself.
options = dict(timeout=90, session_ttl=600, application="exiting")
async def main():
    await (await coterie.aio.connect(**options)).lock("exiting.aio")
    await (await coterie.aio.connect(**options)).values.put("exiting", "")
asyncio.run(main())
cluster = coterie.connect(**options)
cluster.lock("exiting", delay=60)
cluster.queue("exiting").work()
""") as user:
        equal((user.communicate(timeout=PATIENCE)[0], user.returncode), ("", 0))
        equal((other.instances("exiting"), other.lock_info("exiting").delayed), ([], True))
