"""What a proxy or a slow link does to HTTP. These clients have no session."""

import asyncio
import contextlib
import gzip
import queue
import random
import socket
import ssl
import struct
import threading
import time
from unittest import mock

import coterie
from coterie._core.common import runtime
from coterie._core.transport import batches, connections, parser, retries
from coterie._core.transport.http import Timing
from coterie._core.transport.transport import Transport

from .scripted import STREAM, answer, lines, script, stays_open
from .support import PATIENCE, beside, equal, raises, take

HEAD = b'HTTP/1.1 200 OK\r\nETag: "7"\r\n'
HELLO = HEAD + b"Content-Length: 5\r\n\r\nhello"
CHUNKED = HEAD + b"Transfer-Encoding: chunked\r\n\r\n"

VALID = [
    HELLO,
    b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: <a>\r\n\r\n" + HELLO,
    b"HTTP/1.0 200\r\ncontent-length:5\r\nContent-Length: 5, 5\r\n\r\nhello",
    HEAD + b"Content-Encoding: identity\r\nContent-Length:\r\n\t5\r\n\r\nhello",
    CHUNKED + b"2 ;a=b\r\nhe\r\n00000000000000003\r\nllo\r\n0\r\nTrailer: 1\r\n\r\n",
]
INVALID = [
    b"HTTP/1.1 101 Switching\r\n\r\n" + HELLO,
    b"HTTP/1.1 103 Early Hints\r\n\r\n" * 3000 + HELLO,
    b"HTTP/1.1 2000 OK\r\nContent-Length: 5\r\n\r\nhello",
    HEAD + b"Content-Length: 5\r\nContent-Length: 2\r\n\r\nhello",
    HEAD + b"Content-Length: +5\r\n\r\nhello",
    HEAD + b"Content-Length:\r\n\r\nhello",
    HEAD + b"Content-Length : 2\r\n\r\nhello",
    HEAD + b"Content-Encoding: gzip\r\n\r\n" + gzip.compress(b"hello"),
    HEAD + b"Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
    HEAD + b"Transfer-Encoding: chunked\r\nContent-Length: 5\r\n\r\n0\r\n\r\n",
    CHUNKED + b"2\r\nhello\r\n0\r\n\r\n",
    CHUNKED + b"5x\r\nhello\r\n0\r\n\r\n",
]


def parsed(data, size=1 << 20):
    response = parser.Response()
    for start in range(0, len(data), size):
        response.feed(data[start:start + size])
    return response


def with_both_clients(address, check, **options):
    """Calls `check` with a function that reads a key, first blocking and then with asyncio."""
    async def read():
        async with coterie.aio.connect(address, timeout=PATIENCE, **options) as cluster:
            return await cluster.values.get("k")

    with coterie.connect(address, timeout=PATIENCE, **options) as cluster:
        check(lambda: cluster.values.get("k"))
    check(lambda: asyncio.run(read()))


def last_attempt():
    return mock.patch.object(retries.Tries, "left", return_value=0)


@contextlib.contextmanager
def tcp_server(talk):
    def serve():
        while True:
            with server.accept()[0] as peer, contextlib.suppress(OSError):
                talk(peer)

    with socket.create_server(("127.0.0.1", 0)) as server:
        beside(serve)
        yield f"127.0.0.1:{server.getsockname()[1]}"
        server.shutdown(socket.SHUT_RDWR)


def case_responses_are_framed_as_rfc_9112_requires(folder):
    for data in VALID:
        response = parsed(data)
        equal((response.status, response.body, response.is_complete), (200, b"hello", True))
    for data in INVALID:
        raises(parser.ProtocolError, parsed, data)
    equal([parsed(data).is_persistent for data in (
        HELLO, b"HTTP/1.1 304 X\r\nContent-Length: 5\r\n\r\n", HELLO + b"x", VALID[2],
        HEAD + b"Connection: a, Close\r\nConnection: b\r\nContent-Length: 0\r\n\r\n")],
        [True, True, False, False, False])


def case_fragmented_responses_are_parsed_and_damaged_ones_raise_nothing_else(folder):
    rng = random.Random(54)
    frames = b'1 200 5\tETag: "7"\nhe\nlo0 404 2\n{}'
    for _ in range(2000):
        data, size = bytearray(rng.choice(VALID)), rng.randint(1, 60)
        equal(parsed(data, size).body, b"hello")
        truncated = parsed(data[:rng.randrange(len(data))], size)
        truncated.feed_end()
        assert not truncated.is_complete
        data[rng.randrange(len(data))] = rng.randrange(256)
        with contextlib.suppress(parser.ProtocolError):
            parsed(data, size).feed_end()

        buffer, found = bytearray(), []
        for start in range(0, len(frames), size):
            buffer += frames[start:start + size]
            found += [(one.position, one.status, one.body) for one in batches.take_frames(buffer)]
        equal(found, [(1, 200, b"he\nlo"), (0, 404, b"{}")])
        buffer[:] = frames
        buffer[rng.randrange(len(buffer))] = rng.randrange(256)
        with contextlib.suppress(parser.ProtocolError):
            list(batches.take_frames(buffer))


def case_a_body_without_a_length_counts_only_after_a_graceful_close(folder):
    def talk(peer):
        if context:
            peer = context.wrap_socket(peer, server_side=True)
        with peer:
            requests.append(peer.recv(1 << 16))
            peer.sendall(HEAD + b"\r\nhello")
            if context and is_graceful:
                peer.unwrap()
            elif not context and not is_graceful:
                peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    def check(read):
        if is_graceful:
            equal(read().value, b"hello")
        else:
            with last_attempt():
                raises(coterie.Unavailable, read)

    pem, requests = folder / "api.pem", []
    server_context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server_context.load_cert_chain(pem, folder / "api.key")
    for scheme, context in (("http", None), ("https", server_context)):
        for is_graceful in (True, False):
            with tcp_server(talk) as address:
                with_both_clients(f"{scheme}://{address}/a/b%20c/", check, ca=pem)
    for request in requests:
        assert request.startswith(b"GET /a/b%20c/v1/values/?name=k"), request
        assert b"\r\nAccept-Encoding: identity\r\n" in request


def case_a_response_that_is_not_a_nodes_counts_as_lost(folder):
    foreign = [b"HTTP/1.1 %d X\r\nConnection: close\r\n\r\n<html>" % status
               for status in (200, 302, 400, 403, 404, 429)]
    foreign += [answer(200, {"ok": True}, "Connection: close\r\n"),
                answer(404, {"title": "no such upstream"}, "Connection: close\r\n")]
    hello = HELLO.replace(HEAD, HEAD + b"Connection: close\r\n")
    for response in foreign:
        status = response.split()[1].decode()
        with script(folder, response, hello, *[response] * 4) as node:
            values = node.cluster.values
            equal(values.get("k").value, b"hello")
            with last_attempt():
                errors = [raises(coterie.Unavailable, values.get, "k"),
                          raises(coterie.Unavailable, values.watch)]
            errors += [raises(coterie.Indeterminate, values.remove, "k"),
                       raises(coterie.Indeterminate, node.cluster.channel("c").publish, "m")]
            assert all(f"status {status}" in str(error) for error in errors), errors


def case_a_proxy_never_ends_a_watch_and_recurring_errors_reach_the_application(folder):
    refusal = b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
    steps = (STREAM + lines({"type": "beat", "after": 1}), *[refusal] * 4,
             stays_open(STREAM + lines({"type": "gap", "first": 2, "last": 3})))
    reports = queue.Queue()
    with mock.patch.object(retries, "RECURRING", 0), \
            mock.patch.object(runtime, "REPORT_INTERVAL", 10 * PATIENCE):
        with script(folder, *steps, on_error=reports.put) as node:
            equal(take(node.cluster.journal("j").follow()), coterie.Gap(2, 3))
            assert "status 403" in str(reports.get(timeout=PATIENCE)) and reports.empty()
        with script(folder, *steps) as node, mock.patch.object(runtime.log, "warning") as warning:
            take(node.cluster.journal("j").follow())
            equal(sum("keeps failing" in call.args[0] for call in warning.call_args_list), 1)


def case_the_deadline_of_a_call_ends_a_response_that_trickles(folder):
    def trickle(peer):
        peer.sendall(HEAD + b"Content-Length: 1000000\r\n\r\n")
        while True:
            peer.sendall(b"x")
            time.sleep(0.005)

    def timing(*_):
        return Timing(1, PATIENCE, time.monotonic() + 0.05)

    with script(folder, trickle, trickle) as node, last_attempt(), \
            mock.patch.object(Transport, "timing_of_call", timing):
        with_both_clients(node.path, lambda read: raises(coterie.Unavailable, read))


def case_the_progress_of_an_upload_restarts_the_time_that_a_node_may_be_silent(folder):
    async def advance(connection, timeout):
        is_congested.set()
        result = await original(connection, timeout)
        if not connection.response.is_started:
            has_progressed.set()
        return result

    def talk(peer):
        is_congested.wait(PATIENCE)
        received = 0
        while received < size:
            received += len(peer.recv(1 << 16))
        has_progressed.wait(PATIENCE)
        peer.sendall(answer(200, {"revision": 1}))

    original, size = connections.Connection.advance, 8 << 20
    is_congested, has_progressed = threading.Event(), threading.Event()
    with tcp_server(talk) as address, mock.patch.object(connections.Connection, "advance", advance):
        with coterie.connect(f"http://{address}", timeout=PATIENCE) as cluster:
            equal((cluster.values.put("k", bytes(size)), has_progressed.is_set()), (1, True))
