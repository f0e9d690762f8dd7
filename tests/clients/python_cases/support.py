"""The live cluster, and what cases share."""

import contextlib
import logging
import os
import pathlib
import subprocess
import threading
from concurrent.futures import Future
from unittest import mock

import coterie
from coterie._core.transport import nodes as places
from nodes import cluster, eventually
from ports import free_ports

PATIENCE = 90  # no case waits so long unless it fails

logging.getLogger("coterie").addHandler(logging.NullHandler())
# Other clusters may run on this machine: the cases look into their own directories alone.
places.other_directories = list


class Skipped(Exception):
    """A case needs a package that is not installed."""


class live(cluster):
    """Holds at a and b outlast a loaded machine. c is the one to fail, and a has a port."""

    dev = None  # a `coterie dev` that was told to end

    def begin(self):
        self.pem, key = self.folder / "api.pem", self.folder / "api.key"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:P-256", "-nodes", "-days", "2", "-subj", "/CN=test",
                        "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", self.pem],
                       check=True, capture_output=True)
        port = free_ports(1)[0]
        self.url = f"https://127.0.0.1:{port}"
        self.launch("a", "60s", "--api", f"127.0.0.1:{port}", "--api-certificate", str(self.pem),
                    "--api-certificate-key", str(key))
        self.launch("b", "60s")
        self.launch("c", "3s")

    def launch(self, name, ttl, *more):
        self.start(name, "--session-ttl", ttl, "--gate-delay", "0s", *more)

    def is_ready(self):
        def ready(name):
            with self.connect(name) as client, contextlib.suppress(coterie.Unavailable):
                client.values.get("needs a majority")
                status = client.status()
                return status.ready and status.voters_in_contact == status.voters == 3
        return eventually(lambda: self.running() != list("abc") or all(map(ready, "abc")),
                          PATIENCE) and self.running() == list("abc")

    def logs(self):
        return [path.read_text()[-600:] for path in self.folder.glob("*.log")]

    def paths(self, names):
        return [self.folder / name for name in names]

    def connect(self, names="a", timeout=PATIENCE, **options):
        return coterie.connect(self.paths(names), timeout=timeout, session_ttl=PATIENCE, **options)

    def for_programs(self, names):
        return {**os.environ, "PYTHONPATH": str(pathlib.Path(coterie.__file__).parents[1]),
                "COTERIE_API": ",".join(map(str, self.paths(names)))}


@contextlib.contextmanager
def live_cluster(folder):
    nodes = live(folder)
    try:
        nodes.begin()
        yield nodes
    finally:
        nodes.end()
        if nodes.dev:
            nodes.dev.wait()


def without_sessions():
    """Returns a context manager and decorator in which clients use request-bound holds."""
    return mock.patch.dict(os.environ, COTERIE_SESSIONS="false")


def raises(kind, function, *args, **options):
    try:
        result = function(*args, **options)
    except kind as error:
        return error
    raise AssertionError(f"no {kind.__name__}, but {result!r}")


def equal(seen, expected):
    assert seen == expected, f"{seen!r} is not {expected!r}"


def until(condition):
    assert eventually(condition, PATIENCE)


def take(watch):
    item = watch.take(PATIENCE)
    assert item is not None, "nothing has come"
    return item


def beside(function, *args, **options):
    """In a thread that keeps no failed test from ending."""
    future = Future()

    def run():
        try:
            future.set_result(function(*args, **options))
        except BaseException as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future
