#!/usr/bin/env python3
"""Measures how long three nodes take to retry a queue's dead letters, and then to purge them.

usage: COTERIE=build/tools/coterie/coterie tests/bench/bulk_queue.py [COUNT]

COUNT defaults to a million entries of 100 bytes. Adding and rejecting them is not measured, and takes about a minute. Each node has two bystanders,
one with a client session and one without. Each holds a lock with the default TTL and makes a fenced write every 100 ms. The exit status is 1 if a
count is wrong or a bystander loses its lock."""

import contextlib
import itertools
import json
import pathlib
import secrets
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

sys.dont_write_bytecode = True
ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests/integration"), str(ROOT / "src/clients/python")]

import coterie  # noqa: E402
from api import door  # noqa: E402
from nodes import check, cluster, finish, same  # noqa: E402

NODES, QUEUE, BATCH, TIMEOUT = "abc", "bulk", 1_000, 120


def add_dead_letters(node: pathlib.Path, count: int) -> None:
    """Uses the session protocol directly, because a client's worker would take several times as long."""
    connection, sequence, headers = door(node / "api.sock").connect(), itertools.count(1), {}

    def call(method: str, path: str, body: dict | None = None, writes: bool = True) -> dict:
        number = next(sequence)
        numbered = {"Coterie-Sequence": f"{number} {number - 1} 0"} if writes else {}
        connection.request(method, f"/v1/{path}", None if body is None else json.dumps(body), headers | numbered)
        response = connection.getresponse()
        text = response.read()
        assert response.status < 300, text
        return json.loads(text or "{}")

    headers["Coterie-Session"] = call("POST", "sessions", {"key": secrets.token_hex(16), "ttl_ms": 60_000}, writes=False)["handle"]
    call("PUT", f"queues/{QUEUE}", {"most_entries": count})
    call("PUT", f"session/queues/{QUEUE}?concurrency={BATCH}")
    for first in range(0, count, BATCH):
        call("POST", "session/renew", {}, writes=False)
        call("POST", f"queues/{QUEUE}?batch=true", {"entries": [{"message": f"{n:0100}"} for n in range(first, min(first + BATCH, count))]})
        while tickets := call("POST", "session/poll", {}, writes=False)["tickets"]:
            call("POST", f"session/entries/{QUEUE}", {"results": [{"ticket": t, "what": "reject", "message": "the database is down"} for t in tickets]})
    call("POST", "session/close", {"started": []}, writes=False)


def write_until(stop: threading.Event, client: coterie.Cluster, hold: coterie.Hold) -> float:
    """Returns the duration of the slowest fenced write. Raises LockLost if the cluster has taken the lock away."""
    slowest = 0.0
    while True:
        is_last, began = stop.wait(0.1), time.monotonic()
        client.values.put(hold.guard.lock, "", guard=hold.guard)
        slowest = max(slowest, time.monotonic() - began)
        if is_last:
            return slowest


def measure(name: str, change: Callable[[], int], count: int, bystanders: list[tuple[coterie.Cluster, coterie.Hold]]) -> None:
    stop = threading.Event()
    with ThreadPoolExecutor(len(bystanders)) as threads:
        writers = [threads.submit(write_until, stop, *bystander) for bystander in bystanders]
        began = time.monotonic()
        try:
            changed, took = change(), time.monotonic() - began
        finally:
            stop.set()
    print(f"{name}: {changed} entries in {took:.2f} s, {changed / took:.0f} per second")
    print(f"{name}: the slowest write of a bystander took {max(writer.result() for writer in writers) * 1000:.0f} ms")
    same(f"{name} changes every entry", changed, count)
    same(f"{name} costs no bystander its lock", [hold.guard.lock for _, hold in bystanders if hold.lost.is_set()], [])


def main(count: int) -> None:
    with tempfile.TemporaryDirectory(prefix="coterie-bulk-") as folder, contextlib.ExitStack() as cleanup:
        nodes = cluster(folder, NODES)
        cleanup.callback(nodes.end)
        for node in NODES:
            nodes.start(node)
        if not check("three nodes are ready", nodes.all_ready()):
            return
        follower = nodes.folder / NODES.replace(nodes.leader(), "")[0]
        add_dead_letters(follower, count)
        queue = cleanup.enter_context(coterie.connect(follower, timeout=TIMEOUT)).queue(QUEUE)
        clients = [cleanup.enter_context(coterie.connect(nodes.folder / node, sessions=sessions)) for node in NODES for sessions in (True, False)]
        bystanders = [(client, client.lock(f"bystander-{number}")) for number, client in enumerate(clients)]
        for name, change, ready in (("retry", queue.retry_all, count), ("purge", queue.purge, 0)):
            measure(name, change, count, bystanders)
            info = queue.info()
            same(f"{ready} entries are ready, and none is dead", (info.due, info.aside), (ready, 0))


if __name__ == "__main__":
    main(int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000)
    finish()
