"""Paths that fail without a word: in one direction, for old connections, for large packets."""

import itertools
import time

from harness import check_eventually
from nodes import check, eventually
from stage import VOTERS, lazily, need, stage, timed
from wan import rule

SMALLEST_MTU = 1280  # of IPv6, whose heads leave 1232 bytes for a datagram


def leader_and_others(s: stage) -> tuple[str, str]:
    leader = eventually(s.agreed_leader, within=60)
    check("all have one leader", leader)
    return str(leader), VOTERS.replace(str(leader), "")


def recovers(s: stage, what: str) -> None:
    with timed("until all append"):
        need(f"{what} all append", s.all_append, seen=s.told())
    need("and see each other", s.is_whole, seen=s.told())


def one_way(s: stage) -> None:
    for what, is_heard in (("is not heard", False), ("hears nobody", True)):
        leader, others = leader_and_others(s)
        s.network.cut((n, leader) if is_heard else (leader, n) for n in others)
        with timed("until the others append"):
            check_eventually(f"a leader that {what} is replaced", lambda: s.is_led_by(others, others) and s.all_append(others), seen=s.told())
        check_eventually("and does not believe that it leads", lambda: s.status(leader)["leader"] != leader, seen=s.told())
        s.network.heal()
        recovers(s, "after the heal")
    if not s.options.short:
        deaf_follower(s)


def deaf_follower(s: stage) -> None:
    s.hand_to("a")
    term = s.term()
    s.network.cut([("a", "d")])
    time.sleep(15)  # Terms only rise, so the last one reveals any election during the fault.
    check("a follower that does not hear its leader causes no election", s.term() == term, s.told())
    check_eventually("the others append", lambda: s.all_append("abce"), seen=s.told())
    s.network.heal()
    recovers(s, "after the heal")


def lost_connections(s: stage) -> None:
    """Datagrams pass all the while, so gossip sees nothing of it."""
    for whose in ("everybody's",) if s.options.short else ("a follower's", "the leader's", "everybody's"):
        leader, others = leader_and_others(s)
        before = s.network.counts()
        for name in {"a follower's": others[-1], "the leader's": leader, "everybody's": VOTERS}[whose]:
            s.network.forget(name)
        recovers(s, f"after {whose} connections came to stand still")
        news = s.network.counts() - before
        check("by new connections", news["forgotten"] and news["dialled"], news)


def fill_datagrams(s: stage, mark: str) -> None:
    """Statements with long tags, of all nodes at once."""
    for name in VOTERS:
        s.door(name).must("PATCH", "node", {"tags": {"filling": mark * 400}})
    check_eventually("all hear of each other's long tags", lambda: all(m["tags"].get("filling") == mark * 400 for n in VOTERS for m in s.members(n).values()))


def long_values(s: stage) -> None:
    value = bytes(range(256)) * 400
    for here, there in ("ae", "ea"):
        if check_eventually(f"{here} stores 100 KiB", lambda: s.door(here)("PUT", f"values/long-{here}", value).status == 200, seen=s.told()):
            check_eventually(f"100 KiB go from {here} to {there}", lambda: s.door(there)("GET", f"values/long-{here}").body == value, seen=s.told())


def small_packets(s: stage) -> None:
    """The path shrinks under open connections, and routers say so."""
    before = s.network.counts()
    s.network.everywhere(rule(mtu=SMALLEST_MTU))
    long_values(s)
    check("though segments were too big at first", (s.network.counts() - before)["segments_too_big"])
    s.network.heal()


def black_hole(s: stage) -> None:
    """A tunnel that fits TCP's segments, and drops larger datagrams without a word. Before any node starts."""
    s.network.clamp(SMALLEST_MTU)
    s.network.everywhere(rule(mtu=SMALLEST_MTU, told=False))
    s.form()
    marks = itertools.cycle("xyz")

    def was_full() -> bool:
        fill_datagrams(s, next(marks))
        return s.network.counts()["largest_datagram"] > 1000

    check_eventually("datagrams are filled", was_full, within=30, seen=lazily(s.network.counts))
    long_values(s)
    counts = s.network.counts()
    check(f"the largest has {counts['largest_datagram']} bytes, and all fit", counts["largest_datagram"] <= 1232 and not counts["datagrams_too_big"], counts)
    s.network.heal()


def silent_paths(s: stage) -> None:
    s.form()
    with s.under_load():
        one_way(s)
        lost_connections(s)
        small_packets(s)
