#!/usr/bin/env python3
"""Kills a node for good, and waits until the clients of the others have cleared their caches. COTERIE must name the built CLI."""

import pathlib
import sys

sys.dont_write_bytecode = True
TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "integration"), str(TESTS / "clients")]

from expect import equal  # noqa: E402
from languages import LANGUAGES  # noqa: E402
from nodes import finish  # noqa: E402
from scenarios.caches import cached  # noqa: E402
from testbed import NODES, open_testbed  # noqa: E402
from waiting import eventually  # noqa: E402


def main() -> None:
    with open_testbed(list(LANGUAGES)) as bed, bed.case("each client clears its caches, except local ones, while a crashed member stays down"):
        leader = eventually(lambda: bed.http("a", "GET", "status")["leader"])
        clients = [bed.connect(leader, language=language) for language in LANGUAGES]
        caches = [client.cache(name="shared", max_entries=10) for client in clients]
        local_caches = [client.cache(name="local", max_entries=10, local=True) for client in clients]
        watches = [client.watch_cache(name="watched") for client in clients]
        for watch in watches:
            eventually(lambda: watch.take() == "reset")
        before = {cache: cached(cache, "key") for cache in caches + local_caches}
        bed.inject("kill", NODES.replace(leader, "")[0])  # An election could clear the caches too.
        for cache, local, watch in zip(caches, local_caches, watches):
            eventually(lambda: watch.take() == "reset")
            eventually(lambda: cache.load(key="key") != before[cache])
            equal(local.load(key="key"), before[local])
    finish()


if __name__ == "__main__":
    main()
