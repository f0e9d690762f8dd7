"""Validity, watches and cursors in situations that the conformance scenarios do not arrange."""

import gc
import socket
import time
import traceback

import pytest
from pytest import raises

import coterie
from coterie._core.common import validity
from mock_node import VALID, MockNode
from support import PATIENCE, beside, take
from waiting import eventually

GRANT = {"valid_ms": VALID * 1000, "at_ms": 0}


def open_stream(node, route, function, *lines):
    """Returns the result of the function, and its stream, which starts with these lines."""
    starting = beside(function)
    stream = node.next(route).stream(*lines)
    return starting.result(PATIENCE), stream


def test_late_lines_do_not_count_from_their_arrival():
    timeline = validity.Timeline(100.0)
    for at_ms, arrival, end in ((0, 103, 104.003), (1000, 110, 105.01), (20_000, 120, 124)):
        assert round(timeline.sure_until({"at_ms": at_ms, "valid_ms": 4000}, arrival), 6) == end


async def test_a_validity_that_is_over_stays_so():
    over = validity.Validity(time.monotonic(), lambda: None)
    over.renew(time.monotonic() + 600)
    assert over.is_over()


def test_the_validity_of_a_hold_reads_the_clock(node):
    locking = beside(node.cluster.lock, "x")
    node.open()
    node.next("POST session/locks").respond(committed=10, fence="7")
    held, node.skipped = locking.result(PATIENCE), VALID / 2
    assert 0 < held.valid_for <= VALID / 2
    node.skipped = VALID
    assert held.lost.is_set() and held.valid_for == 0


def test_the_stream_of_a_lost_lock_stays_open_until_its_release(node):
    cluster = node.connect(sessions=False)
    held, stream = open_stream(node, "POST locks", lambda: cluster.lock("x"),
                               {"type": "held", "name": "x", "fence": "1", **GRANT})
    stream.say({"type": "beat", "valid_ms": 50, "at_ms": 1})
    assert held.lost.wait(PATIENCE)
    raises(BlockingIOError, stream.peer.recv, 1, socket.MSG_DONTWAIT)
    raises(coterie.LockLost, held.release)
    assert stream.peer.recv(1) == b""


def test_a_run_whose_validity_ends_is_reported_as_lost_despite_a_limit(node):
    cluster, run = node.connect(sessions=False), {"type": "work", "ticket": "w.1", "run": {}}
    runner, stream = open_stream(node, "POST work/jobs", lambda: cluster.jobs.runner("r"),
                                 {"type": "ready", "ticket": "w.0"}, run | GRANT)
    piece = take(runner).__enter__()
    stream.say({"type": "beat", "valid_ms": 50, "at_ms": 1})
    assert piece.stop.wait(PATIENCE)
    beside(piece.__exit__, None, None, None)
    node.next("POST results").respond(429, repeat="safe", retry_after=0)
    assert node.next("POST results").respond().json["what"] == "lost"


def test_a_worker_without_a_session_starts_without_a_quorum_and_attaches_later(node):
    starting = beside(node.connect(sessions=False).queue("q").work)
    node.next("POST work/queues").respond(503, repeat="safe")
    starting.result(PATIENCE)
    assert node.next("POST work/queues").headers["Coterie-Require-Quorum"] == "true"


def test_a_watch_of_members_starts_again_with_a_snapshot(node):
    link = {"to": "b", "tcp": True, "udp": False, "one_way": True, "text": "UDP is blocked"}
    watch, stream = open_stream(node, "GET members", node.cluster.watch_members,
                                {"type": "members", "items": [{"state": "new", "role": ""}]})
    [member] = take(watch).members
    assert (member.typed_state, member.lag) == (coterie.MemberState.UNKNOWN, None)
    stream.say({"type": "member", "change": "failed", "member": {"broken_links": [link]}}).drop()
    assert take(watch).member.broken_links == [coterie.BrokenLink(**link)]
    node.next("GET members").stream({"type": "members", "items": []}).drop()
    assert take(watch) == coterie.MemberSnapshot([])


def test_a_listener_learns_of_missed_messages(node):
    *first, last = ({"type": "message", "sender": "a", "boot": "1", "seq": n} for n in (1, 2, 4, 9))
    heard, stream = open_stream(node, "GET messages", node.cluster.channel("c").listen, *first)
    stream.drop()
    node.next("GET messages").stream(last)
    assert [getattr(take(heard), "seq", None) for _ in range(6)] == [1, 2, None, 4, None, 9]


def test_a_watch_of_a_cache_reports_interruptions_and_is_not_read_ahead(node):
    news, stream = open_stream(node, "GET caches", node.cluster.cache("c").watch, {"type": "reset"})
    stream.drop()
    stream = node.next("GET caches").stream({"type": "reset"})
    assert [take(news) for _ in range(4)] == [
        coterie.Reset(), coterie.Verified(False), coterie.Reset(), coterie.Verified(True)]
    stream.peer.settimeout(0.3)
    with raises(socket.timeout):
        for _ in range(2000):
            stream.say({"type": "invalidated", "key": "k" * 20_000})


@pytest.mark.parametrize("continues", [True, False])
def test_a_loop_does_not_pass_the_gap_of_another_thread(node: MockNode, continues: bool) -> None:
    worker, stream = open_stream(
        node, "POST work/journals", lambda: node.cluster.journal("j").process("c"),
        {"type": "ready", "ticket": "w.0"}, {"type": "gap", "ticket": "w.1", "first": 3, "last": 5})
    first, second = iter(worker.__enter__()), iter(worker)
    assert next(first) == coterie.Gap(3, 5)
    waiters = len(worker._feed._bell._waiters)
    waiting = beside(next, second, None)
    eventually(lambda: len(worker._feed._bell._waiters) > waiters)
    assert not worker._feed._shifts[0].out["w.1"].is_settled
    if continues:
        beside(next, first, None)  # A loop may move to another thread of a pool.
    else:
        first.close()
        assert waiting.result(PATIENCE) == coterie.Gap(3, 5)
        beside(next, second, None)
    assert node.next("POST results").respond().json["upto"] == 5
    stream.drop()


def test_a_cursor_passes_a_gap_only_when_the_application_asks_for_the_next_item(node):
    async def interrupted_take() -> None:
        worker._feed.put_back(await worker._feed.take(0))

    starting = beside(node.connect(instance="one").journal("j").process, "index")
    node.open()
    node.next("POST session/cursors").respond(committed=10, position=2, trimmed=2)
    while "watch" in (read := node.next("GET journals")).query:
        pass
    read.respond(items=[], gap=True, after=5)
    node.next("GET session/cursors").respond(position=2, trimmed=5)
    worker = starting.result(PATIENCE)
    eventually(lambda: worker._feed._items)
    worker._thread.run(interrupted_take)
    assert take(worker) == coterie.Gap(3, 5)
    assert not worker._feed._open_gap.is_settled and node.count("PUT session/cursors") == 0
    assert worker.take(0) is None
    assert node.next("PUT session/cursors").query["position"] == "5"


def test_a_setting_ignores_older_and_undecodable_values_and_partial_listings(node):
    def receive(position, **line):
        stream.say({"type": "put", "key": "k", "revision": position, "after": position, **line})
        eventually(lambda: config._inner._watch()._position == position)
        return config.get()

    config = node.cluster.config("k", 0)
    first, stream = open_stream(node, "GET values", config.get,
                                {"type": "reset"}, {"type": "listed", "after": 5})
    setting = beside(config.set, 9)
    node.open()
    node.next("PUT values").respond(committed=9, revision=9)
    setting.result(PATIENCE)
    assert (first, receive(7, value="7"), receive(10, value="10")) == (0, 9, 10)
    assert (receive(11, value="{"), receive(0, type="reset", after=None)) == (10, 10)
    stream.say({"type": "listed", "after": 2})
    eventually(lambda: config.get() == 0)
    config.close()
    raises(coterie.Closed, config.get)


def test_closing_a_client_frees_the_views_of_its_snapshots(node):
    snapshot = node.cluster.values.snapshot()
    first = beside(next, snapshot)
    node.next("GET values").respond(items=[{"key": "a"}], next="a", view="7")
    first.result(PATIENCE)
    beside(node.cluster.close)
    assert node.next("DELETE views").respond().query["view"] == "7"
    raises(coterie.Closed, next, snapshot)


def test_a_full_worker_resumes_after_its_dropped_item_was_collected(node):
    route, queue = "POST work/queues", node.connect(sessions=False).queue("q")
    worker, stream = open_stream(node, route, queue.work, {"type": "ready", "ticket": "w.0"})
    stream.say({"type": "work", "ticket": "w.1", "entry": {"queue": "q", "id": 1}, **GRANT})
    dropped = take(worker)
    stream.drop()
    assert dropped.stop.wait(PATIENCE)
    eventually(lambda: worker._feed._bell._waiters)  # The worker waits for a free slot.
    del dropped
    gc.collect()
    assert worker.take(0) is None
    node.next(route)


def test_a_failed_watch_does_not_keep_the_frames_of_earlier_calls(node: MockNode) -> None:
    setting = node.cluster.config("k", "", coterie.Codec(str.encode, bytes.decode))
    reading = beside(setting.get)
    node.next("GET values").respond(403)
    raises(coterie.NotAllowed, reading.result, PATIENCE)
    depths = {len(traceback.extract_tb(raises(coterie.NotAllowed, setting.get).tb))
              for _ in range(10)}
    assert len(depths) == 1
