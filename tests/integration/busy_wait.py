#!/usr/bin/env python3
"""Under the same calls a node waits busily, unless it was told not to.

usage: COTERIE=path/to/coterie busy_wait.py
"""

import tempfile

from api import over_socket
from nodes import check, cluster, eventually, finish

TOLD = {"a": [], "b": ["--no-busy-wait"]}


def main():
    with tempfile.TemporaryDirectory(prefix="coterie-busy-") as folder:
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

        waits = {}

        def often_enough():
            waits.update({name: ask_quickly(name) for name in TOLD})
            return waits["a"] >= 5  # on a crowded machine with pauses between

        try:
            for name, words in TOLD.items():
                c.start(name, *words)
            check("two nodes", c.wait(2) == [0, 0] and c.all_ready("ab"))
            check("one waits busily by default", eventually(often_enough, 120), waits)
            check("and the one with --no-busy-wait never", waits["b"] == 0, waits)
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
