"""The live cluster, and functions that wait for threads and programs."""

import contextlib
import functools
import importlib.util
import os
import subprocess
import sys
import threading
from concurrent.futures import Future

import pytest

import coterie
from nodes import cluster
from ports import free_ports
from waiting import eventually

PATIENCE = 90  # Only a failing test waits this many seconds.
CLIENT = {"timeout": PATIENCE, "session_ttl": PATIENCE}
PAUSE_WARNING = "this process was paused"  # A managed node logs this on a busy machine.


class LiveCluster(cluster):
    """Holds at a and b outlast a loaded machine. Tests make c fail, and a also serves HTTPS."""

    def __init__(self, folder):
        super().__init__(folder)
        self.pem, self.key = make_certificate(folder)
        self.api = f"127.0.0.1:{free_ports(1)[0]}"
        self.url = f"https://{self.api}"

    def repair(self):
        """Starts the nodes that do not run, and waits until all are ready."""
        def is_ready(name):
            with self.connect(name) as client, contextlib.suppress(coterie.Unavailable):
                client.values.get("needs a quorum")
                status = client.status()
                return status.ready and status.voters_in_contact == status.voters == 3

        tls = "--api", self.api, "--api-certificate", self.pem, "--api-certificate-key", self.key
        for name, ttl, *more in (("a", "60s", *tls), ("b", "60s"), ("c", "3s")):
            if name not in self.running():
                self.start(name, "--session-ttl", ttl, "--gate-delay", "0s", *more)
        eventually(lambda: len(self.running()) < 3 or all(map(is_ready, "abc")))
        assert len(self.running()) == 3, [log.read_text() for log in self.folder.glob("*.log")]

    def connect(self, names="a", library=coterie, **options):
        return library.connect([self.folder / name for name in names], **CLIENT | options)

    connect_async = functools.partialmethod(connect, library=coterie.aio)

    def for_programs(self, names="a"):
        return {**os.environ, "COTERIE_API": ",".join(str(self.folder / name) for name in names)}


def make_certificate(folder):
    pem, key = folder / "api.pem", folder / "api.key"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-256", "-nodes", "-days", "2", "-subj", "/CN=test",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", pem],
                   check=True, capture_output=True)
    return pem, key


def needs(module):
    return pytest.mark.skipif(not importlib.util.find_spec(module),
                              reason=f"apt-get install python3-{module}")


def python(*arguments, status=0, **options):
    """Runs a program, checks its exit status, and returns its output and errors."""
    done = subprocess.run([sys.executable, *arguments], stdin=subprocess.DEVNULL, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=PATIENCE,
                          **options)
    assert done.returncode == status, done.stdout
    return done.stdout


def take(watch):
    item = watch.take(PATIENCE)
    assert item is not None, "no event arrived"
    return item


def beside(function, *args, **options):
    """Calls the function in a daemon thread, which cannot keep a failed test from ending."""
    def run():
        try:
            future.set_result(function(*args, **options))
        except BaseException as error:
            future.set_exception(error)

    future = Future()
    threading.Thread(target=run, daemon=True).start()
    return future
