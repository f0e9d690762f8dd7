"""Self-loading caches and their leases. A driver's loader returns KEY:N for its Nth load."""

from expect import equal, equals
from rules import rule
from scenarios.caches import cached
from scripted_node import INVALIDATE, LEASES
from waiting import eventually
from wire import FOREVER_MS, drop, hold, ok, problem, proxy, refuse, stream, when

STREAM = "GET caches"


class Leases:
    """Responds to shared and single polls. A poll waits for as long as each of its caches has acknowledged the current position."""

    def __init__(self, node):
        self.node, self.position, self.changes = node, 0, {}
        self.grant = {"lease": "1", "valid_ms": FOREVER_MS, "reset": False, "invalidated": []}

    def __call__(self, poll):
        caches = caches_in(poll)
        self.node.changed.wait_for(lambda: not all(map(self.is_current, caches)), 0.4)
        items = [self.grant | {"position": self.position} | ({} if self.is_current(one) else self.changes.get(one["name"], {})) for one in caches]
        (ok(**items[0]) if poll.name else ok(items=[{"error": item["error"]} if "error" in item else item for item in items]))(poll)

    def is_current(self, cache):
        return not cache.get("release") and any(lease["position"] == self.position for lease in cache.get("leases", []))

    def change(self, **changes):
        """Sends these fields to the cache of each name, and waits for the acknowledgement of the first."""
        with self.node.changed:
            self.position, self.changes = self.position + 1, changes
            self.node.changed.notify_all()
        return self.node.wait(LEASES, lambda poll: any(one["name"] == next(iter(changes)) and self.is_current(one) for one in caches_in(poll)))


def caches_in(poll):
    return [{"name": poll.name, **poll.json}] if poll.name else poll.json["caches"]


def names(poll):
    return sorted(cache["name"] for cache in caches_in(poll))


def keeps(cache, key):
    return cache.load(key=key) == cache.load(key=key)


def open_cache(node, **options):
    leases = Leases(node)
    node.on(LEASES, leases)
    return leases, node.connect().cache(name="a", max_entries=10, **options)


@rule("Cache leases", "One poll serves all caches, each with its own outcome, and closing releases their leases", timing=True)
def shared_poll(node):
    leases = Leases(node)
    node.on(LEASES, leases)
    client = node.connect()
    a, b, c = (client.cache(name=name, max_entries=10) for name in "abc")
    before = [cached(cache, "k") for cache in (a, b, c)]
    node.wait(LEASES, lambda poll: names(poll) == ["a", "b", "c"])
    leases.change(b={"reset": True}, c={"error": problem("not_allowed")})
    equal([cache.load(key="k") == old for cache, old in zip((a, b), before)], [True, False])
    client.close()
    eventually(lambda: {one["name"] for poll in node.seen(LEASES) for one in caches_in(poll) if one.get("release")} >= {"a", "b"})


@rule("Cache leases", "A continuation lists only the caches that got a result, and all are listed when it ends")
def continued_poll(node):
    leases = Leases(node)
    node.on(LEASES, leases)
    client = node.connect()
    caches = [client.cache(name=name, max_entries=10) for name in "abc"]
    before = [cached(cache, "k") for cache in caches]
    # The continuations form a chain. The last step ends it without a result for the other caches, as another node would.
    steps, listed = {"0": ("b", "7"), "7": ("c", "8"), "8": ("c", None)}, {}

    def respond(poll):
        step = poll.headers.get("coterie-continuation")
        if "8" in listed or step is None or (step == "0" and names(poll) != ["a", "b", "c"]):
            return leases(poll)
        listed[step], (name, following) = names(poll), steps[step]
        item = leases.grant | {"name": name, "position": 0, "invalidated": [{"key": "k"}]}
        ok(items=[item], **({"continuation": following} if following else {}))(poll)

    node.on(LEASES, respond)
    last = node.wait(LEASES, lambda poll: poll.headers.get("coterie-continuation") == "8")
    after = node.wait(LEASES, lambda poll: node.requests.index(poll) > node.requests.index(last) and len(names(poll)) > 1)
    equal((listed, names(after), after.headers["coterie-continuation"]), ({"0": ["a", "b", "c"], "7": ["b"], "8": ["c"]}, ["a", "b", "c"], "0"))
    equal([cache.load(key="k") == old for cache, old in zip(caches, before)], [True, False, False])


@rule("Cache leases", "A poll that is restarted for a new cache renews all leases, so that restarts cannot starve them", timing=True,
      unsupported=("Python",))
def restarted_poll(node):
    leases = Leases(node)
    node.on(LEASES, when(lambda poll: "coterie-continuation" in poll.headers and names(poll) == ["a"], hold, leases))
    client = node.connect()
    cached(client.cache(name="a", max_entries=10), "k")
    node.wait(LEASES, is_held=True)
    cached(client.cache(name="b", max_entries=10), "k")
    equal(node.wait(LEASES, lambda poll: names(poll) == ["a", "b"]).headers.get("coterie-continuation"), None)


@rule("Cache leases", "A cache is bypassed when its lease ends, and cleared by a late extension", slow=True, timing=True)
def expired_lease(node):
    leases = Leases(node)
    leases.grant["valid_ms"] = 2000
    node.on(LEASES, leases)
    cache = node.connect().cache(name="a", max_entries=10)
    before = cached(cache, "k")
    node.on(LEASES, hold)
    eventually(lambda: keeps(cache, "other"), equals(False))
    leases.grant["valid_ms"] = FOREVER_MS
    node.on(LEASES, leases)
    assert cached(cache, "k") != before


@rule("Cache leases", "A lease from another node clears the cache")
def other_lease(node):
    leases, cache = open_cache(node)
    before = cached(cache, "k")
    leases.grant["lease"] = "2"
    leases.change(a={})
    assert cache.load(key="k") != before


@rule("Cache leases", "An invalidation removes only its key, and discards a load that is in progress")
def invalidated_load(node):
    leases, cache = open_cache(node, slow_key="slow")
    before = [cached(cache, key) for key in ("k", "other")]
    loading = cache.begin("load", key="slow")
    load = cache.take()
    leases.change(a={"invalidated": [{"key": "slow"}, {"key": "k"}]})
    load.finish(outcome="done")
    stale, loading = loading.take(), cache.begin("load", key="slow")
    cache.take().finish(outcome="done")
    equal((loading.take() == stale, [cache.load(key=key) == old for key, old in zip(("k", "other"), before)]), (False, [False, True]))


@rule("Cache leases", "Invalidating a key sends that key")
def invalidated_key(node):
    node.connect().invalidate_key(name="a", key="k")
    equal((node.distinct(INVALIDATE, "name"), node.distinct(INVALIDATE, "key")), (["a"], ["k"]))


@rule("Cache leases", "Without leases, a cache follows a stream, and is bypassed while that is unverified or cut", timing=True)
def no_leases(node):
    node.on(LEASES, refuse("not_found"))
    node.on(STREAM, stream({"type": "reset"}), hold)
    cache = node.connect().cache(name="a", max_entries=10)
    before, request = cached(cache, "k"), node.wait(STREAM)
    equal(request.needs_quorum, False)
    request.say({"type": "invalidated", "key": "k"})
    eventually(lambda: cache.load(key="k") != before)
    for is_verified in (False, True):
        request.say({"type": "verified", "is": is_verified})
        eventually(lambda: {keeps(cache, "k") for _ in range(3)}, equals({is_verified}))
    drop(request)
    node.wait(STREAM, count=2)
    assert not keeps(cache, "k")
    node.on(STREAM, stream({"type": "reset"}))
    eventually(lambda: keeps(cache, "k"))


@rule("End a fallback", "A cache moves from the stream to a lease", slow=True)
def stream_to_lease(node):
    node.on(LEASES, refuse("not_found"))
    node.on(STREAM, stream({"type": "reset"}))
    cache = node.connect().cache(name="a", max_entries=10)
    before = cached(cache, "k")
    node.on(LEASES, Leases(node))
    node.wait_closed(node.wait(STREAM))
    node.wait(LEASES, lambda poll: caches_in(poll)[0]["leases"])
    assert cached(cache, "k") != before


@rule("End a fallback", "A cache has its own poll while a proxy refuses the shared one, and then moves with its entries", slow=True,
      unsupported=("TypeScript", "Java"))
def single_to_shared(node):
    leases = Leases(node)
    node.on(LEASES, when(lambda poll: poll.name, leases, proxy(403)))
    cache = node.connect().cache(name="a", max_entries=10)
    before = cached(cache, "k")
    node.on(LEASES, leases)
    node.wait(LEASES, lambda poll: caches_in(poll)[0]["leases"], count=2, name=None)
    equal((cache.load(key="k"), node.seen(STREAM)), (before, []))


@rule("Cache leases", "A copy is stored only while the cache has a single lease")
def copy_with_two_leases(node):
    leases, cache = open_cache(node, by_copy=True, schema=1)
    cached(cache, "k")
    leases.change(a={"invalidated": [{"key": "k", "schema": 1, "value": "first"}]})
    equal(cache.load(key="k"), "first")
    leases.grant["lease"] = "2"
    leases.change(a={"invalidated": [{"key": "k", "schema": 1, "value": "second"}]})
    assert cache.load(key="k").startswith("k:")
