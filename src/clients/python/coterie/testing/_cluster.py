"""A temporary cluster of real nodes."""

from __future__ import annotations

import contextlib
import os
import secrets
import shutil
import tempfile
import time
from pathlib import Path
from typing import Any, Callable, Iterator, Literal, Mapping, Sequence, TypeVar

from .. import _shared
from .._blocking.cluster import Cluster, connect
from .._core.common.clock import monotonic
from .._core.common.shapes import in_seconds
from .._core.managed.program import EXTERNAL_NODE, external_node, find_program
from ..aio._start import TESTING
from ..errors import BadArgument, Closed, Unavailable
from ..records import Duration
from ._node import ExternalNode, LocalNode
from ._ports import reserve_port

T = TypeVar("T")

_MAX_TMPDIR = 50  # A longer path leaves too few of a Unix socket address's 107 bytes.
_POLL_INTERVAL = 0.01
_LOG_TAIL = 4000
_CREDENTIALS = ("COTERIE_TOKEN", "COTERIE_CA")


class LocalCluster:
    """Starts 1, 3 or 5 nodes in a temporary directory, and waits until all of them are voters.

    Use it in a `with` block or call `close`. The nodes also exit if this process is killed.

    The CLI comes from COTERIE_BIN, the package coterie-bin or the PATH. Other COTERIE_* variables
    are ignored. `args` are additional options of `coterie run`. If a node exits, or the cluster is
    not ready within `timeout` seconds, the constructor raises Unavailable with the nodes' logs.

    With `managed=True`, `env` and `as_default` also make `coterie.start` share the first node,
    unless the call sets `data` itself. With `managed="always"`, they do so whatever its settings.
    The cluster keeps control of that node.

    If COTERIE_EXTERNAL_NODE is set, the cluster starts nothing and stands for that node, which it
    reaches with COTERIE_TOKEN and COTERIE_CA. It neither empties nor stops the node. Several nodes
    and `args` then raise BadArgument, and the node's methods raise RuntimeError.
    """

    def __init__(self, nodes: int = 1, *, args: Sequence[str] = (),
                 timeout: Duration = 60, managed: bool | Literal["always"] = False) -> None:
        if nodes not in (1, 3, 5):
            raise BadArgument(f"invalid number of nodes {nodes!r}: use 1, 3 or 5")
        self._name, self._managed = f"test-{secrets.token_hex(8)}", managed
        self._external = external_node()
        if self._external and (nodes > 1 or args):
            raise BadArgument(f"cannot start several nodes or pass args while {EXTERNAL_NODE} is "
                              "set: run this test on Linux, without that variable")
        self._credentials = {name: os.environ[name] for name in _CREDENTIALS
                             if self._external and name in os.environ}
        self.nodes: list[LocalNode] = []
        self._timeout = in_seconds(timeout)
        self._owner = os.getpid()
        self._probes: dict[LocalNode, Cluster] = {}
        self._cleanup = contextlib.ExitStack()
        is_short = len(os.fsencode(os.path.realpath(tempfile.gettempdir()))) <= _MAX_TMPDIR
        parent = None if is_short or self._external else "/tmp"
        self.directory = Path(tempfile.mkdtemp("", "coterie-test-", parent))
        self._cleanup.callback(shutil.rmtree, self.directory, ignore_errors=True)
        try:
            if self._external:
                self._use_external(self._external)
            else:
                self._start(nodes, args)
        except BaseException:
            self.close()
            raise

    def _use_external(self, address: str) -> None:
        self.nodes.append(node := ExternalNode("", address))
        self._probes[node] = self.connect(timeout=self._timeout, sessions=False)
        try:
            node.name = self._probes[node].status().node
        except Unavailable as error:
            raise Unavailable(f"cannot reach the node in {EXTERNAL_NODE}: {error}") from error

    def _start(self, count: int, args: Sequence[str]) -> None:
        program = find_program(FileNotFoundError)
        command = [program, "run", "--cluster", self._name, "--no-busy-wait", *args]
        if count == 1:  # On a fixed port, the node would first look for an existing cluster.
            binds, forming = ["127.0.0.1:0"], ["--bootstrap", "single"]
        else:
            binds = [f"127.0.0.1:{reserve_port(self._cleanup)}" for _ in range(count)]
            forming = ["--seeds", ",".join(binds)]
        # A private runtime directory hides the nodes from other programs' local discovery.
        env = {**_environment_without_settings(), "XDG_RUNTIME_DIR": str(self.directory)}
        for name, bind in zip("abcde", binds):
            node = LocalNode(name, self.directory, [*command, *forming, "--bind", bind], env,
                             self._wait_until_ready)
            self.nodes.append(node)
            self._cleanup.callback(node.kill)
            node._start()
            self._probes[node] = self.connect(node, timeout=1, sessions=False)
        self._wait_until_ready()

    @property
    def addresses(self) -> list[str]:
        """The addresses of all nodes, for `coterie.connect` or `coterie.aio.connect`."""
        return [node.address for node in self.nodes]

    @property
    def env(self) -> dict[str, str]:
        """A complete environment in which child processes and the CLI use these nodes."""
        env = {**_environment_without_settings(), "COTERIE_API": ",".join(self.addresses),
               "COTERIE_NODE": self.nodes[0].address}
        if self._external:
            return {**env, **self._credentials, EXTERNAL_NODE: self._external}
        if self._managed == "always":
            env[TESTING] = "1"
        if self._managed:
            env.update(COTERIE_NODE_DATA=self.nodes[0].address, COTERIE_NODE_CLUSTER=self._name,
                       COTERIE_NODE_BOOTSTRAP="single", COTERIE_NODE_BIND="127.0.0.1:0")
        return env

    def connect(self, *nodes: LocalNode, **options: Any) -> Cluster:
        """Returns a new client of the given nodes, or of all nodes. It closes with the cluster.

        `options` are those of `coterie.connect`.
        """
        if not self.directory.exists():
            raise Closed("cannot connect: the LocalCluster is closed")
        options = {"token": self._credentials.get("COTERIE_TOKEN", ""),
                   "ca": self._credentials.get("COTERIE_CA"), "application": "default",
                   "instance": "", "sessions": True, **options}
        addresses = [node.address for node in nodes or self.nodes]
        return self._cleanup.enter_context(connect(addresses, **options))

    @contextlib.contextmanager
    def as_default(self) -> Iterator[LocalCluster]:
        """Makes this the process's default cluster for the duration of a `with` block.

        Tasks and the Django back ends use it regardless of their configuration, of which only the
        middleware applies. So do calls of `coterie.connect` without addresses, also in child
        processes. Existing clients do not.
        """
        saved = dict(os.environ)
        client = self.connect(middleware=_shared.middleware())
        _replace_settings(self.env)
        try:
            with _shared.override(client):
                yield self
        finally:
            _replace_settings(saved)

    def leader(self) -> LocalNode:
        """Waits until the nodes that are neither killed nor frozen agree on a leader among them.

        Returns that node, or raises Unavailable after the cluster's timeout.
        """
        def agreed() -> LocalNode | None:
            running = self._running()
            names = {self._probes[node].status().leader for node in running}
            return next((node for node in running if names == {node.name}), None)
        return self._wait_for("a leader", agreed)

    def close(self) -> None:
        """Closes the clients from `connect`, kills the nodes it started and deletes their data."""
        if os.getpid() == self._owner:
            for node in self.nodes:
                with contextlib.suppress(RuntimeError):
                    node.thaw()  # Clients end their sessions faster with a quorum.
            self._cleanup.close()

    def __enter__(self) -> LocalCluster:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def _running(self) -> list[LocalNode]:
        return [node for node in self.nodes if node._should_respond()]

    def _wait_until_ready(self) -> None:
        def is_ready(node: LocalNode) -> bool:
            if not Path(node.address, "api.sock").exists():
                return False  # Polling the file is faster than the client's backoff.
            status = self._probes[node].status()
            return status.ready and status.quorum and status.voters == len(self.nodes)

        if 2 * len(self._running()) > len(self.nodes):
            self._wait_for("the nodes to be ready", lambda: all(map(is_ready, self._running())))

    def _wait_for(self, goal: str, attempt: Callable[[], T | None]) -> T:
        deadline = monotonic() + self._timeout
        while monotonic() < deadline:
            for node in self.nodes:
                if (status := node._exit_status()) is not None:
                    raise self._failure(f"node {node.name} exited with status {status}")
            with contextlib.suppress(Unavailable):
                if result := attempt():
                    return result
            time.sleep(_POLL_INTERVAL)
        raise self._failure(f"timed out after {self._timeout} s while waiting for {goal}")

    def _failure(self, reason: str) -> Unavailable:
        logs = (f"Log of node {node.name}:\n{node.log()[-_LOG_TAIL:]}" for node in self.nodes
                if not self._external)
        return Unavailable("\n\n".join([reason, *logs]))


def _is_setting(variable: str) -> bool:
    return variable.startswith("COTERIE_") and variable != "COTERIE_BIN"


def _environment_without_settings() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if not _is_setting(name)}


def _replace_settings(env: Mapping[str, str]) -> None:
    os.environ.update({name: env[name] for name in filter(_is_setting, env)})
    for name in filter(_is_setting, os.environ.keys() - env.keys()):
        del os.environ[name]
