"""Runs docs/examples/fastapi_archive.py with uvicorn, httpx and a managed node."""

import contextlib
import gzip
import http.server
import os
import pathlib
import shutil
import signal
import socket
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest

import coterie
from support import PATIENCE
from waiting import eventually

httpx, *_ = (pytest.importorskip(name, reason=f"apt-get install python3-{name}") for name in ("httpx", "fastapi", "uvicorn"))


@pytest.fixture
def storage():
    """A server with keep-alive connections. `files` has what it has received."""
    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_PUT(self):
            server.files[self.path] = gzip.decompress(self.rfile.read(int(self.headers["Content-Length"]))).decode()
            self.send_response(204)
            self.end_headers()

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.files = {}
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        yield server
        server.shutdown()


def processes_of(service):
    """Finds them by their environment, as a service manager does by their control group."""
    found = []
    for path in pathlib.Path("/proc").glob("[0-9]*/environ"):
        with contextlib.suppress(OSError):
            if f"SERVICE={service}".encode() in path.read_bytes().split(b"\0"):
                found.append(int(path.parent.name))
    return sorted(found)


def signal_all(service, number, known=()):
    """A process has no environment in the middle of exec(), so those that may call it must be `known`."""
    for pid in sorted({*processes_of(service), *known}):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


@pytest.mark.parametrize("pool", [pytest.param("processes", marks=pytest.mark.timing), pytest.param("threads", marks=pytest.mark.long)])
def test_a_deploy_that_signals_every_process_costs_no_task(python, storage, tmp_path, pool):
    def start(path):
        env = {**os.environ, "SERVICE": str(tmp_path), "PATH": path, "ARCHIVE_URL": f"http://127.0.0.1:{storage.server_port}",
               "COTERIE_NODE_DATA": str(tmp_path / "data"), "COTERIE_NODE_BOOTSTRAP": "single", "COTERIE_NODE_BIND": "127.0.0.1:0"}
        return [python("-m", "uvicorn", "fastapi_archive:app", f"--fd={listener.fileno()}", "--no-access-log", env=env, pass_fds=[listener.fileno()]),
                python("-m", "coterie.tasks", "fastapi_archive", f"--pool={pool}", "--log-level=warning", env=env)]

    def submit():
        name = str(uuid.uuid4())
        try:
            response = web.put(f"/documents/{name}", json={"text": name})
        except (httpx.NetworkError, httpx.RemoteProtocolError):  # A server that stops closes the connections that it has not read yet.
            response = web.put(f"/documents/{name}", json={"text": name})
        assert response.status_code == 202, response.text
        names.append(name)

    def keep_submitting():
        while not deployed.wait(0.05):
            submit()

    # The old release's gzip runs until the deploy's signal kills it.
    (stuck := tmp_path / "gzip").write_text(f"#!/bin/sh\necho $$ >>{tmp_path}/started\nexec {shutil.which('sleep')} 1000\n")
    stuck.chmod(0o700)
    (started := tmp_path / "started").touch()
    names, deployed = [], threading.Event()
    with contextlib.ExitStack() as stack:
        stack.callback(signal_all, tmp_path, signal.SIGKILL)
        # The socket outlives the servers, as with systemd's socket activation.
        listener = stack.enter_context(socket.socket(socket.AF_UNIX))
        listener.bind(str(tmp_path / "web"))
        listener.listen()
        transport = httpx.HTTPTransport(uds=listener.getsockname(), limits=httpx.Limits(max_keepalive_connections=0))
        web = stack.enter_context(httpx.Client(base_url="http://archive", transport=transport, timeout=PATIENCE))
        old = start(str(tmp_path))
        traffic = stack.enter_context(ThreadPoolExecutor()).submit(keep_submitting)
        stack.callback(deployed.set)
        eventually(lambda: started.read_text().count("\n") == 4 or traffic.done() and traffic.result())
        signal_all(tmp_path, signal.SIGTERM, map(int, started.read_text().split()))
        for process in old:
            output = process.communicate(timeout=PATIENCE)[0]
            assert process.returncode in (0, -signal.SIGTERM), output
        assert output.count("was interrupted") >= 4, output
        eventually(lambda: not processes_of(tmp_path))
        start(os.environ["PATH"])
        submit()
        deployed.set()
        traffic.result()
        for name in names:
            eventually(lambda: web.get(f"/documents/{name}").json() in ("completed", "dead"))
        assert storage.files == {f"/{name}.gz": name for name in names}
        with coterie.connect(tmp_path / "data") as client:
            assert {client.queue("archive").entry(id).attempt for id in range(1, len(names) + 1)} == {1}
