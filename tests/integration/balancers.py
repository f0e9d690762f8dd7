#!/usr/bin/env python3
"""Three web hosts behind HAProxy and nginx, as docs/how-to/load-balancers.md has it: users see no error while hosts go and come back.

usage: COTERIE=path/to/coterie WEB_HOST=path/to/example_web_host balancers.py
The balancers run with the configurations beside the example; for failover, only their addresses are filled in. Those that
are not installed are unpacked into the test's own folder.
"""

import collections
import csv
import http.client
import os
import pathlib
import random
import re
import signal
import socket
import subprocess
import tempfile
import threading
import time

from balancer_rules import check_retries, check_routing, mock_instances
from nodes import COTERIE, check, eventually, finish, same, workspace
from proxies import find_balancers

EXAMPLES = pathlib.Path(__file__).resolve().parents[2] / "docs/examples"
WEB_HOST = os.environ["WEB_HOST"]
NET = f"127.{random.randint(1, 250)}.{random.randint(1, 250)}."  # all of 127.0.0.0/8 is this machine
HOSTS = {"a": NET + "1", "b": NET + "2", "c": NET + "3"}
BALANCERS = {"haproxy": NET + "10", "nginx": NET + "11"}
PORT = 8000
PATIENCE = 20  # of a user, in seconds

request = collections.namedtuple("request", "balancer method keyed start end error")


def filled_in(example, replacements, long_timeouts):
    text = (EXAMPLES / example).read_text()
    for old, new in replacements.items():
        assert old in text, f"{example} has no {old}"
        text = text.replace(old, new)
    return re.sub(r"\b\d+ms\b", "30s", text) if long_timeouts else text


class site:
    """The hosts and the balancers before them."""

    def __init__(self, folder):
        self.folder, self.processes = pathlib.Path(folder), {}

    def run(self, name, words, env=None):
        log = open(self.folder / f"{name}.log", "ab")
        self.processes[name] = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=env)

    def start(self, name):
        self.run(name, [WEB_HOST, name, HOSTS[name], str(self.folder / name), *HOSTS.values()])

    def start_balancers(self, programs, env, long_timeouts=False):
        self.folder.chmod(0o755)  # for the user that nginx works as
        self.control = str(self.folder / "admin.sock")
        hosts = {"10.0.0.": NET}
        (self.folder / "haproxy.cfg").write_text(filled_in("haproxy.cfg", {
            **hosts, "/run/haproxy/admin.sock": self.control, "bind :80": f"bind {BALANCERS['haproxy']}:{PORT}"}, long_timeouts))
        (self.folder / "site.conf").write_text(filled_in("nginx.conf", {
            **hosts, "listen 80;": f"listen {BALANCERS['nginx']}:{PORT};"}, long_timeouts))
        kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        (self.folder / "nginx.conf").write_text(
            "daemon off;\npid nginx.pid;\nerror_log stderr;\nevents {}\nhttp {\naccess_log off;\n"
            + "".join(f"{kind}_temp_path temporary_{kind};\n" for kind in kinds) + "include site.conf;\n}\n")
        self.run("haproxy", [programs["haproxy"], "-db", "-f", str(self.folder / "haproxy.cfg")], env)
        self.run("nginx", [programs["nginx"], "-e", "stderr", "-p", str(self.folder), "-c", str(self.folder / "nginx.conf")], env)

    def ready(self, name):
        return ask(HOSTS[name], 8080, "/health/ready")[0] == 200

    def haproxy_has(self, name):
        """Its state of a host, and how many requests it has sent there."""
        with socket.socket(socket.AF_UNIX) as s:
            try:
                s.connect(self.control)
            except OSError as e:
                return str(e), 0
            s.sendall(b"show stat\n")
            text = "".join(iter(lambda: s.recv(65536).decode(), ""))
        row = next(r for r in csv.DictReader(text.lstrip("# ").splitlines()) if r["pxname"] == "hosts" and r["svname"] == name)
        return row["status"], int(row["stot"])

    def is_back(self, name):
        return self.ready(name) and self.haproxy_has(name)[0] == "UP"

    def command(self, name, *words):
        done = subprocess.run([COTERIE, "--node", str(self.folder / name / "control.sock"), *words], capture_output=True, text=True, timeout=60)
        return check(f"{name}: {words[0]}", done.returncode == 0, done.stderr)

    def end(self):
        for p in self.processes.values():
            if p.poll() is None:
                p.send_signal(signal.SIGCONT)
                p.terminate() if p.args[0] != WEB_HOST else p.kill()
                p.wait()


def ask(address, port, path="/", method="GET", headers=None, timeout=2):
    c = http.client.HTTPConnection(address, port, timeout=timeout)
    try:
        c.request(method, path, headers=headers or {})
        r = c.getresponse()
        return r.status, r.read().decode()
    except (OSError, http.client.HTTPException) as e:
        return 0, repr(e)
    finally:
        c.close()


class user(threading.Thread):
    """One session: reads, adds, with and without a key, and knows what the counter must be."""

    def __init__(self, balancer, host, done, stop):
        super().__init__()
        self.balancer, self.host, self.done, self.stop = balancer, host, done, stop
        self.cookies, self.least, self.most = {}, 0, 0  # between these: a request that failed may have been executed
        self.streak = 0  # consecutive requests that the session's own host answered
        self.connection = http.client.HTTPConnection(BALANCERS[balancer], PORT, timeout=PATIENCE)

    def run(self):
        while self.cookies.get("node") != self.host and not self.stop.wait(0.01):  # each host has its share of the users
            self.cookies = {}
            self.one("GET", None)
        number = 0
        while not self.stop.wait(0.04):
            number += 1
            self.one("POST" if number % 4 == 0 else "GET", f"{number}" if number % 8 == 0 else None)

    def one(self, method, key):
        headers = {"Cookie": "; ".join(f"{k}={v}" for k, v in self.cookies.items())} if self.cookies else {}
        if key:
            headers["Idempotency-Key"] = key
        start, error, at_home = time.monotonic(), None, None
        adds = method == "POST"
        self.most += adds
        try:
            self.connection.request(method, "/", b"add=1" if adds else None, headers)
            r = self.connection.getresponse()
            body = r.read().decode().strip()
            at_home = r.headers["X-Node"] == self.cookies["node"] if self.cookies else None
            for cookie in r.headers.get_all("Set-Cookie", []):
                name, _, value = cookie.partition(";")[0].partition("=")
                self.cookies[name] = value
            if r.status != 200:
                error = f"{r.status} {' '.join(body.split())[:80]}"
            elif not self.least + adds <= int(body) <= self.most:
                error = f"counter is {body}, not {self.least + adds} to {self.most}"
            else:
                self.least = int(body)
        except (OSError, http.client.HTTPException) as e:
            error = repr(e)
            self.connection.close()
        self.streak = self.streak + 1 if at_home else 0
        self.done.append(request(self.balancer, method, bool(key), start, time.monotonic(), error))


def told(what, requests):
    """Prints what became of them; returns those that failed."""
    for kind, method in (("reads", "GET"), ("writes", "POST")):
        some = [r for r in requests if r.method == method]
        failed = sum(r.error is not None for r in some)
        slowest = max((r.end - r.start for r in some), default=0)
        print(f"       {what + ', ' + kind:30} sent {len(some):5}  answered {len(some) - failed:5}  failed {failed:3}  slowest {slowest:.3f} s", flush=True)
    failed = [r for r in requests if r.error]
    for (method, keyed, error), count in collections.Counter((r.method, r.keyed, r.error) for r in failed).most_common(5):
        print(f"         {count} x {method}{' with a key' if keyed else ''}: {error}", flush=True)
    return failed


def stay_on_hosts(users):
    """Waits until the last 50 requests of every session have all reached its own host.

    A fixed period would not do: after one slow response on a busy machine, a balancer rightly avoids that host for a second.
    """
    check("sessions stay on their hosts", eventually(lambda: [u.streak for u in users], lambda streaks: min(streaks) >= 50))


def passivate_each(s):
    for name in HOSTS:
        s.command(name, "passivate", "--drain", "10s")
        status = s.haproxy_has(name)[0]
        check(f"{name}: haproxy has it as down", status.startswith("DOWN"), status)
        s.command(name, "activate")
        check(f"{name}: is back", eventually(lambda: s.is_back(name)))


def restart(s):
    s.processes["b"].terminate()
    check("b ends in order", s.processes["b"].wait(30) == 0, s.processes["b"].returncode)
    s.start("b")
    check("b is back after its restart", eventually(lambda: s.is_back("b")))


def lose(s, name, what):
    """haproxy must send nothing there from one second on."""
    sent = [s.haproxy_has(name)[1]]
    for seconds in (1, 1, 4):
        time.sleep(seconds)
        sent.append(s.haproxy_has(name)[1])
        if len(sent) == 2:
            s.processes[name].send_signal(what)
    before, at_first, later = (b - a for a, b in zip(sent, sent[1:]))
    print(f"       {what.name}: haproxy sent {name} {before} requests in the second before, {at_first} in the one after, {later} in the next four")
    check(f"{name} gets nothing from haproxy a second after {what.name}", before > 0 and later == 0, (before, at_first, later))


def kill(s):
    lose(s, "c", signal.SIGKILL)
    s.processes["c"].wait()
    s.start("c")
    check("c is back after its death", eventually(lambda: s.is_back("c")))


def freeze(s):
    lose(s, "a", signal.SIGSTOP)
    s.processes["a"].send_signal(signal.SIGCONT)
    check("a is back after its pause", eventually(lambda: s.is_back("a")))


def judge(what, balancer, requests):
    """What users must not notice. While a host is lost, only a write without a key that it had begun may fail."""
    failed = told(f"{what}, {balancer}", requests)
    check(f"{what}, {balancer}: there was a load", len(requests) > 50, len(requests))
    if what in ("usual", "maintenance", "restart"):
        check(f"{what}, {balancer}: nothing fails", not failed, failed[:1])
        return
    safe = [r for r in failed if r.method == "GET" or r.keyed]
    check(f"{what}, {balancer}: nothing fails that can be repeated", not safe, safe[:1])
    check(f"{what}, {balancer}: of other writes at most one for each user", len(failed) <= 2 * len(HOSTS), len(failed))
    if balancer == "nginx":
        slowest = max((r for r in requests if r.method == "GET"), key=lambda r: r.end - r.start)
        check(f"{what}, {balancer}: no reader waits for a second", slowest.end - slowest.start < 1, slowest)


def same_counters(users):
    for u in users:
        headers = {"Cookie": f"session={u.cookies['session']}; node=none"}
        counts = [ask(address, 8080, "/", headers=headers)[1].strip() for address in HOSTS.values()]
        if len(set(counts)) != 1 or not counts[0].isdigit() or not u.least <= int(counts[0]) <= u.most:
            return f"{counts} instead of {u.least} to {u.most}"
    return ""


def stale_reads(s):
    """A `count` cookie that is ahead of a host stands for a write that the host has not received."""
    def visit(seen, method="GET"):
        return ask(HOSTS["a"], 8080, method=method, headers={"Cookie": f"session={'0' * 32}; count={seen}"}, timeout=PATIENCE)

    same("a new session counts from 1", visit(0, "POST"), (200, "1\n"))
    check("a host that is up to date corrects a wrong cookie", eventually(lambda: visit(2) == (200, "1\n")))
    for name in "bc":
        s.processes[name].kill()
        s.processes[name].wait()
    refusal = 503, "this host is out of date\n"
    check("a host that cannot catch up refuses a stale read", eventually(lambda: visit(2) == refusal))
    same("it still serves a user who has seen nothing newer", visit(1), (200, "1\n"))


def rules(installed):
    """Long timeouts keep a busy machine from causing a failover, so these checks can be exact."""
    with workspace() as folder, mock_instances((host, 8080) for host in HOSTS.values()) as attempts:
        s = site(folder)
        try:
            s.start_balancers(*installed, long_timeouts=True)
            check("the balancers start", eventually(lambda: all(ask(b, PORT)[0] == 200 for b in BALANCERS.values())))
            for balancer, address in BALANCERS.items():
                check_routing(balancer, (address, PORT), HOSTS)
                check_retries(balancer, (address, PORT), attempts)
        finally:
            s.end()


def failover(installed):
    with workspace() as folder:
        s, stop, done, phases = site(folder), threading.Event(), [], []
        users = [user(balancer, host, done, stop) for balancer in BALANCERS for host in 2 * list(HOSTS)]
        try:
            s.start_balancers(*installed)
            for name in HOSTS:
                s.start(name)
            check("all hosts are ready", eventually(lambda: all(s.is_back(n) for n in HOSTS)))
            for u in users:
                u.start()
            phases.append((time.monotonic(), "usual"))
            stay_on_hosts(users)
            for what, act in {"maintenance": passivate_each, "restart": restart, "killed": kill, "frozen": freeze}.items():
                phases.append((time.monotonic(), what))
                act(s)
            stop.set()
            for u in users:
                u.join()
            during = collections.defaultdict(list)
            for r in done:
                during[max(p for p in phases if p[0] <= max(r.end, phases[0][0]))[1], r.balancer].append(r)
            for _, what in phases:
                for balancer in BALANCERS:
                    judge(what, balancer, during[what, balancer])
            wrong = same_counters(users)
            check("every host has every counter, and nothing was added twice", not wrong, wrong)
            stale_reads(s)
        finally:
            stop.set()
            s.end()


def main():
    with tempfile.TemporaryDirectory() as packages:
        installed = find_balancers(packages)
        rules(installed)
        failover(installed)
    finish()


main()
