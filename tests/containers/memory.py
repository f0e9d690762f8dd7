#!/usr/bin/env python3
"""How much memory a node takes by what it holds: the table of docs/reference/benchmarks.md. It is no test, and takes up to 20 minutes.

For each row three new nodes are filled by the command. Then a fourth, empty one joins and gets the state. Figures are the largest
among the nodes, from /proc/PID/status: VmRSS when all is written, and VmHWM at the end.

usage: COTERIE=path/to/coterie PYTHONPATH=tests/integration tests/containers/memory.py [WORD OF A ROW]
"""

import os
import pathlib
import re
import subprocess
import sys

from nodes import COTERIE, cluster, eventually, workspace


def call(c, *words, data=None):
    subprocess.run(c.command("a", "--timeout", "120s", *words), input=data, stdout=subprocess.DEVNULL, check=True)


def text(length):
    return os.urandom(length // 2).hex()


def values(count, length):
    """Keys have 24 bytes."""
    def fill(c):
        for first in range(0, count, 1000):
            call(c, "kv", "txn", *(word for n in range(first, first + 1000) for word in ("--put", f"shop/article/{n:011}", text(length))))
    return fill


def long_values(c):
    for n in range(1024):
        call(c, "kv", "put", f"long/{n}", "-", data=os.urandom(1 << 20))


def entries(*words):
    def fill(c):
        for _ in range(100):
            call(c, *words, "name", "type", "-", data="".join(text(200) + "\n" for _ in range(10_000)).encode())
    return fill


ROWS = {
    "nothing": lambda c: None,
    "100 000 values of 16 bytes": values(100_000, 16),
    "1 000 000 values of 16 bytes": values(1_000_000, 16),
    "1 000 000 values of 200 bytes": values(1_000_000, 200),
    "1 024 values of 1 MiB": long_values,
    "1 000 000 entries of 200 bytes in a journal": entries("journal", "append"),
    "1 000 000 entries of 200 bytes in a queue": entries("queue", "add"),
}


def mebibytes(c, field):
    return max(int(re.search(rf"{field}:\s*(\d+)", pathlib.Path(f"/proc/{p.pid}/status").read_text())[1]) for p in c.nodes.values()) >> 10


def measure(fill, folder):
    c, key = cluster(folder, timers={}), f"{folder}/key"
    subprocess.run([COTERIE, "key", "generate", key], capture_output=True, check=True)

    def start(*names):
        for name in names:
            c.start(name, "--key", key)
        eventually(lambda: all(c.run(name, "status", "--ready")[0] == 0 for name in names), within=600)
    try:
        start("a", "b", "c")
        fill(c)
        filled = mebibytes(c, "VmRSS")
        start("d")
        return filled, mebibytes(c, "VmHWM")
    finally:
        c.end()


def main():
    print("| It holds | Then | At most |\n|---|---|---|")
    for row, fill in ROWS.items():
        if all(word in row for word in sys.argv[1:]):
            with workspace("coterie-memory-") as folder:
                print("| {} | {} MiB | {} MiB |".format(row, *measure(fill, folder)), flush=True)


if __name__ == "__main__":
    main()
