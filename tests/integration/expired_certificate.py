#!/usr/bin/env python3
"""An expired certificate in use is critical on every node, and changes no vote or readiness."""

import pathlib

from certificates import authority
from nodes import check, cluster, eventually, finish, same, workspace
from ports import free_ports


def about_certificates(c: cluster, name: str) -> list[dict[str, str]]:
    return [condition for condition in c.json(name, "status")["conditions"] if condition["code"] == "certificate_expiry"]


def expire(c: cluster, ours: authority) -> None:
    ours.give("c")
    ours.run("req", "-new", "-key", "c.key", "-subj", "/CN=c", "-out", "c.csr")
    ours.run("x509", "-req", "-in", "c.csr", "-CA", "authority.pem", "-CAkey", "authority.key", "-days", "-1", "-out", "api.pem")
    for name in "ab":
        c.start(name)
    c.start("c", "--api", f"127.0.0.1:{free_ports(1)[0]}", "--api-certificate", str(ours.folder / "api.pem"),
            "--api-certificate-key", str(ours.folder / "c.key"))
    c.all_ready()
    eventually(lambda: c.run("a", "cluster", "transfer", "a")[0] == 0)
    for name in "abc":
        found = eventually(lambda: about_certificates(c, name))[0]
        same(f"{name} reports it as critical", [found["severity"], found["subjects"]], ["critical", ["c"]])
        check(f"{name} names the remedy", "coterie init --renew" in found["remedy"], found)
        check(f"{name} is ready, and counts every voter", eventually(lambda: (s := c.json(name, "status"))["ready"] and s["may_fail"] == 1))
        check(f"{name} may restart", eventually(lambda: c.run(name, "status", "--replaceable")[0] == 0))
    same("c keeps its vote", [member["role"] for member in c.json("a", "members")], ["voter"] * 3)
    check("c logs an error", eventually(lambda: any("error" in line.lower() and "[certificate_expiry]" in line
                                                    for line in (c.folder / "c.log").read_text().splitlines())))
    ours.run("x509", "-in", "c.crt", "-out", "api.new")
    (ours.folder / "api.new").rename(ours.folder / "api.pem")
    check("a renewal ends the condition", eventually(lambda: not about_certificates(c, "a")))


def main() -> None:
    with workspace(prefix="coterie-expired-") as name:
        folder = pathlib.Path(name)
        c = cluster(folder)
        try:
            expire(c, authority(folder / "ours"))
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
