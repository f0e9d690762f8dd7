#!/usr/bin/env python3
"""A node without a key admits only its own user, and root chooses no other user's node.

It needs root, and runs with a network, a /run and a /tmp of its own.

usage: COTERIE=path/to/coterie own_user.py
"""

import contextlib
import json
import os
import pathlib
import shutil
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from typing import Any

from addresses import NAMESPACES, disable_family
from nodes import CLI_TIMEOUT, COTERIE, TIMEOUT, check, eventually, finish, same, skip, workspace

OWNER, OTHER = 54_320, 54_321
PROGRAM = "/tmp/program"
CLIENT = pathlib.Path(__file__).resolve().parents[2] / "src/clients/python/coterie"
REMEDY = "--key or --insecure"
SINGLE = ("--bootstrap", "single")


def as_user(user: int, **variables: str) -> dict[str, Any]:
    return {"user": user, "group": user, "extra_groups": [], "cwd": "/tmp", "env": {"PATH": os.environ["PATH"], **variables}}


def run(*words: str, user: int = 0, **how: Any) -> subprocess.CompletedProcess[str]:
    return subprocess.run([PROGRAM, *words], capture_output=True, text=True, timeout=TIMEOUT, **as_user(user), **how)


def status(name: str) -> dict[str, Any]:
    return json.loads(run("--node", f"/tmp/{name}", "status", "--json").stdout or "{}")


def refusals(name: str) -> list[str]:
    return [warning for warning in status(name).get("warnings", []) if "is refused" in warning]


def finding(name: str, subject: str, **how: Any) -> str:
    found = json.loads(run("--node", f"/tmp/{name}", "doctor", "--json", **how).stdout)
    return next(f"{f['result']}: {f['value']}: {f['remedy']}" for f in found if f["check"] == subject)


@contextlib.contextmanager
def node(name: str, user: int, port: int, *options: str, prepare: Callable[[], object] | None = None, **variables: str) -> Iterator[None]:
    words = [PROGRAM, "run", "--name", name, "--data", name, "--bind", f"127.0.0.1:{port}", *options]
    with open(f"/tmp/{name}.log", "ab") as log:
        process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=prepare, **as_user(user, **variables))
    try:
        eventually(lambda: status(name))
        yield
    finally:
        process.kill()
        process.wait()


def wait_until_ready(name: str) -> bool:
    return run("--node", f"/tmp/{name}", "status", "--ready", "--wait", CLI_TIMEOUT).returncode == 0


def two_users() -> None:
    seeds = ("--seeds", "127.0.0.1:7451")
    with node("a", OWNER, 7451, *SINGLE), node("b", OWNER, 7452, *seeds):
        check("a node of the same user joins", wait_until_ready("b"))
        check("doctor says who can connect", "ok: none, and only the node's user" in (found := finding("b", "encryption")), found)
        with node("careful", OTHER, 7453, *seeds):
            said = eventually(lambda: refusals("careful"))[0]
            check("a node refuses another user's seed, and its status names the remedy", f"uid {OWNER}" in said and REMEDY in said, said)
            check("and so does doctor", (found := finding("careful", "seed")).startswith("wrong") and REMEDY in found, found)
        with node("open", 0, 7454, *seeds, "--insecure"):
            said = eventually(lambda: [refusal for refusal in refusals("a") if "uid 0" in refusal])[0]
            check("a node refuses another user who connects, even root", REMEDY in said, said)
            check("doctor warns of insecure on loopback", (found := finding("open", "encryption")).startswith("warning"), found)
            same("the other user's node has not joined", status("open")["ready"], False)
        log = pathlib.Path("/tmp/a.log")
        same("the log has the refusal once", eventually(lambda: log.read_text().count("is refused: it belongs to uid 0")), 1)
    with node("a", OWNER, 7451, *SINGLE, "--insecure"), node("b", OWNER, 7452, *seeds, "--insecure"), node("open", 0, 7454, *seeds, "--insecure"):
        check("with insecure, nodes of different users form a cluster", wait_until_ready("open"))


def without_diagnostics() -> None:
    def confine() -> None:
        assert disable_family(socket.AF_NETLINK)

    try:
        run("version", preexec_fn=confine)
    except subprocess.SubprocessError:
        return skip("a node without socket diagnostics", "no seccomp filter can be installed on this machine")
    done = run("run", "--data", "joiner", "--bind", "127.0.0.1:7462", "--seeds", "127.0.0.1:7461", preexec_fn=confine)
    check("without socket diagnostics, a node with seeds does not start", "sock_diag" in done.stderr and REMEDY in done.stderr, done)
    done = run("dev", "--once", "--nodes", "2", preexec_fn=confine)
    check("the demo runs, with a key of its own", done.returncode == 0, done)
    with node("alone", 0, 7461, *SINGLE, prepare=confine):
        check("a single node runs", wait_until_ready("alone"))
        check("and doctor says that it stays alone", "no other node can join" in (found := finding("alone", "encryption", preexec_fn=confine)), found)
        with node("joiner", 0, 7462, "--seeds", "127.0.0.1:7461"):
            said = eventually(lambda: refusals("alone"))[0]
            check("it refuses even its own user", "sock_diag" in said and REMEDY in said, said)


def overflow_user() -> None:
    """Without a mapping, the node and all other users have the same uid."""
    words = ["unshare", "--user", PROGRAM, "run", "--data", "unmapped", "--bind", "127.0.0.1:7472", "--seeds", "127.0.0.1:7471"]
    if subprocess.run([*words[:3], "version"], capture_output=True).returncode:
        return skip("a node with the overflow uid", "it needs user namespaces")
    done = subprocess.run(words, capture_output=True, text=True, timeout=TIMEOUT, **as_user(0))
    check("a node with the overflow uid trusts no seed", "user namespace" in done.stderr and REMEDY in done.stderr, done)


def chosen_by_root() -> tuple[str, str]:
    """Returns the names of the nodes that the CLI and the Python client choose."""
    script = "import coterie\nwith coterie.connect(timeout=60) as cluster: print(cluster.status().node, end='')"
    client = subprocess.run([sys.executable, "-B", "-c", script], capture_output=True, text=True, timeout=TIMEOUT, **as_user(0))
    return json.loads(run("status", "--json").stdout or "{}").get("node", ""), client.stdout


def choice_of_root() -> None:
    for directory, user in (("/run/coterie", OWNER), ("/run/shop", OTHER)):
        os.mkdir(directory, 0o700)
        os.chown(directory, user, user)
    with node("login", OTHER, 7481, *SINGLE), node("service", OTHER, 7482, *SINGLE, RUNTIME_DIRECTORY="/run/shop"):
        same("root chooses no node of another user", chosen_by_root(), ("", ""))
        done = run("kv", "put", "password", "secret")
        check("the CLI lists them, and names --node", done.returncode == 3 and all(s in done.stderr for s in ("--node", "login-", "service-")), done)
        same("root can name one", json.loads(run("--node", "login", "status", "--json").stdout)["node"], "login")
        with node("packaged", OWNER, 7483, *SINGLE, RUNTIME_DIRECTORY="/run/coterie"):
            same("root chooses the packaged node", eventually(chosen_by_root, all), ("packaged", "packaged"))
        with node("own", 0, 7484, *SINGLE):
            same("root chooses its own node", eventually(chosen_by_root, all), ("own", "own"))


def main() -> None:
    if sys.argv[1:] != ["inside"]:
        if os.geteuid() != 0 or not shutil.which("unshare") or subprocess.run([*NAMESPACES, "true"], capture_output=True).returncode:
            print("it needs root and namespaces")
            sys.exit(77)
        os.execvp("unshare", [*NAMESPACES, sys.executable, __file__, "inside"])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with workspace("coterie-own-user-") as folder:
        os.chmod(folder, 0o1777)
        shutil.copy(COTERIE, f"{folder}/program")
        shutil.copytree(CLIENT, f"{folder}/coterie")
        subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "none", "/run"], check=True)
        subprocess.run(["mount", "--bind", folder, "/tmp"], check=True)
        try:
            for part in (two_users, without_diagnostics, overflow_user, choice_of_root):
                part()
        finally:
            subprocess.run(["umount", "--lazy", "/tmp"], check=True)
    finish()


if __name__ == "__main__":
    main()
