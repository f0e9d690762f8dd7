#!/usr/bin/env python3
"""Compares what single nodes of several versions write for expiring journal entries and job output, beside data that does not change.

usage: COTERIE=build/tools/coterie/coterie tests/bench/disk_writes.py [--only WORKLOAD] [OTHER_PROGRAM...]

All versions run at the same time and get the same requests. The bytes written include the write-ahead log."""

import argparse
import base64
import contextlib
import json
import os
import pathlib
import re
import sys
import time
from collections.abc import Callable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))
from api import over_socket  # noqa: E402
from job_output import run_job  # noqa: E402
from nodes import COTERIE, cluster, workspace  # noqa: E402

MB = 10**6
RETAINED_MB = 100


class Node:
    def __init__(self, folder: pathlib.Path, program: str, cleanup: contextlib.ExitStack) -> None:
        folder.mkdir()
        self.cluster, self.program, self.peak_tables = cluster(folder, "a", program=program), program, 0
        cleanup.callback(self.cluster.end)
        self.cluster.start("a", "--bootstrap", "single")
        self.cluster.all_ready("a")
        self.connection = over_socket(folder / "a/api.sock")

    def counter(self, file: str, name: str) -> int:
        return int(re.findall(rf"{name}:\s*(\d+)", pathlib.Path(f"/proc/{self.cluster.nodes['a'].pid}/{file}").read_text())[0])

    def tables(self) -> int:
        size = 0
        for table in self.cluster.folder.glob("a/db/*.sst"):
            with contextlib.suppress(FileNotFoundError):
                size += table.stat().st_size
        self.peak_tables = max(self.peak_tables, size)
        return size


def send(nodes: list[Node], method: str, path: str, body: object) -> None:
    text = json.dumps(body)
    for node in nodes:
        node.connection.request(method, f"/v1/{path}", text)
    for node in nodes:
        response = node.connection.getresponse()
        answer = response.read()
        assert response.status < 300, answer
        node.tables()


def noise() -> str:
    """Returns 2,000 bytes that do not compress."""
    return base64.b64encode(os.urandom(1500)).decode()


def await_quiet(nodes: list[Node]) -> list[int]:
    """Returns the bytes that each node has written, once the compactions have ended."""
    last = [-MB] * len(nodes)
    while True:
        now = [node.counter("io", "wchar") for node in nodes]
        if all(b - a < MB / 10 for a, b in zip(last, now)):
            return now
        last = now
        for _ in range(30):
            time.sleep(0.1)
            for node in nodes:
                node.tables()


def expire(journals: int, retention_s: int, rounds: int, entries: int, message: Callable[[], str]) -> Callable[[list[Node]], None]:
    """Appends this many entries to each journal in each of ten rounds per second."""
    def run(nodes: list[Node]) -> None:
        names = [f"{('audit', 'tenant')[number % 2]}.{number}" for number in range(journals)]
        for name in names:
            send(nodes, "PATCH", f"journals/{name}", {"retention_ms": 1000 * retention_s})
        for _ in range(rounds):
            began = time.monotonic()
            appends = [{"journal": name, "type": "t", "message": message()} for name in names for _ in range(entries)]
            send(nodes, "POST", "transactions", {"then": [], "append": appends})
            time.sleep(max(0, began + 0.1 - time.monotonic()))
    return run


def print_runs(nodes: list[Node]) -> None:
    for node in nodes:
        run_job(node.cluster, "a", "report", 30_000)


ONE, SPREAD = ["orders"], [f"{('audit', 'tenant')[number % 2]}.{number}.kept" for number in range(100)]
# Each workload has the journals that retain data, and what happens beside them.
WORKLOADS = {
    "quiet-one": (ONE, expire(100, 1, 500, 1, lambda: "hello")),
    "quiet-spread": (SPREAD, expire(100, 1, 500, 1, lambda: "hello")),
    "busy-one": (ONE, expire(20, 20, 600, 10, noise)),
    "busy-spread": (SPREAD, expire(20, 20, 600, 10, noise)),
    "runs": ([], print_runs),
}


def measure(workload: str, programs: list[str]) -> None:
    retaining, run = WORKLOADS[workload]
    with workspace() as folder, contextlib.ExitStack() as cleanup:
        nodes = [Node(pathlib.Path(folder) / str(number), program, cleanup) for number, program in enumerate(programs)]
        for journal in retaining:
            for _ in range(RETAINED_MB // len(retaining)):
                send(nodes, "POST", f"journal-batches/{journal}", {"entries": [{"type": "t", "message": noise()} for _ in range(500)]})
        written_before = await_quiet(nodes)
        for node in nodes:
            node.peak_tables = 0
        run(nodes)
        for node, before, after in zip(nodes, written_before, await_quiet(nodes)):
            print(f"{workload:<14}{(after - before) / MB:>12.0f}{node.peak_tables / MB:>16.0f}{node.counter('status', 'VmHWM') / 1024:>18.0f}  {node.program}",
                  flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=WORKLOADS, action="append")
    parser.add_argument("programs", nargs="*")
    options = parser.parse_args()
    print(f"{'workload':<14}{'written, MB':>12}{'peak tables, MB':>16}{'peak memory, MiB':>18}  program")
    for workload in options.only or WORKLOADS:
        measure(workload, [*options.programs, COTERIE])


if __name__ == "__main__":
    main()
