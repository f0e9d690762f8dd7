#!/usr/bin/env python3
"""A crowd: many hosts (crowd_host.cpp), each in a network namespace of its own, of which five vote. Times and costs are printed, and
decide nothing. What is promised at any speed is checked.

usage: COTERIE=path/to/coterie CROWD_HOST=path crowd.py [--nodes N,...] [--only PART,...] [--seconds S] [--crashes N]
         [--together N] [--hold MS] [--key] [--keep DIR]
The parts:
  work     they start, are idle, work, and some crash
  roll     all hosts are restarted while they work
  upgrade  the same, but they first run the previous release. Its library comes from COTERIE_RELEASED, its headers come from git, and
           the compiler is CXX.
  serf     agents of Serf start, are idle, and some crash
Needs root, iproute2 and iptables; without them it exits with 77 and says what is missing.
"""

import argparse
import collections
import contextlib
import os
import pathlib
import random
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import TypeVar

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "integration"))

import network  # noqa: E402
from crowd_nodes import PATIENCE, SEEDS, cost, hosts, processes, serf_agents  # noqa: E402
from harness import check_eventually  # noqa: E402
from nodes import check, eventually, finish, results, skip  # noqa: E402
from released import COMMIT, export, released  # noqa: E402

P = TypeVar("P", bound=processes)
Tell = Callable[[str, float], None]
SMALL = 32  # nodes
BUSY = 3  # nodes that want a processor, for each that there is
CALM = 5  # datagrams of a node a second
SOUNDINGS = 2 * 7 * 6  # datagrams a second by which voters and standbys measure their ways
FULLY_CHECKED = 16  # Up to this size, all nodes check their links to each other every second. Above it, only voters and standbys do.
WAVE = 3  # hosts without a vote that the roll replaces at a time: each is work for all


# ---- what is measured of both systems

def start(p: processes, together: int) -> tuple[float, float]:
    """The seeds, then the others, so many at a time: when the first of these was started, and
    since when the last has listened."""
    for n in p.names[:SEEDS]:
        p.start(n)
    eventually(p.know_all)
    if isinstance(p, hosts):
        eventually(lambda: p.all_say("ready"))
    first, others = time.time(), p.names[SEEDS:]
    for i in range(0, len(others), together):
        make_room(p)
        for n in others[i:i + together]:
            p.start(n)
        last = max(p.listens(n) for n in others[i:i + together])
    return first, last


def make_room(p: processes) -> None:
    """All share this machine's processors, and each start is work for all. So the next waits until few of them wait for one. A small
    crowd is never what keeps a machine busy."""
    if isinstance(p, hosts) and len(p.running) > SMALL:
        eventually(lambda: p.loops_at_work(0.2) < BUSY * len(os.sched_getaffinity(0)), within=PATIENCE / 2)


def meet(p: processes, o: argparse.Namespace, tell: Tell) -> None:
    first, last = start(p, o.together)
    leave_alone(p)
    known = eventually(p.know_all)
    check("all know all", True)
    tell("from the first start to the last (ms)", (last - first) * 1e3)
    tell("from the last start until all know all (ms)", (known - last) * 1e3)


def leave_alone(p: processes) -> None:
    """Nodes remember when they learnt something. Asking them meanwhile would delay it."""
    time.sleep(len(p.names) / 100)


def calm(p: processes, tell: Tell) -> None:
    """News is told for a while after all have it: the longer, the more there is. Datagrams show it; a calm node gossips at most four a second."""
    def rate() -> float:
        before = p.datagrams()
        time.sleep(2)
        return (p.datagrams() - before) / 2

    begun, count = time.monotonic(), len(p.names)
    limit = CALM * count + SOUNDINGS
    if isinstance(p, hosts):
        limit += 2 * count * (count - 1) if count <= FULLY_CHECKED else SOUNDINGS
    eventually(rate, lambda seen: seen < limit, within=PATIENCE)
    tell("then gossip goes on for (s)", time.monotonic() - begun)


def costs(p: processes, seconds: float) -> dict[str, cost]:
    """Of each, a second."""
    before = {n: (time.monotonic(), p.cost(n)) for n in p.running}
    time.sleep(seconds)
    return {n: cost(*((b - a) / (time.monotonic() - at) for a, b in zip(was, p.cost(n)))) for n, (at, was) in before.items()}


def tell_cost(tell: Tell, whose: str, all_of: list[cost]) -> None:
    for unit, values in zip(("processor (ms/s)", "sent (B/s)", "received (B/s)", "sent (packets/s)"), zip(*all_of)):
        tell(f"{whose}: {unit}", statistics.mean(values))


def crash(p: processes, victims: list[str], tell: Tell, what: str, back: Callable[[str], None] = lambda _: None) -> None:
    took, returns = [], []
    for n in victims:
        time.sleep(random.random())  # at any moment between two probes
        killed = time.time()
        p.kill(n)
        leave_alone(p)
        took.append((eventually(lambda: p.know_gone(n)) - killed) * 1e3)
        p.start(n)
        listens = p.listens(n)
        leave_alone(p)
        returns.append((eventually(p.know_all) - listens) * 1e3)
        back(n)
    tell(f"{what} is known to all, median (ms)", statistics.median(took))
    if len(took) > 1:
        tell(f"{what} is known to all, slowest (ms)", max(took))
        tell("back again, it and all know all, median (ms)", statistics.median(returns))


# ---- coterie

def settled_roles(h: hosts) -> dict[str, str]:
    def roles() -> dict[str, str] | None:
        r = h.roles()
        count = collections.Counter(r.values())
        return r if (count["leader"], count["voter"]) == (1, SEEDS - 1) else None
    return eventually(roles)


def tell_costs(h: hosts, seconds: float, tell: Tell, when: str) -> None:
    roles, of = settled_roles(h), costs(h, seconds)
    for role in ("leader", "observer"):
        tell_cost(tell, f"{when}, {role}", [c for n, c in of.items() if roles[n] == role])
    tell(f"{when}, all: processor (ms/s)", sum(c.processor_ms for c in of.values()))


def resume(h: hosts, names: list[str]) -> None:
    eventually(lambda: h.all_say("ready", names))
    h.work(names)


def goes_on(h: hosts) -> None:
    """Owners of both locks get their work done."""
    for what in ("appended", "invalidated"):
        before = len(h.did(what))
        eventually(lambda: len(h.did(what)) > before + 1)


def begin_work(h: hosts, together: int) -> None:
    for i in range(0, len(h.names), together):
        make_room(h)
        h.work(h.names[i:i + together])
    goes_on(h)


def judge(h: hosts, tell: Tell, when: str) -> None:
    goes_on(h)
    h.ask("pause")
    first = h.names[0]
    eventually(lambda: h.json(first, "journal", "append", "orders", "order", "last", "--idempotency-key", "last"))
    eventually(lambda: any(line.endswith(" last") for line in h.lines(first, "seen")))
    entries = eventually(lambda: h.json(first, "journal", "peek", "orders", "--max", "10000"))
    journal = [f"{e['id']} {e['message']}" for e in entries]
    lost = {line for _, line in h.did("appended")} - set(journal)
    check("the journal has what was acknowledged, once", not lost and len({e["message"] for e in entries}) == len(entries), lost or journal)

    def differing() -> list[str]:
        return [n for n in h.names if h.lines(n, "seen")[:len(journal)] != journal]
    check_eventually(f"every host saw each of {len(journal)} entries once, in order", lambda: not differing(), within=PATIENCE)
    fences = [fence for _, fence in h.did("owned")]
    check(f"no two of {len(fences)} owners had a lock at a time", not h.did("shared"), h.did("shared"))
    check("no cache gave a price that all had forgotten", not h.did("stale"), h.did("stale")[:5])
    check_eventually("in the end every cache has the last prices", lambda: h.all_say("fresh"), within=PATIENCE)
    check("no call failed but by a time-out", not h.did("failed"), h.did("failed")[:5])
    tell(f"{when}: owners of a lock", len(fences))
    tell(f"{when}: all have forgotten a price, median (ms)", statistics.median(int(ms) for _, ms in h.did("invalidated")))
    # A cache is cleared when a crashed host returns, and at the first invalidation of a writer that has restarted.
    tell(f"{when}: reloads of an unchanged key, per host", len(h.did("cleared")) / len(h.names))
    tell(f"{when}: calls that timed out", len(h.did("late")))
    for name, what in h.did("late")[:3]:
        print(f"       {name} was late with {what}")


def some_observers(h: hosts, count: int) -> list[str]:
    return random.choices([n for n, role in settled_roles(h).items() if role == "observer"], k=count)


def work(h: hosts, o: argparse.Namespace, tell: Tell) -> None:
    meet(h, o, tell)
    eventually(lambda: h.all_say("ready"))
    calm(h, tell)
    tell_costs(h, o.seconds, tell, "idle")
    crash(h, some_observers(h, o.crashes), tell, "idle, a crash", lambda n: eventually(lambda: h.all_say("ready", [n])))
    begin_work(h, o.together)
    tell_costs(h, o.seconds, tell, "at work")
    tell("memory of a host (MiB)", statistics.median(h.memory_mib(n) for n in h.names[-10:]))
    crash(h, some_observers(h, o.crashes), tell, "at work, a crash", lambda n: resume(h, [n]))
    crash(h, [n for n, role in settled_roles(h).items() if role == "leader"], tell, "the leader's crash", lambda n: resume(h, [n]))
    judge(h, tell, "work")
    if len(h.names) > SMALL:
        lose_for_good(h, tell)


def lose_for_good(h: hosts, tell: Tell) -> None:
    """Hosts that crash together and stay down should cost every other host one clear of its cache."""
    before = set(h.did("cleared"))
    for n in [n for n, role in settled_roles(h).items() if role == "observer"][:WAVE]:
        h.kill(n)
    check_eventually("every cache is cleared after a lasting crash", lambda: {n for n, _ in set(h.did("cleared")) - before} >= set(h.running), within=PATIENCE)
    calm(h, lambda *_: None)
    tell(f"{WAVE} lasting crashes: reloads, per host", len(set(h.did("cleared")) - before) / len(h.running))


def roll(h: hosts, today: str, o: argparse.Namespace, tell: Tell) -> None:
    start(h, o.together)
    eventually(lambda: h.all_say("ready"))
    begin_work(h, o.together)
    h.program = today
    begun, left, statuses = time.monotonic(), list(h.names), {}
    random.shuffle(left)
    while left:
        # Votes move as voters stop. Whoever has one, or may get one, goes alone.
        roles = settled_roles(h)
        wave = [n for n in left if roles[n] == "observer"][:WAVE] if roles[left[0]] == "observer" else left[:1]
        make_room(h)
        statuses.update(zip(wave, h.stop(wave)))
        for n in wave:
            left.remove(n)
            h.start(n)
        resume(h, wave)
    tell("roll: all are replaced (s)", time.monotonic() - begun)
    check("each host stopped in order", not any(statuses.values()), {n: s for n, s in statuses.items() if s})
    eventually(h.know_all)
    level = eventually(lambda: h.json(h.names[0], "status"))["level_supported"]
    eventually(lambda: all((h.json(n, "status") or {}).get("level") == level for n in h.names))
    check("the cluster has the newest feature level", True)
    judge(h, tell, "roll")


def released_host(folder: pathlib.Path) -> str | None:
    """Builds crowd_host with the previous release, or returns None if its library or its headers are missing."""
    with contextlib.suppress(SystemExit):
        [library] = released(folder, "libcoterie.so.?", only=COMMIT).values()
        beside = pathlib.Path(library).parent
        export(beside, "include")
        # An RPATH counts before LD_LIBRARY_PATH, which may name today's library.
        subprocess.run([*os.environ.get("CXX", "c++").split(), "-std=c++20", "-pthread", f"-I{beside}/include", HERE / "crowd_host.cpp", library,
                        f"-Wl,--disable-new-dtags,-rpath,{beside}", "-o", beside / "crowd_host"], check=True)
        return str(beside / "crowd_host")
    return None


def serf(s: serf_agents, o: argparse.Namespace, tell: Tell) -> None:
    meet(s, o, tell)
    calm(s, tell)
    idle = costs(s, o.seconds)
    tell_cost(tell, "idle, observer", list(idle.values()))
    tell("idle, all: processor (ms/s)", sum(c.processor_ms for c in idle.values()))
    tell("memory of a host (MiB)", statistics.median(s.memory_mib(n) for n in s.names))
    crash(s, random.choices(s.names[SEEDS:], k=o.crashes), tell, "idle, a crash")


# ---- the run

class crowd:
    """The namespaces, who runs in them now, and the figures by row and column."""

    def __init__(self, count: int) -> None:
        self.net = network.star([f"n{i}" for i in range(count)])
        self.figures: dict[str, dict[str, float]] = collections.defaultdict(dict)

    @contextlib.contextmanager
    def part(self, p: P, column: str) -> Iterator[tuple[P, Tell]]:
        def tell(row: str, value: float) -> None:
            self.figures[row][column] = value
            print(f"       {row}: {shown(value)}", flush=True)
        print(f"{p.folder.name}:", flush=True)
        try:
            yield p, tell
        except (AssertionError, TimeoutError, ChildProcessError, BrokenPipeError, subprocess.TimeoutExpired) as e:
            check(f"{p.folder.name} comes to its end", False, e)
        finally:
            p.end()

    def end(self) -> None:
        self.net.close()

    def table(self) -> str:
        columns = list(dict.fromkeys(c for row in self.figures.values() for c in row))
        lines = [["", *columns], *([name, *(shown(row[c]) if c in row else "" for c in columns)] for name, row in self.figures.items())]
        return "\n".join(f"{line[0]:52}" + "".join(f"{cell:>13}" for cell in line[1:]) for line in lines)


def shown(value: float) -> str:
    return f"{value:.1f}" if value < 100 and value != int(value) else f"{value:.0f}"


def main() -> None:
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--nodes", type=lambda s: [int(n) for n in s.split(",")], default=[20, 200], help="a column for each")
    p.add_argument("--only", type=lambda s: s.split(","), default=["work", "roll", "upgrade", "serf"])
    p.add_argument("--seconds", type=float, default=10, help="for which costs are counted")
    p.add_argument("--crashes", type=int, default=5)
    p.add_argument("--together", type=int, default=10, help="so many start at a time")
    p.add_argument("--hold", type=int, default=500, help="each owner holds its lock so many ms: the longer, the less work")
    p.add_argument("--key", action="store_true", help="coterie encrypts")
    p.add_argument("--keep", type=pathlib.Path)
    o = p.parse_args()
    if min(o.nodes) < 10 or min(o.crashes, o.together) < 1 or not set(o.only) <= {"work", "roll", "upgrade", "serf"}:
        p.error("at least 10 nodes, one crash and one start at a time; the parts are work, roll, upgrade and serf")
    if o.keep:
        o.keep.mkdir(parents=True, exist_ok=True)
    folder, today = pathlib.Path(tempfile.mkdtemp(prefix="coterie-crowd-", dir=o.keep)), os.environ["CROWD_HOST"]
    with network.ended_in_any_case(lambda: crowd(max(o.nodes)), folder) as c:
        former = released_host(folder) if "upgrade" in o.only else None
        if "upgrade" in o.only and not former:
            skip("an upgrade from a released version", "it needs COTERIE_RELEASED and that version's headers in git")
        for n in o.nodes:
            if "work" in o.only:
                with c.part(hosts(c.net, folder / f"work-{n}", n, today, o.key, o.hold), f"coterie {n}") as (h, tell):
                    work(h, o, tell)
            if "roll" in o.only:
                with c.part(hosts(c.net, folder / f"roll-{n}", n, today, o.key, o.hold), f"coterie {n}") as (h, tell):
                    roll(h, today, o, tell)
            if former:
                with c.part(hosts(c.net, folder / f"upgrade-{n}", n, former, o.key, o.hold), f"upgrade {n}") as (h, tell):
                    roll(h, today, o, tell)
            if "serf" in o.only and not shutil.which("serf"):
                skip("the comparison with Serf", "apt-get install serf")
            elif "serf" in o.only:
                with c.part(serf_agents(c.net, folder / f"serf-{n}", n), f"Serf {n}") as (s, tell):
                    serf(s, o, tell)
        print(c.table())
    if results["failed"] or o.keep:
        print(f"homes and logs are in {folder}")
    else:
        shutil.rmtree(folder)
    finish()


if __name__ == "__main__":
    main()
