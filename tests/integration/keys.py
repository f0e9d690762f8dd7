#!/usr/bin/env python3
"""Clusters with keys: what passes between the nodes, who gets in, and how keys come and change while the cluster works."""

import ctypes
import json
import os
import pathlib
import select
import socket
import struct
import subprocess
import tarfile
import threading

import nodes
from leader_watch import LeaderWatch
from load import load, messages
from nodes import CLI_TIMEOUT, TIMEOUT, TIMING, check, cluster, eventually, finish, same, skip, workspace
from ports import free_ports

ETHERNET_IP, SO_ATTACH_FILTER, SO_RCVBUFFORCE, SOL_PACKET, PACKET_STATISTICS = 0x800, 26, 33, 263, 6
SECRETS = [b"node-one", b"orders_journal", b"a-secret-message", b"the-lock", b"our-cluster", b"ctre"]


def new_key(path):
    with open(path, "w") as out:
        subprocess.run([nodes.COTERIE, "key", "generate"], stdout=out, check=True)
    return [k["key"] for k in json.loads(subprocess.run([nodes.COTERIE, "key", "list", str(path), "--json"],
                                                       capture_output=True, text=True, check=True).stdout)][0]


def keep_only(ports, packets):
    """Attaches a BPF filter for these TCP and UDP ports, so that the traffic of other tests cannot fill the socket's buffer."""
    load_half_word, jump_if_equal, accept_bytes = 0x28, 0x15, 0x06
    program = []
    for offset in (34, 36):  # The source and destination ports follow the Ethernet and IPv4 headers.
        program.append((load_half_word, 0, 0, offset))
        for port in ports:
            program += [(jump_if_equal, 0, 1, port), (accept_bytes, 0, 0, 1 << 17)]
    program.append((accept_bytes, 0, 0, 0))
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *instruction) for instruction in program))
    packets.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", len(program), ctypes.addressof(code)))


class capture(threading.Thread):
    """Everything that passes over loopback from or to the ports of a cluster."""

    def __init__(self, ports):
        super().__init__(daemon=True)
        self.over, self.bytes, self.found = threading.Event(), 0, set()
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
        keep_only(ports, self.socket)
        self.socket.bind(("lo", ETHERNET_IP))
        self.socket.settimeout(0.2)
        self.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 8 << 20)

    def run(self):
        while True:
            is_last = self.over.is_set()
            try:
                packet = self.socket.recv(1 << 17)
            except TimeoutError:
                if is_last:
                    return
                continue
            self.bytes += len(packet)
            self.found |= {s for s in SECRETS if s in packet}

    def end(self):
        self.over.set()
        self.join()
        _, dropped = struct.unpack("II", self.socket.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8))
        check("the capture dropped no packet", dropped == 0, dropped)
        self.socket.close()
        return self


def talk(c, name):
    c.must(name, "journal", "append", "orders_journal", "t", "a-secret-message")
    c.must(name, "lock", "exec", "the-lock", "--", "true")


def what_passes(folder):
    """The same work with a key and without."""
    for keyed in (False, True):
        home = folder / f"capture-{keyed}"
        home.mkdir()
        c = cluster(home, ["node-one", "two", "three"])
        more = ["--cluster", "our-cluster"]
        if keyed:
            new_key(home / "key")
            more += ["--key", str(home / "key")]
        seen = capture(c.ports.values())
        seen.start()
        try:
            for n in c.ports:
                c.start(n, *more)
            check("a cluster forms " + ("with a key" if keyed else "without one"), c.wait(3))
            for n in c.ports:
                talk(c, n)
            eventually(lambda: len(messages(c, "two")) == 0 and len(c.json("two", "journal", "peek", "orders_journal") or []) == 3)
        finally:
            c.end()
            seen.end()
        check("something was captured", seen.bytes > 20_000, seen.bytes)
        if keyed:
            check("and no name, no message and no frame can be read", not seen.found, seen.found)
        else:
            check("all of it can be read", seen.found == set(SECRETS), seen.found)


def strangers(c, folder):
    """Beside the nodes a, b and c with their key."""
    s = cluster(folder / "strangers", "xy")
    s.seeds = c.seeds
    theirs = new_key(folder / "strangers" / "key")
    s.start("x", "--key", str(folder / "strangers" / "key"))
    s.start("y")
    try:
        def warnings():
            return " ".join(w for n in "abc" for w in (c.json(n, "status") or {"warnings": []})["warnings"])
        check("status names the key that a stranger uses, and that another has none",
              eventually(warnings, lambda text: theirs in text and "without encryption" in text))
        check("neither is a member", len(c.json("a", "members")) == 3, c.json("a", "members"))
        for n, why in (("x", "does not accept our key " + theirs), ("y", "it uses encryption: start this node with --key")):
            check(f"{n} can say why it is a stranger", eventually(lambda: why in " ".join(s.json(n, "status")["warnings"])))
    finally:
        s.end()


def logged(c, text):
    return all(text in (c.folder / f"{n}.log").read_text() for n in "abc")


def troubles(c):
    """Returns the members that each node has lost, and its counts of refused datagrams and connections.

    A suspicion is not included, because it also follows when a busy machine delays a node by a fraction of a second.
    """
    lost = {(n, m, t["time"], t["what"]) for n in "abc" for m in "abc" for t in (c.json(n, "why", m) or {"transitions": []})["transitions"]
            if t["what"] in ("unreachable", "failed")}
    refusals = ("secure.unknown_key", "secure.changed", "secure.stream_refused")
    return lost | {(n, *count) for n in "abc" for count in c.json(n, "status")["counters"].items() if count[0] in refusals}


def settled_warnings(c):
    """Returns the warnings of node a, once it has none of those that a pause of the machine can cause."""
    transient = {"no_quorum", "cannot_commit", "replication_lag", "link_packet_loss", "disk_slow"}
    return eventually(lambda: c.json("a", "status"), lambda status: not transient & {x["code"] for x in status["conditions"]})["warnings"]


def enabling(c, work, paths):
    for n in "abc":
        c.start(n)
    check("a cluster without keys forms", c.wait(3))
    work.start()
    for more in (["--accept-unencrypted"], []):
        for n in "abc":
            done = len(work.appended)
            work.avoid(n)
            check(f"{n} stops in order", c.stop(n) == 0)
            c.start(n, "--key", str(paths[n]), *more)
            check(f"{n} is back " + " ".join(["with its key", *more]), c.wait(3, n))
            check(f"{n} is ready", c.all_ready(n))
            work.away = None
            eventually(lambda: len(work.appended) > done + 5)
            if more and n == "b":
                named = eventually(lambda: [w for w in c.json("a", "status")["warnings"] if "communicates without encryption" in w])
                check("status names who has no key yet", len(named) == 1, named)
        if more:
            check("status reminds of the second step", any("--accept-unencrypted" in w for w in c.json("a", "status")["warnings"]))
    same("all is well then", settled_warnings(c), [])


def rotation(c, work, paths, first):
    for n in "abc":
        c.start(n, "--key", str(paths[n]))
    c.wait(3)
    c.all_ready()
    work.start()
    leader, seen = LeaderWatch(c), troubles(c)
    second = new_key(c.folder / "second.key")
    old, new = paths["a"].read_text(), (c.folder / "second.key").read_text()
    for text, said in ((old + new, f"encrypts with the key {first}; also accepts {second}"),
                       (new + old, f"encrypts with the key {second}; also accepts {first}"),
                       (new, f"encrypts with the key {second}\n")):
        for p in paths.values():
            done = len(work.appended)
            p.write_text(text)
            eventually(lambda: len(work.appended) > done + 2)
        def listed():
            return {k["node"]: k["sends"] for k in c.json("a", "key", "list")}
        check("key list shows it", eventually(lambda: listed() == dict.fromkeys("abc", said.split("key ")[1][:6])))
        check("each node " + said.strip(), eventually(lambda: logged(c, said)))
    check("no node refused a message or lost a member", troubles(c) == seen, troubles(c) - seen)
    leader.check_that_it_stayed()


def broken_file(c, paths):
    good = paths["b"].read_text()
    paths["b"].write_text("no key at all\n")
    check("a broken file changes nothing, and is told",
          eventually(lambda: "keeps using its previous keys" in " ".join(c.json("b", "status")["warnings"])))
    paths["b"].write_text(good)
    check("as long as it lasts", eventually(lambda: "previous keys" not in " ".join(c.json("b", "status")["warnings"])))


def where_keys_are(c, paths):
    """In the key files alone: not in logs, data, archives for support, or what the nodes tell."""
    text = next(line for line in paths["a"].read_text().split("\n") if not line.startswith("#"))
    c.must("a", "debug", str(c.folder / "support.tar.gz"))
    with tarfile.open(c.folder / "support.tar.gz") as archive:
        told = {m.name: archive.extractfile(m).read() for m in archive if m.isfile()}
    told |= {what: c.must("a", what, "--json").encode() for what in ("status", "config", "members")}
    told |= {str(f): f.read_bytes() for f in c.folder.rglob("*") if f.is_file() and f.suffix not in (".key", ".gz")}
    found = [name for name, content in told.items() if text.encode() in content or bytes.fromhex(text) in content]
    check("keys are in their files alone", not found and len(told) > 20, found or len(told))


def doors(folder):
    """Administrators elsewhere need the key; the read-only socket shows things alone."""
    home = folder / "doors"
    home.mkdir()
    new_key(home / "key")
    theirs = new_key(home / "other")
    c = cluster(home, "a")
    control, reads = f"127.0.0.1:{free_ports(1)[0]}", str(home / "reads.sock")

    def ask(node, *words, key=None):
        words = [nodes.COTERIE, "--node", node, "--timeout", CLI_TIMEOUT, *(["--cluster-key", str(home / key)] if key else []), *words]
        done = subprocess.run(words, capture_output=True, text=True, timeout=TIMEOUT)
        return done.returncode, done.stdout, done.stderr

    try:
        c.start("a", "--key", str(home / "key"), "--control", control, "--read-socket", reads, "--bootstrap", "single")
        c.wait(1)
        check("an administrator gets in with the key", ask(control, "journal", "append", "j", "t", "m", key="key")[0] == 0)
        big = "x" * 2_000
        sent = [ask(control, "journal", "append", "j", "t", big, key="key")[0] for _ in range(40)]
        status, out, _ = ask(control, "journal", "peek", "j", "--max", "100", "--json", key="key")
        check("and long answers come whole", status == 0 and [e["message"] for e in json.loads(out)][1:] == [big] * 40, (sent, len(out)))
        status, _, err = ask(control, "lock", "exec", "l", "--", "true", key="key")
        check("locks are held where the node is", status == 102 and "on this machine" in err, (status, err))
        with subprocess.Popen([nodes.COTERIE, "--node", control, "--cluster-key", str(home / "key"), "--timeout", CLI_TIMEOUT, "events"],
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as watcher:
            def tells_an_event():
                c.must("a", "journal", "append", "j", "t", "m")
                return select.select([watcher.stdout], [], [], 0.1)[0] and watcher.poll() is None

            own = (home / "key").read_text()
            try:
                eventually(tells_an_event)  # it has read the key file, and got in
                (home / "key").write_text((home / "other").read_text())
                check("who got in by a key that is gone is hung up on", watcher.wait(TIMEOUT) == 3)
            finally:
                watcher.kill()
            (home / "key").write_text(own)
        eventually(lambda: ask(control, "status", key="key")[0] == 0)
        status, _, err = ask(control, "status", key="other")
        check("not with another one", status == 3 and f"does not accept our key {theirs}" in err, err)
        status, _, err = ask(f"127.0.0.1:{c.ports['a']}", "status", key="key")
        check("nor by the port of the nodes", status == 3, err)
        with socket.create_connection(("127.0.0.1", int(control.split(":")[1])), TIMEOUT) as s:
            s.sendall(b"GET / HTTP/1.1\r\n\r\n")
            try:
                said = s.recv(100)
            except ConnectionResetError:
                said = b""
            check("others are hung up on", said[:1] in (b"", b"\x15") and len(said) < 20, said)  # with an alert of TLS
        check("the read-only socket shows", ask(reads, "status")[0] == 0 and ask(reads, "job", "list")[0] == 0)
        for words in (["journal", "append", "j", "t", "m"], ["lock", "exec", "l", "--", "true"], ["leave"], ["cluster", "snapshot", str(home / "s")]):
            status, _, err = ask(reads, *words)
            check("and refuses " + " ".join(words[:2]), status != 0 and "is read-only" in err, (status, err))
        check("it is for the group", (home / "reads.sock").stat().st_mode & 0o777 == 0o660)
    finally:
        c.end()


def main():
    with workspace(prefix="coterie-keys-") as name:
        folder = pathlib.Path(name)
        (folder / "strangers").mkdir()
        first = new_key(folder / "first.key")
        if not TIMING:
            check("a key file is for its owner alone", (folder / "first.key").stat().st_mode & 0o777 == 0o600)
            if os.geteuid() == 0:
                what_passes(folder)
            else:
                skip("traffic is encrypted", "only root can capture packets")
            doors(folder)
        (folder / "nodes").mkdir()
        c = cluster(folder / "nodes")
        work = load(c)
        paths = {n: folder / f"{n}.key" for n in "abc"}
        for p in paths.values():
            p.write_text((folder / "first.key").read_text())
            p.chmod(0o600)
        try:
            if TIMING:
                rotation(c, work, paths, first)
            else:
                enabling(c, work, paths)
                strangers(c, folder)
                broken_file(c, paths)
            where_keys_are(c, paths)
            work.settle()
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
