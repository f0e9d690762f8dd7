"""A site with two voters and an observer is cut off: it goes on with what needs no majority, and its return is calm."""

import collections
import concurrent.futures
import re
import time

from harness import check_eventually
from nodes import check
from stage import VOTERS, listener, need, stage, timed
from wan import between

SITES: dict[str, float] = {"ab": 0, "c": 10, "def": 20}
MAJORITY, SITE, ALL = "abc", "def", "abcdef"
WAITING, INVALIDATED = 30, 200


def append(s: stage, name: str, journal: str, message: str, keyed: bool) -> bool:
    """As docs/how-to/use-the-http-api.md tells clients to repeat. False: nobody knows."""
    for _ in range(20):
        got = s.door(name)("POST", f"journals/{journal}", message, {"Idempotency-Key": message} if keyed else None, timeout_ms=55_000)
        if got.status == 201 or got.body["repeat"] == "no" or (got.body["repeat"] == "same_key" and not keyed):
            return got.status == 201
        time.sleep(1)
    return False


def still_seen(s: stage) -> dict[str, str]:
    states = {f"{m} by {n}": s.members(n)[m]["state"] for n, m in between(MAJORITY, SITE)}
    return {who: state for who, state in states.items() if state not in ("unreachable", "failed")}


def old_answers(s: stage, changed_at: float) -> None:
    """The value was changed elsewhere before `changed_at`."""
    for name in SITE:
        least_ms = (time.monotonic() - changed_at) * 1000
        got = s.door(name)("GET", "values", prefix="price", stale=True).body
        is_honest = [v["value"] for v in got.get("items", [])] == ["old"] and (got["as_of"]["age_ms"] or 0) >= least_ms
        check(f"{name} answers a stale read, and says that it is as old as it is", is_honest, (got, least_ms))
        refused = [s.door(name)("GET", "values/price", **how) for how in ({"max_age_ms": 1000}, {"timeout_ms": 200})]
        check(f"{name} refuses reads that have to be newer", all(r.status >= 500 for r in refused), [r.body for r in refused])
        status = s.status(name)
        check(f"{name}'s status says that it has no majority", not status["quorum"] and not status["ready"], status)
        age = re.search(r"(\d+) s old", str(status["warnings"]))
        check("and how old its state may be", age and int(age[1]) >= least_ms / 1000, (status["warnings"], least_ms))


def within_the_site(s: stage, caches: dict[str, listener], mark: str) -> None:
    s.door("d").must("PATCH", "node", {"tags": {"mark": mark}})
    check_eventually("gossip goes on within the site", lambda: all(s.members(n)["d"]["tags"].get("mark") == mark for n in SITE))
    hears = listener(s.door("f")("GET", f"messages/{mark}"))
    check_eventually("and messages", lambda: s.door("e")("POST", f"messages/{mark}", "hello").status == 202 and hears.of("message"), seen=hears.lines)
    waited = s.door("d")("DELETE", "caches/prices", key=mark, wait=True, timeout_ms=500)
    check("a waiting invalidation is not confirmed", waited.code == "indeterminate", waited.body)
    check_eventually("and invalidations", lambda: all({"type": "invalidated", "key": mark} in caches[n].lines for n in SITE))
    check_eventually("whose caches are told that they may miss some", lambda: all(not caches[n].of("verified")[-1]["is"] for n in SITE))


def caches_return(caches: dict[str, listener], heard: dict[str, int], missed: dict[str, set[str]]) -> None:
    def has_forgotten(name: str) -> bool:
        return bool(caches[name].of("reset", heard[name])) or missed[name] <= {line["key"] for line in caches[name].of("invalidated", heard[name])}

    check_eventually("all caches forget what they missed", lambda: [n for n in ALL if not has_forgotten(n)], lambda stale: not stale)
    check_eventually("and are verified again", lambda: all(caches[n].of("verified")[-1]["is"] for n in SITE))


def appends_return(s: stage, journal: str, waiting: dict[tuple[str, bool], concurrent.futures.Future[bool]]) -> None:
    taken = {message: done.result() for (message, _), done in waiting.items()}
    check("each waiting append with a key is acknowledged", all(taken[message] for message, keyed in waiting if keyed), taken)
    for name in "af":
        there = collections.Counter(e["message"] for e in s.door(name)("GET", f"journals/{journal}", limit=1000, timeout_ms=30_000).body["items"])
        wrong = {m: there[m] for m in taken if there[m] > 1 or (taken[m] and not there[m])}
        check(f"{name} has each of the {sum(taken.values())} acknowledged ones once, and no other twice", not wrong, wrong)


def cut_and_return(s: stage, caches: dict[str, listener], mark: str, seconds: float) -> dict[str, int]:
    """Of what the return took too many."""
    need("a value is known everywhere", lambda: s.door("a")("PUT", "values/price", "old").status == 200
         and all(s.door(n)("GET", "values/price").body == b"old" for n in SITE))
    need("the site knows how old its state is", lambda: all(s.door(n)("GET", "values/price", max_age_ms=5000).status == 200 for n in SITE))
    s.network.cut(between(MAJORITY, SITE))
    pool = concurrent.futures.ThreadPoolExecutor(2 * WAITING)

    def appends(when: str) -> dict[tuple[str, bool], concurrent.futures.Future[bool]]:
        return {(f"{when}-{i}", i % 2 == 0): pool.submit(append, s, SITE[i % 3], mark, f"{when}-{i}", i % 2 == 0) for i in range(WAITING)}

    waiting = appends("early")
    need("the majority goes on", lambda: s.door("a")("PUT", "values/price", "new").status == 200, seen=s.told())
    changed_at = time.monotonic()
    keys = {f"{mark}-{i}" for i in range(INVALIDATED)}
    for key in keys:
        s.door("b").must("DELETE", "caches/prices", key=key)
    need("each side misses the other", lambda: not still_seen(s))
    time.sleep(max(0, changed_at + seconds - time.monotonic()))  # the fault's length: sessions end, and connections
    old_answers(s, changed_at)
    within_the_site(s, caches, mark)
    waiting |= appends("late")
    term, heard, before = s.term(MAJORITY), {n: len(caches[n].lines) for n in ALL}, s.network.counts()
    s.network.heal()
    with timed("from the heal until all are ready"):
        need("the site comes back", lambda: s.agreed_leader(ALL), seen=s.told(ALL))
    need("all see each other", lambda: s.is_whole(ALL), seen=s.told(ALL))
    appends_return(s, mark, waiting)
    missed = {n: keys if n in SITE else {mark} for n in ALL}
    caches_return(caches, heard, missed)
    # What it took, and what it may take: each key once, a reset for each node that was away, three dials for each direction.
    cost = {"elections": (s.term() - term, 0), "dials": ((s.network.counts() - before)["dialled"], 3 * len(between(MAJORITY, SITE)))}
    for name in ALL:
        cost[f"keys at {name}"] = (len(caches[name].of("invalidated", heard[name])), len(missed[name]))
        cost[f"resets at {name}"] = (len(caches[name].of("reset", heard[name])), len(SITE))
    print("       the return took " + ", ".join(f"{what}: {took}" for what, (took, _) in cost.items() if took))
    return {what: took for what, (took, most) in cost.items() if took > most}


def cut_off(s: stage) -> None:
    s.form()
    s.hand_to("a")
    s.start("f")
    need("an observer joins", lambda: s.is_whole(VOTERS + "f"), seen=s.told(ALL))
    caches = {n: listener(s.door(n)("GET", "caches/prices")) for n in ALL}
    s.check_thrice("nothing storms at the return: no election, few dials, few invalidations",
                   lambda i: cut_and_return(s, caches, f"cut{i}", 7 if s.options.short else (7, 20, 45)[i]))
