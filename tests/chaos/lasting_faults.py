"""Clusters in network namespaces, and the faults that last until somebody repairs them."""

import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import time
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "integration"))

import network  # noqa: E402
import shim  # noqa: E402
from api import door  # noqa: E402
from harness import default_cluster  # noqa: E402
from nodes import COTERIE, eventually  # noqa: E402


class Group:
    """One cluster. Faults hit `victim`, which like `other` is a voter that does not lead."""

    def __init__(self, rack, number, size):
        self.rack, self.names = rack, [f"{letter}{number}" for letter in "abcdefghijklmnopqrstuvwxyz"[:size]]
        self.leader = self.victim = self.other = self.observer = None

    def address(self, name):
        return self.rack.network.addresses[name]

    def on_machine(self, name):
        """Returns the words that run a command with the node's network and disk."""
        preload = self.rack.shims[name].environment(os.environ["CHAOS_SHIM"], self.rack.folder / name)
        return [*network.inside(name), "env", *(f"{k}={v}" for k, v in preload.items())]

    def start(self, name, seeds=None):
        rack = self.rack
        words = [COTERIE, "run", "--name", name, "--bind", self.address(name), "--seeds", ",".join(map(self.address, seeds or self.names[:5])),
                 "--key", rack.folder / "cluster.key", "--data", rack.folder / name, "--http", "127.0.0.1:8400"]
        with open(rack.folder / f"{name}.log", "ab") as log:
            rack.nodes[name] = subprocess.Popen([*self.on_machine(name), *words], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def settle(self):
        """Waits until the cluster is healthy, and assigns the roles."""
        def first_warnings():
            time.sleep(0.5)
            return next(filter(None, (self.status(n)["warnings"] for n in self.names)), [])

        self.rack.all_ready(self.names)
        eventually(lambda: not first_warnings() and self.rack.run(self.names[0], "status", "--replaceable")[0] == 0)
        members = [m for m in self.rack.json(self.names[0], "members") if m["state"] == "alive"]
        self.leader = next(m["name"] for m in members if m["leader"])
        self.victim, self.other, *_ = [m["name"] for m in members if m["role"] == "voter" and not m["leader"]]
        self.observer = next((m["name"] for m in reversed(members) if m["role"] == "observer"), None)
        return True

    def status(self, name):
        return self.rack.json(name, "status") or {"warnings": ["no status"], "conditions": []}

    def inside(self, name, *words):
        return subprocess.run([*network.inside(name), *words], capture_output=True, text=True, timeout=60).stdout

    def page(self, name, path):
        return self.inside(name, "curl", "--silent", "--noproxy", "*", f"http://127.0.0.1:8400{path}")

    def dashboard_data(self, name: str) -> Any:
        return door(self.rack.folder / name / "api.sock").must("GET", "cluster").body

    def doctor(self, name):
        return json.loads(self.inside(name, *self.rack.command(name, "doctor", "--json")))

    def drop(self, name, match):
        self.rack.network.drop(name, match)

    def write(self, name, count):
        for i in range(count):
            self.rack.run(name, "kv", "put", f"key{i}", "value")

    def heal(self):
        for name in self.names:
            if self.rack.network.matches.get(name):
                self.drop(name, None)
            self.rack.shims[name].clear()
            if self.rack.nodes[name].poll() is None:
                self.rack.signal(name, signal.SIGCONT)
            else:
                self.start(name)


class Rack(default_cluster):
    def __init__(self, folder, sizes):
        self.groups = [Group(self, number, size) for number, size in enumerate(sizes)]
        names = [name for g in self.groups for name in g.names]
        super().__init__(folder, "")
        self.network = network.network(names)
        self.shims = {name: shim.control(self.folder / f"{name}.shim") for name in names}
        subprocess.run([COTERIE, "key", "generate", self.folder / "cluster.key"], check=True, capture_output=True)

    def end(self):
        super().end()
        self.network.close()


# Each fault returns the code of its condition, and a pattern for the message.

def crash(g):
    g.rack.kill(g.victim)
    return "member_unreachable", f"^{g.victim} cannot be reached"


def hang(g):
    g.rack.signal(g.victim, signal.SIGSTOP)
    return "member_unreachable", f"^{g.victim} cannot be reached"


def isolation(g):
    g.drop(g.victim, "-i eth0")
    return "member_unreachable", f"^{g.victim} cannot be reached"


def broken_link(g):
    g.drop(g.victim, f"-s {g.address(g.other)}")
    g.drop(g.other, f"-s {g.address(g.victim)}")
    return "link_blocked", f"^TCP and UDP between {g.victim} and {g.other} are blocked"


def one_way(g):
    g.drop(g.victim, f"-s {g.address(g.other)}")
    return "link_blocked", f"^TCP and UDP from {g.other} to {g.victim} are blocked: .* to {g.address(g.victim)}:7400$"


def blocked_udp(g):
    g.drop(g.victim, "-p udp")
    return "link_udp", f"^UDP from .+, .+ to {g.victim} is blocked: .* UDP to {g.address(g.victim)}:7400$"


def blocked_tcp(g):
    g.drop(g.victim, "-p tcp --dport 7400")
    return "link_tcp", f"^TCP connections from .+, .+ to {g.victim} fail: .* TCP to {g.address(g.victim)}:7400$"


def mtu_black_hole(g):
    g.drop(g.victim, "-i eth0 -m length --length 1400:65535")
    return "link_mtu", f"^large packets from .+, .+ to {g.victim} are lost"


def packet_loss(g):
    g.drop(g.victim, "-i eth0 -m statistic --mode random --probability 0.35")
    return "link_packet_loss", f"^many packets between .*{g.victim}.* are lost"


def full_disk(g):
    g.rack.shims[g.victim].set(low_space=1)
    return "disk_full", f"^on {g.victim}, the disk is nearly full"


def hung_disk(g):
    g.rack.shims[g.victim].set(disk=shim.DISK_HUNG)
    return "disk_failing", f"^on {g.victim}, the disk has not completed a write"


def failing_disk(g):
    g.rack.shims[g.victim].set(disk=shim.DISK_FAILING)
    return "disk_failing", f"^on {g.victim}, the disk cannot store a new file .Input/output error"


def exhausted_disk(g):
    g.rack.shims[g.victim].set(disk=shim.DISK_EXHAUSTED, low_space=1)
    return "disk_failing", f"^on {g.victim}, the disk cannot store a new file .No space left"


def no_inodes(g):
    g.rack.shims[g.victim].set(disk=shim.DISK_WITHOUT_INODES)
    return "disk_failing", f"^on {g.victim}, the disk cannot store a new file .No space left"


def slow_disk(g):
    g.rack.shims[g.victim].set(sync_stall_ms=400)
    for _ in range(30):
        g.write(g.leader, 1)
        time.sleep(0.4)  # Writes that come faster would share a sync.
    return "disk_slow", f"^on {g.victim}, the disk is slow"


def wrong_clock(g):
    g.rack.shims[g.victim].set_clock(90)
    return "clock_skew", f"^the clock of {g.victim} is 90 s ahead"


def deleted_data(g):
    shutil.rmtree(g.rack.folder / g.victim / "db")
    return "data_deleted", f"^on {g.victim}, files of the data directory were deleted"


def observer_without_tcp(g):
    g.victim = g.observer
    g.drop(g.victim, "-i eth0 -p tcp")
    return "cannot_commit", f"^on {g.victim}, writes and locks are blocked"


def observer_in_black_hole(g):
    g.victim = g.observer
    mtu_black_hole(g)
    g.rack.must(g.leader, "kv", "put", "large", "x" * 8000, "--timeout", "60s")
    return "cannot_commit", f"^on {g.victim}, writes and locks are blocked"


FAULTS = [crash, hang, isolation, broken_link, one_way, blocked_udp, blocked_tcp, mtu_black_hole, packet_loss, full_disk, slow_disk,
          hung_disk, no_inodes, wrong_clock, deleted_data]
DISK_FAULTS = [hung_disk, failing_disk, full_disk, exhausted_disk, no_inodes]
FAULTS_OF_OBSERVERS = [observer_without_tcp, observer_in_black_hole]
