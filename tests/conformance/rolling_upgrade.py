#!/usr/bin/env python3
"""Upgrades a cluster of the previous release, while the clients of both versions in all languages hold locks and write.

COTERIE must name the built CLI, and COTERIE_RELEASED the previous release. That release's clients and drivers come from git.
"""

import json
import os
import pathlib
import subprocess
import sys
import tempfile

sys.dont_write_bytecode = True
TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "integration"), str(TESTS / "clients")]

import nodes  # noqa: E402
from api import door  # noqa: E402
from expect import equals  # noqa: E402
from languages import LANGUAGES  # noqa: E402
from released import COMMIT, VERSION, export, released  # noqa: E402
from scenarios.without_sessions import work_without_session  # noqa: E402
from testbed import NODES, open_testbed  # noqa: E402
from waiting import eventually  # noqa: E402
from workload import Application, survive  # noqa: E402

INCREMENTS_PER_NODE = 200
BUILD_DRIVERS = """
import json, pathlib, sys
sys.path += ["../integration", "../clients"]
from languages import LANGUAGES
print(json.dumps({name: build(pathlib.Path(sys.argv[1], name)) for name, build in LANGUAGES.items()}))
"""


def released_drivers(folder: pathlib.Path) -> dict[str, list[str]]:
    """Builds the previous release's clients with its own scripts, and returns the commands of their drivers."""
    export(folder)
    environment = {name: value for name, value in os.environ.items() if name != "CLIENT_BUILDS"}  # That directory has today's clients.
    done = subprocess.run([sys.executable, "-c", BUILD_DRIVERS, folder], cwd=folder / "tests/conformance", env=environment, stdout=subprocess.PIPE, text=True)
    assert done.returncode == 0, done.stdout
    return {f"{language}_released": command for language, command in json.loads(done.stdout.splitlines()[-1]).items()}


def upgrade(old: str, new: str, folder: pathlib.Path) -> None:
    nodes.COTERIE, door.described = old, None
    with open_testbed(list(LANGUAGES)) as bed, bed.case(f"{VERSION}: no application loses a hold or a write, or repeats one"):
        send = bed.http

        def send_to_any_version(*arguments, **query):
            door.described = None  # Each response follows the OpenAPI document of its own node.
            return send(*arguments, **query)

        def use_no_sessions(phase: str) -> None:
            for language in bed.commands:
                work_without_session(bed.connect(language=language, sessions=False, session_ttl=None), f"{language.lower()}.{phase}")

        bed.http = send_to_any_version
        bed.commands |= released_drivers(folder)
        use_no_sessions("before")
        applications = [Application(bed.connect(NODES, language=language, tcp=True), language.lower()) for language in bed.commands]
        nodes.COTERIE = new
        for node in NODES:
            survive(bed, applications, "restart", node, INCREMENTS_PER_NODE)
        supported = bed.http("a", "GET", "status")["level_supported"]
        eventually(lambda: [bed.http(node, "GET", "status")["level"] for node in NODES], equals([supported] * len(NODES)))
        survive(bed, applications, "kill", eventually(bed.nodes.leader), INCREMENTS_PER_NODE)
        for application in applications:
            application.complete(bed, (len(NODES) + 1) * INCREMENTS_PER_NODE)
        use_no_sessions("after")


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="coterie-released-") as folder:
        [old] = released(folder, "coterie", only=COMMIT).values()
        upgrade(old, nodes.COTERIE, pathlib.Path(folder))
    nodes.finish()


if __name__ == "__main__":
    main()
