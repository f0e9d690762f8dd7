#!/usr/bin/env python3
"""Coterie beside etcd in the same namespaces: five voters near each other, and 0, 0, 10, 20 and 40 ms each way from a common net.

usage: COTERIE=path CHAOS_WIRE=path bench.py [--samples N] [--deaths N] [near] [far] [death]

  near, far   appends, linearizable reads and new locks from each site, one at a time, by HTTP. `needed` is a round trip to the leader
              and one from there to a majority, for which a voter that reads counts itself; `x` is p50 over that. etcd is led from
              the best site, and from the worst.
  death       from the leader's end until an append that began after it is acknowledged at c

It judges no time. Without etcd (package etcd-server) that is left out. Needs what run.py needs, and exits with 77 without it.
"""

import argparse
import concurrent.futures
import contextlib
import math
import pathlib
import shutil
import signal
import statistics
import sys
import threading
import time
from collections.abc import Iterator

TESTS = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(TESTS / "chaos"), str(TESTS / "integration")]

import network  # noqa: E402
from nodes import workspace  # noqa: E402
from stage import SPREAD, VOTERS, stage  # noqa: E402
from systems import FAILURES, coterie, etcd  # noqa: E402
from wan import wan  # noqa: E402

CALLS = ("append", "read", "lock")
Times = dict[tuple[str, str], list[float]]  # milliseconds, by call and site


@contextlib.contextmanager
def running(sites: dict[str, float], etcd_leaders: str) -> Iterator[tuple[wan, list[coterie | etcd]]]:
    options = argparse.Namespace(ttl=5, client="true")
    with workspace("coterie-sites-") as name, contextlib.ExitStack() as ending:
        folder = pathlib.Path(name)
        s = ending.enter_context(network.ended_in_any_case(lambda: stage(folder, sites, options), folder))
        systems: list[coterie | etcd] = [coterie(s)]
        for i, leader in enumerate(etcd_leaders if shutil.which("etcd") else ""):
            systems.append(peer := etcd(s.network, folder, 2379 + 2 * i, leader))
            ending.callback(peer.end)
        yield s.network, systems


def measure(system: coterie | etcd, sites: str, samples: int) -> Times:
    times: Times = {}
    for site in sites:
        with contextlib.closing(system.client(site)) as client:
            for call in CALLS:
                getattr(client, call)()  # the first one makes connections and a lease
                for _ in range(samples):
                    began = time.monotonic()
                    times.setdefault((call, site), []).append((getattr(client, call)() - began) * 1000)
    return times


def figures(times: list[float], needed: float) -> str:
    p50, p99 = statistics.median(times), sorted(times)[math.ceil(0.99 * len(times)) - 1]
    return f"{needed:8.0f}{p50:8.1f}{p99:8.1f}{f'{p50 / needed:.2f}' if needed else '':>6}"


def latencies(title: str, sites: dict[str, float], samples: int) -> None:
    is_far = any(sites.values())
    with running(sites, "ae" if is_far else "a") as (net, systems):
        if not is_far:
            systems[0].lead_from("a")
        callers, leaders, before = "acde" if is_far else "ab", [s.leader() for s in systems], net.counts()
        # Far apart they wait nearly all the time, so they are measured side by side.
        with concurrent.futures.ThreadPoolExecutor(len(systems) if is_far else 1) as pool:
            measured = list(pool.map(lambda s: measure(s, callers, samples), systems))
        if [s.leader() for s in systems] != leaders:
            sys.exit("a leader has changed meanwhile: try again when the machine is idle")
        counts = net.counts() - before
    print(f"\n{title}: ms, of {samples} calls each; coterie is led by {leaders[0]}; the wire was {counts['late_us'] / counts['passed']:.0f} us late a packet")
    print(" " * 14 + "".join(f"{s.title:>30}" for s in systems))
    print(" " * 14 + f"{'needed':>8}{'p50':>8}{'p99':>8}{'x':>6}" * len(systems))
    for call, site in sorted(measured[0]):
        needed = net.read_ms if call == "read" else net.commit_ms
        row = [figures(times[call, site], needed(site, str(leader), VOTERS)) for times, leader in zip(measured, leaders)]
        print(f"{call + ' from ' + site:<14}" + "".join(row), flush=True)


def gap(system: coterie | etcd, how: signal.Signals) -> float:
    """Another append begins every 20 ms, for one that went to the old leader may never end."""
    answers: list[float] = []

    def attempt() -> None:
        with contextlib.suppress(*FAILURES), contextlib.closing(system.client("c")) as client:
            answers.append(client.append())

    system.lead_from("a")
    time.sleep(2)  # so that it has led for a while
    began = time.monotonic()
    system.nodes["a"].send_signal(how)
    while not answers and time.monotonic() < began + 20:
        threading.Thread(target=attempt, daemon=True).start()
        time.sleep(0.02)
    system.nodes["a"].kill()
    system.nodes["a"].wait()
    system.start("a")
    return (min(answers, default=math.inf) - began) * 1000


def deaths(times: int) -> None:
    with running(SPREAD, "a") as (_, systems):
        print(f"\nthe leader a ends, {times} times: ms until c appends")
        print(" " * 14 + "".join(f"{s.title.partition(',')[0] + ' p50':>14}{'slowest':>10}" for s in systems))
        for what, how in (("killed", signal.SIGKILL), ("stopped", signal.SIGSTOP)):
            gaps = [[gap(s, how) for _ in range(times)] for s in systems]
            print(f"{what:<14}" + "".join(f"{statistics.median(g):14.0f}{max(g):10.0f}" for g in gaps), flush=True)


def main() -> None:
    p = argparse.ArgumentParser(description=__doc__, usage=argparse.SUPPRESS, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("parts", nargs="*", metavar="PART", default=["near", "far", "death"])
    p.add_argument("--samples", type=int, default=100, metavar="N", help="of each call from each site [100]; near five times as many")
    p.add_argument("--deaths", type=int, default=5, metavar="N", help="of each kind [5]")
    o = p.parse_args()
    parts = {"near": lambda: latencies("near", {VOTERS: 0}, 5 * o.samples), "far": lambda: latencies("far", SPREAD, o.samples),
             "death": lambda: deaths(o.deaths)}
    if unknown := set(o.parts) - set(parts):
        p.error(f"no part is called {', '.join(sorted(unknown))}")
    for name in o.parts:
        parts[name]()


if __name__ == "__main__":
    main()
