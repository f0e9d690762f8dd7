#!/usr/bin/env python3
"""Checks that a healthy cluster moves no vote while other processes saturate its CPUs and its disk.

Three voters and a standby alternate between a minute of writes and an idle minute.

usage: COTERIE=path/to/coterie hogs.py [--minutes N] [--nice N]
"""

import argparse
import collections
import multiprocessing
import os
import pathlib
import sys
import tempfile
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "integration"))

from harness import default_cluster  # noqa: E402
from nodes import check, eventually, finish, same, workspace  # noqa: E402

NAMES = "abcd"


def hog_cpu(parent, nice):
    os.nice(nice)
    while os.getppid() == parent:
        sum(range(1_000_000))


def hog_disk(parent, nice, folder):
    os.nice(nice)
    block = os.urandom(1 << 20)
    while os.getppid() == parent:
        with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
            for _ in range(64):
                file.write(block)
            os.fsync(file.fileno())


def voters(c):
    roles = {m["name"]: m["role"] for m in c.json("a", "members") or []}
    return sorted(name for name, role in roles.items() if role == "voter") if "standby" in roles.values() else None


def configurations(c):
    """Returns the configurations that any leader has proposed."""
    return sorted(line for name in NAMES for line in (c.folder / f"{name}.log").read_text().splitlines() if "configuration changes" in line)


def run_beside_hogs(c, options):
    """Returns the number of committed writes, and how often each condition was seen."""
    common = (os.getpid(), options.nice)
    hogs = [*(multiprocessing.Process(target=hog_cpu, args=common, daemon=True) for _ in range(2 * len(os.sched_getaffinity(0)))),
            *(multiprocessing.Process(target=hog_disk, args=(*common, c.folder), daemon=True) for _ in range(2))]
    for hog in hogs:
        hog.start()
    written, seen, began = 0, collections.Counter(), time.monotonic()
    while (minutes := (time.monotonic() - began) / 60) < options.minutes:
        if int(minutes) % 2 == 0:
            written += c.run(NAMES[written % len(NAMES)], "kv", "put", "key", "x" * 10_000)[0] == 0
        seen.update(condition["code"] for condition in (c.json("a", "status") or {}).get("conditions", []))
        time.sleep(0.5)
    check("the hogs ran to the end", all(hog.is_alive() for hog in hogs))
    for hog in hogs:
        hog.kill()
        hog.join()
    return written, seen


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--minutes", type=float, default=10)
    parser.add_argument("--nice", type=int, default=0, help="lower the priority of the hogs by this much")
    options = parser.parse_args()
    with workspace("coterie-hogs-") as folder:
        c = default_cluster(folder, NAMES)
        try:
            for name in NAMES:
                c.start(name)
            check("three voters and a standby form a cluster", eventually(lambda: len(voters(c) or []) == 3))
            first_voters, first_configurations = voters(c), configurations(c)
            written, seen = run_beside_hogs(c, options)
            print(f"{written} writes were committed; the conditions seen were {dict(seen)}")
            check("the cluster commits writes", written > 0)
            same("every node still runs", c.running(), list(NAMES))
            same("no leader proposed another configuration", configurations(c), first_configurations)
            same("the voters are the same", eventually(lambda: voters(c)), first_voters)
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
