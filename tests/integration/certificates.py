#!/usr/bin/env python3
"""A cluster with a key gets certificates while it works, as the manual tells it, and replaces them."""

import json
import pathlib
import signal
import subprocess

from keys import new_key, settled_warnings
from leader_watch import LeaderWatch
from load import load
from nodes import TIMING, check, cluster, eventually, finish, same, workspace


class authority:
    """A CA of the operator's own, made with the openssl program."""

    def __init__(self, folder, days=3650):
        self.folder = folder
        folder.mkdir()
        self.run("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-days", str(days),
                 "-subj", "/CN=our cluster", "-keyout", "authority.key", "-out", "authority.pem")

    def run(self, *words):
        subprocess.run(["openssl", *words], cwd=self.folder, check=True, capture_output=True)

    def give(self, name, days=365, to=None):
        """The certificate and its key in one file."""
        self.run("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-days", str(days),
                 "-CA", "authority.pem", "-CAkey", "authority.key", "-subj", f"/CN={name}", "-addext", f"subjectAltName=DNS:{name}",
                 "-addext", "basicConstraints=critical,CA:FALSE", "-keyout", f"{name}.key", "-out", f"{name}.crt")
        file = self.folder / f"{to or name}.pem"
        new = file.with_suffix(".new")
        new.write_text((self.folder / f"{name}.crt").read_text() + (self.folder / f"{name}.key").read_text())
        new.chmod(0o600)
        new.rename(file)
        return ["--certificate", str(file), "--authority", str(self.folder / "authority.pem")]


def warnings(c, name):
    return " ".join((c.json(name, "status") or {"warnings": []})["warnings"])


def enabling(c, work, key, ours):
    for n in "abc":
        c.start(n, *key)
    check("a cluster with a key forms", c.wait(3))
    work.start()
    for more in (["--accept-uncertified"], []):
        for n in "abc":
            done = len(work.appended)
            work.avoid(n)
            check(f"{n} stops in order", c.stop(n) == 0)
            c.start(n, *key, *ours.give(n), *more)
            check(f"{n} is back " + " ".join(["with a certificate", *more]), c.wait(3, n))
            check(f"{n} is ready", c.all_ready(n))
            work.away = None
            eventually(lambda: len(work.appended) > done + 5)
        if more:
            check("status reminds of the second step", "--accept-uncertified" in warnings(c, "a"), warnings(c, "a"))
    same("all is well then", settled_warnings(c), [])

    found = {f["check"]: f for f in json.loads(c.run("a", "doctor", "--json")[1])}
    check("doctor sees the certificate", found["certificate"]["result"] == "ok" and "for a, for 36" in found["certificate"]["value"], found)
    check("and reaches the others with it", all(f["result"] == "ok" for k, f in found.items() if "seed" in k), found)


def renewal(c, work, key, ours):
    for n in "abc":
        c.start(n, *key, *ours.give(n))
    c.wait(3)
    c.all_ready()
    work.start()
    leader = LeaderWatch(c)
    ours.give("b", days=20)
    check("a new certificate counts at once", eventually(lambda: "b.pem expires on" in warnings(c, "b"), within=30))
    c.nodes["b"].send_signal(signal.SIGHUP)
    ours.give("b")
    check("and status warns no longer", eventually(lambda: "expires on" not in warnings(c, "b"), within=30))
    leader.check_that_it_stayed()


def strangers(c, others, key, ours):
    others.seeds = c.seeds
    others.start("d", *key)
    others.start("e", *key, *ours.give("c", to="stolen"))
    check("the key alone does not let in", eventually(lambda: "it uses certificates, and this node has none" in warnings(others, "d")))
    said = "presented a certificate for c: it needs a certificate for its own name"
    check("nor does the certificate of another node", eventually(lambda: any(said in (c.folder / f"{n}.log").read_text() for n in "abc")))
    check("neither takes part", not any(others.json(n, "status")["ready"] for n in "de"))
    voters = [m["name"] for m in c.json("a", "members") if m["role"] == "voter"]
    check("nor votes", voters == ["a", "b", "c"], voters)


def main():
    with workspace(prefix="coterie-certificates-") as name:
        folder = pathlib.Path(name)
        (folder / "nodes").mkdir()
        new_key(folder / "key")
        ours = authority(folder / "ours")
        key = ["--key", str(folder / "key")]
        (folder / "others").mkdir()
        c, others = cluster(folder / "nodes"), cluster(folder / "others", "de")
        work = load(c)
        try:
            if TIMING:
                renewal(c, work, key, ours)
            else:
                enabling(c, work, key, ours)
                strangers(c, others, key, ours)
            work.settle()
        finally:
            others.end()
            c.end()
    finish()


if __name__ == "__main__":
    main()
