#!/usr/bin/env python3
"""`coterie config` and `doctor` find whatever keeps a node from starting or from reaching its seeds, and a running node warns of its certificates.

usage: COTERIE=path/to/coterie start_checks.py
"""

import contextlib
import json
import os
import pathlib
import select
import shutil
import socket
import subprocess
import tempfile
import threading
from collections.abc import Iterator
from typing import Any

from certificates import authority, warnings
from keys import new_key
from nodes import COTERIE, TIMEOUT, check, cluster, eventually, finish, same, skip, workspace
from ports import free_ports

SERVICE = 54321  # a user without an account
Settings = dict[str, Any]


def command(word: str, settings: Settings, **how: Any) -> subprocess.CompletedProcess[str]:
    options = [f"--{name}" if value is True else f"--{name}={value}" for name, value in settings.items() if value is not None]
    return subprocess.run([COTERIE, word, "--json", *options], capture_output=True, text=True, timeout=TIMEOUT, **how)


def findings(done: subprocess.CompletedProcess[str], name: str) -> list[str]:
    return [f"{f['result']}: {f['value']}: {f['remedy']}" for f in json.loads(done.stdout) if f["check"] == name]


def refused(what: str, settings: Settings, checker: str, culprit: object, **run_as: Any) -> None:
    ran, checked = command("run", settings, **run_as), command(checker, settings)
    said = [done.stdout + done.stderr for done in (ran, checked)]
    check(f"{what}: run and {checker} fail and name it", ran.returncode != 0 and checked.returncode != 0 and all(str(culprit) in s for s in said), said)
    check(f"{what}: no advice takes a file from the node", "chown 0" not in said[1] and "chown root" not in said[1], said[1])


def write(file: pathlib.Path, text: str, mode: int = 0o600) -> pathlib.Path:
    file.write_text(text)
    file.chmod(mode)
    return file


def contents(folder: pathlib.Path) -> dict[pathlib.Path, object]:
    return {p: p.is_file() and p.name != "lock" and (p.stat().st_mtime_ns, p.stat().st_size) for p in folder.rglob("*")}


def broken_settings(folder: pathlib.Path, ca: pathlib.Path, key: pathlib.Path) -> None:
    port, api, taken = free_ports(3)
    data, missing, junk = folder / "data", folder / "missing", write(folder / "junk", "junk\n")
    data.mkdir(mode=0o700)
    good = {"name": "a", "bootstrap": "single", "data": data, "bind": f"127.0.0.1:{port}", "key": shutil.copy(key, data / "cluster.key"),
            "ca": ca / "authority.pem", "certificate": ca / "a.pem",
            "api": f"127.0.0.1:{api}", "api-certificate": ca / "b.crt", "api-certificate-key": ca / "b.key"}
    done = command("doctor", good)
    check("a good setup passes, with its key in the data directory", done.returncode == command("config", good).returncode == 0
          and all(findings(done, name)[0].startswith("ok") for name in ("start", "stored data", "api certificate", "ca certificate")), done.stdout)
    same("the trial start leaves nothing behind", os.listdir(data), ["cluster.key"])

    readable = write(folder / "readable.key", (ca / "b.key").read_text(), 0o644)
    manifest = folder / "shared" / "plugins" / "bad.toml"
    manifest.parent.mkdir(parents=True)
    write(manifest, "[")
    (folder / "dangling").symlink_to(missing / "data")
    busy = f"127.0.0.1:{taken}"
    table: list[tuple[str, Settings, str, object]] = [
        ("no key file", {"key": missing}, "config", missing),
        ("a damaged key file", {"key": junk}, "config", junk),
        ("no CA", {"ca": missing}, "config", missing),
        ("the wrong CA", {"ca": ca / "b.crt"}, "config", ca / "b.crt"),
        ("a damaged certificate", {"certificate": junk}, "config", junk),
        ("no API certificate", {"api-certificate": missing}, "config", missing),
        ("a damaged API certificate", {"api-certificate": junk}, "config", junk),
        ("no API key", {"api-certificate-key": missing}, "config", missing),
        ("the key of another certificate", {"api-certificate-key": ca / "a.key"}, "config", ca / "a.key"),
        ("an API key that all can read", {"api-certificate-key": readable}, "config", readable),
        ("a damaged manifest", {"shared-home": folder / "shared", "refuse-on-plugin-mismatch": True}, "config", manifest.name),
        ("a file as the data directory", {"data": junk}, "doctor", junk),
        ("a dangling link as the data directory", {"data": folder / "dangling"}, "doctor", folder / "dangling"),
        *((f"a taken port of --{name}", {name: busy}, "doctor", busy) for name in ("bind", "api", "control", "http")),
        ("one port for two listeners", {"http": good["api"]}, "doctor", good["api"]),
        ("a file in place of a socket", {"api-socket": junk}, "doctor", junk),
        ("a socket without a directory", {"read-socket": missing / "read.sock"}, "doctor", missing / "read.sock"),
    ]
    with socket.create_server(("127.0.0.1", taken)):
        for what, changes, checker, culprit in table:
            refused(what, good | changes, checker, culprit)


def stored_data(folder: pathlib.Path) -> None:
    c = cluster(folder, "ab")

    def settings(name: str) -> Settings:
        return {"name": name, "data": folder / name, "bind": f"127.0.0.1:{c.ports[name]}", "seeds": c.seeds}

    try:
        for name in "ab":
            c.start(name)
        check("two nodes are ready", c.all_ready("ab"))
        done = command("doctor", settings("a") | {"key": folder / "none"})
        check("new settings are checked while the node runs", str(folder / "none") in findings(done, "settings")[0], done.stdout)
        check("b leaves", c.run("b", "leave")[0] == 0 and c.nodes["b"].wait(TIMEOUT) == 0)
        refused("a node that has left", settings("b"), "doctor", "--rejoin")
        before = contents(folder / "b")
        same("with --rejoin, it passes", command("doctor", settings("b") | {"rejoin": True}).returncode, 0)
        same("and its data is untouched", contents(folder / "b"), before)
        write(folder / "b" / "db" / "CURRENT", "junk")
        refused("a damaged database", settings("b"), "doctor", f"{folder / 'b'} is damaged")
    finally:
        c.end()


def as_root(folder: pathlib.Path, key: pathlib.Path) -> None:
    if os.geteuid() != 0:
        return skip("checks as root", "they need root")
    service: Settings = {"user": SERVICE, "group": SERVICE, "extra_groups": []}
    for parent in (folder, folder.parent):
        parent.chmod(0o711)
    data, own_key = folder / "data", pathlib.Path(shutil.copy(key, folder / "own.key"))
    data.mkdir(mode=0o700)
    for path in (data, own_key):
        os.chown(path, SERVICE, SERVICE)
    good = {"bootstrap": "single", "data": data, "bind": "127.0.0.1:0", "key": own_key}
    same("root accepts the service's files", [command(word, good).returncode for word in ("config", "doctor")], [0, 0])
    shared = write(folder / "shared.key", key.read_text(), 0o440)
    os.chown(shared, 0, SERVICE)
    same("and root's key that its group can read", command("config", good | {"key": shared}).returncode, 0)
    private = write(folder / "root.key", key.read_text())
    refused("a key that only root can read", good | {"key": private}, "config", private, **service)
    refused("a file that only root can read", good | {"config": write(folder / "root.toml", "")}, "doctor", folder / "root.toml", **service)
    write(data / "lock", "")
    refused("root's file in the data directory", good, "doctor", data, **service)
    check("root is not told to take the key", "chown" not in command("run", good | {"data": folder / "other"}).stderr)


@contextlib.contextmanager
def forwarder(target: int, largest_datagram: int) -> Iterator[int]:
    """Yields a port that forwards TCP, and UDP datagrams up to that size."""
    port, destination, stop = free_ports(1)[0], ("127.0.0.1", target), threading.Event()
    with socket.create_server(("127.0.0.1", port)) as listener, socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.bind(("127.0.0.1", port))

        def forward() -> None:
            peers: dict[socket.socket, socket.socket] = {}
            sender = destination
            while not stop.is_set():
                for ready in select.select([listener, udp, *peers], [], [], 0.1)[0]:
                    if ready is listener:
                        near, far = listener.accept()[0], socket.create_connection(destination)
                        peers |= {near: far, far: near}
                    elif ready is udp:
                        data, origin = udp.recvfrom(65536)
                        sender = sender if origin == destination else origin
                        if len(data) <= largest_datagram:
                            udp.sendto(data, sender if origin == destination else destination)
                    else:
                        data = b""
                        with contextlib.suppress(OSError):
                            peers[ready].sendall(data := ready.recv(65536))
                        if not data:
                            del peers[ready]

        thread = threading.Thread(target=forward)
        thread.start()
        try:
            yield port
        finally:
            stop.set()
            thread.join()


def seeds(folder: pathlib.Path, key: pathlib.Path | None) -> None:
    c = cluster(folder, "a")
    try:
        c.start("a", "--bootstrap", "single", *(["--key", str(key)] if key else []))
        check("a seed is ready", c.all_ready("a"))
        for largest, expected in ((65536, "ok: "), (0, "not over UDP"), (1400, "MTU black hole")):
            with forwarder(c.ports["a"], largest) as port:
                done = command("doctor", {"name": "b", "data": folder / "b", "bind": "127.0.0.1:0", "seeds": f"127.0.0.1:{port}", "key": key})
            check(f"datagrams of up to {largest} bytes, {'with' if key else 'without'} a key", expected in findings(done, "seed")[0], done.stdout)
        same("the probes add no member and no warning", (len(c.json("a", "members")), warnings(c, "a")), (1, ""))
    finally:
        c.end()


def expiry(folder: pathlib.Path, key: pathlib.Path) -> None:
    ours = authority(folder / "ca", days=10)
    ours.give("api", days=5)
    api, ca = ours.folder / "api.pem", ours.folder / "authority.pem"
    c = cluster(folder, "a")
    try:
        c.start("a", "--bootstrap", "single", "--key", str(key), *ours.give("a"), "--api", "127.0.0.1:0", "--api-certificate", str(api))
        check("a node with certificates is ready", c.all_ready("a"))
        expected = [f"the CA certificate 'our cluster' in {ca} expires on", f"the API certificate in {api} expires on"]
        check("status names the files that expire, and no others", all(e in warnings(c, "a") for e in expected) and "node certificate" not in warnings(c, "a"),
              warnings(c, "a"))
        done = command("doctor", {"node": folder / "a"})
        for shown in (findings(done, "node"), findings(done, "ca certificate") + findings(done, "api certificate")):
            check("doctor shows both", len(shown) == 2 and all(any(e in s and s.startswith("warning") for s in shown) for e in expected), shown)
        ours.give("api")
        check("a renewal ends the warning", eventually(lambda: str(api) not in warnings(c, "a")))
    finally:
        c.end()


def main() -> None:
    with workspace(prefix="coterie-start-") as name:
        top = pathlib.Path(name)
        os.environ["XDG_RUNTIME_DIR"] = name

        def folder() -> pathlib.Path:
            return pathlib.Path(tempfile.mkdtemp(dir=top))

        new_key(key := top / "key")
        ours = authority(top / "ca")
        for node in "ab":
            ours.give(node)
        broken_settings(folder(), ours.folder, key)
        stored_data(folder())
        as_root(folder(), key)
        seeds(folder(), None)
        seeds(folder(), key)
        expiry(folder(), key)
    finish()


if __name__ == "__main__":
    main()
