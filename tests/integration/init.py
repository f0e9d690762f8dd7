#!/usr/bin/env python3
"""`coterie init` writes valid files, keeps secrets and founders, and refuses bad input. It contacts no machine.

tests/docs/run_a_cluster.py starts a cluster from such files.
"""

import fcntl
import json
import os
import pathlib
import re
import subprocess
import tempfile
import time
import tomllib
from typing import Any

from nodes import COTERIE, check, finish, same

FOUNDERS = ["192.0.2.1", "b=192.0.2.2:7500", "DB3.example.org."]


def init(folder: pathlib.Path, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([COTERIE, "init", "--dir", folder, *words], capture_output=True, text=True, umask=0, timeout=60)


def files(folder: pathlib.Path) -> dict[str, bytes]:
    return {str(p.relative_to(folder)): p.read_bytes() for p in folder.rglob("*") if p.is_file()}


def changed_by(folder: pathlib.Path, *words: str) -> set[str]:
    """Returns the existing files that a successful run changes."""
    before, done = files(folder), init(folder, *words)
    check(f"init {' '.join(words)} succeeds", done.returncode == 0, done.stderr)
    after = files(folder)
    return {name for name in before if before[name] != after[name]}


def refused(folder: pathlib.Path, words: list[str], message: str) -> None:
    before, done = (folder.exists(), files(folder)), init(folder, *words)
    unchanged = before == (folder.exists(), files(folder))
    check(f"init {' '.join(words)[:60]} is refused: {message}", done.returncode in (1, 2) and message in done.stderr and unchanged, done.stderr)


def settings(folder: pathlib.Path, name: str) -> dict[str, Any]:
    return tomllib.loads((folder / name / "coterie.toml").read_text())


def verifies(folder: pathlib.Path, name: str, *options: str, ca: str = "ca.pem") -> bool:
    command = ["openssl", "verify", "-x509_strict", "-CAfile", ca, *options, f"{name}/node.pem"]
    return subprocess.run(command, cwd=folder, capture_output=True).returncode == 0


def first_run(folder: pathlib.Path) -> None:
    report = json.loads(init(folder, *FOUNDERS, "--api-names", "lb.example.org", "--json").stdout)
    same("machines get names", [m["name"] for m in report["machines"]], ["b", "db3", "node1"])
    for name in ("node1", "b", "db3"):
        same(f"{name} has all seeds", settings(folder, name)["seeds"], ["192.0.2.1:7400", "192.0.2.2:7500", "db3.example.org:7400"])
    check("a certificate has the IP address", verifies(folder, "b", "-purpose", "sslserver", "-verify_ip", "192.0.2.2"))
    check("but not another machine's", not verifies(folder, "b", "-verify_ip", "192.0.2.1"))
    for host in ("db3", "db3.example.org", "lb.example.org"):
        check(f"a certificate is valid for {host}", verifies(folder, "db3", "-purpose", "sslclient", "-verify_hostname", host))
    secrets = [folder, *(p for p in folder.rglob("*") if p.is_dir() or p.suffix in (".key", ".token", ".sh"))]
    same("secrets are private", [p for p in secrets if p.stat().st_mode & 0o077], [])
    same("only one file has the CA's key", [name for name, text in files(folder).items() if (folder / "ca.key").read_bytes() in text], ["ca.key"])
    script = '. "$0"; echo "$COTERIE_API"; cat "$COTERIE_CA"; echo "$COTERIE_TOKEN"'
    same("client.env has the clients' variables", subprocess.check_output(["sh", "-c", script, folder / "client.env"], text=True),
         "https://192.0.2.2:7420,https://db3.example.org:7420,https://192.0.2.1:7420\n"
         + (folder / "ca.pem").read_text() + (folder / "app.token").read_text())
    own = folder / "b"
    done = subprocess.run([COTERIE, "config", "--name", "b", "--bootstrap", "single", "--data", folder.parent / "data", "--key", own / "cluster.key",
                           "--certificate", own / "node.pem", "--certificate-key", own / "node.key", "--ca", own / "ca.pem"], capture_output=True)
    check("a node accepts the files for mutual TLS", done.returncode == 0, done.stderr)


def later_runs(folder: pathlib.Path) -> None:
    same("the same command changes nothing", changed_by(folder, *FOUNDERS, "--api-names", "lb.example.org"), set())
    same("a new machine changes no other", changed_by(folder, "192.0.2.4"), {"client.env"})
    same("it can only join", set(settings(folder, "node4")["seeds"]), set(settings(folder, "b")["seeds"]))
    (folder / "b/coterie.toml").unlink()
    changed_by(folder, *FOUNDERS)
    same("a founder that is written again has the founders' seeds", settings(folder, "b")["seeds"], settings(folder, "node1")["seeds"])
    renewed = {f"{name}/{file}" for name in ("node1", "b", "db3", "node4") for file in ("node.pem", "install.sh")}
    same("a renewal keeps all secrets", changed_by(folder, "--renew"), renewed)
    with (folder / "b/coterie.toml").open("a") as file:
        file.write("# it's mine\n")
    same("an edited configuration goes into the script", changed_by(folder), {"b/install.sh"})
    (folder / "cluster.key").write_text("a" * 64 + "\n")
    same("a rotated key goes into all copies and scripts", changed_by(folder), {name.replace("node.pem", "cluster.key") for name in renewed})
    (folder / "ca.pem").rename(folder / "old.pem")
    changed_by(folder, "--renew")
    check("clients with the previous CA certificate accept new certificates", verifies(folder, "b") and verifies(folder, "b", ca="old.pem"))


def damaged(folder: pathlib.Path) -> None:
    refused(folder, ["b=192.0.2.9"], "the name b belongs to 192.0.2.2:7500")
    refused(folder, ["other=192.0.2.1"], "already the address of node1")
    refused(folder, ["--api-names", "x.example.org"], "only to new machines")
    for name, content, message in [("ca.key", None, "ca.key is missing"), ("cluster.key", None, "cluster.key is missing"),
                                   ("ca.key", (folder / "b/node.key").read_bytes(), "is not the key of"), ("cluster.key", b"x\n", "cluster.key: "),
                                   ("b/node.pem", b"", "no certificate"),
                                   ("b/coterie.toml", b"name =", "line 1"), ("b/coterie.toml", b'name = "b"', "bind is missing")]:
        (folder / name).rename(folder / "saved")
        if content is not None:
            (folder / name).write_bytes(content)
        refused(folder, ["192.0.2.9"], message)
        (folder / "saved").replace(folder / name)
    lock = os.open(folder, os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_EX)
    refused(folder, ["--renew"], "another coterie init")
    os.close(lock)
    subprocess.run("openssl req -x509 -key ca.key -subj /CN=short -days 30 -out ca.pem".split(), cwd=folder, check=True)
    refused(folder, ["--renew"], "before a new certificate would")


def bad_input(folder: pathlib.Path) -> None:
    for words, message in {
        "": "has no machines", "--renew": "has no machines", "192.0.2.256": "neither an IP address", 'a"b': "neither an IP address",
        "0.0.0.0": "does not identify one machine", "::": "does not identify one machine", "192.0.2.1:0": "port 0",
        "192.0.2.1:70000": "the port is not", "https://a": "is a URL", "../x=192.0.2.1": "cannot be a machine's name",
        "=192.0.2.1": "cannot be a machine's name", "192.0.2.1 192.0.2.1": "already the address", "a.example.org a.example.com": "the name a",
        "2001:db8::1 2001:DB8:0::1": "already the address", "192.0.2.1 192.0.2.1:7401": "the same port", "192.0.2.1:7420": "HTTP API",
        "127.0.0.1 192.0.2.1": "loopback", "192.0.2.1 2001:db8::1": "either IPv4 or IPv6", "a b c d e f g h": "at most 7",
        "a --valid-for 0s": "from 1h", "a --api-port 0": "--api-port",
    }.items():
        refused(folder, words.split(), message)
    refused(folder.parent, ["a"], "contains other files")


def ipv6(folder: pathlib.Path) -> None:
    done = init(folder, "[2001:db8::1]:7500", "--api-port", "8443")
    found = settings(folder, "node1")
    same("IPv6 addresses and ports", (found["bind"], found["api"]), ("[2001:db8::1]:7500", "[2001:db8::1]:8443"))
    check("are in the certificate", verifies(folder, "node1", "-verify_ip", "2001:db8::1"))
    check("a single machine founds its cluster, with a warning", found["bootstrap"] == "single" and "needs three machines" in done.stdout, done.stdout)
    check("so does growing it", "its own only seed" in init(folder, "2001:db8::2").stdout)


def edited(folder: pathlib.Path) -> None:
    def edit(old: str, new: str) -> None:
        file = folder / "node1/coterie.toml"
        file.write_text(file.read_text().replace(old, new))

    def only_warns(what: str, reason: str) -> None:
        before, done = files(folder)["node1/node.pem"], init(folder)
        warns = re.search(f"node.pem is not valid for .*lb.example.org.*{reason}", done.stdout)
        check(f"{what} is kept, with a warning", done.returncode == 0 and warns and files(folder)["node1/node.pem"] == before, done)

    init(folder, "192.0.2.1", "192.0.2.2")
    edit("api-names = [", 'api-names = ["old.example.org", "2001:db8::1", ')
    init(folder, "--renew", "--valid-for", "3000d")
    edit('"old.example.org", "2001:db8::1", ', "")
    edit("192.0.2.1", "192.0.2.7")
    same("a changed address gets a new certificate", changed_by(folder), {"node1/node.pem", "node1/install.sh", "client.env"})
    check("which is valid for it", verifies(folder, "node1", "-verify_ip", "192.0.2.7"))
    kept = [("-verify_ip", "192.0.2.1"), ("-verify_ip", "2001:db8::1"), ("-verify_hostname", "old.example.org"),
            ("-attime", str(int(time.time()) + 2900 * 86400))]
    same("and keeps its names and lifetime", [options for options in kept if not verifies(folder, "node1", *options)], [])
    init(folder, "--renew", "--valid-for", "1h")
    edit("192.0.2.7", "192.0.2.8")
    init(folder)
    check("a short lifetime stays short", verifies(folder, "node1", "-verify_ip", "192.0.2.8")
          and not verifies(folder, "node1", "-attime", str(int(time.time()) + 7200)))
    edit("bind =", """cluster = 'the "shop"'\nbind =""")
    init(folder, "192.0.2.3")
    same("an added machine gets the cluster's name", settings(folder, "node3").get("cluster"), 'the "shop"')
    edit("api-names = [", 'api-names = ["lb.example.org", ')
    (folder / "ca.key").rename(folder / "offline")
    only_warns("without the CA's key, a certificate", "ca.key is missing")
    (folder / "offline").rename(folder / "ca.key")
    subprocess.run("openssl req -x509 -key node.key -subj /CN=node1 -out node.pem".split(), cwd=folder / "node1", check=True)
    only_warns("another CA's certificate", "another CA")


with tempfile.TemporaryDirectory(prefix="coterie-init-") as place:
    for part in (first_run, later_runs, damaged):
        part(pathlib.Path(place, "Ann's $cluster"))
    for part in (bad_input, ipv6):
        part(pathlib.Path(place, "new"))
    edited(pathlib.Path(place, "edited"))
finish()
