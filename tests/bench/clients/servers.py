"""Starts the servers of the client benchmark on loopback, and reads their CPU time."""

import contextlib
import dataclasses
import json
import os
import pathlib
import socket
import subprocess
import sys
import urllib.request
from collections.abc import Callable, Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "integration"))
os.environ.setdefault("COTERIE", "coterie")

from cpu_clock import cpu_seconds  # noqa: E402
from managed_apps import Application  # noqa: E402
from nodes import cluster, eventually  # noqa: E402
from ports import free_ports  # noqa: E402


@dataclasses.dataclass
class Server:
    pids: list[int]
    address: Callable[[], str]
    token: str = ""

    def cpu_seconds(self) -> float:
        return sum(map(cpu_seconds, self.pids))


@contextlib.contextmanager
def coterie(folder: pathlib.Path, program: str, options: list[str], names: str) -> Iterator[Server]:
    """Runs one voter for each name. The address is always that of a current follower, if there is one."""
    nodes, ports = cluster(folder, names, program=program, timers={}), dict(zip(names, free_ports(len(names))))
    if len(names) == 1:
        options = ["--bootstrap", "single", *options]

    def follower() -> str:
        leader = eventually(nodes.leader) if len(names) > 1 else None
        return next(f"http://127.0.0.1:{port}" for name, port in ports.items() if name != leader)

    def ready(name: str) -> bool:
        status = nodes.json(name, "status")
        return bool(status and status["ready"] and status["role"] in ("leader", "voter"))

    try:
        for name, port in ports.items():
            nodes.start(name, "--api", f"127.0.0.1:{port}", *options)
        eventually(lambda: all(map(ready, ports)))
        token = nodes.must("a", "token", "add", "bench")
        yield Server([node.pid for node in nodes.nodes.values()], follower, token.strip())
    finally:
        nodes.end()


@contextlib.contextmanager
def managed(folder: pathlib.Path, program: str) -> Iterator[Server]:
    """Runs the node that start() launches. Clients reach it through its Unix socket."""
    application = Application({"data": folder / "data", "bind": "127.0.0.1:0", "bootstrap": "single"}, command=[program], cwd=folder)
    try:
        if "pid" not in application.outcome():
            raise RuntimeError(f"the managed node did not start: {application.lines}")
        yield Server([application.outcome()["pid"]], lambda: str(folder / "data"))
    finally:
        application.close()


@contextlib.contextmanager
def redis(folder: pathlib.Path, program: str, replicas: int, over_unix_socket: bool) -> Iterator[Server]:
    """Runs a primary and its replicas. Each flushes every write, and none rewrites its log."""
    ports = free_ports(1 + replicas)
    socket_path = str(folder / "redis.sock")

    def ready() -> bool:
        try:
            with socket.create_connection(("127.0.0.1", ports[0]), timeout=10) as connection, connection.makefile() as replies:
                connection.sendall(f"SET ready 1\r\nWAIT {replicas} 1000\r\n".encode())
                return [replies.readline(), replies.readline()] == ["+OK\n", f":{replicas}\n"]
        except OSError:
            return False

    with contextlib.ExitStack() as stack:
        pids = []
        for port in ports:
            (folder / str(port)).mkdir()
            command = [program, "--bind", "127.0.0.1", "--port", str(port), "--dir", str(folder / str(port)), "--save", "", "--appendonly", "yes",
                       "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0", "--repl-diskless-sync-delay", "0"]
            if port != ports[0]:
                command += ["--replicaof", "127.0.0.1", str(ports[0])]
            elif over_unix_socket:
                command += ["--unixsocket", socket_path]
            with open(folder / f"{port}.log", "w") as log:
                process = stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log))
            stack.callback(process.kill)
            pids.append(process.pid)
        eventually(ready)
        yield Server(pids, lambda: socket_path if over_unix_socket else f"redis://127.0.0.1:{ports[0]}")


@contextlib.contextmanager
def etcd(folder: pathlib.Path) -> Iterator[Server]:
    """Runs three members. The address is always that of a current follower."""
    urls = [f"http://127.0.0.1:{port}" for port in free_ports(6)]
    clients, peers = urls[:3], urls[3:]

    def follows(url: str) -> bool:
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{url}/v3/maintenance/status", b"{}", 10) as response:
                status = json.load(response)
        except OSError:
            return False
        return status.get("leader") not in (None, status["header"]["member_id"])

    with contextlib.ExitStack() as stack:
        pids = []
        for number, (client, peer) in enumerate(zip(clients, peers)):
            command = ["etcd", "--name", str(number), "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--listen-client-urls", client,
                       "--advertise-client-urls", client, "--initial-cluster", ",".join(f"{n}={url}" for n, url in enumerate(peers))]
            with open(folder / f"{number}.log", "w") as log:
                process = stack.enter_context(subprocess.Popen(command, cwd=folder, stdout=log, stderr=log))
            stack.callback(process.kill)
            pids.append(process.pid)
        eventually(lambda: sum(map(follows, clients)) == 2)
        yield Server(pids, lambda: next(filter(follows, clients)))
