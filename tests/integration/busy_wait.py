#!/usr/bin/env python3
"""Under the same calls a node waits busily, unless it was told not to.

A node does so only while calls are less than a millisecond apart, so the whole script belongs to the suite `timing`.
tests/unit/runtime/busy_wait_test.cpp checks the policy with a virtual clock.

usage: COTERIE=path/to/coterie busy_wait.py
"""

from api import over_socket
from nodes import check, cluster, eventually, finish, workspace

TOLD = {"a": [], "b": ["--no-busy-wait"]}


def main():
    with workspace("coterie-busy-") as folder:
        c = cluster(folder, "ab")

        def ask_quickly(name):
            """The node's busy waits so far."""
            connection = over_socket(c.folder / name / "api.sock")
            for _ in range(500):
                connection.request("GET", "/v1/members")
                answer = connection.getresponse()
                assert answer.read() and answer.status == 200, answer.status
            connection.close()
            return c.json(name, "status")["counters"].get("loop.busy_waits", 0)

        try:
            for name, words in TOLD.items():
                c.start(name, *words)
            check("two nodes", c.wait(2) and c.all_ready("ab"))
            waits = eventually(lambda: {name: ask_quickly(name) for name in TOLD}, lambda waits: waits["a"])
            check(f"one waits busily by default ({waits['a']} times)", waits["a"] > 0)
            check("and the one with --no-busy-wait never", waits["b"] == 0, waits)
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
