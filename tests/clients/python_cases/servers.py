"""The client under gevent and gunicorn."""

import json
import socket
import subprocess
import sys
from http.client import HTTPConnection

from .support import PATIENCE, Skipped, beside, equal, until

SITE = """
import asyncio, json, os, coterie
cluster = coterie.connect(timeout=90, session_ttl=90, application="site")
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
import asyncio, coterie, gevent, gevent.queue, ssl, sys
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
    while one.lock_info("gevent").waiters < 2:
        gevent.sleep(0.02)
    cancelled.kill()
    one.instance.passivate(0)
    print(lost.get(), waiter.get().fence > held.fence, states.get(), asyncio._get_running_loop())
"""


def python_with(*modules):
    for python in (sys.executable, "/usr/bin/python3"):
        probe = subprocess.run([python, "-c", "import " + ", ".join(modules)], capture_output=True)
        if probe.returncode == 0:
            return python
    raise Skipped("apt-get install " + " ".join(f"python3-{name}" for name in modules))


def python_with_servers():
    return python_with("gevent", "gunicorn")


def case_greenlets_wait_without_blocking_each_other(nodes):
    done = subprocess.run(
        [python_with_servers(), "-c", GREENLETS, nodes.url.replace("127.0.0.1", "localhost"),
         nodes.pem], env=nodes.for_programs("a"), capture_output=True, text=True, timeout=PATIENCE)
    equal((done.stdout, done.stderr), ("True True passivating None\n", ""))


def case_gunicorn_workers_use_a_preloaded_client(nodes):
    def visit():
        connection = HTTPConnection(*listener.getsockname(), timeout=PATIENCE)
        connection.request("GET", "/", headers={"Connection": "close"})
        return json.load(connection.getresponse())

    python = python_with_servers()
    (nodes.folder / "shop.py").write_text(SITE)
    for kind in ("sync", "gevent"):
        with socket.create_server(("127.0.0.1", 0)) as listener, subprocess.Popen(
                [python, "-m", "gunicorn", "--preload", "-w", "2", "-k", kind, "-t", str(PATIENCE),
                 "-b", f"fd://{listener.fileno()}", "shop"], pass_fds=[listener.fileno()],
                cwd=nodes.folder, env=nodes.for_programs("a"), stderr=subprocess.PIPE) as server:
            try:
                visits = [beside(visit) for _ in range(8)]
                for one in visits:
                    one.exception(PATIENCE)
            finally:
                server.terminate()
            log = server.communicate(timeout=PATIENCE)[1].decode()
        assert "Traceback" not in log, log
        equal(sorted(one.result() for one in visits), [[n, True, True] for n in range(1, 9)])
    with nodes.connect() as cluster:
        until(lambda: cluster.instances("site") == [])
