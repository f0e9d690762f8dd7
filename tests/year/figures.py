"""The figures that must stay level, and how far each may rise. run.py states the rule. To add a figure, give it an Allowance and yield it."""

import contextlib
import os
import pathlib
import re
import threading
from collections.abc import Iterator
from typing import NamedTuple

from company import CRASHING_SERVER, NODES, Application, Company
from managed_apps import node_pid

KIB, MIB = 2**10, 2**20


class Allowance(NamedTuple):
    noise: float = 0  # The difference between two measurements of a figure that does not grow.
    buffers: float = 0  # The stated capacity of the buffers that the figure includes.


# A leak of one item a day exceeds this in the month, and a leak of one item in each cycle exceeds it in the year.
COUNT = Allowance(noise=10)
# The Raft log has up to 16 MiB (src/kernel/options.hpp), the write buffer 16 MiB and the block cache 32 MiB (src/store/store.hpp).
# The first two each empty at their own time, and a measurement can miss either maximum by a cycle's writes, which are 6 MiB.
MEMORY = Allowance(noise=2 * 6, buffers=16 + 16 + 32)
# docs/internals/storage.md states the limits of the WAL and of the deleted rows in the tables.
ALLOWANCES = {
    "state, KiB": Allowance(noise=16),
    "memory, MiB": MEMORY,
    "peak memory, MiB": MEMORY,
    "restart's peak, MiB": Allowance(noise=24, buffers=MEMORY.buffers + 64),  # A start reads the WAL, and is sampled only once in a cycle.
    "WAL, MiB": Allowance(noise=16, buffers=64),  # It grows by whole segments.
    "tables, KiB": Allowance(noise=2048, buffers=64 * 1024),
    "other files, KiB": Allowance(noise=128, buffers=256),  # The node's log has two files of 128 KiB.
    "table files": Allowance(noise=40),  # The first compaction splits the state into a table for each kind of key.
    "other files": COUNT._replace(buffers=18),  # Each start leaves an empty file until the next flush, which takes under 18 cycles.
    "descriptors": COUNT,
    "threads": COUNT,
    "metric series": COUNT,
    "conditions": Allowance(),
    "members in gossip": Allowance(),
    "gossip drops": Allowance(),
    "objects": Allowance(noise=1000),  # Calls in progress have hundreds.
}
# These conditions depend on the load of the machine that runs the test.
MACHINE_CONDITIONS = {"cpu_throttled", "disk_full", "disk_slow", "leader_latency", "memory_usage"}
RECORD_BYTES, DEAD_LETTER_BYTES = 208, 1536

Figures = dict[tuple[str, str], float]  # The key is the name of the figure, and its subject.


def kept_bytes(company: Company) -> int:
    """Returns the size of the data that the manual promises to keep, and that reaches its limit only after the year, or never."""
    histories = [company.get(f"runs/{job['id']}", limit=1000)["items"] for job in company.get("jobs")["items"]]
    outputs = sum(run["output_bytes"] for history in histories for run in history[:20])
    departed = company.day * (1 + len(company.applications))  # The cluster remembers removed members, and the cursors of named instances.
    dead_letters = sum(queue["aside"] for queue in company.get("queues")["items"])
    return (sum(map(len, histories)) + departed) * RECORD_BYTES + outputs + dead_letters * DEAD_LETTER_BYTES


def of_cluster(company: Company) -> Iterator[tuple[str, float]]:
    snapshot = company.folder / "snapshot"
    snapshot.unlink(missing_ok=True)
    company.must("a", "cluster", "snapshot", str(snapshot))
    yield "state, KiB", (snapshot.stat().st_size - kept_bytes(company)) / KIB


def status_of(pid: int, field: str) -> int:
    return int(re.findall(rf"{field}:\s*(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text())[0])


def of_process(pid: int) -> Iterator[tuple[str, float]]:
    """Omits the descriptors of tables, which "table files" counts."""
    targets = []
    for link in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            targets.append(os.readlink(link))
    yield "descriptors", sum(not target.endswith(".sst") for target in targets)
    yield "threads", status_of(pid, "Threads")


def of_directory(data: pathlib.Path) -> Iterator[tuple[str, float]]:
    wal, tables, others = {}, {}, {}
    for path in data.rglob("*"):
        is_of_tables = ".sst" in path.suffixes or path.name.startswith("MANIFEST")
        with contextlib.suppress(FileNotFoundError):
            (wal if path.parent.name == "wal" else tables if is_of_tables else others)[path] = path.stat().st_size
    yield "WAL, MiB", sum(wal.values()) / MIB
    yield "tables, KiB", sum(tables.values()) / KIB
    yield "other files, KiB", sum(others.values()) / KIB
    yield "table files", sum(path.suffix == ".sst" for path in tables)
    yield "other files", len(others)


class DiskUse:
    """Watches what the nodes write, and the peak size of their tables, until it is closed. It omits the server that crashes."""

    def __init__(self, company: Company) -> None:
        self.folders = {node: company.folder / node for node in NODES if node != CRASHING_SERVER}
        self.written_before = {node: self.written_since_start(node) for node in self.folders}
        self.peaks = dict.fromkeys(self.folders, 0.0)
        self.is_closed = threading.Event()
        self.sampler = threading.Thread(target=self.sample)
        self.sampler.start()

    def written_since_start(self, node: str) -> int:
        return int(re.findall(r"wchar: (\d+)", pathlib.Path(f"/proc/{node_pid(self.folders[node])}/io").read_text())[0])

    def written_mib(self, node: str) -> float:
        return (self.written_since_start(node) - self.written_before[node]) / MIB

    def tables_mib(self, node: str) -> float:
        size = 0
        for table in self.folders[node].glob("db/*.sst"):
            with contextlib.suppress(FileNotFoundError):
                size += table.stat().st_size
        return size / MIB

    def sample(self) -> None:
        while not self.is_closed.wait(0.1):
            for node, peak in self.peaks.items():
                self.peaks[node] = max(peak, self.tables_mib(node))

    def close(self) -> None:
        self.is_closed.set()
        self.sampler.join()


def is_counted(series: str) -> bool:
    """A histogram counts once. A route's series appears at its first request, which depends on the clients' failovers. There is a fixed
    number of routes, so such a series counts only if it has a number, as each of the company's daily names does."""
    if route := re.match(r'coterie_api_request_duration.*route="(?:/v1)?([^"]*)"', series):
        return bool(re.search(r"\d", route[1]))
    return not re.match(r"\w+_(bucket|sum)\b", series)


def of_node(company: Company, node: str) -> Iterator[tuple[str, float]]:
    pid = node_pid(company.folder / node)
    if node == CRASHING_SERVER:
        yield "restart's peak, MiB", status_of(pid, "VmHWM") / KIB
    else:
        yield "memory, MiB", status_of(pid, "RssAnon") / KIB
        yield "peak memory, MiB", status_of(pid, "VmHWM") / KIB
    yield from of_directory(company.folder / node)
    yield from of_process(pid)
    metrics = company.metrics(node)
    yield "metric series", sum(map(is_counted, metrics))
    yield "members in gossip", sum(value for series, value in metrics.items() if series.startswith("coterie_members{"))
    yield "gossip drops", sum(metrics[f"coterie_gossip_{table}_full_total"] for table in ("members", "user", "queue"))
    conditions = company.get("status", node)["conditions"]
    yield "conditions", sum(max(1, condition["count"]) for condition in conditions if condition["code"] not in MACHINE_CONDITIONS)


def of_application(application: Application) -> Iterator[tuple[str, float]]:
    """Counts live objects, because the size of these processes mostly depends on their garbage collectors."""
    yield "objects", sum(count for _, count in application.client.count_objects())
    yield from of_process(application.driver.process.pid)


def measure(company: Company) -> Figures:
    subjects = {node: of_node(company, node) for node in NODES} | {"cluster": of_cluster(company)}
    subjects |= {application.name: of_application(application) for application in company.applications}
    return {(name, subject): value for subject, values in subjects.items() for name, value in values}
