"""What a real node does not do on demand: late lines, lost answers, cuts at the worst place."""

import asyncio
import contextlib
import json
import pathlib
import socket
import tempfile
import threading
import time
from unittest import mock

import coterie
from coterie._core.common import validity
from coterie._core.services import holds
from coterie._core.transport import connections, parser, retries, transport

from .support import PATIENCE, beside, equal, raises, take, until

STREAM = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
HELD = {"type": "held", "name": "x", "fence": str(2**63 + 1), "valid_ms": 600_000, "at_ms": 0}


def lines(*objects):
    texts = [json.dumps(one).encode() + b"\n" for one in objects]
    return b"".join(b"%x\r\n%s\r\n" % (len(text), text) for text in texts)


def answer(status, body, more=""):
    kind = "application/json" if status < 300 else "application/problem+json"
    text = json.dumps(body if status < 300 else {"repeat": "no", **body})
    return (f"HTTP/1.1 {status} X\r\nContent-Type: {kind}\r\n{more}"
            f"Content-Length: {len(text)}\r\n\r\n{text}").encode()


def limit(status, repeat):
    return answer(status, {"code": "limit", "repeat": repeat},
                  "Connection: close\r\nRetry-After: 0\r\n")


class script:
    """Answers each request with the next step: bytes, and then it closes; or a function."""

    def __init__(self, folder, *steps, **options):
        self.options = options
        self.path = pathlib.Path(tempfile.mkdtemp(dir=folder)) / "s"
        self.steps, self.requests, self.closed = list(steps), [], 0
        self.door = socket.socket(socket.AF_UNIX)
        self.door.bind(str(self.path))
        self.door.listen()

    def __enter__(self):
        self.served = beside(self.serve)
        self.cluster = coterie.connect(self.path, timeout=PATIENCE, **self.options)
        return self

    def __exit__(self, *error):
        self.door.shutdown(socket.SHUT_RDWR)
        self.door.close()
        self.cluster.close()

    def serve(self):
        while True:
            beside(self.talk, self.door.accept()[0])

    def talk(self, peer):
        with peer, contextlib.suppress(OSError):
            self.requests.append(peer.recv(1 << 16).decode())
            step = self.steps.pop(0) if self.steps else b""
            step(peer) if callable(step) else peer.sendall(step)
        self.closed += 1


def stays_open(data):
    def step(peer):
        peer.sendall(data)
        peer.recv(1)
    return step


def case_late_lines_do_not_count_from_their_arrival(folder):
    timeline = validity.Timeline(100.0)
    equal(round(timeline.sure_until({"at_ms": 0, "valid_ms": 4000}, 103.0), 6), 104.003)
    equal(round(timeline.sure_until({"at_ms": 1000, "valid_ms": 4000}, 110.0), 6), 105.01)
    equal(timeline.sure_until({"at_ms": 20_000, "valid_ms": 4000}, 120.0), 124.0)


def case_a_watch_of_members_starts_again_with_a_snapshot_and_needs_a_new_node(folder):
    link = {"to": "b", "tcp": True, "udp": False, "one_way": True, "text": "UDP is blocked"}
    member = {"name": "a", "state": "failed", "role": "voter", "lag": 3, "broken_links": [link]}
    first = lines({"type": "members", "items": [{"name": "a", "state": "new", "role": ""}]},
                  {"type": "member", "change": "failed", "member": member})
    old = answer(400, {"code": "bad_argument", "detail": "unknown parameter or field 'watch'"})
    steps = STREAM + first, STREAM + lines({"type": "members", "items": []}), old

    async def main(path):
        async with coterie.aio.connect(path) as cluster, cluster.watch_members() as watch:
            (one,) = (await watch.take()).members
            equal((one.typed_state, one.typed_role, one.lag, one.broken_links),
                  (coterie.MemberState.UNKNOWN, coterie.MemberRole.NONE, None, None))
            change = await watch.take()
            equal((change.kind, change.member.typed_state, change.member.broken_links),
                  ("failed", coterie.MemberState.FAILED, [coterie.BrokenLink(**link)]))
            equal(await watch.take(), coterie.MemberSnapshot([]))
            await watch.take()

    with script(folder, *steps) as node:
        error = raises(coterie.Unavailable, asyncio.run, main(node.path))
        assert "watching members: upgrade all nodes to 0.5.0" in str(error), error


def case_a_validity_that_is_over_stays_so(folder):
    async def main():
        over = validity.Validity(time.monotonic(), lambda: None)
        over.renew(time.monotonic() + 600)
        assert over.is_over()
    asyncio.run(main())


def case_a_hold_runs_out_without_a_line_and_stays_open_until_released(folder):
    go = threading.Event()

    def step(peer):
        peer.sendall(STREAM + lines({"type": "new"}, HELD))
        go.wait(PATIENCE)
        stays_open(lines({"type": "beat", "valid_ms": 50, "at_ms": 1}))(peer)

    with script(folder, step) as node:
        held = node.cluster.lock("x")
        assert held.fence == 2**63 + 1 and held.valid_for > 0 and "beats=true" in node.requests[0]
        go.set()
        assert held.lost.wait(PATIENCE) and held.valid_for == 0 and node.closed == 0
        raises(coterie.LockLost, held.release)
        until(lambda: node.closed == 1)
        equal(len(node.requests), 1)


def case_a_grant_that_comes_too_late_is_not_given(folder):
    late = stays_open(STREAM + lines({**HELD, "fence": "1", "valid_ms": 0}))
    with script(folder, late, stays_open(STREAM + lines(HELD))) as node:
        equal(node.cluster.lock("x").fence, 2**63 + 1)


def case_a_refused_connection_is_reported_or_the_next_node_is_used(folder):
    with socket.socket() as closed, script(folder, *[answer(200, {"revision": 7})] * 2) as node:
        closed.bind(("127.0.0.1", 0))
        for scheme in ("http", "https"):
            refusing = f"{scheme}://127.0.0.1:{closed.getsockname()[1]}"
            with coterie.connect([refusing, node.path], timeout=PATIENCE) as cluster:
                equal(cluster.values.put("k", "v"), 7)
            for sessions in (False, True):
                with coterie.connect(refusing, timeout=PATIENCE, sessions=sessions) as cluster:
                    for call in (cluster.values.get, cluster.lock):
                        with mock.patch.object(retries.Tries, "left", return_value=0):
                            error = raises(coterie.Unavailable, call, "k")
                        assert "Connection refused" in str(error), error


def case_opening_a_stream_gets_only_the_remaining_time(folder):
    with script(folder) as node, mock.patch.object(retries.Tries, "left", return_value=0):
        node.cluster._inner._client.transport.timeout = 0.9
        for call in (lambda: node.cluster.lock("x"), lambda: take(node.cluster.values.watch("x"))):
            with mock.patch.object(connections.Connection, "send",
                                   side_effect=coterie.Indeterminate("silent")) as send:
                raises(coterie.Unavailable, call)
            send.assert_called_once()
            assert send.call_args.args[1].silence <= 0.9, send.call_args


def case_a_lost_answer_is_not_repeated(folder):
    with script(folder, b"", b"HTTP/1.1 504 Of a proxy\r\n\r\n", b"no HTTP\r\n\r\n") as node:
        for count in (1, 2, 3):
            raises(coterie.Indeterminate, node.cluster.values.put, "k", "v")
            equal(len(node.requests), count)


def case_what_has_a_key_is_repeated_with_it(folder):
    unknown = answer(504, {"code": "indeterminate", "repeat": "same_key"})
    refused = answer(409, {"code": "lock_lost", "repeat": "no"})
    with script(folder, b"", unknown, answer(201, {"ids": [7]}), b"", refused) as node:
        equal(node.cluster.queue("q").add("m"), 7)
        assert len({r.split("Idempotency-Key: ")[1] for r in node.requests}) == 1, node.requests
        error = raises(coterie.Indeterminate, node.cluster.journal("j").append, "m")
        assert error.key in node.requests[-1]


def case_what_is_safe_is_repeated_and_a_limit_of_the_request_is_not(folder):
    limit = {"code": "limit", "repeat": "safe"}
    with script(folder, *(answer(status, body, "Connection: close\r\n" + more)
                          for status, body, more in [
                              (503, {"code": "no_quorum", "repeat": "safe"}, ""),
                              (429, limit, "Retry-After: 0\r\n"), (200, {"revision": 3}, ""),
                              (429, limit, "")])) as node:
        equal(node.cluster.values.put("k", "v"), 3)
        raises(coterie.Limit, node.cluster.values.put, "k", "v")
        equal(len(node.requests), 4)


def case_a_request_that_is_too_large_is_never_retried(folder):
    for status in (413, 431):
        refusal = limit(status, "no")
        with script(folder, refusal, STREAM + lines({"type": "beat", "after": 1}), refusal) as node:
            raises(coterie.Limit, node.cluster.values.put, "k", "v")
            raises(coterie.Limit, take, node.cluster.journal("j").follow())
            equal(len(node.requests), 3)


def case_an_invalidation_is_retried_after_a_lost_answer(folder):
    with script(folder, b"", b"HTTP/1.1 204 X\r\n\r\n") as node:
        node.cluster.cache("c").invalidate("k")
        equal(len(node.requests), 2)


def case_a_limited_wait_is_not_retried_without_a_quorum(folder):
    with script(folder, answer(503, {"code": "no_quorum", "repeat": "safe"})) as node:
        with mock.patch.object(holds, "ELECTION_TIME", 0):
            equal(raises(coterie.Unavailable, node.cluster.lock, "x", wait=0).code, "no_quorum")
        equal(len(node.requests), 1)


def case_a_connection_that_the_node_has_closed_is_not_used(folder):
    go = threading.Event()

    def step(peer):
        peer.sendall(answer(200, {"revision": 1}))
        go.wait(PATIENCE)

    async def main(node):
        async with coterie.aio.connect(node.path) as cluster:
            await cluster.values.put("k", "v")
            go.set()
            until(lambda: node.closed == 1)  # blocks the loop, which so does not see it
            equal(await cluster.values.put("k", "v"), 2)

    with script(folder, step, answer(200, {"revision": 2})) as node:
        asyncio.run(main(node))


def case_a_revision_that_is_cut_in_two_is_seen_once(folder):
    one, two = ({"type": "put", "key": key, "revision": 6, "value": "v"} for key in "ab")
    with script(folder, STREAM + lines({"type": "beat", "after": 5}, one),
                STREAM + lines(one, {**two, "after": 6}, {"type": "reset"}),
                stays_open(STREAM + lines({"type": "reset"}, {"type": "listed", "after": 9}))
                ) as node, node.cluster.values.watch(after="now") as watch:
        equal([take(watch) for _ in range(5)],
              [coterie.Value("a", b"v", 6), coterie.Value("b", b"v", 6), coterie.Reset(),
               coterie.Reset(), coterie.Listed(9)])
        assert "after=5" in node.requests[1] and "after" not in node.requests[2], node.requests


def case_gaps_are_shown(folder):
    def message(seq):
        return {"type": "message", "channel": "c", "sender": "a", "boot": "1", "seq": seq}

    reset = STREAM + lines({"type": "reset"})
    with script(folder, stays_open(STREAM + lines({"type": "gap", "first": 1, "last": 4})),
                STREAM + lines(*map(message, (1, 2, 4))), stays_open(STREAM + lines(message(9))),
                reset, stays_open(reset)) as node:
        equal(take(node.cluster.journal("j").follow()), coterie.Gap(1, 4))
        with node.cluster.channel("c").listen() as heard:
            equal([getattr(take(heard), "seq", "missed") for _ in range(6)],
                  [1, 2, "missed", 4, "missed", 9])
        with node.cluster.cache("c").watch() as news:
            equal([take(news) for _ in range(4)], [coterie.Reset(), coterie.Verified(False),
                                                   coterie.Reset(), coterie.Verified(True)])


def case_a_silent_stream_and_an_endless_line_are_given_up(folder):
    begun = STREAM + lines({"type": "beat", "after": 1})
    gap = stays_open(STREAM + lines({"type": "gap", "first": 2, "last": 3}))
    for first, limit in ((begun, mock.patch.object(transport, "SILENCE", 0.1)),
                         (begun + b"ffff\r\n" + b"x" * 9999,
                          mock.patch.object(parser, "MAX_BODY", 999))):
        with limit, script(folder, stays_open(first), *[gap] * 50) as node:
            equal(take(node.cluster.journal("j").follow()), coterie.Gap(2, 3))


def case_a_slow_reader_is_not_read_ahead_of(folder):
    full = threading.Event()

    def step(peer):
        peer.sendall(STREAM + lines({"type": "reset"}))
        peer.settimeout(0.3)
        with contextlib.suppress(socket.timeout):
            for _ in range(2000):
                peer.sendall(lines({"type": "invalidated", "key": "k" * 20_000}))
            return
        full.set()

    with script(folder, step) as node, node.cluster.cache("c").watch():
        until(lambda: node.closed)
        assert full.is_set()


def case_a_run_stops_when_its_validity_ends_and_its_loss_is_reported_despite_a_limit(folder):
    go = threading.Event()
    run = {"job": "j", "scheduled": "2026-01-01T00:00:00Z", "attempt": 1, "fence": "1"}

    def step(peer):
        peer.sendall(STREAM + lines(
            {"type": "ready", "ticket": "w.0"},
            {"type": "work", "ticket": "w.1", "run": run, "valid_ms": 600_000, "at_ms": 0}))
        go.wait(PATIENCE)
        peer.sendall(lines({"type": "beat", "valid_ms": 50, "at_ms": 1}))
        until(lambda: len(node.requests) > 3)

    taken = b"HTTP/1.1 204 X\r\nConnection: close\r\n\r\n"
    steps = step, limit(429, "safe"), taken, taken
    with script(folder, *steps) as node, node.cluster.jobs.runner("r") as runner:
        with take(runner) as piece:
            go.set()
            stopped = piece.stop.wait(PATIENCE)
        assert stopped and '"what":"lost"' in node.requests[2], node.requests


def case_what_is_no_address_or_token_is_refused_and_not_shown(folder):
    for address in ("", "nowhere:7420", "ftp://x", "http://", "http://x:port", "http://x/a path",
                    "https://me:secret@x", "http://x?token=secret", []):
        assert "secret" not in str(raises(coterie.BadArgument, coterie.connect, address))
    error = raises(coterie.BadArgument, coterie.connect, folder, token="secret\r\nX: y")
    assert "secret" not in str(error)
    with coterie.connect(folder / "none.sock", timeout=0.2) as cluster:
        assert "none.sock" in str(raises(coterie.Unavailable, cluster.values.put, "k", "v"))
        raises(coterie.Unavailable, cluster.lock, "x")
        raises(coterie.Unavailable, cluster.values.watch)
        raises(coterie.BadArgument, cluster.lock, "x", wait=-1)
        raises(coterie.BadArgument, cluster.queue("q").add, "m", key="a\r\nX: y")
    raises(coterie.Closed, cluster.status)


def case_a_shared_directory_must_be_mounted(folder):
    shared = pathlib.Path(tempfile.mkdtemp(dir=folder))
    paths = answer(200, {"data": None, "shared": str(shared)}, "Connection: close\r\n")
    with script(folder, paths, paths) as node:
        raises(coterie.Unavailable, node.cluster.shared_directory, "export")
        equal(list(shared.iterdir()), [])
        (shared / ".coterie-home").touch()
        assert node.cluster.shared_directory("export").samefile(shared / "export")


def case_a_worker_closes_its_stream_if_another_node_refuses_its_last_ticket(folder):
    ready = stays_open(STREAM + lines({"type": "ready", "ticket": "w.0"}))
    with mock.patch.object(transport, "SILENCE", 2 * PATIENCE), \
            script(folder, ready, answer(409, {"code": "lock_lost"})) as node:
        runner = node.cluster.jobs.runner("r")
        runner._feed.transport.patience = 2 * PATIENCE
        runner.finish()
        until(lambda: node.closed == 2)
