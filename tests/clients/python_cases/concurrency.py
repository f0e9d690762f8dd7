"""Direct calls and batched adds on a live cluster, with threads, signals and failures."""

import asyncio
import contextlib
import gc
import itertools
import signal
import sys
import threading
from unittest import mock

import coterie
from coterie._core.transport.connections import BlockingConnection

from .support import PATIENCE, beside, equal, raises, until


def case_direct_calls_over_tls_do_not_need_the_event_loop(nodes):
    with nodes.connect() as admin:
        token = admin.admin.add_token("direct", "write")
    with coterie.connect(nodes.url, token=token, timeout=PATIENCE) as cluster:
        assert "certificate" in str(raises(coterie.Unavailable, cluster.values.get, "direct"))
    with coterie.connect(nodes.url, token=token, ca=nodes.pem, timeout=PATIENCE,
                         session_ttl=PATIENCE) as cluster:
        cluster._inner._client.transport.attempt_time = PATIENCE / 3
        values, large = cluster.values, bytes(range(256)) * 2000
        values.put("direct", large)
        equal(values.get("direct").value, large)
        with mock.patch.object(cluster._thread, "soon", side_effect=AssertionError):
            revision = values.put("direct", large[:60_000])
            equal(values.get("direct"), coterie.Value("direct", large[:60_000], revision))
            raises(coterie.OtherRevision, values.put, "direct", "", if_revision=0)
            equal((values.remove("direct"), values.get("direct")), (True, None))


def case_an_interrupt_at_any_line_of_a_direct_write_leaves_the_client_usable(nodes):
    def interrupt(frame, event, _):
        if event == "line" and next(lines) == target:
            raise KeyboardInterrupt
        return interrupt

    gc.collect()  # The finalizer of an earlier case's client would swallow an interrupt.
    with nodes.connect() as cluster:
        cluster.values.put("interrupted", "")
        window = cluster._inner._client.sessions.latest.window
        for target in itertools.count():
            equal(cluster.values.get("interrupted.missing"), None)
            lines = itertools.count()
            with contextlib.suppress(KeyboardInterrupt):
                sys.settrace(interrupt)
                cluster.values.put("interrupted", str(target))
                sys.settrace(None)
                break
            until(lambda: not window._unresolved)
        assert target > 50
        equal(cluster.values.get("interrupted").text, str(target))


def case_an_interrupt_at_any_line_of_a_direct_lock_or_release_leaves_the_lock_free(nodes):
    def interrupt(frame, event, _):
        if event == "line" and next(lines) == target:
            raise KeyboardInterrupt
        return interrupt

    gc.collect()
    with nodes.connect() as cluster:
        cluster._inner._client.transport.attempt_time = 0.5
        cluster.lock("interrupted").release()
        window = cluster._inner._client.sessions.latest.window
        for target in itertools.count():
            held, lines = None, itertools.count()
            with contextlib.suppress(KeyboardInterrupt):
                sys.settrace(interrupt)
                held = cluster.lock("interrupted", wait=PATIENCE)
                held.release()
                sys.settrace(None)
            if next(lines) <= target:
                break
            if held:
                held.release()
            until(lambda: not window._unresolved)
            cluster.lock("interrupted", wait=PATIENCE).release()
        assert target > 100


def case_concurrent_releases_of_one_hold_all_succeed(nodes):
    with nodes.connect() as cluster:
        for _ in range(20):
            held = cluster.lock("released.twice", wait=0)
            for release in [beside(held.release) for _ in range(3)]:
                release.result(PATIENCE)


def case_a_signal_handler_can_fill_the_window_behind_the_write_that_it_interrupted(nodes):
    def write_and_run_handler(connection, data, timing):
        patch.stop()
        response = connection.exchange(data, timing)
        for _ in range(10):
            cluster.queue("handler").add("")
        return response

    with nodes.connect() as cluster:
        cluster.values.put("handler", "")
        client = cluster._inner._client
        client.sessions.latest.window.size, client.transport.attempt_time = 4, 0.2
        patch = mock.patch.object(BlockingConnection, "exchange", write_and_run_handler)
        patch.start()
        with contextlib.suppress(coterie.Indeterminate):  # A slow node can time out.
            cluster.values.put("handler", "")
        equal(len(list(cluster.queue("handler").entries())), 10)


def case_invalid_duplicate_and_excess_entries_do_not_fail_their_batch(nodes):
    async def main():
        async with coterie.aio.connect(nodes.paths("a"), timeout=PATIENCE) as cluster:
            queue = cluster.queue("batched")
            await queue.configure(coterie.QueueOptions(most_entries=4))
            first, same = await asyncio.gather(queue.add("a", key="k"), queue.add("x", key="k"))
            *calls, excess = map(asyncio.create_task, (
                queue.add("b"), queue.add("x", priority=10), queue.add("c", group=7),
                queue.add("d"), queue.add("e")))
            outcomes = await asyncio.gather(*calls, return_exceptions=True)
            equal([same, *(one if isinstance(one, int) else one.code for one in outcomes)],
                  [first, first + 1, "bad_argument", first + 2, first + 3])
            assert not excess.done()
            await queue.remove(first)
            equal(await excess, first + 4)
    asyncio.run(main())


def case_threads_write_exactly_once_while_their_node_freezes(nodes):
    def write():
        while not stop.is_set():
            counts.append(cluster.values.transact(coterie.Add("frozen.count", 1)).result)
            ids.append(cluster.queue("frozen.adds").add(""))

    counts, ids, stop = [], [], threading.Event()
    with nodes.connect("cab") as cluster:
        writers = [beside(write) for _ in range(8)]
        try:
            until(lambda: len(ids) > 50)
            nodes.signal("c", signal.SIGSTOP)
            before = len(ids)
            until(lambda: len(ids) > before + 50)
        finally:
            stop.set()
            nodes.signal("c", signal.SIGCONT)
        for writer in writers:
            writer.result(PATIENCE)
        equal(sorted(counts), list(range(1, len(counts) + 1)))
        equal(sorted(ids), [entry.id for entry in cluster.queue("frozen.adds").entries()])
