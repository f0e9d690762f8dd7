"""Who leads when sites are far apart: the voter from which all are nearest, and then no other."""

import time

from harness import check_eventually
from nodes import check, eventually, never
from stage import VOTERS, need, stage, timed
from wan import between, rule


def force_to_lead(s: stage, name: str) -> None:
    """The others are cut from each other, so that no other can win."""
    others = VOTERS.replace(name, "")
    s.network.cut(between(others, others))
    need(f"{name} leads while the others are cut from each other", lambda: s.is_led_by(name, name + others), seen=s.told())
    s.network.heal()


def keeps_its_leader(s: stage, what: str, seconds: float) -> None:
    term = s.term()
    check(f"{what} for {seconds:.0f} s", never(lambda: s.term("c") != term and str(s.told()), seconds))


def comes_near(s: stage, candidates: str) -> None:
    with timed("from the heal to the move"):
        need(f"within 2 minutes {' or '.join(candidates)} leads", lambda: s.is_led_by(candidates), within=120, seen=s.told())


def placement(s: stage) -> None:
    s.form()
    force_to_lead(s, "e")
    comes_near(s, "ab")
    check_eventually("all say why", lambda: all(s.status(n).get("leader_reason") for n in VOTERS), within=20, seen=s.told())
    print(f"       {s.status(s.agreed_leader() or 'a').get('leader_reason')}")
    check_eventually("all append", s.all_append)
    if not s.options.short:
        keeps_its_leader(s, "it stays", 90)
    s.network.everywhere(rule(loss=0.08, jitter_ms=10))
    seconds = 12 if s.options.short else 40
    s.check_thrice(f"under 8 % loss and jitter all append, and nothing moves for {seconds} s", lambda _: unrest(s, seconds))
    check("packets were lost", s.network.counts()["lost"])
    s.network.heal()
    check_eventually("afterwards all are well", s.is_whole, seen=s.told())


def unrest(s: stage, seconds: float) -> str | None:
    term, end = s.term(), time.monotonic() + seconds
    while time.monotonic() < end:
        for name in VOTERS:
            try:
                eventually(lambda: s.appends(name), within=20)
            except AssertionError:
                return f"{name} cannot append: {s.told()}"
        time.sleep(0.5)
    return None if s.term() == term else f"term {term} before, now {s.told()}"
