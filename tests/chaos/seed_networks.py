#!/usr/bin/env python3
"""Two nodes form a cluster, and `doctor` agrees, on networks that drop some of the routes between them.

usage: COTERIE=path/to/coterie seed_networks.py"""

import json
import os
import pathlib
import subprocess
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "integration"))

import network  # noqa: E402
from harness import check_eventually  # noqa: E402
from nodes import COTERIE, TIMEOUT, check, cluster, finish, workspace  # noqa: E402

NUMBERS = {"a": 1, "b": 2}
PRIMARY, SECONDARY = f"{network.NET}1", f"{network.NET}2"  # A node's number completes these addresses.


class machines(cluster):
    """Each machine has two IPv4 addresses, and one IPv6 address at which packets vanish. NAME.test has IPv6 and IPv4."""

    def __init__(self, folder):
        super().__init__(folder, "")
        self.net = network.network(NUMBERS)
        self.key = ["--key", str(self.folder / "key")]
        subprocess.run([COTERIE, "key", "generate", self.key[1]], check=True, capture_output=True)
        (self.folder / "hosts").write_text("".join(f"fd00::{i} {n}.test\n{PRIMARY}{i} {n}.test\n" for n, i in NUMBERS.items()))
        os.environ["RESOLV_MULTI"] = "on"
        for name, i in NUMBERS.items():
            self.ports[name] = 7400
            network.batch([f"address add {SECONDARY}{i}/24 dev eth0", f"address add fd00::{i}/64 dev eth0 nodad",
                           f"neighbour add fd00::{3 - i} lladdr 02:00:00:00:00:99 dev eth0"], "-n", network.space(name))

    def on(self, name):
        return [*network.inside(name), "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(self.folder / "hosts")]

    def cli(self, name, *words):
        return subprocess.run([*self.on(name), COTERIE, *words], capture_output=True, text=True, timeout=TIMEOUT)

    def form(self, what, bind, advertise, dropped, *more):
        """`bind` and `advertise` are formatted with a node's name and number, and `dropped` with its peer's number."""
        self.seeds = ",".join(advertise.format(name=name, i=i) for name, i in NUMBERS.items())
        for name, i in NUMBERS.items():
            self.net.drop(name, dropped.format(i=3 - i))
            self.hosts[name], self.inside = bind.format(i=i), self.on(name)
            self.start(name, "--advertise", advertise.format(name=name, i=i), *self.key, *more)
        if not check_eventually(f"{what}: the cluster forms", lambda: all((self.json(n, "status") or {}).get("ready") for n in NUMBERS), within=30):
            return False
        seeds = [f for f in json.loads(self.cli("a", "--node", str(self.folder / "a"), "doctor", "--json").stdout) if f["check"] == "seed"]
        return check(f"{what}: doctor reaches both seeds", [f["result"] for f in seeds] == ["ok", "ok"], seeds)

    def end(self):
        super().end()
        self.net.close()


def only_bind_addresses(c):
    c.form("only the bind addresses are admitted", SECONDARY + "{i}", SECONDARY + "{i}", f"-s {PRIMARY}{{i}}")


def only_unbound_sockets(c):
    if not c.form("only unbound connections are admitted", SECONDARY + "{i}", SECONDARY + "{i}", f"-p tcp --dport 7400 -s {SECONDARY}{{i}}"):
        return

    def refusals():
        return c.json("a", "status")["counters"].get("net.dial_refused", 0)

    before = refusals()
    c.kill("b")
    check_eventually("each refusal on that route is still evidence of a crash", lambda: refusals() > before + 2, within=30)


def changed_firewall(c):
    if not c.form("a firewall that admits both sources", SECONDARY + "{i}", SECONDARY + "{i}", f"-p icmp -s {PRIMARY}{{i}}"):
        return
    c.kill("b")
    # The restarted node has forgotten its routes, so it must not be the one that connects.
    for name, rule in ("a", "-j DROP"), ("b", f"-s {SECONDARY}1 -j REJECT"):
        network.call(*network.inside(name)[:4], "iptables", "-w", "-A", "INPUT", "-p", "tcp", "--dport", "7400", *rule.split())
    c.start("b", "--advertise", f"{SECONDARY}2", *c.key)
    check_eventually("a node leaves its proven route once the firewall refuses it",
                     lambda: all((c.json(n, "status") or {}).get("ready") for n in NUMBERS), within=30)


def silent_ipv6(c):
    if not c.form("IPv6 is silent", "[::]", "{name}.test", "", "--control", "[::]:7410"):
        return
    done = c.cli("a", "--cluster-key", c.key[1], "--node", "b.test", "status")
    check("the CLI reaches a node by that name", done.returncode == 0, done.stdout + done.stderr)


def main():
    for scenario in (only_bind_addresses, only_unbound_sockets, changed_firewall, silent_ipv6):
        with workspace() as folder, network.ended_in_any_case(lambda: machines(folder), folder) as c:
            scenario(c)
    finish()


if __name__ == "__main__":
    main()
