#!/usr/bin/env python3
"""Seed names with several addresses, and listeners on a kernel without IPv6. It runs in private network and mount namespaces.

usage: COTERIE=path/to/coterie addresses.py
"""

import ctypes
import errno
import json
import os
import pathlib
import platform
import shutil
import socket
import struct
import subprocess
import sys

from nodes import CLI_TIMEOUT, COTERIE, TIMEOUT, check, cluster, eventually, finish, same, skip, workspace
from ports import free_ports

NAMESPACES = ["unshare", "--net", "--mount", "--propagation", "private"]


def status(c: cluster, name: str) -> dict:
    return c.json(name, "status") or {}


def doctor(*words: str) -> dict[str, dict]:
    """Returns the findings by the name of their check."""
    done = subprocess.run([COTERIE, "--timeout", CLI_TIMEOUT, *words, "--json"], capture_output=True, text=True, timeout=TIMEOUT)
    return {finding["check"]: finding for finding in json.loads(done.stdout)}


def seed_names(folder: pathlib.Path) -> None:
    hosts = folder / "hosts"

    def resolve_to(*addresses: str) -> None:
        hosts.write_text("".join(f"{address} nodes.test\n" for address in addresses))

    resolve_to("127.0.0.1", "127.0.0.2")
    subprocess.run(["mount", "--bind", hosts, "/etc/hosts"], check=True)
    os.environ["RESOLV_MULTI"] = "on"
    c = cluster(folder, "a")
    c.seeds = f"nodes.test:{c.ports['a']}"
    cause = f"{c.seeds} resolves to several addresses (127.0.0.1, 127.0.0.2)"
    try:
        c.start("a", "--bootstrap", "single")
        check("status names the seed and its addresses", eventually(lambda: cause in str(status(c, "a").get("warnings"))))
        found = doctor("--node", str(folder / "a"), "doctor")["seed list"]
        check("doctor reports the same", cause in found["value"] and "--seeds" in found["remedy"], found)
        same("no cluster has formed", status(c, "a")["state"], "forming")

        resolve_to("127.0.0.1", "127.0.1.1")
        check("the cluster forms when the name is corrected", c.all_ready("a"))

        resolve_to("127.0.0.1", "127.0.0.2")
        c.start("b")
        check("a node joins through a name with several addresses", c.all_ready("ab"))
        c.kill("a")
        c.start("a", "--bootstrap", "single")
        check("the founder restarts with that name", c.all_ready("ab"))
    finally:
        c.end()
        subprocess.run(["umount", "/etc/hosts"], check=True)


def expected_founders(folder: pathlib.Path) -> None:
    """Each node has its own hosts file, which lists its own address first as glibc does."""
    c = cluster(folder, "")
    c.seeds = "nodes.test:7400"
    os.environ["RESOLV_MULTI"] = "on"
    subprocess.run([COTERIE, "key", "generate", folder / "key"], check=True, capture_output=True)

    def place(network: int) -> None:
        for number, name in enumerate("abcd", 1):
            c.hosts[name], c.ports[name] = f"127.0.{network}.{number}", 7400

    def resolve(at: str, to: str) -> None:
        for name in at:
            order = sorted(to, key=name.__ne__)
            (folder / f"{name}.hosts").write_text("".join(f"{c.hosts[other]} nodes.test\n" for other in order))

    def start(names: str, *more: str) -> None:
        for name in names:
            c.inside = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(folder / f"{name}.hosts")]
            c.start(name, "--key", str(folder / "key"), *more)

    def warns(name: str, text: str) -> None:
        check(f"{name} warns: {text}", eventually(lambda: text in str(status(c, name).get("warnings"))))

    def one_cluster(what: str, names: str) -> None:
        check(what, c.all_ready(names) and len({status(c, n)["cluster_id"] for n in names}) == 1, [status(c, n) for n in names])

    try:
        place(2)
        resolve("a", "a")
        resolve("bcd", "abcd")
        start("abcd", "--bootstrap-expect", "3", "--bootstrap", "single")
        warns("a", "lead to 1 node: a; start the other nodes")
        warns("b", "lead to 4 nodes: a, b, c, d; no cluster forms from a subset")

        c.kill("d")
        resolve("abc", "abc")
        one_cluster("three nodes form one cluster when their answers agree", "abc")
        warns("a", "remove that setting and --bootstrap single")

        for name in "abc":
            c.kill(name)
        place(3)
        resolve("abc", "abc")
        start("ab")
        start("c", "--bootstrap", "single")
        one_cluster("they find each other at new addresses without the count", "abc")
        check("the warning is gone", eventually(lambda: "--bootstrap-expect" not in str(status(c, "a")["warnings"])))
        warns("c", "still has --bootstrap single")

        resolve("d", "abcd")
        start("d")
        one_cluster("a node without the count joins through the name", "abcd")
    finally:
        c.end()


def own_names(folder: pathlib.Path) -> None:
    """The namespace has no route to the seed 10.0.0.2."""
    (folder / "hosts").write_text("127.0.1.1 self.test\n127.0.0.1 all.test\n127.0.0.2 all.test\n")
    subprocess.run(["mount", "--bind", folder / "hosts", "/etc/hosts"], check=True)
    os.environ["RESOLV_MULTI"] = "on"
    c = cluster(folder, "ab")
    c.seeds, c.hosts = "10.0.0.2", {"a": "self.test", "b": "0.0.0.0"}
    try:
        c.start("a")
        c.start("b", "--advertise", "self.test", "--insecure")
        for name, kind in (("a", "bind"), ("b", "advertised")):
            cause = f"the {kind} address self.test:{c.ports[name]} resolves to the loopback address 127.0.1.1"
            check(f"status names the {kind} address", eventually(lambda: cause in str(status(c, name).get("warnings"))))
            found = doctor("--node", str(folder / name), "doctor")["advertised address"]
            check("and so does doctor", cause in found["value"], found)
        subprocess.run(["ip", "address", "add", "10.0.1.1/32", "dev", "lo"], check=True)
        c.seeds, c.hosts["peer"] = f"10.0.1.1:{c.ports['b']}", "10.0.1.1"
        c.start("peer", "--insecure")
        check("the warning about the advertised name ends when a peer reaches the node",
              eventually(lambda: status(c, "b"), lambda found: found and "loopback_address" not in str(found["conditions"])))
        found = doctor("doctor", "--data", str(folder / "c"), "--seeds", "all.test", "--bootstrap-expect", "2")["seed list"]
        same("with bootstrap-expect, each address of a name is a seed", found["value"], "2 seeds, and this node is one of them")
        found = doctor("doctor", "--data", str(folder / "c"), "--seeds", "127.0.0.2,127.0.0.3", "--bootstrap-expect", "3")["seed list"]
        check("doctor advises a founder to list itself", "also this one, in --seeds" in found["remedy"], found)
    finally:
        c.end()
        subprocess.run(["umount", "/etc/hosts"], check=True)


def disable_family(family: int) -> bool:
    """Makes socket(family) fail in this process and its children, as ipv6.disable=1 and RestrictAddressFamilies do."""
    socket_call = {"x86_64": 41, "aarch64": 198}.get(platform.machine())
    if socket_call is None:
        return False
    load, jump_if_equal, give = 0x20, 0x15, 0x06
    call_number, first_argument, with_errno, allow = 0, 16, 0x0005_0000, 0x7FFF_0000
    program = [(load, 0, 0, call_number), (jump_if_equal, 0, 3, socket_call),
               (load, 0, 0, first_argument), (jump_if_equal, 0, 1, family),
               (give, 0, 0, with_errno | errno.EAFNOSUPPORT), (give, 0, 0, allow)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *line) for line in program))
    set_seccomp, filter_mode = 22, 2
    return ctypes.CDLL(None).prctl(set_seccomp, ctypes.c_ulong(filter_mode), struct.pack("HP", len(program), ctypes.addressof(code))) == 0


def accepts(port: int) -> bool:
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0


def without_ipv6(folder: pathlib.Path) -> None:
    if not disable_family(socket.AF_INET6):
        return skip("listeners without IPv6", "no seccomp filter can be installed on this machine")
    c = cluster(folder, "a")
    c.hosts["a"] = "[::]"
    subprocess.run([COTERIE, "key", "generate", folder / "key"], check=True, capture_output=True)
    ports = dict(zip(("--http", "--api", "--control"), free_ports(3)))
    try:
        c.start("a", "--bootstrap", "single", "--advertise", c.seeds, "--key", str(folder / "key"), "--insecure",
                *(f"{option}=[::]:{port}" for option, port in ports.items()))
        eventually(lambda: status(c, "a") or not c.running())
        for option, port in {"--bind": c.ports["a"], **ports}.items():
            check(f"{option} [::] listens on IPv4", eventually(lambda: accepts(port)))
        found = doctor("--node", str(folder / "a"), "doctor")
        same("doctor accepts these addresses", [found[name]["result"] for name in ("port", "http port")], ["ok", "ok"])
    finally:
        c.end()


def main() -> None:
    if sys.argv[1:] != ["inside"]:
        if not shutil.which("unshare") or subprocess.run([*NAMESPACES, "true"], capture_output=True).returncode:
            print("it needs root and namespaces")
            sys.exit(77)
        os.execvp("unshare", [*NAMESPACES, sys.executable, __file__, "inside"])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for part in (own_names, seed_names, expected_founders, without_ipv6):
        with workspace("coterie-addresses-") as folder:
            part(pathlib.Path(folder))
    finish()


if __name__ == "__main__":
    main()
