"""Settings, snapshots and cursors in the cases that the conformance suite cannot arrange."""

import asyncio
from unittest import mock

import coterie
from coterie._core.services import views
from coterie._core.transport import retries

from .session_mock import SessionNode
from .support import PATIENCE, beside, equal, raises, until


def case_a_setting_ignores_older_and_undecodable_values_and_partial_listings(nodes):
    def receive(revision, value):
        stream.say({"type": "put", "key": "k", "value": value, "revision": revision,
                    "after": revision})
        until(lambda: config._inner._watch()._position == revision)
        return config.get()

    with SessionNode(nodes.folder) as node:
        config = node.cluster.config("k", {"size": 0})
        first = beside(config.get)
        stream = node.next("GET values").stream({"type": "reset"}, {"type": "listed", "after": 5})
        equal(first.result(PATIENCE), {"size": 0})
        setting = beside(config.set, {"size": 9})
        node.open()
        equal(node.next("PUT values").respond(committed=9, revision=9).json, {"size": 9})
        setting.result(PATIENCE)
        equal([receive(7, "7"), receive(10, "10"), receive(11, "{")], [{"size": 9}, 10, 10])
        stream.say({"type": "reset"})
        until(lambda: config._inner._watch()._position == 0)
        equal(config.get(), 10)
        stream.say({"type": "listed", "after": 2})
        until(lambda: config.get() == {"size": 0})
        config.close()
        raises(coterie.Closed, config.get)


def case_a_cursor_without_a_quorum_never_moves_back(nodes):
    def peek(respond):
        peeking = beside(node.cluster.journal("j").peek, "index")
        respond()
        after = node.next("GET journals").respond(items=[]).query["after"]
        return peeking.result(PATIENCE), after

    def with_quorum():
        node.open()
        node.next("GET session/cursors").respond(position=8, trimmed=0)

    def without_quorum():
        node.next("GET session/cursors").respond(503, code="no_quorum", repeat="safe")
        node.next("GET status").respond(quorum=False)
        query = node.next("GET instance-cursors").respond(position=5, trimmed=0).query
        equal((query["instance"], query["consumer"]), ("default/one", "index"))

    with SessionNode(nodes.folder, instance="one") as node:
        equal(peek(with_quorum), ([], "8"))
        with mock.patch.object(retries.Tries, "left", return_value=0):
            equal(peek(without_quorum), ([], "8"))


def case_asyncio_has_settings_snapshots_and_visibility(nodes):
    async def main():
        async with coterie.aio.connect(nodes.paths("a"), timeout=PATIENCE) as cluster:
            config = cluster.config("asyncio/a", [])
            await config.set([1])
            await cluster.values.put("asyncio/b", "2")
            snapshot = cluster.values.snapshot("asyncio/")
            equal(((await snapshot.__anext__()).text, await config.get()), ("[1]", [1]))
            await cluster.values.remove("asyncio/b")
            equal([value.text async for value in snapshot], ["2"])
            assert await cluster.journal("asyncio").wait_visible()

    with mock.patch.object(views, "PAGE_SIZE", 1):
        asyncio.run(main())


def case_closing_a_client_frees_the_views_of_its_snapshots(nodes):
    with SessionNode(nodes.folder) as node:
        snapshot = node.cluster.values.snapshot()
        first = beside(next, snapshot)
        node.next("GET values").respond(items=[{"key": "a"}], next="a", view="7")
        first.result(PATIENCE)
        beside(node.cluster.close)
        equal(node.next("DELETE views").respond().query["view"], "7")
        raises(coterie.Closed, next, snapshot)
