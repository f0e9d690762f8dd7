#!/usr/bin/env python3
"""Strangers at the ports of a keyed cluster: idle and slow connections, garbage, recorded traffic, wrong keys by the thousand. The
cluster keeps its leader and loses no call. How much slower it gets is printed, beside the same load on a sink."""

import json
import os
import pathlib
import random
import resource
import socket
import subprocess
import sys
import threading
import time

import nodes
from leader_watch import LeaderWatch
from nodes import check, cluster, eventually, finish, workspace
from ports import free_ports

LASTS = 5.0
IDLE = 3 * 1_100  # a node keeps 1 024 connections that have not shown a key


def new_key(path):
    subprocess.run([nodes.COTERIE, "key", "generate", str(path)], check=True)


def first_words(folder, key):
    """What a node with this key says first to a seed."""
    port = free_ports(1)[0]
    with socket.create_server(("127.0.0.1", port)) as stream:
        stream.settimeout(20)
        c = cluster(folder, "x")
        c.seeds += f",127.0.0.1:{port}"
        c.start("x", "--key", str(key))
        try:
            return stream.accept()[0].recv(4096)
        finally:
            c.end()


class flood:
    """The same load on any ports, from threads of a process of its own."""

    def __init__(self, ports, words):
        self.process = subprocess.Popen([sys.executable, __file__, "flood", *map(str, ports)], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True)
        for w in words:
            self.process.stdin.write(w.hex() + "\n")
        self.process.stdin.flush()

    def end(self):
        out, _ = self.process.communicate("")
        return out.strip()


def run_flood(ports):
    hello, datagram = (bytes.fromhex(sys.stdin.readline()) for _ in range(2))
    over, sent = threading.Event(), {"datagrams": 0, "connections": 0}
    idle = []
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(most, IDLE + 200), most))
    for i in range(IDLE):
        try:
            idle.append(socket.create_connection(("127.0.0.1", ports[i % len(ports)]), 5))
        except OSError:
            break

    def datagrams():
        r = random.Random(1)
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
            while not over.is_set():
                d = bytearray(datagram)
                kind = r.randrange(4)
                if kind == 1:
                    d = bytearray(r.randbytes(r.randrange(1, 1400)))
                if kind >= 2:  # of another key, or another sender
                    d[r.randrange(1, 4) if kind == 2 else r.randrange(4, 20)] ^= 1 << r.randrange(8)
                for p in ports:
                    s.sendto(d, ("127.0.0.1", p))
                    sent["datagrams"] += 1

    def connections():
        r = random.Random(2)
        while not over.is_set():
            for p in ports:
                try:
                    with socket.create_connection(("127.0.0.1", p), 5) as s:
                        s.sendall(hello if r.randrange(2) else r.randbytes(r.randrange(1, 5000)))
                        sent["connections"] += 1
                except OSError:
                    pass

    threads = [threading.Thread(target=t) for t in (datagrams, connections)]
    for t in threads:
        t.start()
    sys.stdin.read()
    over.set()
    for t in threads:
        t.join()
    print(f"{len(idle)} idle connections, {sent['connections']} others, {sent['datagrams']} datagrams")


class sink:
    """Takes all that comes, and throws it away."""

    def __init__(self):
        self.process = subprocess.Popen([sys.executable, __file__, "sink"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.port = int(self.process.stdout.readline())

    def end(self):
        self.process.communicate("")


def run_sink():
    stream = socket.create_server(("127.0.0.1", 0), backlog=1024)
    datagrams = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    datagrams.bind(stream.getsockname())
    kept = []

    def take():
        while True:
            s, _ = stream.accept()
            kept.append(s)
            del kept[:-900]

    def read():
        while True:
            datagrams.recv(2048)

    for t in (take, read):
        threading.Thread(target=t, daemon=True).start()
    print(stream.getsockname()[1], flush=True)
    sys.stdin.read()
    os._exit(0)


def appends(c, name):
    """Milliseconds of each, and what was refused."""
    took, refused = [], []
    end = time.monotonic() + LASTS
    while time.monotonic() < end:
        begun = time.monotonic()
        status, _, err = c.run(name, "--timeout", "5s", "journal", "append", "orders", "t", "m")
        took.append((time.monotonic() - begun) * 1000)
        if status != 0:
            refused.append(err)
    return sorted(took), refused


def resident(c, name):
    for line in pathlib.Path(f"/proc/{c.nodes[name].pid}/status").read_text().splitlines():
        if line.startswith("VmRSS"):
            return int(line.split()[1]) // 1024
    return 0


def main():
    with workspace(prefix="coterie-strangers-") as name:
        folder = pathlib.Path(name)
        new_key(folder / "key")
        new_key(folder / "other")
        (folder / "x").mkdir()
        (folder / "nodes").mkdir()
        known = json.loads(subprocess.run([nodes.COTERIE, "key", "list", str(folder / "key"), "--json"], capture_output=True,
                                          text=True, check=True).stdout)[0]["key"]
        # Looks like one of the cluster's own until it is decrypted.
        words = [first_words(folder / "x", folder / "other"), b"\xd1" + bytes.fromhex(known) + random.Random(3).randbytes(300)]
        c = cluster(folder / "nodes", timers={})
        try:
            for n in "abc":
                c.start(n, "--key", str(folder / "key"))
            check("a cluster forms", c.wait(3))
            away = sink()
            load = flood([away.port] * 3, words)
            beside, _ = appends(c, "a")
            print("on a sink:", load.end())
            away.end()
            memory = max(resident(c, n) for n in "abc")
            leader = LeaderWatch(c, ("leader", "term"))  # The restart below changes the view.
            load = flood(c.ports.values(), words)
            under, refused = appends(c, "a")
            other = next(n for n in "bc" if n != leader.before["leader"])
            assert c.stop(other) == 0
            c.start(other, "--key", str(folder / "key"))
            check("a member comes back meanwhile", eventually(lambda: (c.json(other, "status") or {}).get("ready"), within=30))
            check("status says that strangers come", eventually(lambda: any("is refused" in w for w in c.json("a", "status")["warnings"])))
            leader.check_that_it_stayed()
            after = c.json("a", "status")
            print("on the cluster:", load.end())
            check("no append failed", not refused, refused[:3])
            check("and nobody joined", len(c.json("a", "members")) == 3)
            grown = max(resident(c, n) for n in "abc") - memory
            check("memory is bounded", grown < 200, grown)
            middle = [t[len(t) // 2] for t in (beside, under)]
            print(f"an append by the command took {middle[0]:.1f} ms beside the load on a sink, {middle[1]:.1f} ms under it; {grown} MiB more")
            counters = {k: v for k, v in after["counters"].items() if k.startswith("secure.") or k in ("net.too_many", "net.silent")}
            check("each kind is counted", {"secure.unknown_key", "secure.plain", "secure.stream_refused"} <= set(counters), counters)
            print(counters)
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    if sys.argv[1:2] == ["flood"]:
        run_flood([int(p) for p in sys.argv[2:]])
    elif sys.argv[1:2] == ["sink"]:
        run_sink()
    else:
        main()
