"""Many calls and caches at once on a live cluster, and the connections that they take."""

import asyncio
import contextlib
from unittest import mock

import coterie
from coterie._core.transport import lanes, pool, replies, sockets
from coterie._core.transport.http import Request, Timing

from .support import PATIENCE, beside, equal, raises, until


@contextlib.contextmanager
def counting_connections():
    with mock.patch.object(sockets, "connected", wraps=sockets.connected) as connected:
        yield connected


def case_a_burst_of_calls_shares_a_few_connections_and_writes_exactly_once(nodes):
    async def main():
        async with coterie.aio.connect(nodes.paths("a"), timeout=PATIENCE,
                                       session_ttl=PATIENCE) as cluster:
            cluster._client.transport.attempt_time = PATIENCE
            values = cluster.values
            outcomes = await asyncio.gather(
                *(values.transact(coterie.Add("burst", 1)) for _ in range(1500)),
                *(values.get("burst") for _ in range(1500)))
            equal(sorted(one.result for one in outcomes[:1500]), list(range(1, 1501)))

    with counting_connections() as connected:
        asyncio.run(main())
    assert connected.call_count <= 16, connected.call_count


def case_many_threads_share_a_few_connections(nodes):
    def work(number):
        for count in range(5):
            cluster.values.put(f"threads/{number}", str(count))
            equal(cluster.values.get(f"threads/{number}").text, str(count))

    with counting_connections() as connected, nodes.connect() as cluster:
        cluster._inner._client.transport.attempt_time = PATIENCE
        for thread in [beside(work, number) for number in range(64)]:
            thread.result(PATIENCE)
        slots = lanes.LARGE, lanes.RELEASES, lanes.LOCAL, lanes.READS, lanes.WRITES
        assert connected.call_count <= pool.MAX_BLOCKING + sum(one.with_batches for one in slots)


def case_many_keys_are_read_and_written_and_an_invalid_one_fails_the_call(nodes):
    with nodes.connect() as cluster:
        values, items = cluster.values, {"many/ä b": b"\xff\n", "many/large": bytes(200_000)}
        revisions = values.put_many(items, ttl=600)
        equal(list(values.get_many(["many/none", *items, "many/ä b".encode()]).values()),
              [coterie.Value(key, items[key], revisions[key]) for key in items])
        equal((values.get_many([]), values.put_many({})), ({}, {}))
        equal(list(values.get_many(values.keys("many/"))), sorted(items))
        raises(coterie.BadArgument, values.get_many, "many/large")
        raises(coterie.BadArgument, values.put_many, {"many/a": "", "many/b": "", "\0": ""})


def case_many_caches_share_a_poll(nodes):
    with nodes.connect() as cluster, nodes.connect("b") as other:
        cluster._inner._client.transport.attempt_time = PATIENCE
        with counting_connections() as connected:
            caches = [cluster.loading_cache(f"many.{number}", str.upper) for number in range(100)]
            for cache in caches:
                until(lambda: cache.get("k") and cache.peek("k"))
        assert connected.call_count <= 16, connected.call_count
        other.cache("many.99").invalidate("k", wait=True)
        equal(caches[99].peek("k"), None)


def case_the_client_expects_only_fields_that_the_api_describes(nodes):
    with nodes.connect() as cluster:
        pool = cluster._inner._client.transport.pools[cluster._inner._client.transport.node]
        with mock.patch.dict(replies._FIELDS, {("GET", "openapi.json"): "paths"}):
            api = cluster._thread.run(
                lambda: pool.exchange(Request("GET", "openapi.json"), Timing(None, PATIENCE))).json
    for (method, route), field in replies._FIELDS.items():
        path = f"/v1/{route}{{name}}" if route.endswith("/") else f"/v1/{route}"
        [success] = (one for status, one in api["paths"][path][method.lower()]["responses"].items()
                     if status.startswith("2"))
        schema = success["content"]["application/json"]["schema"]
        if "$ref" in schema:
            schema = api["components"]["schemas"][schema["$ref"].split("/")[-1]]
        assert field in schema["properties"], (method, route)
