"""Three real nodes and the driver processes that use them."""

import contextlib
import pathlib
import secrets
import signal
import subprocess
import time
import traceback
from collections.abc import Iterator
from typing import Any

from api import door
from expect import TIMEOUT, equal
from languages import LANGUAGES
from nodes import COTERIE, LONG_TIMERS, check, cluster, workspace
from ports import free_ports
from remote import CLIENT_TIMERS, Driver, Remote, environment
from waiting import eventually

NODES = "abc"
FAULTS = {"restart": signal.SIGTERM, "kill": signal.SIGKILL, "freeze": signal.SIGSTOP}
# The Java and Python clients log these messages when they catch a bug of their own.
INTERNAL_ERRORS = ("unexpected error on the client's I/O thread", "a background task of the client failed unexpectedly")


class Testbed:
    def __init__(self, folder: pathlib.Path, languages: list[str], timers: dict[str, str]) -> None:
        self.folder, self.language = folder, languages[0]
        self.commands = {language: LANGUAGES[language](folder / language) for language in languages}
        (folder / "shared").mkdir()
        self.nodes = cluster(folder, NODES, timers=timers)
        self.ports = dict(zip(NODES, free_ports(len(NODES))))
        self.health_ports = dict(zip(NODES, free_ports(len(NODES))))
        self.token = ""
        self.faults: dict[str, str] = {}
        self.shared: dict[str, Driver] = {}
        self.drivers: list[Driver] = []
        self.clients: list[Remote] = []

    def start_node(self, node: str, *options: str) -> None:
        self.nodes.start(node, "--gate-delay", "0s", "--api", f"127.0.0.1:{self.ports[node]}", "--http", f"127.0.0.1:{self.health_ports[node]}",
                         "--shared-home", str(self.folder / "shared"), *options)

    def http(self, node: str, method: str, path: str, body: object = None, **query: str) -> Any:
        """Sends an idempotent request without a client library until it succeeds, and returns the response's body."""
        def attempt() -> tuple[object, Any]:
            try:
                response = door(self.folder / node / "api.sock")(method, path, body, **query)
            except OSError as error:
                return error, None
            return response.code, response.body

        return eventually(attempt, lambda outcome: outcome[0] is None)[1]

    def await_nodes(self) -> None:
        """Waits until the cluster can tolerate the failure of any node."""
        for node in NODES:
            self.http(node, "PUT", "values/testbed", "")  # The status of a node that was frozen is outdated until it has caught up.
            eventually(lambda: self.http(node, "GET", "status")["ready"])
        eventually(lambda: 1 in [self.http(node, "GET", "status")["may_fail"] for node in NODES])

    def add_token(self, name: str, *options: str, token: str = "") -> str:
        """Creates a token, or changes the permissions of `token`."""
        token, file = token or f"cot_{name}_{secrets.token_hex(32)}", self.folder / "token"
        file.touch(0o600)
        file.write_text(token + "\n")
        self.nodes.must("a", "token", "add", name, "--role", "write", "--from", str(file), *options)
        self.await_nodes()
        return token

    def inject(self, fault: str, node: str) -> None:
        self.faults[node] = fault
        self.nodes.signal(node, FAULTS[fault])

    def isolate(self, node: str) -> None:
        """Restarts a node with a cluster key that its peers lack, so that only clients can reach it."""
        key = self.folder / "isolating.key"
        if not key.exists():
            subprocess.run([COTERIE, "key", "generate", key], check=True, capture_output=True)
        self.nodes.stop(node)
        self.faults[node] = "isolate"
        self.start_node(node, "--key", str(key))
        self.http(node, "GET", "status")

    def await_fault(self, node: str) -> None:
        """Waits until a node that was stopped or killed has exited."""
        if self.faults[node] != "freeze":
            self.nodes.nodes[node].wait(TIMEOUT)

    def repair(self, node: str) -> None:
        if self.faults[node] == "isolate":
            self.inject("kill", node)
        self.await_fault(node)
        if self.faults.pop(node) == "freeze":
            self.nodes.signal(node, signal.SIGCONT)
        else:
            self.start_node(node)

    def spawn(self, language: str | None = None, **variables: str) -> Driver:
        """Starts a separate application process with these environment variables."""
        language = language or self.language
        driver = Driver(language, self.commands[language], self.folder / "drivers.log", environment(**variables))
        self.drivers.append(driver)
        return driver

    def connect(self, nodes: str = "a", *, tcp: bool = False, driver: Driver | None = None, language: str | None = None, **options: Any) -> Remote:
        """Creates a client, by default in a process that all scenarios share. An option of None selects the library's default."""
        language = language or self.language
        if not driver and language not in self.shared:
            self.shared[language] = self.spawn(language)
        addresses = [f"http://127.0.0.1:{self.ports[node]}" if tcp else str(self.folder / node) for node in nodes]
        defaults = {"addresses": addresses, "token": self.token if tcp else None, **CLIENT_TIMERS}
        client: Remote = (driver or self.shared[language]).begin("connect", **defaults | options).take()
        self.clients.append(client)
        return client

    @contextlib.contextmanager
    def case(self, title: str) -> Iterator[None]:
        """Reports the block as one check. Afterwards, closes its clients, ends its processes and repairs the nodes."""
        def read_log() -> str:
            return log.read_bytes()[start:].decode(errors="replace")

        log = self.folder / "drivers.log"
        with open(log, "a") as file:
            print(f"==== {title}", file=file)
        began, start = time.monotonic(), log.stat().st_size
        try:
            yield
            for closing in [client.begin("close") for client in self.clients if client.driver.process.poll() is None]:
                closing.take()
            equal(set(NODES) - set(self.nodes.running()) - set(self.faults), set())
            logged = read_log()
            for message in INTERNAL_ERRORS:
                assert message not in logged, logged[logged.find(message):][:2000]
            check(f"{title} ({time.monotonic() - began:.1f} s)", True)
        except Exception:
            check(title, False, f"{traceback.format_exc()} The drivers logged: {read_log()[-2000:]}")
            self.shared.clear()
        for driver in set(self.drivers) - set(self.shared.values()):
            driver.kill()
        self.clients, self.drivers = [], list(self.shared.values())
        for node in list(self.faults):
            self.repair(node)
        for node in set(NODES) - set(self.nodes.running()):
            check(f"the node {node} keeps running", False, (self.folder / f"{node}.log").read_text(errors="replace")[-3000:])
            self.start_node(node)
        self.await_nodes()


@contextlib.contextmanager
def open_testbed(languages: list[str], with_nodes: bool = True, timers: dict[str, str] = LONG_TIMERS) -> Iterator[Testbed]:
    with workspace("coterie-conformance-") as folder:
        bed = Testbed(pathlib.Path(folder), languages, timers)
        try:
            if with_nodes:
                for node in NODES:
                    bed.start_node(node)
                bed.await_nodes()
                bed.token = bed.add_token("tests")
            yield bed
        finally:
            for driver in bed.drivers:
                driver.kill()
            bed.nodes.end()
