#!/usr/bin/env python3
"""Checks that `status` on a healthy node names each lasting fault within 30 s, and that a healthy cluster has no warnings.

Each fault gets its own cluster of three nodes in network namespaces, and all clusters run at the same time.

usage: COTERIE=path/to/coterie CHAOS_SHIM=path diagnosis.py [FAULT...]
"""

import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "integration"))

import network  # noqa: E402
import shim  # noqa: E402
from nodes import COTERIE, check, cluster, eventually, finish, results  # noqa: E402

# The nodes' own timers decide whether the limit is met. Only the time of the test's commands depends on the machine.
LIMIT = 30


class Trio:
    """One cluster. `victim` and `other` are its followers, and `leader` is asked for the status."""

    def __init__(self, rack, number):
        self.rack, self.names = rack, [f"{letter}{number}" for letter in "abc"]
        self.leader = self.victim = self.other = None

    def address(self, name):
        return self.rack.network.addresses[name]

    def start(self, name, *more):
        rack = self.rack
        seeds = ",".join(self.address(n) for n in self.names)
        preload = [f"{k}={v}" for k, v in rack.shims[name].environment(os.environ["CHAOS_SHIM"], rack.folder / name).items()]
        words = [COTERIE, "run", "--name", name, "--bind", self.address(name), "--seeds", seeds, "--key", rack.folder / "cluster.key",
                 "--data", rack.folder / name, *more]
        with open(rack.folder / f"{name}.log", "ab") as log:
            rack.nodes[name] = subprocess.Popen([*network.inside(name), "env", *preload, *words], stdin=subprocess.DEVNULL,
                                                stdout=log, stderr=log)

    def form(self):
        if not self.rack.all_ready(self.names, 120) or not eventually(self.is_quiet, 60):
            return False
        self.leader = self.rack.json(self.names[0], "status")["leader"]
        self.victim, self.other = [n for n in self.names if n != self.leader]
        return True

    def warnings(self, name):
        return (self.rack.json(name, "status") or {"warnings": ["no status"]})["warnings"]

    def is_quiet(self):
        return not any(self.warnings(n) for n in self.names)

    def drop(self, name, match):
        self.rack.network.drop(name, match)

    def write(self, name, count):
        for i in range(count):
            self.rack.run(name, "kv", "put", f"key{i}", "value")

    def heal(self):
        for name in self.names:
            self.drop(name, None)
            self.rack.shims[name].clear()
            if self.rack.nodes[name].poll() is None:
                self.rack.signal(name, signal.SIGCONT)
            else:
                self.start(name)


# Each fault returns a pattern for the warning.

def crash(t):
    t.rack.kill(t.victim)
    return f"^{t.victim} cannot be reached"


def hang(t):
    t.rack.signal(t.victim, signal.SIGSTOP)
    return f"^{t.victim} cannot be reached"


def isolation(t):
    t.drop(t.victim, "-i eth0")
    return f"^{t.victim} cannot be reached"


def broken_link(t):
    t.drop(t.victim, f"-s {t.address(t.other)}")
    t.drop(t.other, f"-s {t.address(t.victim)}")
    status, out, _ = t.rack.run(t.leader, "status", "--replaceable")
    check("broken_link: status --replaceable fails at once", status == 1 and t.victim in out and t.other in out, out)
    return f"^TCP and UDP between {t.victim} and {t.other} are blocked"


def one_way(t):
    t.drop(t.victim, f"-s {t.address(t.other)}")
    return f"^TCP and UDP from {t.other} to {t.victim} are blocked: .* to {t.address(t.victim)}:7400$"


def blocked_udp(t):
    t.drop(t.victim, "-p udp")
    return f"^UDP from .+, .+ to {t.victim} is blocked: .* UDP to {t.address(t.victim)}:7400$"


def blocked_tcp(t):
    t.drop(t.victim, "-p tcp --dport 7400")
    return f"^TCP connections from .+, .+ to {t.victim} fail: .* TCP to {t.address(t.victim)}:7400$"


def mtu_black_hole(t):
    t.drop(t.victim, "-m length --length 1400:65535")
    return f"^large packets from .+, .+ to {t.victim} are lost"


def packet_loss(t):
    t.drop(t.victim, "-m statistic --mode random --probability 0.35")
    return f"^many packets between .*{t.victim}.* are lost"


def full_disk(t):
    t.rack.shims[t.victim].set(low_space=1)
    return f"^on {t.victim}, the disk is nearly full"


def slow_disk(t):
    t.rack.shims[t.victim].set(sync_stall_ms=400)
    for _ in range(30):
        t.write(t.leader, 1)
        time.sleep(0.4)  # Writes that come faster would share a sync.
    return f"^on {t.victim}, the disk is slow"


def wrong_clock(t):
    t.rack.shims[t.victim].set_clock(90)
    return f"^the clock of {t.victim} is 90 s ahead"


FAULTS = [crash, hang, isolation, broken_link, one_way, blocked_udp, blocked_tcp, mtu_black_hole, packet_loss, full_disk, slow_disk,
          wrong_clock]


def named(t, fault):
    began = time.monotonic()
    pattern = fault(t)
    last_miss = began

    def is_named():
        nonlocal last_miss
        asked = time.monotonic()
        if any(re.search(pattern, w) for w in t.warnings(t.leader)):
            return True
        last_miss = asked
        time.sleep(0.7)

    found = eventually(is_named, 2 * LIMIT)
    took = last_miss - began
    check(f"{fault.__name__}: status names it within {LIMIT} s ({took:.0f} s)", found and took < LIMIT, t.warnings(t.leader))
    t.heal()
    check(f"{fault.__name__}: the warnings end after the repair", eventually(lambda: time.sleep(1) or t.is_quiet(), 90),
          [t.warnings(n) for n in t.names])


def stays_quiet(t, others):
    seen = []
    while True:
        t.write(t.victim, 2)
        seen += [w for n in t.names for w in t.warnings(n)]
        if all(other.done() for other in others):
            break
        time.sleep(1)
    check("a healthy cluster has no warnings in all that time", not seen, seen)


class Rack(cluster):
    def __init__(self, folder, count):
        self.trios = [Trio(self, number) for number in range(count)]
        names = [name for t in self.trios for name in t.names]
        super().__init__(folder, "")
        self.network = network.network(names)
        self.shims = {name: shim.control(self.folder / f"{name}.shim") for name in names}
        subprocess.run([COTERIE, "key", "generate", self.folder / "cluster.key"], check=True, capture_output=True)

    def end(self):
        super().end()
        self.network.close()


def main():
    faults = [f for f in FAULTS if f.__name__ in sys.argv[1:]] or FAULTS
    folder = pathlib.Path(tempfile.mkdtemp(prefix="coterie-rack-"))
    # A node ends with the thread that started it, so the pool outlives the checks.
    with network.ended_in_any_case(lambda: Rack(folder, len(faults) + 1), folder) as rack, ThreadPoolExecutor(len(faults) + 1) as pool:
        for t in rack.trios:
            for name in t.names:
                t.start(name)
        if check("the clusters form without warnings", all(t.form() for t in rack.trios)):
            tests = [pool.submit(named, t, fault) for t, fault in zip(rack.trios, faults)]
            stays_quiet(rack.trios[-1], tests)
            for test in tests:
                test.result()
    if results["failed"]:
        print(f"the logs are in {folder}")
    else:
        shutil.rmtree(folder)
    finish()


if __name__ == "__main__":
    main()
