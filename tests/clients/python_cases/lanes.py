"""Concurrent calls share batches, against a mock node that sends each frame on demand."""

import asyncio
import json
import time
from unittest import mock
from urllib.parse import parse_qs, urlsplit

import coterie
from coterie._core.transport import lanes
from coterie._core.transport.connections import Connection
from coterie._core.transport.http import Timing
from coterie._core.transport.transport import Transport

from .session_mock import VALID, Exchange, SessionNode
from .support import PATIENCE, beside, equal, raises, until

FRAMES = b"HTTP/1.1 200 OK\r\nContent-Type: application/vnd.coterie.responses\r\n"


class BatchNode(SessionNode):
    """Accepts the empty batch with which a client tests a connection."""

    unknown_routes = ()

    def talk(self, peer):
        while (exchange := Exchange(peer)).route == "POST batch" and not exchange.body:
            peer.sendall(FRAMES + b"Content-Length: 0\r\n\r\n")
        self.receive(exchange)


class Batch:
    def __init__(self, node):
        self.exchange = node.next("POST batch")
        self.keys, self.fields, self._head = [], [], FRAMES + b"\r\n"
        rest = self.exchange.body
        while rest:
            head, _, rest = rest.partition(b"\n")
            start, *fields = head.decode().split("\t")
            _, target, length = start.split(" ")
            self.keys += parse_qs(urlsplit(target).query)["name"]
            self.fields.append(dict(field.split(": ") for field in fields))
            rest = rest[int(length):]

    def frame(self, key, status=200, **members):
        body = json.dumps({"repeat": "no", **members}).encode() if members else key.encode()
        self.exchange.peer.sendall(self._head + b'%d %d %d\tETag: "1"\n%s' % (
            self.keys.index(key), status, len(body), body))
        self._head = b""
        return self


def start(cluster, method, keys, *args):
    """Starts a call for each key in one iteration of the client's loop, and returns futures."""
    async def all_at_once():
        call, loop = getattr(cluster._inner.values, method), asyncio.get_running_loop()
        return {key: asyncio.run_coroutine_threadsafe(call(key, *args), loop) for key in keys}
    return cluster._thread.run(all_at_once)


def open_session(node, window=100):
    writing = beside(node.cluster.values.put, "k", "v")
    node.open(window)
    node.next("PUT values").respond(committed=1, revision=1)
    writing.result(PATIENCE)


def queued(cluster, lane):
    transport = cluster._inner._client.transport
    return getattr(transport._lanes[transport.nodes[0]], lane)._queue


def case_the_first_call_leaves_alone_and_each_frame_settles_its_own_call(folder):
    with BatchNode(folder) as node:
        calls = start(node.cluster, "get", "abcde")
        equal(node.next("GET values").query["name"], "a")
        batch = Batch(node)
        equal(batch.keys, list("bcde"))
        batch.frame("d")
        equal((calls["d"].result(PATIENCE).text, calls["b"].done()), ("d", False))
        batch.frame("b", 404, code="not_found").frame("c", 403, code="not_allowed")
        equal(calls["b"].result(PATIENCE), None)
        raises(coterie.NotAllowed, calls["c"].result, PATIENCE)
        batch.exchange.drop()
        equal(node.next("GET values").query["name"], "e")


def case_a_batch_is_bounded_and_reads_do_not_wait_behind_writes(folder):
    with BatchNode(folder) as node:
        open_session(node, 1000)
        start(node.cluster, "put", map(str, range(301)), "")
        equal(sorted(len(Batch(node).keys) for _ in range(2)), [44, 256])
        start(node.cluster, "put", "abcdef", bytes(60_000))
        equal(Batch(node).keys, list("abcd"))
        start(node.cluster, "put", ["large", "larger"], bytes(70_000))
        equal({node.next("PUT values").query["name"] for _ in range(3)}, {"0", "large", "larger"})
        start(node.cluster, "get", ["read"])
        node.next("GET values")
        equal(len(queued(node.cluster, "_writes")), 2)


def case_a_write_keeps_its_sequence_number_when_its_batch_is_lost(folder):
    with BatchNode(folder) as node:
        open_session(node)
        calls = start(node.cluster, "put", "abc", "")
        node.next("PUT values")
        batch = Batch(node)
        equal(([one["Coterie-Sequence"] for one in batch.fields], batch.exchange.handle),
              (["3 1 0", "4 1 0"], None))
        batch.frame("b", revision=5).exchange.drop()
        equal(node.next("PUT values").respond(committed=6, revision=6).sequence, "4 1 0")
        equal([calls[key].result(PATIENCE) for key in "bc"], [5, 6])


def case_every_call_gets_the_problem_of_its_batch(folder):
    with BatchNode(folder) as node:
        calls = start(node.cluster, "get", "abc")
        node.next("POST batch").respond(401, code="no_token")
        for key in "bc":
            equal(raises(coterie.NotAllowed, calls[key].result, PATIENCE).code, "no_token")


def case_a_call_that_ends_in_the_queue_was_never_sent(folder):
    with BatchNode(folder) as node, mock.patch.object(lanes, "WRITES", lanes.Slots(1, 1)), \
            coterie.connect(node.path, timeout=PATIENCE, sessions=False) as cluster:
        calls = start(cluster, "put", "abc", "")
        first = node.next("PUT values")
        with mock.patch.object(Transport, "timing_of_call",
                               return_value=Timing(1, PATIENCE, time.monotonic())), \
                mock.patch("coterie._core.transport.retries.Tries.left", return_value=0):
            raises(coterie.Unavailable, start(cluster, "put", "d", "")["d"].result, PATIENCE)
        calls["b"].cancel()
        until(lambda: len(queued(cluster, "_writes")) == 1)
        first.respond(revision=1)
        equal(node.next("PUT values").query["name"], "c")
        unsent = start(cluster, "put", "e", "")["e"]
        until(lambda: queued(cluster, "_writes"))
        cluster.close()
        raises(coterie.Indeterminate, calls["c"].result, PATIENCE)
        raises(coterie.Closed, unsent.result, PATIENCE)


def case_queued_calls_move_on_when_their_node_fails(folder):
    with BatchNode(folder) as a, BatchNode(folder) as b, \
            mock.patch.object(lanes, "WRITES", lanes.Slots(1, 1)), \
            coterie.connect([a.path, b.path], timeout=PATIENCE, sessions=False) as cluster:
        calls = start(cluster, "put", "ab", "")
        a.next("PUT values").drop()
        raises(coterie.Indeterminate, calls["a"].result, PATIENCE)
        b.next("PUT values").respond(revision=2)
        equal((calls["b"].result(PATIENCE), a.count("PUT values")), (2, 1))


def case_a_call_in_a_batch_tolerates_its_own_time_of_silence(folder):
    async def advance(connection, timeout):
        if connection.accepts_batches and timeout == 7:
            return False  # The node has been silent for this long.
        return await original(connection, PATIENCE)

    def timing(_, request, *rest):
        return Timing(1, 7 if request.name == "c" else VALID)

    original = Connection.advance
    with BatchNode(folder) as node, mock.patch.object(Connection, "advance", advance), \
            mock.patch.object(Transport, "timing_of_call", timing), \
            coterie.connect(node.path, timeout=PATIENCE, sessions=False) as cluster:
        calls = start(cluster, "put", "abc", "")
        raises(coterie.Indeterminate, calls["c"].result, PATIENCE)
        Batch(node).frame("b", revision=2)
        equal(calls["b"].result(PATIENCE), 2)


def case_an_address_without_batches_gets_single_requests_until_the_next_check(folder):
    for refuse in (lambda probe: probe.respond(404), lambda probe: probe.intercept(403)):
        with SessionNode(folder) as node:
            node.unknown_routes = ()
            calls = start(node.cluster, "get", "abcdef")
            equal(refuse(node.next("POST batch")).body, b"")
            sent = [node.next("GET values") for _ in range(lanes.READS.without_batches)]
            equal(len(queued(node.cluster, "_reads")), 2)
            for _ in calls:
                (sent.pop() if sent else node.next("GET values")).respond(404)
            equal([call.result(PATIENCE) for call in calls.values()], [None] * 6)
            node.check_fallbacks().result(PATIENCE)
            equal(node.count("POST batch"), 1)
            start(node.cluster, "get", "abc")
            node.next("POST batch")


def case_a_batch_that_reaches_an_old_node_is_sent_singly(folder):
    with BatchNode(folder) as node, \
            coterie.connect(node.path, timeout=PATIENCE, sessions=False) as cluster:
        calls = start(cluster, "put", "abc", "")
        node.next("POST batch").respond(404)
        for _ in calls:
            node.next("PUT values").respond(revision=1)
        equal([call.result(PATIENCE) for call in calls.values()], [1, 1, 1])


def case_renewals_and_releases_overtake_a_burst_that_fills_the_window(folder):
    with BatchNode(folder) as node:
        held = node.lock()
        start(node.cluster, "put", map(str, range(1000)), "")
        equal(len(Batch(node).keys), 87)
        for _ in range(2):
            node.next("POST session/renew").state(10, {1: "7"})
        releasing = beside(held.release)
        release = node.next("DELETE session/locks").respond(committed=11, released=True)
        equal((release.sequence, releasing.result(PATIENCE)), ("90 1 0", None))


def case_put_many_is_unavailable_only_if_no_key_was_set(folder):
    for expected, status in ((coterie.Indeterminate, 200), (coterie.Unavailable, 503)):
        with SessionNode(folder) as node, \
                coterie.connect(node.path, timeout=PATIENCE, sessions=False) as cluster, \
                mock.patch("coterie._core.transport.retries.Tries.left", return_value=0), \
                mock.patch("coterie._core.transport.transport.LATENESS", VALID):
            writing = beside(cluster.values.put_many, {"a": "", "b": ""})
            for exchange, one in [(node.next("PUT values"), one) for one in (status, 503)]:
                exchange.respond(one, revision=1, code="no_quorum", repeat="safe")
            raises(expected, writing.result, PATIENCE)
