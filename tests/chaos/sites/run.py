#!/usr/bin/env python3
"""The rack with sites: real nodes in network namespaces that are far from each other, on paths that fail as those between sites do.

usage: COTERIE=path CHAOS_WIRE=path CHAOS_CLIENT=path run.py [--short] [--keep DIR] [SCENARIO...]

  placement     the farthest of five voters is made to lead; a near one takes over, and stays under loss and jitter
  far_leader    reads, tries of locks and joins with a round trip of 320 ms to the leader
  silent_paths  cuts in one direction, connections that stand still, a path that shrinks
  black_hole    large datagrams vanish
  moving        nodes get another address, or sleep for longer than their session
  cut_off       a site without a majority, and its return

Without names all of them run, three at a time, each in a process and a network of its own: seven minutes. --short takes two.
CHECK_HISTORY judges histories as for rack.py.
Needs root, iproute2, iptables and /dev/net/tun; without them it exits with 77.
"""

import argparse
import concurrent.futures
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Callable

TESTS = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(TESTS / "chaos"), str(TESTS / "integration")]

import cut_off  # noqa: E402
import distance  # noqa: E402
import leading  # noqa: E402
import moving  # noqa: E402
import network  # noqa: E402
import paths  # noqa: E402
from nodes import check, finish, results  # noqa: E402
from stage import SPREAD, no_use_going_on, stage  # noqa: E402

SCENARIOS: dict[str, tuple[Callable[[stage], None], dict[str, float]]] = {
    "placement": (leading.placement, SPREAD),
    "far_leader": (distance.far_leader, distance.SITES),
    "silent_paths": (paths.silent_paths, SPREAD),
    "moving": (moving.moving, SPREAD),
    "cut_off": (cut_off.cut_off, cut_off.SITES),
    "black_hole": (paths.black_hole, SPREAD),
}
SKIPPED = 77
AT_ONCE = 3  # a cluster under load takes a quarter of a core


def parse() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__, usage=argparse.SUPPRESS, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("scenarios", nargs="*", metavar="SCENARIO")
    p.add_argument("--short", action="store_true", help="as the tests run it")
    p.add_argument("--keep", type=pathlib.Path, metavar="DIR", help="logs and histories stay there")
    o = p.parse_args()
    if unknown := set(o.scenarios) - set(SCENARIOS):
        p.error(f"no scenario is called {', '.join(sorted(unknown))}")
    o.client, o.ttl, o.seed, o.pace = os.environ["CHAOS_CLIENT"], 5, os.getpid(), 10 if o.short else 4
    return o


def play(name: str, o: argparse.Namespace) -> None:
    scenario, sites = SCENARIOS[name]
    folder = pathlib.Path(tempfile.mkdtemp(prefix=f"coterie-{name}-", dir=o.keep))
    with network.ended_in_any_case(lambda: stage(folder, sites, o), folder) as s:
        try:
            scenario(s)
        except no_use_going_on:
            pass
        except Exception:
            check("the scenario comes to its end", False, traceback.format_exc())
        ended = {n: s.last_words(n) for n, node in s.nodes.items() if node.poll()}
        check("no node has failed", not ended, ended)
    if results["failed"] or o.keep:
        print(f"logs are in {folder}")
    else:
        shutil.rmtree(folder)


def play_all(names: list[str], o: argparse.Namespace) -> None:
    """Lines are told as they come, behind the name of their run."""
    def one(name: str) -> int:
        words = ["setpriv", "--pdeathsig", "TERM", "--", sys.executable, __file__, name, *["--short"] * o.short]
        with subprocess.Popen(words + (["--keep", str(o.keep)] if o.keep else []), stdout=subprocess.PIPE, text=True) as child:
            for line in child.stdout or ():
                word, _, rest = line.partition(" ")
                if word in ("ok", "failed", ""):
                    print(f"{word:<7}{name}: {rest.lstrip()}", end="", flush=True)
                    outcomes.append(word)
                elif not word.isdigit():
                    print(line, end="", flush=True)
        return child.returncode

    outcomes: list[str] = []
    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        statuses = dict(zip(names, pool.map(one, names)))
    if set(statuses.values()) == {SKIPPED}:
        sys.exit(SKIPPED)
    results.update(passed=outcomes.count("ok"), failed=outcomes.count("failed"))
    if not results["failed"]:
        check("all scenarios end well", not any(statuses.values()), statuses)


def main() -> None:
    o = parse()
    if o.keep:
        o.keep.mkdir(parents=True, exist_ok=True)
    names = o.scenarios or list(SCENARIOS)
    if len(names) == 1:
        play(names[0], o)
    else:
        play_all(names, o)
    finish()


if __name__ == "__main__":
    main()
