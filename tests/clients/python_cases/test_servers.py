"""The client under gevent and gunicorn."""

import json
import socket
import subprocess
import sys
from http.client import HTTPConnection

import pytest

from support import PATIENCE, beside, needs, python
from waiting import eventually

pytestmark = needs("gevent")

SITE = """
import asyncio, json, os, coterie
cluster = coterie.connect(timeout=90, session_ttl=600, application="site")
values, pid = cluster.values, cluster.cached_reference("site", os.getpid)
values.put("site", "0")
master = pid.get()

def application(environ, start_response):
    with cluster.lock("site") as held:
        count = int(values.get("site").text) + 1
        values.put("site", str(count), guard=held.guard)
    start_response("200 OK", [])
    return [json.dumps([count, pid.get() != master, asyncio._get_running_loop() is None]).encode()]
"""

GREENLETS = """
from gevent import monkey; monkey.patch_all()
import asyncio, coterie, gevent, gevent.queue, ssl, sys, waiting
trust = ssl.create_default_context(cafile=sys.argv[2])
trust.check_hostname = False
with coterie.connect(timeout=90, session_ttl=90) as one:
    token = one.admin.add_token("gevent", "write")
    other = coterie.connect(sys.argv[1], token=token, ca=trust, timeout=90, session_ttl=90)
    states = gevent.queue.Queue()
    one.instance.on_state(states.put)
    held = one.lock("gevent")
    cancelled, waiter = (gevent.spawn(other.lock, "gevent") for _ in range(2))
    lost = gevent.spawn(held.lost.wait)
    waiting.eventually(lambda: one.lock_info("gevent").waiters >= 2)
    cancelled.kill()
    one.instance.passivate(0)
    print(lost.get(), waiter.get().fence > held.fence, states.get(), asyncio._get_running_loop())
"""


def test_greenlets_wait_without_blocking_each_other(nodes):
    url = nodes.url.replace("127.0.0.1", "localhost")
    output = python("-c", GREENLETS, url, nodes.pem, env=nodes.for_programs())
    assert output == "True True passivating None\n"


@needs("gunicorn")
@pytest.mark.parametrize("kind", ["sync", "gevent"])
def test_gunicorn_workers_use_a_preloaded_client(nodes, cluster, folder, kind):
    def visit():
        connection = HTTPConnection(*listener.getsockname(), timeout=PATIENCE)
        connection.request("GET", "/", headers={"Connection": "close"})
        return json.load(connection.getresponse())

    (folder / "shop.py").write_text(SITE)
    with socket.create_server(("127.0.0.1", 0)) as listener, subprocess.Popen(
            [sys.executable, "-m", "gunicorn", "--preload", "-w", "2", "-k", kind, "-t", "90",
             "-b", f"fd://{listener.fileno()}", "shop"], pass_fds=[listener.fileno()],
            cwd=folder, env=nodes.for_programs(), stderr=subprocess.PIPE, text=True) as server:
        try:
            pages = [one.result(PATIENCE) for one in [beside(visit) for _ in range(8)]]
        finally:
            server.terminate()
        assert "Traceback" not in server.communicate(timeout=PATIENCE)[1]
    assert sorted(pages) == [[count, True, True] for count in range(1, 9)]
    eventually(lambda: cluster.instances("site") == [])
