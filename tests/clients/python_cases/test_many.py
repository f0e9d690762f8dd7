"""The keys of `get_many` share their first attempt, and `put_many` fits into the window."""

from __future__ import annotations

import asyncio
import gc
import re
from typing import Any
from unittest import mock

import pytest
from pytest import raises

import coterie
from coterie._core.services import many
from coterie._core.session.window import URGENT_SHARE
from coterie._core.transport import batches, lanes, retries
from mock_node import Exchange, MockNode
from support import CLIENT, PATIENCE, LiveCluster, beside
from waiting import eventually

HEAD = f"HTTP/1.1 200 OK\r\nContent-Type: {batches.RESPONSE_TYPE}\r\n"


def started(cluster: coterie.Cluster) -> coterie.Cluster:
    """Returns the client after its first response, before which no keys share an attempt."""
    cluster.status()
    eventually(lambda: not cluster._inner._client.transport.on_answer)
    return cluster


def read_lane(cluster: coterie.Cluster) -> Any:
    transport = cluster._inner._client.transport
    return transport._lanes[transport.nodes[0]]._reads


def next_batch(node: MockNode) -> Exchange:
    """Accepts the empty batch that tests a connection, and returns the batch that follows it."""
    return Exchange(node.next("POST batch").send(HEAD + "Content-Length: 0\r\n\r\n").peer)


def keys_in(batch: Exchange) -> list[str]:
    return re.findall(r"name=([^&]*)", batch.body.decode())


def value_frame(position: int, text: str) -> str:
    return f'{position} 200 {len(text)}\tETag: "7"\n{text}'


def error_frame(position: int, status: int, code: str) -> str:
    problem = f'{{"code":"{code}","repeat":"no"}}'
    return f"{position} {status} {len(problem)}\n{problem}"


def respond(batch: Exchange, *frames: str) -> None:
    body = "".join(frames)
    batch.send(f"{HEAD}Connection: close\r\nContent-Length: {len(body)}\r\n\r\n{body}").drop()


def respond_with_name(read: Exchange) -> None:
    key = read.query["name"]
    read.send(f'HTTP/1.1 200 OK\r\nETag: "7"\r\nConnection: close\r\nContent-Length: {len(key)}'
              f"\r\n\r\n{key}").drop()


def texts(found: dict[str, coterie.Value]) -> list[tuple[str, str]]:
    return [(key, value.text) for key, value in found.items()]


@pytest.mark.usefixtures("both_modes")
@pytest.mark.parametrize("count", [1, 2, 2 * lanes.MAX_ITEMS + 1])
def test_get_many_returns_the_existing_keys_in_order(nodes: LiveCluster, name: str,
                                                     count: int) -> None:
    with nodes.connect() as cluster:
        keys = [f"{name}/{number}" for number in reversed(range(count))]
        revisions = started(cluster).values.put_many({key: key for key in keys[::2]})
        assert list(cluster.values.get_many(keys + keys).items()) == [
            (key, coterie.Value(key, key.encode(), revisions[key])) for key in keys[::2]]


def test_get_many_repeats_only_the_keys_that_have_failed(node: MockNode) -> None:
    node.has_batches = True
    reading = beside(started(node.cluster).values.get_many, list("abc"), stale=True)
    batch = next_batch(node)
    assert keys_in(batch) == list("abc") and batch.body.count(b"stale=true") == 3
    respond(batch, value_frame(2, "c"), error_frame(1, 404, "not_found"),
            error_frame(0, 503, "no_quorum"))
    respond_with_name(retry := node.next("GET values"))
    assert texts(reading.result(PATIENCE)) == [("a", "a"), ("c", "c")]
    assert retry.query["stale"] == "true" and node.count("GET values") == 1


def test_get_many_repeats_a_key_while_the_others_are_still_arriving(node: MockNode) -> None:
    node.has_batches = True
    reading = beside(started(node.cluster).values.get_many, list("ab"))
    early, late = error_frame(1, 503, "no_quorum"), value_frame(0, "a")
    batch = next_batch(node).send(f"{HEAD}Content-Length: {len(early + late)}\r\n\r\n{early}")
    respond_with_name(node.next("GET values"))
    batch.send(late)
    assert texts(reading.result(PATIENCE)) == [("a", "a"), ("b", "b")]
    assert node.count("GET values") == 1


def test_a_leftover_key_does_not_wait_for_the_rest_of_its_group(node: MockNode) -> None:
    node.has_batches, values = True, started(node.cluster).values
    with mock.patch.object(lanes, "MAX_ITEMS", 2):
        reading = beside(values.get_many, list("abc"))
        first, second = sorted((next_batch(node), next_batch(node)), key=keys_in)
    assert keys_in(second) == ["c"]
    respond(second, value_frame(0, "c"))
    respond(first, value_frame(0, "a"), value_frame(1, "b"))
    assert texts(reading.result(PATIENCE)) == [(key, key) for key in "abc"]


def test_a_late_missing_key_does_not_keep_the_values_alive(node: MockNode) -> None:
    def values_alive() -> int:
        return sum(type(one) is coterie.Value and one.key == "kept" for one in gc.get_objects())

    node.has_batches, values = True, started(node.cluster).values
    early, late = error_frame(0, 503, "no_quorum"), error_frame(1, 404, "not_found")
    gc.disable()
    try:
        reading = beside(lambda: list(values.get_many(["kept", "missing"])))
        batch = next_batch(node).send(f"{HEAD}Content-Length: {len(early + late)}\r\n\r\n{early}")
        retry = node.next("GET values")
        batch.send(late)
        respond_with_name(retry)
        assert reading.result(PATIENCE) == ["kept"]
        eventually(lambda: not values_alive())
    finally:
        gc.enable()


def test_get_many_raises_the_refusal_of_a_key(node: MockNode) -> None:
    node.has_batches = True
    reading = beside(started(node.cluster).values.get_many, list("ab"))
    respond(next_batch(node), value_frame(0, "a"), error_frame(1, 403, "not_allowed"))
    raises(coterie.NotAllowed, reading.result, PATIENCE)
    assert node.count("GET values") == 0


def test_get_many_reads_each_key_alone_if_a_proxy_blocks_batches(node: MockNode) -> None:
    for _ in range(2):  # Only the first call has to detect the proxy.
        reading = beside(started(node.cluster).values.get_many, list("abcdef"))
        for _ in "abcde":
            respond_with_name(node.next("GET values"))
        missing = node.next("GET values").respond(404).query["name"]
        assert texts(reading.result(PATIENCE)) == [(key, key) for key in "abcdef" if key != missing]
        assert read_lane(node.cluster).is_idle()


def test_get_many_times_out_at_a_silent_node(node: MockNode) -> None:
    node.has_batches = True
    values = started(node.cluster).values
    with retries.time_limit(0.05):
        raises(coterie.Unavailable, values.get_many, list("ab"))


def test_closing_ends_get_many(node: MockNode) -> None:
    node.has_batches = True
    reading = beside(started(node.cluster).values.get_many, list("ab"))
    next_batch(node)
    node.cluster.close()
    raises(coterie.Closed, reading.result, PATIENCE)


def test_a_cancelled_get_many_withdraws_its_waiting_keys(node: MockNode) -> None:
    node.has_batches, cluster = True, started(node.cluster)
    with mock.patch.object(lanes, "MAX_ITEMS", 2):
        reading = cluster._thread.submit(cluster._inner.values.get_many(list("abcdef")))
        sent = [next_batch(node) for _ in range(lanes.READS.with_batches)]
    reading.cancel()
    eventually(lambda: not read_lane(cluster)._queue)
    for batch in sent:
        batch.drop()
    eventually(read_lane(cluster).is_idle)
    assert node.count("POST batch") == len(sent)


def test_the_waiting_keys_of_get_many_leave_a_node_that_has_failed(
        node: MockNode, nodes: LiveCluster, other: coterie.Cluster, name: str) -> None:
    items = {f"{name}/{number}": str(number) for number in range(6)}
    other.values.put_many(items)
    node.has_batches = True
    with coterie.connect([node.path, nodes.folder / "a"], **CLIENT) as cluster, \
            mock.patch.object(lanes, "MAX_ITEMS", 2):
        reading = beside(started(cluster).values.get_many, items)
        first, second = sorted((next_batch(node), next_batch(node)), key=keys_in)
        first.drop()
        eventually(lambda: not read_lane(cluster)._queue)
        second.drop()
        assert texts(reading.result(PATIENCE)) == list(items.items())
    assert node.count("POST batch") == 2


async def test_put_many_leaves_room_in_the_window(nodes: LiveCluster, name: str) -> None:
    async def put(*arguments: object, **options: object) -> int:
        await resumes.wait()
        return 1

    async with nodes.connect_async() as cluster:
        await cluster.values.put(name, "")
        size, resumes = cluster._client.sessions.latest.window.size, asyncio.Event()
        assert many.MAX_WRITES < size - size // URGENT_SHARE
        with mock.patch.object(coterie.aio.Values, "put", side_effect=put) as puts:
            writing = asyncio.create_task(
                cluster.values.put_many({str(number): "" for number in range(size)}))
            await asyncio.to_thread(eventually, lambda: puts.call_count >= many.MAX_WRITES)
            assert puts.call_count == many.MAX_WRITES
            resumes.set()
            assert len(await writing) == size
