"""A leader and observers with a round trip of 320 ms to everybody: no time-out is shorter than what it waits for."""

import concurrent.futures
import contextlib

from harness import check_eventually
from nodes import check, eventually
from stage import VOTERS, need, stage, timed

SITES: dict[str, float] = {"abcdf": 0, "e": 160, "g": 160}


def reads(s: stage) -> None:
    need("a value is put", lambda: s.door("a")("PUT", "values/far", "away", timeout_ms=20_000).status == 200)

    def failures(name: str) -> list[object]:
        answers = [s.door(name)("GET", "values/far", timeout_ms=10_000).body for _ in range(3 if s.options.short else 20)]
        return [a for a in answers if a != b"away"]

    with concurrent.futures.ThreadPoolExecutor(len(VOTERS)) as pool:
        for name, failed in zip(VOTERS, pool.map(failures, VOTERS)):
            check(f"every linearizable read at {name} succeeds", not failed, failed[:1])


def try_unused_lock(s: stage, keeper: str, trier: str, name: str) -> object:
    """What went wrong, or nothing. A node keeps a lock for 10 s after its use."""
    used = s.run(keeper, "--timeout", "20s", "lock", "exec", name, "--", "true")
    try:
        assert used[0] == 0, used
        eventually(lambda: s.door(trier)("GET", f"locks/{name}", stale=True).body.get("held"), within=5)
    except AssertionError as error:
        return f"it is not kept: {error}"
    with contextlib.closing(s.door(trier)("POST", f"locks/{name}", wait_ms=0, timeout_ms=10_000)) as tried:
        return None if tried.status == 200 and tried.line()["type"] == "held" else tried.body or "no hold"


def unused_locks(s: stage) -> None:
    for keeper, trier in ("ea", "ae", "ab"):
        s.check_thrice(f"one try at {trier} gets a lock that {keeper} keeps and nobody uses",
                       lambda i: try_unused_lock(s, keeper, trier, f"{keeper}-{trier}-{i}"))


def observers(s: stage) -> None:
    with timed("from their start until both are ready"):
        for name in "fg":
            s.start(name)
        need("a near and a far observer join", lambda: s.is_led_by("e", "fg"), seen=s.told("fg"))
    for name in "fg":
        check_eventually(f"{name} has a parent", lambda: s.status(name).get("parent"), within=30, seen=s.told(name))
        put = s.door(name)("PUT", f"values/of-{name}", name, timeout_ms=20_000)
        got = s.door(name)("GET", f"values/of-{name}", timeout_ms=20_000)
        check(f"{name} writes and reads", got.body == name.encode(), (put.body, got.body))


def far_leader(s: stage) -> None:
    s.form()
    s.hand_to("e")
    reads(s)
    unused_locks(s)
    observers(s)
    check_eventually("a warns that sessions are short for such a distance", lambda: "session-ttl" in str(s.status("a")["warnings"]),
                     within=30, seen=s.told("a"))
    check("e has led to the end", s.is_led_by("e"), s.told())
