"""Blocking calls that run in the application's thread, with other threads and signals."""

import asyncio
import contextlib
import gc
import itertools
import sys
import threading
from unittest import mock

from pytest import raises

import coterie
from coterie._blocking.thread import LoopThread
from coterie._core.transport import lanes, pool, sockets
from coterie._core.transport.connections import BlockingConnection
from support import CLIENT, PATIENCE, beside
from waiting import eventually


def open_session(node):
    writing = beside(node.cluster.values.put, "k", "v")
    node.open()
    node.next("PUT values").respond(committed=1, revision=1)
    writing.result(PATIENCE)
    return node.cluster.values


def is_interrupted(function, target):
    """Calls the function, and raises KeyboardInterrupt at its Nth line, if it gets that far."""
    def interrupt(frame, event, _):
        if event == "line" and next(lines) == target:
            raise KeyboardInterrupt
        return interrupt

    lines = itertools.count()
    with contextlib.suppress(KeyboardInterrupt):
        sys.settrace(interrupt)
        function()
        sys.settrace(None)
    return next(lines) > target


def begin_slow_call(thread, resumes):
    """Returns a call whose thread has queued it, but wakes the loop only after `resumes`."""
    def wake(callback):
        is_queued.set()
        resumes.wait()
        thread._loop.call_soon_threadsafe(callback)

    is_queued = threading.Event()
    with mock.patch.object(thread._loop, "call_soon_threadsafe", wake):
        call = beside(thread.run, lambda: asyncio.sleep(0, "slow"))
        assert is_queued.wait(PATIENCE)
    return call


def test_a_thread_that_is_waking_the_loop_does_not_delay_other_threads():
    thread, resumes = LoopThread(), threading.Event()
    slow = begin_slow_call(thread, resumes)
    assert beside(thread.run, lambda: asyncio.sleep(0, "fast")).result(PATIENCE) == "fast"
    resumes.set()
    assert slow.result(PATIENCE) == "slow"
    thread.stop()


def test_a_queued_call_completes_if_the_loop_stops_before_it_is_woken():
    async def last():
        with mock.patch.object(thread._loop, "call_soon_threadsafe"):
            thread.soon(lambda: 1 / 0)
        calls.append(begin_slow_call(thread, resumes))

    thread, resumes, calls = LoopThread(), threading.Event(), []
    beside(thread.stop, last).result(PATIENCE)
    resumes.set()
    assert calls[0].result(PATIENCE) == "slow"
    raises(coterie.Closed, thread.soon, int)


def test_the_loop_retries_a_direct_write_with_the_same_number(node):
    writing = beside(open_session(node).put, "k", "v")
    assert node.next("PUT values").drop().sequence == "2 1 0"
    assert node.next("PUT values").respond(403).sequence == "2 1 0"
    raises(coterie.Indeterminate, writing.result, PATIENCE)
    beside(node.cluster.values.put, "k", "v")
    assert node.next("PUT values").sequence == "3 2 2"


def test_closing_ends_direct_calls(node):
    values = open_session(node)
    writing, reading = beside(values.put, "k", "v"), beside(values.get, "k")
    node.next("PUT values")
    node.next("GET values")
    node.is_ending = True
    node.cluster.close()
    raises(coterie.Indeterminate, writing.result, PATIENCE)
    raises(coterie.Closed, reading.result, PATIENCE)
    raises(coterie.Closed, values.put, "k", "v")


def test_direct_calls_over_tls_do_not_need_the_event_loop(nodes, cluster, name):
    token = cluster.admin.add_token("direct", "write")
    with coterie.connect(nodes.url, token=token, ca=nodes.pem, **CLIENT) as client:
        values, large = client.values, bytes(range(256)) * 200
        values.put(name, "")
        values.get(name)
        with mock.patch.object(client._thread, "soon", side_effect=AssertionError):
            revision = values.put(name, large)
            assert values.get(name) == coterie.Value(name, large, revision)
            raises(coterie.OtherRevision, values.put, name, "", if_revision=0)
            assert (values.remove(name), values.get(name)) == (True, None)


def test_an_interrupt_at_any_line_of_a_direct_write_leaves_the_client_usable(cluster, name):
    gc.collect()  # The finalizer of an earlier test's client would swallow an interrupt.
    cluster._inner._client.transport.attempt_time = 0.5  # An interrupted write has to time out.
    cluster.values.put(name, "")
    for target in itertools.count():
        assert cluster.values.get(f"{name}.missing") is None
        if not is_interrupted(lambda: cluster.values.put(name, str(target)), target):
            break
        eventually(lambda: not cluster._inner._client.sessions.latest.window._unresolved)
    assert target > 50 and cluster.values.get(name).text == str(target)


def test_an_interrupt_at_any_line_of_a_direct_lock_or_release_leaves_it_free(cluster, name):
    def lock_and_release():
        nonlocal held
        held = cluster.lock(name, wait=PATIENCE)
        held.release()

    gc.collect()
    cluster._inner._client.transport.attempt_time = 0.5
    for target in itertools.count():
        cluster.lock(name, wait=PATIENCE).release()
        held = None
        if not is_interrupted(lock_and_release, target):
            break
        if held:
            held.release()
        eventually(lambda: not cluster._inner._client.sessions.latest.window._unresolved)
    assert target > 100


def test_a_signal_handler_can_fill_the_window_after_the_write_that_it_interrupted(cluster, name):
    def write_and_run_handler(connection, data, timing):
        patch.stop()
        response = connection.exchange(data, timing)
        for _ in range(10):
            cluster.queue(name).add("")
        return response

    cluster.values.put(name, "")
    client = cluster._inner._client
    client.sessions.latest.window.size, client.transport.attempt_time = 4, 0.2
    patch = mock.patch.object(BlockingConnection, "exchange", write_and_run_handler)
    patch.start()
    with contextlib.suppress(coterie.Indeterminate):  # A slow node can time out.
        cluster.values.put(name, "")
    assert len(list(cluster.queue(name).entries())) == 10


def test_concurrent_releases_of_one_hold_all_succeed(cluster, name):
    for _ in range(20):
        held = cluster.lock(name, wait=0)
        for release in [beside(held.release) for _ in range(3)]:
            release.result(PATIENCE)


def test_many_threads_share_a_bounded_number_of_connections(cluster, name):
    def work(key):
        for count in "12345":
            cluster.values.put(key, count)
            assert cluster.values.get(key).text == count

    with mock.patch.object(sockets, "connected", wraps=sockets.connected) as connected:
        for thread in [beside(work, f"{name}/{number}") for number in range(64)]:
            thread.result(PATIENCE)
    slots = lanes.LARGE, lanes.RELEASES, lanes.LOCAL, lanes.READS, lanes.WRITES
    assert connected.call_count <= pool.MAX_BLOCKING + sum(one.with_batches for one in slots)


def test_a_release_during_another_one_does_not_report_a_broken_lock(node):
    open_session(node)
    acquiring = beside(node.cluster.lock, "a")
    node.next("POST session/locks").respond(committed=2, fence="1")
    held = acquiring.result(PATIENCE)
    first = beside(held.release)
    in_flight = node.next("DELETE session/locks")
    # This shortens only the wait for the first release, and not the attempt that follows it.
    acquire = held._sending.acquire
    held._sending = mock.Mock(acquire=lambda timeout: acquire(timeout=min(timeout, 0)))
    second = beside(held.release)  # Like a signal handler, it cannot wait for the first.
    node.next("DELETE session/locks").respond(committed=4, released=False)
    second.result(PATIENCE)
    in_flight.respond(committed=3, released=True)
    first.result(PATIENCE)
    assert not held.lost.is_set()


def test_a_call_without_any_time_leaves_the_client_at_its_node(nodes, name):
    with nodes.connect("ab", sessions=False) as client:
        before = client._inner._client.transport.node
        assert not client.journal(name).wait_visible(0)
        assert client._inner._client.transport.node is before
