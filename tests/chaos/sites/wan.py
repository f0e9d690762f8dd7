"""Hosts in network namespaces of their own, joined by the wire (wire.cpp): how far they are, and what goes wrong between them.
Knows nothing of what runs there. No packet has a way out of these namespaces."""

import collections
import contextlib
import ctypes
import dataclasses
import itertools
import json
import os
import subprocess
import threading
from collections.abc import Iterable, Iterator

import network
from network import call

NET = "10.78.0."
CLONE_NEWNET = 0x40000000


@dataclasses.dataclass(frozen=True)
class rule:
    """Of one direction between two hosts, beside its delay. wire.cpp says what each means."""
    jitter_ms: float = 0
    loss: float = 0
    cut: bool = False
    mtu: int = 1500
    told: bool = True


def between(some: Iterable[str], others: Iterable[str]) -> list[tuple[str, str]]:
    """Both directions."""
    return [pair for a, b in itertools.product(some, others) if a != b for pair in ((a, b), (b, a))]


class wan:
    """`sites` has the hosts of each site, a letter each, and its milliseconds each way to a common net. Within a site there is no delay."""

    def __init__(self, sites: dict[str, float]) -> None:
        network.sweep()
        self.sites, self.names = sites, list("".join(sites))
        self.free = (f"{NET}{n}" for n in range(11, 254))
        self.addresses: dict[str, str] = {}
        self.wire: subprocess.Popen[str] | None = None
        self.asking = threading.Lock()
        try:
            self.make()
        except (OSError, subprocess.SubprocessError):
            self.close()
            raise

    def make(self) -> None:
        call("ip", "netns", "add", network.space("wire"))
        self.wire = subprocess.Popen([*network.inside("wire"), os.environ["CHAOS_WIRE"], str(len(self.names))], text=True,
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.counts()  # its devices are there when it answers
        for i, name in enumerate(self.names):
            call("ip", "netns", "add", network.space(name))
            call("ip", "-n", network.space("wire"), "link", "set", f"wire{i}", "netns", network.space(name), "name", "wan")
            self.ip(name, "link set lo up", "link set wan up")
            self.move(name)
        self.heal()

    def close(self) -> None:
        if self.wire:
            self.wire.kill()
            self.wire.wait()
        network.remove_own()

    def ip(self, name: str, *lines: str) -> None:
        call("ip", "-n", network.space(name), "-batch", "-", text="\n".join(lines) + "\n")

    def order(self, *words: object) -> collections.Counter[str]:
        assert self.wire and self.wire.stdin and self.wire.stdout
        with self.asking:
            print(*words, file=self.wire.stdin, flush=True)
            answer = self.wire.stdout.readline()
        if not answer:
            raise OSError("the wire has ended: it needs /dev/net/tun")
        return collections.Counter(json.loads(answer))

    def counts(self) -> collections.Counter[str]:
        """Packets since the beginning, by what became of them."""
        return self.order("count")

    @contextlib.contextmanager
    def at(self, name: str) -> Iterator[None]:
        """Sockets that this thread makes meanwhile are that host's."""
        def enter(descriptor: int) -> None:
            if ctypes.CDLL(None, use_errno=True).setns(descriptor, CLONE_NEWNET) != 0:
                raise OSError(ctypes.get_errno(), "setns")

        with open("/proc/thread-self/ns/net") as here, open(f"/run/netns/{network.space(name)}") as there:
            enter(there.fileno())
            try:
                yield
            finally:
                enter(here.fileno())

    # distances

    def delay_ms(self, a: str, b: str) -> float:
        return sum(ms for hosts, ms in self.sites.items() if (a in hosts) != (b in hosts))

    def commit_ms(self, caller: str, leader: str, voters: str) -> float:
        """The round trips that a change needs: one to the leader, and one from there to its nearest majority."""
        return 2 * (self.delay_ms(caller, leader) + sorted(self.delay_ms(leader, v) for v in voters)[len(voters) // 2])

    def read_ms(self, caller: str, leader: str, voters: str) -> float:
        """The same for a linearizable read at a voter, whose own question counts as one answer of that majority."""
        ways = sorted(0 if v == caller else self.delay_ms(leader, v) for v in voters)
        return 2 * (self.delay_ms(caller, leader) + ways[len(voters) // 2])

    # faults

    def set(self, pairs: Iterable[tuple[str, str]], to: rule) -> None:
        for a, b in pairs:
            self.order("link", self.names.index(a), self.names.index(b), round(self.delay_ms(a, b) * 1000), round(to.jitter_ms * 1000),
                       to.loss, int(to.cut), to.mtu, int(to.told))

    def everywhere(self, to: rule) -> None:
        self.set(itertools.permutations(self.names, 2), to)

    def cut(self, pairs: Iterable[tuple[str, str]]) -> None:
        """Nothing gets from the first to the second of each pair, and nobody is told."""
        self.set(pairs, rule(cut=True))

    def heal(self) -> None:
        self.everywhere(rule())

    def forget(self, name: str) -> None:
        """The host's TCP connections stand still for ever, without a reset. New ones pass."""
        self.order("forget", self.names.index(name))

    def move(self, name: str) -> None:
        """The host gets an address that nobody had, and loses the one before."""
        self.addresses[name] = next(self.free)
        self.ip(name, "address flush dev wan", f"address add {self.addresses[name]}/24 dev wan")
        self.order("address", self.names.index(name), self.addresses[name])

    def clamp(self, mtu: int) -> None:
        """TCP connections that are opened from now on keep to that size, as the ends of a tunnel see to. Datagrams know nothing of it."""
        for name in self.names:
            self.ip(name, f"route replace {NET}0/24 dev wan advmss {mtu - 40}")
