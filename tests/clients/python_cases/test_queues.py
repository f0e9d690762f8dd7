"""Adds and results in situations that the conformance scenarios do not arrange."""

import asyncio
import enum
import time
from datetime import datetime, timedelta, timezone

import pytest
from pytest import raises

import coterie
from coterie._core.services import adds
from mock_node import VALID
from support import PATIENCE, beside
from waiting import eventually


def start(node, *messages, **options):
    """Starts an add for each message in one iteration of the event loop, and returns futures."""
    async def all_at_once():
        queue, loop = node.cluster._inner.queue("q"), asyncio.get_running_loop()
        return [asyncio.run_coroutine_threadsafe(queue.add(message, **options), loop)
                for message in messages]

    futures = node.cluster._thread.run(all_at_once)
    if not node.sessions:
        node.open()
    return futures


def offered_keys(calls):
    return [raises(coterie.Indeterminate, call.result, PATIENCE).value.idempotency_key
            for call in calls]


def test_options_have_the_same_value_alone_and_in_a_batch(node):
    member = enum.Enum("Kind", {"MAIL": "mail"}, type=str).MAIL
    options = {"type": member, "group": member, "idempotency_key": member, "priority": 0}
    start(node, "a", **options)
    alone = node.next("POST queues").respond(committed=1, ids=[1])
    start(node, "a", "a", **options)
    assert node.next("POST queue-batches").json["entries"][0] == {
        "message": "a", "type": alone.query["type"], "group": alone.query["group"],
        "key": alone.key, "priority": 0}


def test_a_start_time_is_converted_to_utc(node):
    start(node, "a", not_before=datetime(2100, 1, 1, 1, tzinfo=timezone(timedelta(hours=1))))
    assert node.next("POST queues").query["not_before"] == "2100-01-01T00:00:00.000Z"


def test_an_unsent_add_reports_a_full_queue_only_if_that_delayed_it(node):
    def start_overdue(count):
        [call] = start(node, "overdue")
        [lane] = node.cluster._inner._client.part(adds.Adds)._lanes.values()
        eventually(lambda: len(lane._waiting) == count)
        list(lane._waiting)[-1].deadline = time.monotonic()
        return call

    start(node, "a", "b")
    both, delayed = node.next("POST queue-batches"), start_overdue(1)
    both.respond(429, committed=1, retry_after=0)
    first, later = node.next("POST queues"), start_overdue(2)
    first.respond(committed=2, ids=[1])
    node.next("POST queues").respond(committed=3, ids=[2])
    raises(coterie.Limit, delayed.result, PATIENCE)
    raises(coterie.Unavailable, later.result, PATIENCE)


def test_each_combined_add_in_doubt_offers_its_own_key(node):
    calls, key = start(node, "a", "b"), node.next("POST queue-batches").key
    node.is_ending = True
    node.cluster.close()
    assert offered_keys(calls) == [f"{key}/0", f"{key}/1"]


@pytest.mark.parametrize("messages, route", [("a", "POST queues"), ("ab", "POST queue-batches")])
def test_an_add_offers_no_key_that_the_cluster_may_have_forgotten(node, messages, route):
    calls = start(node, *messages)
    node.next(route).respond(410)
    node.next("POST session/close").respond()
    node.open()
    node.next(route).respond(504, committed=9)
    assert set(offered_keys(calls)) == {None}


def test_adds_in_doubt_are_not_sent_again_without_keys(node):
    calls = start(node, "a", "b", idempotency_key="")
    assert node.next("POST queue-batches").respond(410).key is None
    assert (offered_keys(calls), node.count("POST queue-batches")) == ([None, None], 1)


def test_pending_results_are_combined_and_an_invalid_one_fails_alone(node):
    first, second, third = node.deliver(3)
    beside(first.done)
    alone, done = node.next("POST session/entries"), beside(second.done)
    eventually(lambda: second._piece.is_settled)
    retried = beside(third.retry)
    eventually(lambda: third._piece.is_settled)
    alone.respond(committed=12)
    for status, expected in ((400, {"2": "done", "3": "retry"}), (200, {"2": "done"}),
                             (400, {"3": "retry"}), (200, {"3": "lost"})):
        assert {one["ticket"]: one["what"] for one in node.results(status)} == expected
    done.result(PATIENCE)
    raises(coterie.BadArgument, retried.result, PATIENCE)


def test_a_result_of_the_wrong_type_still_completes_its_entry(node):
    reporting = beside(node.deliver(1)[0].done, {"not": "bytes"})
    assert node.results() == [{"ticket": "1", "what": "done"}]
    reporting.result(PATIENCE)


def test_a_refused_result_still_completes_its_entry(node):
    reporting = beside(node.deliver(1)[0].done, "result")
    node.results(400)
    assert node.results() == [{"ticket": "1", "what": "done"}]
    raises(coterie.BadArgument, reporting.result, PATIENCE)


@pytest.mark.parametrize("status, what", [(None, "requeue"), (0, "requeue"), (1, "lost")])
def test_only_an_exit_with_a_failure_counts_against_an_entry(node, status, what):
    def handle(task):
        with task:
            raise SystemExit(status)

    exiting = beside(handle, *node.deliver(1))
    assert node.results()[0]["what"] == what
    raises(SystemExit, exiting.result, PATIENCE)


def test_a_stop_request_reads_the_clock(node):
    [task] = node.deliver(1)
    node.skipped = VALID
    assert task.stop.is_set()
    raises(coterie.LockLost, task.done)


def test_a_transaction_depends_on_one_delivery(node):
    old, new = node.deliver(2)
    transact = node.cluster.values.transact
    raises(coterie.BadArgument, transact, coterie.IfCurrent(old), coterie.Complete(new))
    beside(transact, coterie.Complete(new, b"\xff"), coterie.IfCurrent(new),
           coterie.Enqueue("next", coterie.NewTask(b"\xfe", traceparent="invalid")))
    assert node.next("POST transactions").json == {
        "if": [], "then": [], "enqueue": [{"queue": "next", "message": "fe", "binary": True}],
        "delivery": {"queue": "q", "id": 1, "fence": "2", "complete": True, "result_hex": "ff"}}


def test_a_delivery_gets_new_options_or_names_the_level_that_it_needs(node):
    [task] = node.deliver(1)
    setting = beside(task._set_options, timedelta(seconds=2), 3)
    node.next("PUT deliveries").drop()
    query = node.next("PUT deliveries").respond().query
    setting.result(PATIENCE)
    assert [query[key] for key in ("id", "fence", "handler_timeout_ms", "attempts")] == [
        "1", "1", "2000", "3"]
    setting = beside(task._set_options, None, 0)
    node.next("PUT deliveries").respond(404, required_level=10)
    raises(coterie.Unavailable, setting.result, PATIENCE).match("feature level 10")
    assert (task.handler_timeout, task.attempts) == (2, 3)


@pytest.mark.parametrize("logs", [True, False])
def test_a_worker_can_leave_the_logging_of_timeouts_to_its_user(node, caplog, logs):
    slow, cancelled = node.deliver(2)
    node.worker._logs_timeouts = logs
    node.next("POST session/poll").state(12, stop=["1", "2"], timed_out=["1"])
    assert slow.stop.wait(PATIENCE) and cancelled.stop.wait(PATIENCE)
    assert (slow._has_timed_out(), cancelled._has_timed_out()) == (True, False)
    assert caplog.text.count("timed out") == logs


@pytest.mark.parametrize("type, message", [("mail", "{}"), ("coterie.failure", "{}"),
                                           ("coterie.failure", "[]"), ("coterie.failure", "text")])
def test_an_ordinary_entry_is_not_a_failure_notice(type, message):
    entry = coterie.QueueEntry(7, "q", datetime.now(), type, message, None, None, 4, 1, None, None)
    raises(coterie.BadArgument, coterie.FailureNotice.of, entry).match("entry 7 of queue q")


def test_an_item_outside_a_block_keeps_its_slot_until_the_next_read(cluster, other, name):
    def offered():
        return [one.concurrency for one in other.queue(name).info().workers]

    other.queue(name).add("dropped")
    with cluster.queue(name).work(2) as worker:
        dropped = worker.take(PATIENCE)
        [session] = [one.session for one in other.instances() if name in one.queues]
        other.admin.revoke_session(session)
        eventually(offered, lambda slots: slots == [1])
        worker.take(PATIENCE).done()
        eventually(offered, lambda slots: slots == [2])
        assert dropped.stop.is_set()
