#!/usr/bin/env python3
"""Runs applications in all languages on one cluster while every node fails in turn, and then freezes applications.

The nodes and clients use their default TTL and timeout. COTERIE must name the built CLI.
"""

import argparse
import contextlib
import itertools
import pathlib
import sys
import time
from typing import Any

sys.dont_write_bytecode = True
TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "integration"), str(TESTS / "clients")]

from balancer import Balancer  # noqa: E402
from languages import LANGUAGES  # noqa: E402
from nodes import finish  # noqa: E402
from testbed import FAULTS, NODES, Testbed, open_testbed  # noqa: E402
from workload import Application, freeze_applications, survive  # noqa: E402

INCREMENTS = 10_000
TASK_SECONDS = 120
DEFAULT_TTL = 15


def client_options(balancer: Balancer | None) -> dict[str, Any]:
    return {"tcp": True, "timeout": None, "session_ttl": None, **({"addresses": [balancer.address]} if balancer else {})}


def failing_nodes(bed: Testbed, balancer: Balancer | None, increments: int, seconds: float) -> None:
    applications = [Application(bed.connect(NODES, language=language, **client_options(balancer)), language.lower()) for language in LANGUAGES]
    began, steps = time.monotonic(), list(itertools.product(FAULTS, NODES))
    for number, (fault, node) in enumerate(steps):
        print(f"{time.monotonic() - began:5.1f} s: {fault} {node} (the leader is {bed.nodes.leader()})", flush=True)
        survive(bed, applications, fault, node, len(range(number, increments, len(steps))), seconds / len(steps))
        if balancer:
            balancer.await_nodes()
    print(f"The tasks ran for {time.monotonic() - began:.1f} s.", flush=True)
    for application in applications:
        application.complete(bed, increments)


def frozen_applications(bed: Testbed, balancer: Balancer | None) -> None:
    term = bed.http("a", "GET", "status")["term"]
    for language, losses in freeze_applications(bed, "frozen", **client_options(balancer)).items():
        print(f"{language}: seconds from the freeze to the takeover: " + ", ".join(f"{what} {seconds:.2f}" for what, seconds in losses.items()))
    changed = bed.http("a", "GET", "status")["term"] != term
    print(f"The target is {1.01 * DEFAULT_TTL + 2:.2f} s without a leader change. The leader {'changed' if changed else 'did not change'}.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("route", choices=("direct", "haproxy"), help="how the clients reach the nodes")
    parser.add_argument("--size", type=float, default=1, help=f"a factor for the {INCREMENTS:,} increments and the task's {TASK_SECONDS} seconds")
    arguments = parser.parse_args()
    if arguments.size < 0.01:
        parser.error("--size must be at least 0.01")
    increments = round(INCREMENTS * arguments.size)
    with open_testbed(list(LANGUAGES), timers={}) as bed, contextlib.ExitStack() as stack:
        balancer = None
        if arguments.route == "haproxy":
            balancer = stack.enter_context(contextlib.closing(Balancer(bed)))
            balancer.await_nodes()
        with bed.case(f"each language keeps its holds and fencing tokens, runs its task once, and counts to {increments:,} without a failed call"):
            failing_nodes(bed, balancer, increments, TASK_SECONDS * arguments.size)
        with bed.case("in each language, a frozen application loses everything, and holds nothing when it wakes"):
            frozen_applications(bed, balancer)
    finish()


if __name__ == "__main__":
    main()
