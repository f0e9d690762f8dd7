"""One poll serves all caches of a client. The node is a mock."""

from unittest import mock

import coterie
from coterie._core.services import cache_polls

from .lanes import BatchNode
from .session_mock import VALID
from .support import PATIENCE, beside, equal, raises, until

GRANT = {"lease": "1", "position": 0, "valid_ms": VALID * 1000, "reset": False, "invalidated": []}


def names(poll):
    return [cache["name"] for cache in poll.json["caches"]]


def grant(poll, **special):
    return poll.respond(items=[special.get(name, GRANT) for name in names(poll)])


def open_cache(node, name):
    """Grants a new cache its first lease, and returns the cache with the key "k" in it."""
    cache = node.cluster.loading_cache(name, str.upper)
    loading = beside(cache.get, "k")
    equal(names(grant(node.next("POST leases/caches"))), [name])
    loading.result(PATIENCE)
    return cache


def case_a_new_cache_gets_a_lease_beside_the_open_poll_and_then_joins_it(folder):
    with BatchNode(folder) as node:
        a = open_cache(node, "a")
        poll = node.next("POST leases/caches")
        b, c = open_cache(node, "b"), open_cache(node, "c")
        twin = node.cluster.loading_cache("b", str.lower)
        equal(twin.get("K"), "k")
        grant(poll)
        poll = node.next("POST leases/caches")
        equal(sorted(names(poll)), ["a", "b", "c"])
        grant(poll, b={**GRANT, "reset": True, "position": 3},
              c={"error": {"status": 403, "code": "not_allowed"}})
        poll = node.next("POST leases/caches")
        equal({one["name"]: one["leases"][0]["position"] for one in poll.json["caches"]},
              {"a": 0, "b": 3})
        equal((a.peek("k"), b.peek("k"), twin.peek("K")), ("K", None, None))
        raises(coterie.NotAllowed, c.get, "k")

        beside(node.cluster.close)
        equal(poll.peer.recv(1), b"")
        releases = node.next("POST leases/caches").json["caches"]
        equal(sorted((one["name"], one["release"]) for one in releases), [("a", True), ("b", True)])


def case_caches_beyond_the_limit_of_a_poll_get_another_one(folder):
    with BatchNode(folder) as node, mock.patch.object(cache_polls, "MAX_CACHES", 1):
        caches = []
        for name in "ab":
            caches.append(open_cache(node, name))
            equal(names(node.next("POST leases/caches")), [name])


def case_caches_share_a_poll_again_after_an_upgrade(folder):
    with BatchNode(folder) as node:
        cache = node.cluster.loading_cache("a", str.upper)
        beside(cache.get, "k")
        node.next("POST leases/caches").respond(404)
        equal(node.next("POST leases/caches").respond(**GRANT).query["name"], "a")
        single = node.next("POST leases/caches")
        until(lambda: cache.peek("k"))
        node.check_fallbacks().result(PATIENCE)
        single.respond(**GRANT)
        equal((names(node.next("POST leases/caches")), cache.peek("k")), (["a"], "K"))
