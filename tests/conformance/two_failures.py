#!/usr/bin/env python3
"""Cuts the leader off, and kills another node as soon as the cluster has recovered. No client may lose anything.

The nodes and clients use their default TTL and timeout. COTERIE must name the built CLI.
"""

import itertools
import pathlib
import sys

sys.dont_write_bytecode = True
TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "integration"), str(TESTS / "clients")]

from languages import LANGUAGES  # noqa: E402
from nodes import finish  # noqa: E402
from testbed import NODES, Testbed, open_testbed  # noqa: E402
from trials import DEFAULT_TTL, client_options  # noqa: E402
from waiting import eventually  # noqa: E402
from workload import Application, Counters  # noqa: E402

INCREMENTS = 10  # during each failure


def fail_twice(bed: Testbed, fault: str, victim: str) -> None:
    # In each language, one client starts at each node.
    applications = [Application(bed.connect(order, language=language, **client_options(None)), f"{fault}.{victim}.{language.lower()}.{order}")
                    for language in LANGUAGES for order in ("abc", "bca", "cab")]
    counters = Counters(applications)
    first = eventually(bed.nodes.leader)
    if fault == "isolate":
        bed.inject("kill", first)  # A graceful stop would transfer the leadership.
        bed.isolate(first)
    else:
        bed.inject(fault, first)
    counters.increment(INCREMENTS, DEFAULT_TTL / 2)  # A renewal becomes due in this time.
    bed.repair(first)
    bed.await_nodes()

    leader = eventually(bed.nodes.leader)
    second = leader if victim == "leader" else next(node for node in NODES if node not in (first, leader))
    bed.inject("kill", second)
    counters.increment(INCREMENTS, DEFAULT_TTL)  # Only a session that is renewed again outlasts this time.
    counters.drain()
    bed.repair(second)
    bed.await_nodes()
    for application in applications:
        application.complete(bed, 2 * INCREMENTS)


def main() -> None:
    with open_testbed(list(LANGUAGES), timers={}) as bed:
        for fault, victim in itertools.product(("isolate", "freeze"), ("leader", "follower")):
            with bed.case(f"each client keeps its holds and its work: {fault} the leader, and then kill the {victim}"):
                fail_twice(bed, fault, victim)
    finish()


if __name__ == "__main__":
    main()
