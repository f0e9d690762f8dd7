#!/usr/bin/env python3
"""A node with many idempotency keys restarts within the memory that it ran in, and still has the keys."""

import contextlib
import pathlib
import sys

from api import door
from nodes import check, cluster, eventually, finish, workspace

BATCHES, BATCH_SIZE = 150, 1000


def process_file(nodes, name):
    return pathlib.Path(f"/proc/{nodes.nodes['a'].pid}/{name}").read_text()


def peak_mib(nodes):
    return next(int(line.split()[1]) >> 10 for line in process_file(nodes, "status").splitlines() if line.startswith("VmHWM"))


def start(nodes):
    nodes.start("a", "--bootstrap", "single")
    eventually(lambda: nodes.run("a", "queue", "set", "mail", "--dedup-window", "1h")[0] == 0)


def add(nodes, batch):
    entries = [{"message": "m", "key": f"{batch:036}/{i}"} for i in range(BATCH_SIZE)]
    return door(nodes.folder / "a" / "api.sock")("POST", "queue-batches/mail", {"entries": entries}, timeout_ms=60000).body["ids"]


def manifest_size(nodes):
    return sum(file.stat().st_size for file in (nodes.folder / "a" / "db").glob("MANIFEST-*"))


def is_idle(nodes):
    """Returns whether no thread runs, waits for a CPU or waits for the disk."""
    threads = pathlib.Path(f"/proc/{nodes.nodes['a'].pid}/task").glob("*/stat")
    with contextlib.suppress(OSError):  # A thread has just ended.
        return all(thread.read_text().rsplit(")", 1)[1].split()[0] == "S" for thread in threads)


def main():
    with workspace(prefix="coterie-restart-") as folder:
        nodes = cluster(folder, "a")
        try:
            start(nodes)
            if any(library in process_file(nodes, "maps") for library in ("libasan", "libtsan")):
                print("a sanitizer changes the memory that a node needs")
                sys.exit(77)
            ids = [add(nodes, batch) for batch in range(BATCHES)]
            # A restart also replays the log since RocksDB's last flush. That memory is bounded by the write buffers, but
            # varies by 40 MiB between two flushes, and does not depend on the number of keys.
            # A flush runs in the background, so it must finish before the next batch.
            eventually(lambda: is_idle(nodes))
            unflushed = manifest_size(nodes)
            while eventually(lambda: is_idle(nodes)) and manifest_size(nodes) == unflushed:
                ids.append(add(nodes, len(ids)))
            running = peak_mib(nodes)
            assert nodes.stop("a") == 0
            start(nodes)
            starting = peak_mib(nodes)
            check("a restart needs about the memory that running needed", starting <= 1.1 * running, f"{starting} and {running} MiB")
            check("the keys survive", all(add(nodes, batch) == ids[batch] for batch in (0, BATCHES // 2, BATCHES - 1)))
        finally:
            nodes.end()
    finish()


if __name__ == "__main__":
    main()
