#!/usr/bin/env python3
"""Health checks and metrics over HTTP: what load balancers and Prometheus read, and what strangers can't do to it."""

import contextlib
import pathlib
import re
import shutil
import socket
import subprocess
import tempfile

import latency_metrics
from api import door, monitoring
from background import background
from nodes import COTERIE, TIMEOUT, TIMING, check, cluster, eventually, finish, same, skip, workspace
from ports import free_ports

MONITORING = pathlib.Path(__file__).resolve().parents[2] / "docs/monitoring"
PORTS = dict(zip("abc", free_ports(3)))
# promtool mistakes the word "us" for a unit, but these names are released.
ABBREVIATED = ["coterie_genesis_ballots_that_do_not_name_us_total", "coterie_genesis_records_that_do_not_list_us_total"]


def ask(node, path, method="GET", headers=None):
    try:
        return monitoring(PORTS[node], path, method, headers)
    except OSError as e:
        return 0, str(e), {}


def is_ready(node):
    return ask(node, "/health/ready")[0] == 200


def slow_client():
    """A request that never ends, a byte at a time."""
    s = socket.create_connection(("127.0.0.1", PORTS["a"]))
    s.sendall(b"GET /metrics HTTP/1.1\r\nX: ")
    return s


def is_cut_off(s):
    s.settimeout(0.3)
    try:
        s.sendall(b"x")
        return not s.recv(1000)
    except socket.timeout:
        return False
    except OSError:
        return True


def unpack_promtool(folder):
    """Debian 12 ships promtool with the Prometheus server, which an installation would start."""
    with contextlib.suppress(OSError, subprocess.SubprocessError):
        subprocess.run("(apt-get download promtool || apt-get download prometheus) && dpkg-deb --fsys-tarfile prom*.deb | tar -x ./usr/bin/promtool",
                       shell=True, cwd=folder, capture_output=True, timeout=120, check=True)
        return f"{folder}/usr/bin/promtool"
    return None


def lint_metrics(body):
    with tempfile.TemporaryDirectory() as folder:
        if not (promtool := shutil.which("promtool") or unpack_promtool(folder)):
            return skip("promtool accepts the metrics", "it is not installed, and the package prometheus cannot be downloaded")
        told = subprocess.run([promtool, "check", "metrics"], input=body, capture_output=True, text=True)
    found = set((told.stdout + told.stderr).strip().splitlines()) - {f"{m} metric names should not contain abbreviated units" for m in ABBREVIATED}
    return check("promtool accepts the metrics", told.returncode in (0, 3) and not found, (told.returncode, found))


def connections():
    with contextlib.ExitStack() as stack:
        def connect():
            return stack.enter_context(socket.create_connection(("127.0.0.1", PORTS["b"]), timeout=30))
        idle = [connect() for _ in range(300)]
        seen = ask("b", "/health/live")
        check("idle connections do not starve a liveness probe", seen[:2] == (200, "live\n"), seen)
        check("the oldest ones are closed", all(s.recv(1) == b"" for s in idle[:-128]))
        s = connect()
        s.sendall(b"GET /health/live HTTP/1.1\r\nHost: any.example\r\n\r\nGET /health/live HTTP/1.0\r\n\r\n")
        s.shutdown(socket.SHUT_WR)
        seen = s.makefile("rb").read()
        check("pipelined requests are answered, with any Host or none", seen.count(b"\r\n\r\nlive\n") == 2, seen)
        s = connect()
        s.sendall(b"GET /health/live HTTP/1.0\n\n")
        check("lines may end with LF alone", s.makefile("rb").read().endswith(b"live\n"))
    check("the API is not served here", [ask("b", p)[0] for p in ("/v1/status", "/v1/openapi.json")] == [404, 404])


def events(api):
    for i in range(110):
        api.must("DELETE", "caches/prices", key=i, wait=True)
    seen = [e["kind"] for e in api.must("GET", "cluster").body["events"]]
    check("busy services do not push out cluster events", "leader.changed" in seen[:-100] and "cache.invalidated" in seen, seen)


def application_data(c: cluster) -> None:
    """Each name and value that an application chooses here contains the word "private", except the queue's name."""
    api = door(c.folder / "a/api.sock")
    api.must("PUT", "values/private-key", "private-value")
    api.must("DELETE", "caches/prices", key="private-cache-key", wait=True)
    c.must("a", "queue", "set", "orders", "--warn-age", "1s")
    for _ in range(2):
        c.must("a", "queue", "add", "orders", "private-type", "private-message", "--group", "private-group")
    with contextlib.ExitStack() as stack:
        for words in (("lead", "private-election", "--label", "private-label"), ("lock", "exec", "private-lock")):
            stack.callback(background(c, "a", *words, "--", "sleep", "600").end)
        stack.enter_context(contextlib.closing(api.must("POST", "work/queues/orders")))
        check("the API shows locks, labels and the group in a condition", eventually(
            lambda: str(api.must("GET", "cluster").body), lambda text: all(f"private-{what}" in text for what in ("election", "label", "lock", "group"))))
        check("the metrics name the queue of that condition", eventually(lambda: 'subject="orders"' in ask("a", "/metrics")[1]))
        served = ("/health/live", "/health/ready", "/health/gate", "/health/replaceable", "/metrics")
        same("health checks and metrics show no application data", [path for path in served if "private" in ask("a", path)[1]], [])
    for path in ("/", "/status", "/members", "/cluster"):
        status, body, _ = ask("a", path)
        check(f"{path} is not served, and the error says what to use", status == 404 and "coterie dashboard" in body and "--api" in body, (status, body))


def pages(c):
    api = door(c.folder / "a/api.sock")
    check("the API's status has the keys of the command", eventually(lambda: set(api.must("GET", "status").body) == set(c.json("a", "status"))))
    same("the API lists the members", [m["name"] for m in api.must("GET", "members").body["items"]], ["a", "b", "c"])
    c.must("a", "queue", "add", "mail", "t", "m")  # queues have metrics only when they are there
    c.must("a", "token", "add", "web", "--role", "read", "--ttl", "90d")  # So do tokens that expire.
    healthy = ("\ncoterie_ready 1\n", 'coterie_members{state="alive"} 3')
    status, body, _ = eventually(lambda: ask("a", "/metrics?x=1"), lambda page: all(line in page[1] for line in healthy))
    check("/metrics", status == 200, status)
    lint_metrics(body)
    used = {m for f in MONITORING.iterdir() for m in re.findall(r"\bcoterie_[a-z_]+", f.read_text())}
    used -= {"coterie_round_trip_seconds", "coterie_longest_turn_seconds"}  # after the first probe, and the first slow turn
    used -= {"coterie_condition_subjects"}  # It exists only while there is a condition.
    check("the node counts its starts", "\ncoterie_node_starts 1\n" in body)

    def scraped():
        return "".join(ask(n, "/metrics")[1] for n in "abc")  # some counters stand on the leader alone

    def missing():
        return used - set(re.findall(r"^(\w+)[ {]", scraped(), re.M))

    check("rules and dashboard use metrics that there are", len(used) > 10 and eventually(lambda: not missing()))
    latency_metrics.check_grafana((MONITORING / "dashboard.json").read_text(), scraped())
    status, body, headers = eventually(lambda: ask("a", "/metrics", "HEAD"), lambda page: page[0] != 503)
    check("HEAD has no body", status == 200 and body == "" and int(headers["Content-Length"]) > 100, headers)
    check("nothing can be changed", ask("a", "/metrics", "POST")[0] == 405 and ask("a", "/health/ready", "DELETE")[0] == 405)
    check("an unknown page", ask("a", "/../etc/passwd")[0] == 404)
    check("headers without end are refused", ask("a", "/metrics", headers={"X": 100_000 * "x"})[0] in (0, 400, 413, 431))


def states(c):
    check("any one machine may go", eventually(lambda: ask("b", "/health/replaceable")[0] == 200))
    check("the gate is open", ask("b", "/health/gate")[0] == 200)
    c.must("b", "passivate", "--drain", "0s")
    check("a passive node is not ready, and says why", ask("b", "/health/ready")[:2] == (503, "passive\n"), ask("b", "/health/ready"))
    check("its gate is closed", ask("b", "/health/gate")[0] == 503)
    check("it lives", ask("b", "/health/live")[:2] == (200, "live\n"))
    c.must("b", "activate")
    check("within a second it is ready again", eventually(lambda: is_ready("b"), within=1))


def outage(c):
    c.kill("b")
    # During an election, the refusal names no node.
    status, why, _ = eventually(lambda: ask("a", "/health/replaceable"), lambda page: "b" in page[1])
    check("with one that is dead no other one may go", status == 503 and "b" in why, (status, why))
    c.kill("c")
    check("without a majority nobody is ready", eventually(lambda: ask("a", "/health/ready")[0] == 503))
    check("who serves what it has cached may go on", ask("a", "/health/gate")[0] == 200, ask("a", "/health/gate"))
    c.start("b", "--http", f"127.0.0.1:{PORTS['b']}")
    check("and it is ready when there is one", eventually(lambda: is_ready("a")))


def restart_without_quorum(c: cluster) -> None:
    def queue_total() -> list[str]:
        return re.findall(r'^coterie_queue_added_total{queue="mail"} .*', ask("a", "/metrics")[1], re.M)

    before = queue_total()
    c.kill("b")
    c.kill("a")
    c.start("a", "--http", f"127.0.0.1:{PORTS['a']}")
    shows_queue = eventually(lambda: 'coterie_queue_length{queue="mail"}' in ask("a", "/metrics")[1])
    check("a restarted node omits replicated counters", before and shows_queue and not queue_total(), (before, shows_queue, queue_total()))
    c.start("b")
    check("they return when it has caught up", eventually(queue_total) == before, queue_total())


def main():
    with workspace() as folder:
        c = cluster(folder)
        try:
            for name, port in PORTS.items():
                c.start(name, "--http", f"127.0.0.1:{port}", "--drain-delay", "0s")
            check("a node lives as soon as it listens", eventually(lambda: ask("a", "/health/live")[0] == 200))
            client = slow_client()
            check("all are ready", all(eventually(lambda n=n: is_ready(n)) for n in PORTS))
            if TIMING:  # The pages wait only a second for the node's loop, and the node must be ready within a second.
                connections()
                return states(c)
            latency_metrics.check_all(lambda n: ask(n, "/metrics")[1], *(door(c.folder / n / "api.sock") for n in "abc"))
            pages(c)
            events(door(c.folder / "a/api.sock"))
            application_data(c)
            taken = subprocess.run([COTERIE, "run", "--gossip-only", "--bind", "127.0.0.1:0", "--http", f"127.0.0.1:{PORTS['a']}"],
                                   capture_output=True, text=True, timeout=TIMEOUT)
            check("a port in use ends the start, with the option", taken.returncode == 1 and "--http" in taken.stderr, taken.stderr)
            outage(c)
            check("a slow client is cut off", eventually(lambda: is_cut_off(client)))
            restart_without_quorum(c)
        finally:
            c.end()


main()
finish()
