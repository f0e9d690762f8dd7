"""Coterie and etcd as the benchmark sees both: five servers on the hosts of a wan, and a client by HTTP beside each."""

import base64
import contextlib
import http.client
import itertools
import json
import pathlib
import subprocess
import time
from typing import Any

import api
import network
from nodes import eventually
from stage import VOTERS, stage
from wan import wan

VALUE = b"x" * 200
NUMBERS = itertools.count()
FAILURES = (OSError, http.client.HTTPException)


def ask(connection: http.client.HTTPConnection, method: str, path: str, body: bytes = b"") -> http.client.HTTPResponse:
    connection.request(method, path, body)
    response = connection.getresponse()
    if response.status >= 300:
        raise OSError(f"{method} {path}: {response.read()!r}")
    return response


class coterie_client:
    """Each call gives the moment at which it had its answer."""

    def __init__(self, socket: pathlib.Path) -> None:
        self.connection, self.second = api.over_socket(socket), api.over_socket(socket)

    def append(self) -> float:
        ask(self.connection, "POST", "/v1/journals/bench", VALUE).read()
        return time.monotonic()

    def read(self) -> float:
        ask(self.connection, "GET", "/v1/values/k").read()
        return time.monotonic()

    def lock(self) -> float:
        path = f"/v1/locks/l{next(NUMBERS)}"
        hold = ask(self.connection, "POST", path)
        fence, held = json.loads(hold.readline())["fence"], time.monotonic()
        ask(self.second, "DELETE", f"{path}?fence={fence}").read()
        hold.read()
        return held

    def close(self) -> None:
        self.connection.close()
        self.second.close()


class etcd_client:
    """The same of etcd: an append is a put. Its locks are never given back, which would take as long again."""

    def __init__(self, net: wan, name: str, port: int) -> None:
        self.connection, self.lease = http.client.HTTPConnection("127.0.0.1", port, timeout=10), ""
        self.connection.auto_open = 0  # a second connection would be made outside of the host
        with net.at(name):
            self.connection.connect()

    def post(self, path: str, **body: object) -> dict[str, Any]:
        return dict(json.load(ask(self.connection, "POST", f"/v3/{path}", json.dumps(body).encode())))

    def append(self) -> float:
        self.post("kv/put", key="aw==", value=base64.b64encode(VALUE).decode())
        return time.monotonic()

    def read(self) -> float:
        self.post("kv/range", key="aw==")
        return time.monotonic()

    def lock(self) -> float:
        self.lease = self.lease or self.post("lease/grant", TTL=3600)["ID"]
        self.post("lock/lock", name=base64.b64encode(b"l%d" % next(NUMBERS)).decode(), lease=self.lease)
        return time.monotonic()

    def close(self) -> None:
        self.connection.close()


class coterie:
    """It is told nothing: it leads from where it finds best."""

    def __init__(self, s: stage) -> None:
        self.stage, self.nodes, self.start, self.title = s, s.nodes, s.start, "coterie"
        for name in VOTERS:
            s.start(name)
        self.settle()
        s.door("a").must("PUT", "values/k", VALUE)

    def client(self, name: str) -> coterie_client:
        return coterie_client(self.stage.folder / name / "api.sock")

    def leader(self) -> str | None:
        return self.stage.agreed_leader()

    def settle(self) -> None:
        cost = {n: sum(self.stage.network.commit_ms(caller, n, VOTERS) for caller in VOTERS) for n in VOTERS}
        best = "".join(n for n in VOTERS if cost[n] == min(cost.values()))
        eventually(lambda: self.stage.is_led_by(best), within=180)

    def lead_from(self, name: str) -> None:
        eventually(lambda: self.stage.run(name, "cluster", "transfer", name)[0] == 0 and self.stage.is_led_by(name) and self.stage.is_whole())


class etcd:
    """With its defaults, and without TLS. Clients come to `port`, peers to the next."""

    def __init__(self, net: wan, folder: pathlib.Path, port: int, leader: str) -> None:
        self.net, self.folder, self.port, self.title = net, folder / f"etcd-{port}", port, f"etcd, led by {leader}"
        self.nodes: dict[str, subprocess.Popen[bytes]] = {}
        self.folder.mkdir()
        for name in VOTERS:
            self.start(name)
        self.lead_from(leader)

    def start(self, name: str) -> None:
        peers = {n: f"http://{self.net.addresses[n]}:{self.port + 1}" for n in VOTERS}
        clients = f"http://127.0.0.1:{self.port}"
        words = ["etcd", "--name", name, "--data-dir", str(self.folder / name), "--logger", "zap", "--log-level", "error",
                 "--listen-client-urls", clients, "--advertise-client-urls", clients, "--listen-peer-urls", peers[name],
                 "--initial-advertise-peer-urls", peers[name], "--initial-cluster", ",".join(f"{n}={url}" for n, url in peers.items())]
        with open(self.folder / f"{name}.log", "ab") as log:
            self.nodes[name] = subprocess.Popen([*network.inside(name), *words], stdout=log, stderr=log)

    def client(self, name: str) -> etcd_client:
        return etcd_client(self.net, name, self.port)

    def post(self, name: str, path: str, **body: object) -> dict[str, Any]:
        with contextlib.closing(self.client(name)) as client:
            return client.post(path, **body)

    def leader(self) -> str | None:
        """When all say the same."""
        with contextlib.suppress(*FAILURES):
            told = {n: self.post(n, "maintenance/status") for n in VOTERS}
            return next((n for n in VOTERS if all(t.get("leader") == told[n]["header"]["member_id"] for t in told.values())), None)
        return None

    def lead_from(self, name: str) -> None:
        def leads() -> bool:
            if (leader := self.leader()) and leader != name:
                with contextlib.suppress(*FAILURES):
                    self.post(leader, "maintenance/transfer-leadership", targetID=self.post(name, "maintenance/status")["header"]["member_id"])
            return leader == name

        eventually(leads)

    def end(self) -> None:
        for node in self.nodes.values():
            node.kill()
            node.wait()
