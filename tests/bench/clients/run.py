#!/usr/bin/env python3
"""Compares the Python, Node.js and Java clients with Redis and its queue libraries, and prints a Markdown table.

The clients use a follower of three nodes over TCP. Redis runs with `appendfsync always`, either alone or, for the system
redis-replicated, with two replicas that must acknowledge each write. BullMQ, RQ and Celery cannot wait for replicas, so
they use the single Redis. Each round starts new servers and rotates the order of the systems.

--like-for-like measures Node.js with 1 and 64 calls in flight. It compares one node (coterie-single) with one Redis, and
three nodes with the replicated Redis and with a follower of three etcd servers. For bullmq-replicated, the driver waits
for the replicas after each add.

--managed compares a managed node with one Redis, and clients reach both through Unix sockets. Each language
makes one call at a time, and blocking Python also calls from 16 threads. Add --baseline to include a release in the run.

COTERIE names the CLI. The Python driver runs in this interpreter. The servers store their data under TMPDIR, which must
be on a disk for the flushes to count.
"""

import argparse
import contextlib
import json
import os
import pathlib
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator, Sequence
from typing import NamedTuple

sys.dont_write_bytecode = True

import builds  # noqa: E402
import servers  # noqa: E402
from nodes import workspace  # noqa: E402 (servers has put it on the path)

DRIVER_TIMEOUT = 600
CALLS, QUEUES = ["get", "put", "lock"], ["add", "work"]
CASES = CALLS + QUEUES


class System(NamedTuple):
    library: str  # The driver's SYSTEM argument.
    server: str
    cases: dict[str, list[str]]  # By language.
    replicas: int = 0
    scale: float = 1  # Slow systems run fewer operations.
    commit: str | None = None  # The source of the clients, if it is not the working tree.
    program: str = os.environ["COTERIE"]


EVERY_CASE = dict.fromkeys(builds.LANGUAGES, CALLS + QUEUES)
WRITES = ["put", "lock"]
SYSTEMS = {
    "coterie": System("coterie", "coterie", EVERY_CASE),
    "coterie-managed": System("coterie", "coterie-managed", EVERY_CASE),
    "redis": System("redis", "redis", {"python": CALLS, "node": CALLS, "java": CALLS + QUEUES}),
    "redis-replicated": System("redis", "redis-replicated", {"python": WRITES, "node": WRITES, "java": WRITES + QUEUES}, replicas=2),
    "bullmq": System("bullmq", "redis", {"node": QUEUES}),
    "rq": System("rq", "redis", {"python": QUEUES}, scale=0.25),
    "celery": System("celery", "redis", {"python": QUEUES}, scale=0.5),
    "coterie-single": System("coterie", "coterie-single", {"node": [*CALLS, "add"]}),
    "bullmq-replicated": System("bullmq", "redis-replicated", {"node": ["add"]}, replicas=2, scale=0.5),
    "etcd": System("etcd", "etcd", {"node": ["get", "put"]}, scale=0.15),
}
DEFAULT_SYSTEMS = ["coterie", "redis", "redis-replicated", "bullmq", "rq", "celery"]
LIKE_FOR_LIKE_SYSTEMS = ["coterie-single", "redis", "bullmq", "coterie", "redis-replicated", "bullmq-replicated", "etcd"]

# The number of operations for each language, case and concurrency.
COUNTS = {
    "python": {("get", 1): 4000, ("put", 1): 800, ("lock", 1): 400, ("add", 1): 800, ("work", 1): 800, ("work", 64): 2000},
    "node": {("get", 1): 5000, ("put", 1): 1000, ("lock", 1): 500, ("add", 64): 10_000, ("work", 64): 10_000},
    "java": {("get", 1): 15_000, ("put", 1): 3000, ("lock", 1): 1500, ("add", 64): 20_000, ("work", 64): 20_000},
}
LIKE_FOR_LIKE_COUNTS = {("get", 1): 8000, ("get", 64): 60_000, ("put", 1): 2000, ("put", 64): 24_000, ("lock", 1): 1000, ("add", 1): 800, ("add", 64): 10_000}
LONE_COUNTS = {("get", 1): 8000, ("put", 1): 1000, ("lock", 1): 500}
THREADED_COUNTS = {("get", 16): 8000, ("put", 16): 4000, ("lock", 16): 2000}


class Row(NamedTuple):
    language: str
    case: str
    concurrency: int
    system: str
    operations: int


class Sample(NamedTuple):
    rate: float
    p50_ms: float | None
    client_us: float
    server_us: float


def measure(row: Row, driver: builds.Driver, server: servers.Server) -> Sample:
    """Runs a driver once. It prints `ready` after its warm-up, reads a line, and prints its figures as JSON."""
    system = SYSTEMS[row.system]
    arguments = [system.library, server.address(), row.case, row.operations, row.concurrency, system.replicas]
    with subprocess.Popen([*driver.command, *map(str, arguments)], env=os.environ | driver.environment | {"COTERIE_TOKEN": server.token},
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True) as process:
        assert process.stdin and process.stdout

        def kill() -> None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)

        watchdog = threading.Timer(DRIVER_TIMEOUT, kill)
        watchdog.start()
        try:
            if process.stdout.readline() != "ready\n":
                raise RuntimeError("the driver failed during its warm-up")
            before = server.cpu_seconds()
            print(file=process.stdin, flush=True)
            line = process.stdout.readline()
            server_seconds = server.cpu_seconds() - before
            process.communicate()
        finally:
            watchdog.cancel()
            kill()
    if process.returncode or not line:
        raise RuntimeError(f"the driver failed with exit status {process.returncode}")
    figures = json.loads(line)
    count = figures["operations"]
    return Sample(count / figures["seconds"], figures["p50_ms"], figures["cpu_seconds"] / count * 1e6, server_seconds / count * 1e6)


def comparisons(args: argparse.Namespace) -> Iterator[list[Row]]:
    """Yields the rows of each selected workload, one for each system."""
    for language in args.languages:
        workloads = LIKE_FOR_LIKE_COUNTS if args.like_for_like else COUNTS[language]
        if args.managed:
            workloads = LONE_COUNTS | (THREADED_COUNTS if language == "python" else {})
        counts = {(case, args.concurrency or concurrency): count for (case, concurrency), count in workloads.items() if case in args.cases}
        for (case, concurrency), count in counts.items():
            yield [Row(language, case, concurrency, name, max(concurrency, int(count * args.scale * SYSTEMS[name].scale)))
                   for name in args.systems if case in SYSTEMS[name].cases.get(language, [])]


def build(args: argparse.Namespace, folder: pathlib.Path) -> dict[Row, builds.Driver]:
    """Returns the driver of each row that can run, and reports the other rows."""
    built, drivers = {}, {}
    for row in (row for rows in comparisons(args) for row in rows):
        commit = SYSTEMS[row.system].commit
        tree = folder / (row.system.split()[-1] if commit else "current")
        if not tree.exists():
            builds.copy_tree(commit, tree)
        if (tree, row.language) not in built:
            print(f"Building the {tree.name} {row.language} client", file=sys.stderr)
            built[tree, row.language] = builds.LANGUAGES[row.language](tree, args.scale)
            if args.managed and row.language == "python":
                built[tree, row.language].command += ["--api", "blocking"]
        driver = built[tree, row.language]
        if remedy := driver.missing.get(SYSTEMS[row.system].library):
            print(f"Skipped {row.language} {row.case} on {row.system}: {remedy}", file=sys.stderr)
        else:
            drivers[row] = driver
    return drivers


def start_server(args: argparse.Namespace, system: System, folder: pathlib.Path) -> contextlib.AbstractContextManager[servers.Server]:
    if system.server == "coterie-managed":
        return servers.managed(folder, system.program)
    if system.library == "coterie":
        return servers.coterie(folder, system.program, args.node_option, "a" if system.server == "coterie-single" else "abc")
    return servers.etcd(folder) if system.library == "etcd" else servers.redis(folder, args.redis_server, system.replicas, over_unix_socket=args.managed)


def run_round(args: argparse.Namespace, number: int, drivers: dict[Row, builds.Driver]) -> Iterator[tuple[Row, Sample]]:
    with contextlib.ExitStack() as stack:
        running = {}
        for system in (SYSTEMS[row.system] for row in drivers):
            if (system.server, system.program) not in running:
                folder = pathlib.Path(stack.enter_context(workspace("coterie-bench-")))
                running[system.server, system.program] = stack.enter_context(start_server(args, system, folder))
        for rows in comparisons(args):
            rows = [row for row in rows if row in drivers]
            for position in range(len(rows)):
                row = rows[(position + number) % len(rows)]
                try:
                    yield row, measure(row, drivers[row], running[SYSTEMS[row.system].server, SYSTEMS[row.system].program])
                except RuntimeError as error:
                    print(f"Round {number + 1}, {row.language} {row.case} on {row.system}: {error}", file=sys.stderr)


def summary(values: Sequence[float], style: str) -> str:
    return f"{statistics.median(values):{style}} ({min(values):{style}} to {max(values):{style}})"


def table_line(row: Row, samples: list[Sample], redis: list[Sample], rounds: int) -> str:
    cells = [f"{rounds - len(samples)} of {rounds} rounds failed", "", "", "", ""]
    if len(samples) == rounds:
        rates, latencies, client, server = zip(*samples)
        shares = [rate / peer.rate for rate, peer in zip(rates, redis)]
        cells = [summary(rates, ",.0f"), summary(shares, ".2f") if len(shares) == rounds and row.system != "redis" else "",
                 "" if None in latencies else f"{statistics.median(latencies):.2f}", summary(client, ",.1f"), summary(server, ",.1f")]
    return "| " + " | ".join([row.language, row.case, str(row.concurrency), row.system, *cells]) + " |"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--languages", nargs="+", choices=builds.LANGUAGES, default=list(builds.LANGUAGES))
    parser.add_argument("--cases", nargs="+", choices=CASES, default=CASES)
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS)
    parser.add_argument("--like-for-like", action="store_true", help="compare equal numbers of servers from Node.js, which also needs etcd on the PATH")
    parser.add_argument("--managed", action="store_true", help="compare a managed node with one Redis")
    parser.add_argument("--baseline", nargs=3, action="append", default=[], metavar=("VERSION", "COMMIT", "PROGRAM"),
                        help="also measure the clients of COMMIT against nodes of PROGRAM; can be repeated")
    parser.add_argument("--rounds", type=int, default=5, help="report the medians and ranges of this many rounds (default: 5)")
    parser.add_argument("--scale", type=float, default=1, help="multiply the operation counts and the JIT warm-up by this factor")
    parser.add_argument("--concurrency", type=int, help="run every case with this many concurrent calls")
    parser.add_argument("--redis-server", default="redis-server", metavar="PROGRAM", help="run this Redis server (default: from PATH)")
    parser.add_argument("--node-option", action="append", default=[], metavar="OPTION", help="pass an option to the nodes, e.g. --node-option=--no-busy-wait")
    args = parser.parse_args()
    if any(number is not None and number <= 0 for number in (args.rounds, args.scale, args.concurrency)):
        parser.error("--rounds, --scale and --concurrency must be positive")
    args.systems = args.systems or list(LIKE_FOR_LIKE_SYSTEMS if args.like_for_like else ["coterie-managed", "redis"] if args.managed else DEFAULT_SYSTEMS)
    for name in args.systems:
        if not SYSTEMS[name].server.startswith("redis") and (name == "coterie-managed") != args.managed:
            parser.error(f"all systems must use the same kind of socket, so {name} {'excludes' if args.managed else 'requires'} --managed")
    if args.like_for_like:
        args.languages = ["node"]
    for name in [name for name in args.systems if SYSTEMS[name].library == "coterie"]:
        for version, commit, program in args.baseline:
            SYSTEMS[f"{name} {version}"] = SYSTEMS[name]._replace(commit=commit, program=program)
            args.systems.insert(args.systems.index(name), f"{name} {version}")
    return args


def main() -> int:
    args = parse_arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    for name in [name for name in os.environ if name.startswith("COTERIE_")]:
        del os.environ[name]
    programs = {{"coterie": SYSTEMS[name].program, "etcd": "etcd"}.get(SYSTEMS[name].library, args.redis_server) for name in args.systems}
    versions = sorted(builds.output(program, "--version").splitlines()[0].split(" sha=")[0] for program in programs)
    load = os.getloadavg()[0]
    with tempfile.TemporaryDirectory(prefix="coterie-bench-") as folder:
        drivers = build(args, pathlib.Path(folder))
        if not drivers:
            raise RuntimeError("no selected system can run the selected languages and cases")
        samples: dict[Row, list[Sample]] = {row: [] for row in drivers}
        for number in range(args.rounds):
            for row, sample in run_round(args, number, drivers):
                samples[row].append(sample)
                print(f"Round {number + 1}, {row.language} {row.case} ({row.concurrency}) on {row.system}: {sample.rate:,.0f} per second", file=sys.stderr)

    print("| Language | Case | Concurrency | System | Per second | Share of Redis | p50, ms | Client CPU, µs | Server CPU, µs |")
    print("|---|---|--:|---|--:|--:|--:|--:|--:|")
    for row in drivers:
        print(table_line(row, samples[row], samples.get(row._replace(system="redis"), []), args.rounds))
    print("\nFigures are medians over the rounds, with their ranges. A share divides a rate by that of one Redis in the same round.")
    print("CPU time is per operation, summed over all nodes or replicas.\n")
    print(f"- Rounds: {args.rounds}; CPUs: {len(os.sched_getaffinity(0))}; initial load: {load:.1f}; node options: {' '.join(args.node_option) or 'none'}")
    for line in dict.fromkeys([*versions, *(", ".join(driver.versions) for driver in drivers.values())]):
        print(f"- {line}")
    return int(any(len(taken) < args.rounds for taken in samples.values()))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (RuntimeError, OSError) as failure:
        sys.exit(f"error: {failure}")
