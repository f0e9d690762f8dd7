#!/usr/bin/env python3
"""Upgrades a cluster of each released version with sessions, while applications in all languages hold locks and write.

COTERIE must name the built CLI, and COTERIE_RELEASED the released versions.
"""

import pathlib
import sys
import tempfile

sys.dont_write_bytecode = True
TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "integration"), str(TESTS / "clients")]

import nodes  # noqa: E402
from api import door  # noqa: E402
from expect import equals  # noqa: E402
from languages import LANGUAGES  # noqa: E402
from released import released, version_of  # noqa: E402
from testbed import NODES, open_testbed  # noqa: E402
from waiting import eventually  # noqa: E402
from workload import Application, survive  # noqa: E402

INCREMENTS_PER_NODE = 200


def upgrade(name: str, old: str, new: str) -> None:
    nodes.COTERIE, door.described = old, None
    with open_testbed(list(LANGUAGES)) as bed, bed.case(f"{name}: no application loses a hold or a write, or repeats one"):
        send = bed.http

        def send_to_any_version(*arguments, **query):
            door.described = None  # Each response follows the OpenAPI document of its own node.
            return send(*arguments, **query)

        bed.http = send_to_any_version
        applications = [Application(bed.connect(NODES, language=language, tcp=True), language.lower()) for language in LANGUAGES]
        nodes.COTERIE = new
        for node in NODES:
            survive(bed, applications, "restart", node, INCREMENTS_PER_NODE)
        supported = bed.http("a", "GET", "status")["level_supported"]
        eventually(lambda: [bed.http(node, "GET", "status")["level"] for node in NODES], equals([supported] * len(NODES)))
        survive(bed, applications, "kill", eventually(bed.nodes.leader), INCREMENTS_PER_NODE)
        for application in applications:
            application.complete(bed, (len(NODES) + 1) * INCREMENTS_PER_NODE)


def main() -> None:
    new = nodes.COTERIE
    with tempfile.TemporaryDirectory(prefix="coterie-released-") as folder:
        for name, old in released(folder, "coterie").items():
            if version_of(old) >= [0, 4]:  # Earlier versions have no client sessions.
                upgrade(name, old, new)
    nodes.finish()


if __name__ == "__main__":
    main()
