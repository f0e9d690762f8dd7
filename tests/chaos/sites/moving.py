"""Machines that are carried about: they get another address, or sleep."""

import contextlib
import signal

from harness import check_eventually
from nodes import check
from paths import recovers
from stage import VOTERS, listener, need, stage, timed
from wan import between


def restarts_elsewhere(s: stage, name: str) -> None:
    """The seed lists go on naming the address that it had."""
    identity = s.status(name)["node_id"]
    with s.away(name):
        s.kill(name)
        s.network.move(name)
        s.start(name)
        recovers(s, f"after {name} has started at another address")
    seen = {(m["id"], m["address"].partition(":")[0], m["role"]) for n in VOTERS for m in [s.members(n)[name]]}
    check("it is the same voter to all, at the new address", seen == {(identity, s.network.addresses[name], "voter")}, seen)


def moves_while_running(s: stage, name: str) -> None:
    """It is known by a host name, which follows."""
    s.network.move(name)
    s.publish_names()
    recovers(s, f"after {name} has got another address while it ran")


def sleeps(s: stage, name: str) -> None:
    """For longer than its session, with a lock, a cache and a value that it knows. Its connections do not outlast that."""
    others = VOTERS.replace(name, "")
    here, there, lock = s.door(name), s.door(others[0]), f"held-by-{name}"
    need("a value is put", lambda: here("PUT", "values/news", "old").status == 200)
    hold, cache = listener(here("POST", f"locks/{lock}", timeout_ms=30_000)), listener(here("GET", "caches/pages"))
    fence = hold.lines[0]["fence"]
    with s.away(name):
        s.signal(name, signal.SIGSTOP)
        s.network.cut(between(name, others))
        with timed("until another has its lock"):
            need("the others have a leader", lambda: s.is_led_by(others, others), seen=s.told(others))
            taken = listener(there("POST", f"locks/{lock}", timeout_ms=30_000))
        check(f"while {name} sleeps another gets its lock, with a larger fence", int(taken.lines[0]["fence"]) > int(fence), taken.lines)
        need("and changes the value", lambda: there("PUT", "values/news", "new").status == 200)
        check("another node invalidates a key", (got := there("DELETE", "caches/pages", key="front")).status < 300, got.body)
        heard = len(cache.lines)
        s.network.forget(name)
        s.signal(name, signal.SIGCONT)
        check_eventually("awake, and without a network yet, it says that the lock is lost", lambda: hold.of("end"),
                         lambda ends: ends and ends[0]["error"]["code"] == "lock_lost", within=20, seen=hold.lines)
        read = here("GET", "values/news", timeout_ms=500)
        check("and gives no old value", read.status >= 500, read.body)
        s.network.heal()
        recovers(s, "with the network")
    check_eventually("it reads the new value", lambda: here("GET", "values/news").body == b"new")
    late = here("PUT", "values/news", "late", lock=lock, fence=fence, timeout_ms=30_000)
    check("its old fence guards nothing", late.code == "lock_lost", late.body)
    check_eventually("its cache forgets the key", lambda: cache.of("reset", heard) or cache.of("invalidated", heard), seen=cache.lines)


def moving(s: stage) -> None:
    s.by_name = {"d"}
    s.form()
    with contextlib.nullcontext() if s.options.short else s.under_load():
        restarts_elsewhere(s, "c")
        moves_while_running(s, "d")
        sleeps(s, "e")
        if not s.options.short:
            for name, fault in (("a", sleeps), ("b", restarts_elsewhere), ("d", moves_while_running)):
                s.hand_to(name)
                fault(s, name)
