#!/usr/bin/env python3
"""Many clients run short sessions, use new names in every service, and remove what they create.

Nothing may be refused, nothing may be left behind, and the nodes' memory must level off."""

import argparse
import collections
import contextlib
import itertools
import json
import pathlib
import re
import secrets
import threading
import time

from api import over_socket
from nodes import check, cluster, eventually, finish, same, workspace

NODES, CLIENTS = "abc", 24
MIN_SESSIONS = 3 * 1200  # Each node must see more names than its smaller tables hold: 1,000 queues and 1,024 caches.
GROWTH_MIB = 8
JOURNAL_BYTES = 1024  # Journals cannot be removed. Empty ones are replaced only once there are 100,000.


class Refused(Exception):
    pass


class Client:
    def __init__(self, socket):
        self.socket, self.connection = socket, over_socket(socket)
        self.session, self.sequence, self.retries = {}, 0, 0

    def call(self, method, path, body=None, headers=None):
        """Returns the response's body. Only the failures of a slow machine are retried."""
        for attempt in range(30):
            self.connection.request(method, "/v1/" + path, json.dumps(body) if isinstance(body, dict) else body, headers or {})
            response = self.connection.getresponse()
            content = response.read()
            if response.status < 400 or (attempt > 0 and method == "DELETE" and response.status == 404):
                return json.loads(content) if response.headers["Content-Type"] == "application/json" else content
            if response.status < 500:
                break
            self.retries += 1
            time.sleep(0.2)
        raise Refused(f"{method} {path}: {response.status} {content.decode()}")

    def write(self, method, path, body=None, headers=None):
        self.sequence += 1
        return self.call(method, path, body, {**(headers or {}), **self.session, "Coterie-Sequence": f"{self.sequence} {self.sequence - 1} 0"})

    @contextlib.contextmanager
    def stream(self, method, path):
        with contextlib.closing(over_socket(self.socket)) as connection:
            connection.request(method, "/v1/" + path)
            with connection.getresponse() as response:
                line = response.readline()
                if response.status != 200 or json.loads(line).get("error"):
                    raise Refused(f"{method} {path}: {response.status} {line.decode()}")
                yield

    def next_delivery(self):
        return eventually(lambda: self.call("POST", "session/poll", {"after": 0, "known": [], "wait_ms": 1000}, self.session)["work"])[0]["ticket"]

    def use_keys(self, name):
        with self.stream("GET", f"values?prefix={name}/&watch=true"):
            self.write("PUT", f"values/{name}/ephemeral?ephemeral=true", "1")
            self.write("PUT", f"values/{name}/durable", "1")
            self.write("DELETE", f"values/{name}/durable")

    def use_locks(self, name):
        self.write("POST", f"session/locks/{name}")
        with self.stream("POST", f"elections/{name}.leader"):
            self.call("GET", f"elections/{name}.leader")

    def use_messages(self, name):
        with self.stream("GET", f"messages/{name}"), self.stream("POST", f"work/questions/{name}"):
            self.call("POST", f"messages/{name}", "hello")

    def use_caches(self, name):
        lease = self.call("POST", f"leases/caches/{name}", {"leases": []})
        held = [{key: lease[key] for key in ("lease", "position")}] if lease["lease"] else []
        self.call("POST", f"leases/caches/{name}", {"leases": held, "release": True})
        with self.stream("GET", f"caches/{name}"):
            self.call("DELETE", f"caches/{name}?key=k&wait=true")

    def use_queues(self, name):
        self.write("POST", f"queues/{name}", "entry", {"Idempotency-Key": name})
        self.write("PUT", f"session/queues/{name}?concurrency=1")
        self.write("POST", f"session/entries/{name}", {"results": [{"ticket": self.next_delivery(), "what": "done"}]})
        self.write("PUT", f"session/queues/{name}?concurrency=0")
        self.call("DELETE", f"queues/{name}")

    def use_jobs(self, name):
        self.write("PUT", f"session/runners/{name}")
        self.call("PUT", f"jobs/{name}", {"runner": name, "at": "2099-01-01T00:00:00Z"})
        self.call("POST", f"runs/{name}")
        self.write("POST", "session/runs", {"ticket": self.next_delivery(), "job": name, "what": "done"})
        self.call("DELETE", f"jobs/{name}")

    def use_journals(self, name):
        self.write("POST", f"journals/{name}", "entry")
        self.call("POST", f"cursors/{name}?consumer={name}")
        self.call("DELETE", f"consumers/{name}?consumer={name}")
        self.call("PATCH", f"journals/{name}", {"retention_ms": 1000})

    def use_tokens(self, name):
        self.call("POST", f"tokens/{name}", {"role": "read"})
        self.call("DELETE", f"tokens/{name}")

    def run_session(self, name):
        opened = self.call("POST", "sessions", {"key": secrets.token_hex(16), "ttl_ms": 600_000, "application": name, "instance": name, "named": True})
        self.session, self.sequence = {"Coterie-Session": opened["handle"]}, 0
        try:
            for use in (self.use_keys, self.use_locks, self.use_messages, self.use_caches, self.use_queues, self.use_jobs, self.use_journals,
                        self.use_tokens):
                use(name)
        finally:
            self.call("POST", "session/close", {"started": []}, self.session)


def anonymous_mib(process):
    return int(re.search(r"RssAnon:\s*(\d+)", pathlib.Path(f"/proc/{process.pid}/status").read_text())[1]) / 1024


def fill_buffers(nodes):
    """Fills the log and the storage engine's buffers, which are bounded. On a slow machine, they would grow for the whole run."""
    clients = [Client(nodes.folder / name / "api.sock") for name in NODES]
    for _ in range(200):
        clients[0].call("POST", "batch", "".join(f"POST /v1/journals/filler 500\n{secrets.token_hex(250)}" for _ in range(250)))
    for client in clients:
        position = 0
        while entries := client.call("GET", f"journals/filler?after={position}&limit=500")["items"]:
            position = entries[-1]["id"]
    clients[0].call("PATCH", "journals/filler", {"retention_ms": 1000})


def churn(nodes, seconds, min_sessions):
    """Returns the refusals, and samples of the number of sessions and of each node's memory."""
    numbers, over, refusals, samples = itertools.count(), threading.Event(), [], []
    clients = [Client(nodes.folder / NODES[i % len(NODES)] / "api.sock") for i in range(CLIENTS)]
    sessions = collections.Counter()

    def run(client):
        while not over.is_set():
            try:
                client.run_session(f"churn.{next(numbers)}")
                sessions[client] += 1
            except Exception as error:
                refusals.append(repr(error))
                over.set()

    threads = [threading.Thread(target=run, args=[client]) for client in clients]
    for thread in threads:
        thread.start()
    began = time.monotonic()
    while not over.wait(1):
        done = sum(sessions[client] for client in clients)
        samples.append((done, [anonymous_mib(nodes.nodes[name]) for name in NODES]))
        if len(samples) % 30 == 0:
            print(f"{time.monotonic() - began:.0f} s: {done} sessions, {sum(c.retries for c in clients)} retries,",
                  "MiB:", *(f"{mib:.1f}" for mib in samples[-1][1]), flush=True)
        if time.monotonic() - began >= seconds and done >= min_sessions:
            over.set()
    for thread in threads:
        thread.join()
    return refusals, samples


def check_memory(samples):
    """Compares peaks, because the storage engine's write buffers fill and empty."""
    total = samples[-1][0]
    earlier, later = ([mibs for done, mibs in samples if (done > total * 2 / 3) == is_late] for is_late in (False, True))
    allowed = GROWTH_MIB + total / 3 * JOURNAL_BYTES / 2**20
    for i, name in enumerate(NODES):
        before, after = (max(mibs[i] for mibs in part) for part in (earlier, later))
        check(f"the memory of {name} levels off ({before:.0f} MiB, then {after:.0f} MiB)", after - before <= allowed, f"{allowed:.0f} MiB more are allowed")


def leftovers(client):
    lists = {path: client.call("GET", path)["items"] for path in ("values", "locks", "queues", "jobs", "instances", "tokens")}
    return {path: items[:3] for path, items in lists.items() if items}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=10)
    parser.add_argument("--sessions", type=int, default=MIN_SESSIONS, help="continue until this many sessions have run")
    options = parser.parse_args()
    with workspace() as folder:
        nodes = cluster(folder)
        try:
            for name in NODES:
                nodes.start(name)
            check("the cluster is ready", nodes.wait(3) and nodes.all_ready())
            check("it has its level", eventually(lambda: all(nodes.json(name, "status")["level"] >= 7 for name in NODES)))
            fill_buffers(nodes)
            refusals, samples = churn(nodes, options.minutes * 60, options.sessions)
            if same("nothing is refused", refusals[:3], []):
                check_memory(samples)
                client = Client(nodes.folder / "a" / "api.sock")
                check("nothing is left behind", eventually(lambda: not leftovers(client)))
                check("no cache stays registered", eventually(lambda: not any(nodes.json(name, "cache", "list") for name in NODES)))
        finally:
            nodes.end()
    finish()


if __name__ == "__main__":
    main()
