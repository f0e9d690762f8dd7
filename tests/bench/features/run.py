#!/usr/bin/env python3
"""Prints the CPU time per item of each feature, through each interface, at three sizes that are ten times apart.

docs/reference/benchmarks.md describes the method. The exit status is 1 only if a workload fails, or a node logs an internal error.
"""

import argparse
import contextlib
import http.client
import os
import pathlib
import re
import resource
import signal
import sys
import tempfile
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.dont_write_bytecode = True
sys.path += [str(ROOT / "tests" / folder) for folder in ("integration", "clients", "bench/clients")]
os.environ.setdefault("COTERIE", "coterie")

from builds import output  # noqa: E402
from interfaces import INTERFACES, Missing, Tree  # noqa: E402
from nodes import results  # noqa: E402
from report import Row, details, header, line, marks, summary  # noqa: E402
from rig import running  # noqa: E402
from workloads import WORKLOADS, Workload  # noqa: E402

PAGE = ROOT / "docs/reference/benchmarks.md"
PAGE_HEADER = header("Workload", "Sizes", "Item", "CPU time per item at each size, µs")

Drivers = dict[tuple[str, Tree], tuple[list[str], list[str]]]  # The command and the operations of each interface in each tree.


def build(names: list[str], trees: list[Tree]) -> Drivers:
    drivers: Drivers = {}
    for name in names:
        try:
            for tree in trees:
                with contextlib.redirect_stdout(sys.stderr):
                    command = INTERFACES[name].build(tree)
                drivers[name, tree] = command, output(*command).split()
        except Missing as why:
            print(f"skipped {name}: {why}", file=sys.stderr)
    return drivers


def measure(workload: Workload, drivers: Drivers, smoke: bool, failures: list[str]) -> Iterator[tuple[Tree, Row]]:
    for (name, tree), (command, operations) in drivers.items():
        interface = INTERFACES[name]
        if workload.operation not in operations or (workload.tls and interface.kind in ("embedded", "cli")):
            continue
        try:
            with running(workload, interface, tree, command) as rig:
                costs = [rig.run_round(rig.prepare(workload.sizes[0]), 0)[0]] if smoke else rig.measure()
            yield tree, Row(name, interface.kind == "client", costs)
        except (RuntimeError, AssertionError, OSError, http.client.HTTPException) as error:
            failures.append(f"failed {workload.name} through {name} ({tree.label}): {error}")
            print(failures[-1], file=sys.stderr)


def description(workload: Workload) -> list[str]:
    smallest, unit = workload.sizes
    return [workload.name, f"{smallest:,} to {smallest * 100:,} {unit}", workload.item]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build", help="use the CLI and the library of this build directory (default: build)")
    parser.add_argument("--before", type=pathlib.Path, nargs=2, metavar=("SOURCE", "BUILD"), help="also measure another checkout and its build directory")
    parser.add_argument("--workloads", default="", metavar="REGEX", help="run only the workloads whose names contain a match")
    parser.add_argument("--interfaces", nargs="+", choices=INTERFACES, default=list(INTERFACES), metavar="NAME", help=f"use some of {', '.join(INTERFACES)}")
    parser.add_argument("--smoke", action="store_true", help="only check that the workloads work, at the smallest size and without a warm-up")
    parser.add_argument("--update-page", action="store_true", help="replace the table in docs/reference/benchmarks.md")
    args = parser.parse_args()
    if args.update_page and (args.smoke or args.workloads or args.interfaces != list(INTERFACES)):
        parser.error("--update-page needs a whole run")
    if not any(re.search(args.workloads, workload.name) for workload in WORKLOADS):
        parser.error(f"no workload matches {args.workloads!r}: the names are {'; '.join(workload.name for workload in WORKLOADS)}")
    return args


def main() -> int:
    args = parse_arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for name in [name for name in os.environ if name.startswith("COTERIE_")]:
        del os.environ[name]
    sides = {"before": args.before, "after": (ROOT, args.build)} if args.before else {"this tree": (ROOT, args.build)}
    failures: list[str] = []
    marked, page = [], [PAGE_HEADER]
    with tempfile.TemporaryDirectory(prefix="coterie-drivers-") as folder:
        trees = [Tree(label, source.resolve(), built.resolve(), pathlib.Path(tempfile.mkdtemp(dir=folder))) for label, (source, built) in sides.items()]
        drivers = build(args.interfaces, trees)
        titles = header("Workload", "Sizes", "Item", "Interface", *(text for tree in trees for text in (f"Client + node, µs ({tree.label})", "Marks")))
        print(titles, flush=True)
        for workload in (workload for workload in WORKLOADS if re.search(args.workloads, workload.name)):
            measured = list(measure(workload, drivers, args.smoke, failures))
            rows = [{row.interface: row for side, row in measured if side == tree} for tree in trees]
            for name in dict.fromkeys(row.interface for _, row in measured):
                cells = [(details(side[name]), ", ".join(marks(side[name], list(side.values())))) if name in side else ("failed", "") for side in rows]
                text = line(*description(workload), name, *(text for cell in cells for text in cell))
                print(text, flush=True)
                marked += [text] if any(reasons for _, reasons in cells) else []
            page.append(line(*description(workload), summary(list(rows[-1].values()))))
    print(f"\nMarked rows: {len(marked)}\n", *([titles, *marked, ""] if marked else []), *failures, sep="\n")
    if args.update_page and not failures:
        PAGE.write_text(re.sub(r"(<!-- the table of features -->\n)(\n(\|.*\n)+)?", lambda m: "\n".join([m[1], *page, ""]), PAGE.read_text()))
    return int(bool(failures or results["failed"]))


if __name__ == "__main__":
    sys.exit(main())
