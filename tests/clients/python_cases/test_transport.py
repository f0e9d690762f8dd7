"""The HTTP parser, TLS, and the timeouts of connections."""

import asyncio
import contextlib
import random
import socket
import ssl
import threading
from unittest import mock

import pytest
from pytest import raises

import coterie
from coterie._core.transport import batches, parser, replies, retries
from coterie._core.transport.connections import Connection
from coterie._core.transport.http import Request, Timing
from coterie._core.transport.transport import Transport
from mock_node import VALID, Exchange
from support import CLIENT, PATIENCE, beside, make_certificate, take

HEAD = b'HTTP/1.1 200 OK\r\nETag: "7"\r\n'
RESPONSES = [
    b"HTTP/1.1 103 Early Hints\r\nLink: <a>\r\n\r\n" + HEAD + b"Content-Length: 5\r\n\r\nhello",
    b"HTTP/1.0 200\r\ncontent-length:5\r\nContent-Length: 5, 5\r\n\r\nhello",
    HEAD + b"Content-Encoding: identity\r\nContent-Length:\r\n\t5\r\n\r\nhello",
    HEAD + b"Transfer-Encoding: chunked\r\n\r\n2 ;a=b\r\nhe\r\n003\r\nllo\r\n0\r\nA: 1\r\n\r\n"]
last_attempt = mock.patch.object(retries.Tries, "left", lambda _: 0)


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


def test_fragmented_responses_are_parsed_and_damaged_ones_raise_nothing_else():
    def parsed(data):
        response = parser.Response()
        for start in range(0, len(data), size):
            response.feed(data[start:start + size])
        response.feed_end()
        return response

    dice, frames = random.Random(54), b'1 200 5\tETag: "7"\nhe\nlo0 404 2\n{}'
    for _ in range(2000):
        data, size = bytearray(dice.choice(RESPONSES)), dice.randint(1, 60)
        assert parsed(data).body == b"hello"
        assert not parsed(data[:dice.randrange(len(data))]).is_complete
        data[dice.randrange(len(data))] = dice.randrange(256)
        with contextlib.suppress(parser.ProtocolError):
            parsed(data)

        buffer, found = bytearray(), []
        for start in range(0, len(frames), size):
            buffer += frames[start:start + size]
            found += [(one.position, one.status, one.body) for one in batches.take_frames(buffer)]
        assert found == [(1, 200, b"he\nlo"), (0, 404, b"{}")]
        buffer[:] = frames
        buffer[dice.randrange(len(buffer))] = dice.randrange(256)
        with contextlib.suppress(parser.ProtocolError):
            list(batches.take_frames(buffer))


@pytest.mark.parametrize("is_graceful", [True, False])
def test_a_body_without_a_length_counts_only_after_tls_has_closed(folder, is_graceful):
    def talk(plain):
        with context.wrap_socket(plain, server_side=True) as peer:
            peer.recv(1 << 16)
            peer.sendall(HEAD + b"\r\nhello")
            if is_graceful:
                peer.unwrap()

    async def read(key):
        async with coterie.aio.connect(f"https://{address}", ca=pem, **CLIENT) as client:
            return await client.values.get(key)

    pem, key = make_certificate(folder)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pem, key)
    with tcp_server(talk) as address, \
            coterie.connect(f"https://{address}", ca=pem, **CLIENT) as cluster:
        for get in (cluster.values.get, lambda key: asyncio.run(read(key))):
            if is_graceful:
                assert get("k").value == b"hello"
            else:
                with last_attempt, raises(coterie.Unavailable):
                    get("k")


def test_tls_verifies_the_certificate_and_errors_never_show_the_token(nodes, cluster):
    token = cluster.admin.add_token("web", "write", prefixes=["web."])
    assert coterie.Token("web", "write", ["web."], None) in cluster.admin.tokens()
    with coterie.connect(nodes.url, token=token, **CLIENT) as wary:
        errors = [raises(coterie.Unavailable, wary.status),
                  raises(coterie.Unavailable, wary.values.get, "web.key")]
    assert all(error.match("certificate") for error in errors)
    with coterie.connect(nodes.url, token=token, ca=nodes.pem, **CLIENT) as client:
        client.values.put("web.key", bytes(900_000))
        assert client.values.get("web.key").value == bytes(900_000)
        errors.append(raises(coterie.NotAllowed, client.values.get, "other"))
        watch = client.values.watch("web.", after="now")
        cluster.admin.remove_token("web")
        errors.append(raises(coterie.NotAllowed, take, watch))
    assert token[-20:] not in repr([(error.value, vars(error.value)) for error in errors])


@pytest.mark.timing
def test_opening_a_stream_gets_only_the_remaining_time(node):
    cluster = node.connect(sessions=False)
    cluster._inner._client.transport.timeout = 0.9
    for call in (lambda: cluster.lock("x"), lambda: take(cluster.values.watch("x"))):
        with last_attempt, mock.patch.object(Connection, "send") as send:
            send.side_effect = coterie.Indeterminate("silent")
            raises(coterie.Unavailable, call)
        assert send.call_count == 1 and send.call_args.args[1].silence <= 0.9


async def test_a_blocked_event_loop_does_not_use_a_connection_that_the_node_has_closed(node):
    async with coterie.aio.connect(node.path, sessions=False, **CLIENT) as cluster:
        await cluster.status()  # The preview would otherwise use the connection of the next call.
        first = beside(lambda: node.next("PUT values").respond(is_last=False, revision=1))
        await cluster.values.put("k", "v")
        first.result(PATIENCE).drop()
        beside(lambda: node.next("PUT values").respond(revision=2))
        assert await cluster.values.put("k", "v") == 2


async def test_a_call_in_a_batch_tolerates_its_own_time_of_silence(node, monkeypatch):
    async def advance(connection, timeout, original=Connection.advance):
        if connection.accepts_batches and timeout == 7:
            return False  # The node has been silent for this long.
        return await original(connection, PATIENCE)

    def accept_batch():
        probe = node.next("POST batch").send(frames + "Content-Length: 0\r\n\r\n")
        return Exchange(probe.peer)

    frames = "HTTP/1.1 200 OK\r\nContent-Type: application/vnd.coterie.responses\r\n"
    monkeypatch.setattr(Connection, "advance", advance)
    monkeypatch.setattr(Transport, "timing_of_call",
                        lambda _, request, *rest: Timing(1, 7 if request.name == "c" else VALID))
    node.has_batches, batch = True, beside(accept_batch)
    async with coterie.aio.connect(node.path, sessions=False, **CLIENT) as cluster:
        calls = {key: asyncio.create_task(cluster.values.put(key, "")) for key in "abc"}
        with raises(coterie.Indeterminate):
            await calls["c"]
        batch.result(PATIENCE).send(frames + '\r\n0 200 14\n{"revision":2}')
        assert await calls["b"] == 2
        calls["a"].cancel()


def test_the_progress_of_an_upload_restarts_the_time_that_a_node_may_be_silent(monkeypatch):
    async def advance(connection, timeout, original=Connection.advance):
        is_congested.set()
        result = await original(connection, timeout)
        if not connection.response.is_started:
            has_progressed.set()
        return result

    def talk(peer):
        is_congested.wait(PATIENCE)
        upload = Exchange(peer)
        has_progressed.wait(PATIENCE)
        upload.respond(revision=1)

    is_congested, has_progressed = threading.Event(), threading.Event()
    monkeypatch.setattr(Connection, "advance", advance)
    with tcp_server(talk) as address, \
            coterie.connect(f"http://{address}", sessions=False, **CLIENT) as cluster:
        assert cluster.values.put("k", bytes(8 << 20)) == 1 and has_progressed.is_set()


def test_recurring_errors_of_a_watch_are_logged_once(node, monkeypatch, caplog):
    monkeypatch.setattr(retries, "RECURRING", 0)
    monkeypatch.setattr("coterie._core.common.runtime.REPORT_INTERVAL", VALID)
    starting = beside(node.cluster.journal("j").follow)
    node.next("GET journals").stream({"type": "beat", "after": 1}).drop()
    for _ in range(4):
        node.next("GET journals").send("HTTP/1.1 403 Forbidden\r\n\r\n").drop()
    node.next("GET journals").stream({"type": "gap", "first": 2, "last": 3})
    assert take(starting.result(PATIENCE)) == coterie.Gap(2, 3)
    assert caplog.text.count("keeps failing") == 1


def test_the_client_expects_only_fields_that_the_api_describes(cluster):
    transport, request = cluster._inner._client.transport, Request("GET", "openapi.json")
    with mock.patch.dict(replies._FIELDS, {("GET", "openapi.json"): "paths"}):
        api = cluster._thread.run(
            lambda: transport.pools[transport.node].exchange(request, Timing(None, PATIENCE))).json
    for (method, route), field in replies._FIELDS.items():
        path = f"/v1/{route}{{name}}" if route.endswith("/") else f"/v1/{route}"
        responses = api["paths"][path][method.lower()]["responses"]
        [success] = (responses[status] for status in responses if status.startswith("2"))
        schema = success["content"]["application/json"]["schema"]
        if "$ref" in schema:
            schema = api["components"]["schemas"][schema["$ref"].split("/")[-1]]
        assert field in schema["properties"], (method, route)
