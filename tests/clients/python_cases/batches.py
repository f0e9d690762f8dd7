"""Concurrent adds share requests, but each keeps its own outcome. The node is a mock."""

import asyncio
import enum
import time

import coterie
from coterie._core.services import adds

from .session_mock import SessionNode
from .support import PATIENCE, equal, raises, until

TRACE = "00-" + "1" * 32 + "-" + "2" * 16 + "-01"


def start(node, *entries):
    """Starts an add for each message or dictionary of arguments at once, and returns futures."""
    async def all_at_once():
        queue, loop = node.cluster._inner.queue("q"), asyncio.get_running_loop()
        calls = [queue.add(**one) if isinstance(one, dict) else queue.add(one) for one in entries]
        return [asyncio.run_coroutine_threadsafe(call, loop) for call in calls]

    futures = node.cluster._thread.run(all_at_once)
    if not node.sessions:
        node.open()
    return futures


def expect(node, *messages):
    sent = node.next("POST queues")
    equal([entry["message"] for entry in sent.json["entries"]] if "batch" in sent.query
          else [sent.body.decode()], list(messages))
    return sent


def waiting_adds(node):
    return [lane._waiting for lane in node.cluster._inner._client.part(adds.Adds)._lanes.values()]


def ids(futures):
    return [future.result(PATIENCE) for future in futures]


def case_a_batch_keeps_the_order_options_and_keys_of_its_adds(folder):
    with SessionNode(folder) as node:
        calls = start(node, dict(message="ä", traceparent=TRACE, priority=0),
                      dict(message=b"\xff", group="g", delay=1), dict(message="c", key="C"),
                      dict(message="d", key="D"), dict(message="f", key="\n"))
        automatic = node.next("POST queues")
        equal((automatic.sequence, automatic.headers["Traceparent"]), ("1 0 0 automatic", None))
        equal(automatic.respond(committed=1, ids=[1, 2]).json["entries"], [
            {"message": "ä", "traceparent": TRACE, "priority": 0},
            {"message": "ff", "binary": True, "group": "g", "delay_ms": 1000}])
        explicit = node.next("POST queues")
        equal(explicit.sequence, "2 1 0")
        equal(explicit.respond(committed=2, ids=[9, 3]).json["entries"],
              [{"message": "c", "key": "C"}, {"message": "d", "key": "D"}])
        raises(coterie.BadArgument, calls.pop().result, PATIENCE)
        equal(ids(calls), [1, 2, 9, 3])


def case_a_full_queue_splits_a_batch_and_only_a_single_add_waits_for_room(folder):
    with SessionNode(folder) as node:
        calls = start(node, "a", "b")
        expect(node, "a", "b").respond(429, committed=1, code="limit", retry_after=0)
        expect(node, "a").respond(committed=2, ids=[1])
        expect(node, "b").respond(429, committed=3, code="limit", retry_after=0)
        expect(node, "b").respond(committed=4, ids=[2])
        equal(ids(calls), [1, 2])


def case_an_unsent_add_reports_a_full_queue_only_if_that_delayed_it(folder):
    def start_overdue(count):
        call, = start(node, "overdue")
        [waiting] = waiting_adds(node)
        until(lambda: len(waiting) == count)
        list(waiting)[-1].deadline = time.monotonic()
        return call

    with SessionNode(folder) as node:
        calls = start(node, "a", "b")
        sent = expect(node, "a", "b")
        delayed = start_overdue(1)
        sent.respond(429, committed=1, code="limit", retry_after=0)
        sent = expect(node, "a")
        later = start_overdue(2)
        sent.respond(committed=2, ids=[1])
        expect(node, "b").respond(committed=3, ids=[2])
        raises(coterie.Limit, delayed.result, PATIENCE)
        raises(coterie.Unavailable, later.result, PATIENCE)
        equal(ids(calls), [1, 2])


def case_an_enum_has_the_same_text_alone_and_in_a_batch(folder):
    member = enum.Enum("Kind", {"MAIL": "mail"}, type=str).MAIL
    entry = dict(message="a", type=member, group=member, key=member)
    with SessionNode(folder) as node:
        calls = start(node, entry)
        alone = expect(node, "a").respond(committed=1, ids=[1])
        calls += start(node, entry, entry)
        equal(expect(node, "a", "a").respond(committed=2, ids=[1, 1]).json["entries"][0],
              dict(message="a", type=alone.query["type"], group=alone.query["group"],
                   key=alone.headers["Idempotency-Key"]))
        ids(calls)


def case_a_batch_is_bounded_in_entries_and_bytes(folder):
    with SessionNode(folder) as node:
        full, large = ["a"] * adds.MAX_BATCH, "c" * adds.MAX_BATCH_BYTES
        calls = start(node, *full, "b", large, "d")
        for batch in (full, ["b"], [large], ["d"]):
            expect(node, *batch).respond(committed=1, ids=[1] * len(batch))
        ids(calls)


def case_an_add_in_doubt_keeps_the_key_that_its_batch_gave_it(folder):
    with SessionNode(folder) as node:
        first, second = start(node, "a", "b")
        key = expect(node, "a", "b").drop().headers["Idempotency-Key"]
        equal(expect(node, "a", "b").respond(403).sequence, "1 0 0 automatic")
        sent = expect(node, "a").respond(committed=1, ids=[1])
        equal((sent.headers["Idempotency-Key"], sent.sequence), (key + "/0", "2 1 1"))
        equal((sent.query["resent_after"], expect(node, "b").respond(403).query["resent_after"]),
              ("1", "1"))
        equal(first.result(PATIENCE), 1)
        equal(raises(coterie.Indeterminate, second.result, PATIENCE).key, key + "/1")


def case_a_batch_whose_keys_may_be_forgotten_is_indeterminate_at_once(folder):
    with SessionNode(folder) as node:
        calls = start(node, "a", "b")
        expect(node, "a", "b").respond(410, code="session_ended")
        node.next("POST session/close").respond()
        node.open()
        resend = expect(node, "a", "b").respond(504, committed=9, code="indeterminate")
        equal([raises(coterie.Indeterminate, call.result, PATIENCE).key for call in calls],
              [None, None])
        equal((resend.query["resent_after"], node.count("POST queues")), ("1", 2))


def case_a_batch_in_doubt_keeps_its_sequence_number_at_an_overloaded_node(folder):
    with SessionNode(folder) as node:
        calls = start(node, "a", "b")
        expect(node, "a", "b").drop()
        expect(node, "a", "b").respond(429, code="limit", retry_after=0)
        sent = expect(node, "a", "b").respond(committed=1, ids=[1, 2])
        equal((sent.sequence, ids(calls)), ("1 0 0 automatic", [1, 2]))


def case_adds_in_doubt_are_not_sent_again_without_keys(folder):
    with SessionNode(folder) as node:
        calls = start(node, *[dict(message="a", key="")] * 2)
        sent = expect(node, "a", "a").respond(410, code="session_ended")
        for call in calls:
            equal(raises(coterie.Indeterminate, call.result, PATIENCE).key, None)
        equal((sent.headers["Idempotency-Key"], node.count("POST queues")), (None, 1))


def case_cancellations_and_deadlines_affect_only_their_own_add(folder):
    with SessionNode(folder) as node:
        a, b = start(node, "a", "b")
        sent = expect(node, "a", "b")
        c, d, e = start(node, "c", "d", "e")
        [waiting] = waiting_adds(node)
        until(lambda: len(waiting) == 3)
        list(waiting)[1].deadline = time.monotonic()
        a.cancel()
        c.cancel()
        until(lambda: len(waiting) == 2)
        sent.respond(committed=1, ids=[1, 2])
        equal(b.result(PATIENCE), 2)
        raises(coterie.Unavailable, d.result, PATIENCE)
        expect(node, "e")
        e.cancel()
        start(node, "f")
        equal(expect(node, "f").sequence, "3 2 2 automatic")


def case_closing_distinguishes_sent_adds_from_unsent_ones(folder):
    with SessionNode(folder) as node:
        *calls, unsent = start(node, "a", "b", "c" * adds.MAX_BATCH_BYTES)
        key = expect(node, "a", "b").headers["Idempotency-Key"]
        node.is_ending = True
        node.cluster.close()
        equal([raises(coterie.Indeterminate, call.result, PATIENCE).key for call in calls],
              [key + "/0", key + "/1"])
        raises(coterie.Closed, unsent.result, PATIENCE)
