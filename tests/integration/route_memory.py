#!/usr/bin/env python3
"""Slow clients cannot grow a node far beyond its memory budget through any GET route, in batches or on many connections."""

import contextlib
import pathlib
import re
import socket
import time

from api import door
from nodes import check, cluster, eventually, finish, workspace

BUDGET_MIB, ALLOWED_MIB = 32, 100
NAME = "subject"
PARAMETERS = {"id": "1", "instance": "app/one"}


def fill(node):
    """Makes the responses large."""
    padding = "x" * 200
    for i in range(200):
        node.must("POST", f"queues/{padding}{i}", "entry")
        node.must("PUT", f"jobs/{padding}{i}", {"runner": padding, "at": "2099-01-01T00:00:00Z", "params": {"text": "p" * 60_000}})
        node.must("POST", f"tokens/token{i}", {"role": "read", "names": [f"{padding}{n}" for n in range(8)]})
        node.must("PUT", f"values/{padding}{i}", "v" * 2000)
        node.must("POST", f"journals/{NAME}", "j" * 2000)
        node.must("POST", f"cursors/{NAME}", consumer=f"{padding}{i}")
        node.must("POST", f"queues/{NAME}", "q" * (500_000 if i == 0 else 2000))
    node.must("PUT", f"values/{NAME}", "v" * 500_000)
    node.must("PUT", f"jobs/{NAME}", {"runner": NAME, "at": "2099-01-01T00:00:00Z", "params": {"text": "p" * 60_000}})


def targets(document):
    for path, methods in document["paths"].items():
        if get := methods.get("get"):
            query = "&".join(f"{p['name']}={PARAMETERS[p['name']]}" for p in get["parameters"] if p["in"] == "query" and p.get("required"))
            yield path.replace("{name}", NAME) + (query and "?" + query)


def resident_mib(process):
    return int(re.search(r"RssAnon:\s*(\d+)", pathlib.Path(f"/proc/{process.pid}/status").read_text())[1]) // 1024


def peak_with(nodes, request, connections):
    """Sends the request on each connection without reading, and returns the node's peak until its memory is steady."""
    with contextlib.ExitStack() as stack:
        for _ in range(connections):
            client = stack.enter_context(socket.socket(socket.AF_UNIX))
            client.connect(str(nodes.folder / "a" / "api.sock"))
            client.sendall(request.encode())
        peak, steady = 0, 0
        while steady < 20 and peak < 1024:
            time.sleep(0.1)
            now = resident_mib(nodes.nodes["a"])
            peak, steady = max(peak, now), 0 if now > peak else steady + 1
        return peak


def main():
    with workspace() as folder:
        nodes = cluster(folder, "a")
        try:
            nodes.start("a", "--bootstrap", "single", "--memory-budget", str(BUDGET_MIB))
            check("the node has its level", eventually(lambda: (nodes.json("a", "status") or {}).get("level", 0) >= 7))
            node = door(nodes.folder / "a" / "api.sock")
            fill(node)
            for target in targets(node("GET", "openapi.json").body):
                before = resident_mib(nodes.nodes["a"])
                items = f"GET {target} 0\n" * 256
                batch = f"POST /v1/batch HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(items)}\r\n\r\n{items}"
                grown = max(peak_with(nodes, batch, 8), peak_with(nodes, f"GET {target} HTTP/1.1\r\nHost: localhost\r\n\r\n", 400)) - before
                check(f"{target} stays near the budget ({grown} MiB)", grown <= ALLOWED_MIB)
        finally:
            nodes.end()
    finish()


if __name__ == "__main__":
    main()
