#!/usr/bin/env python3
"""One node with a small memory budget: slow and unreachable clients, the statuses of limits, and HTTP's details."""

import ctypes
import json
import socket
import struct
from concurrent.futures import ThreadPoolExecutor

from api import door
from nodes import TIMING, check, cluster, eventually, finish, same, skip, workspace
from ports import free_ports

SO_ATTACH_FILTER, BPF_RET = 26, 6


def budget(at, what):
    return at("GET", "status").body["counters"].get("budget." + what)


def make_unreachable(sock):
    """The kernel drops all packets for this socket without acknowledging them."""
    program = ctypes.create_string_buffer(struct.pack("HBBI", BPF_RET, 0, 0, 0))
    sock.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(program)))


def slow_readers(own, port):
    """The node needs a short TTL, because the unreachable holder keeps its lock until its lease ends."""
    own.must("POST", "journal-batches/j", {"entries": [{"message": "x" * 2000}] * 500})
    follower = port("GET", "journals/j", watch=True)
    closing = own.connect()
    closing.request("GET", "/v1/journals/j?limit=500", headers={"Connection": "close"})
    page = closing.getresponse()
    holder = eventually(lambda: port("POST", "locks/a"), lambda got: got.status == 200)
    holder.line()
    try:
        make_unreachable(holder.connection.sock)
    except PermissionError:
        for connection in (holder, follower, page):
            connection.close()
        return skip("slow readers and an unreachable holder", "this kernel lets only root filter a TCP socket")
    # That takes more than 10 s, and neither reader reads meanwhile.
    check("an unreachable holder loses its lock", eventually(lambda: own("POST", "locks/a", wait_ms=30_000).status == 200))
    same("a slow follower gets every entry", [follower.line()["type"] for _ in range(500)], ["entry"] * 500)
    same("a slow reader gets all of its connection's last response", len(json.load(page)["items"]), 500)
    follower.close()


def stalled_worker(own):
    worker = own("POST", "work/queues/q", at_a_time=40)
    worker.line()
    for i in range(40):
        own.must("POST", "queues/q", f"{i:<200000}")
    eventually(lambda: own("GET", "queues/q").body["taken"] == 40)
    check("a stalled worker's 8 MB of entries are not buffered", budget(own, "used_bytes") < 3 << 20, budget(own, "used_bytes"))
    entries = [worker.line()["entry"] for _ in range(40)]
    same("it gets all of them in order when it reads", [(int(e["message"]), e["attempt"]) for e in entries], [(i, 1) for i in range(40)])
    worker.close()


def many_readers(nodes, own):
    """A request waits for memory for at most 5 s, so this case depends on real time."""
    for i in range(3):
        own.must("PUT", f"values/big{i}", "x" * 100_000)
    # An upload that has not begun reserves three times its announced size, which is the whole budget.
    upload = own.connect()
    upload.request("POST", "/v1/queues/q", headers={"Content-Length": str(6 << 20), "Expect": "100-continue"})
    upload.sock.recv(100)
    refused = own("GET", "values", prefix="big", timeout_ms=500)
    same("a large read that finds no memory may be retried", [refused.status, refused.headers["Retry-After"]], [429, "1"])
    same("small requests pass", [own("PUT", "values/small", "1").status, own("GET", "values/small").body], [200, b"1"])
    with ThreadPoolExecutor(4) as pool:
        readers = [pool.submit(own, "GET", "values", prefix="big") for _ in range(3)]
        listing = pool.submit(nodes.run, "a", "kv", "list")
        check("reads wait, also at the control socket", eventually(lambda: budget(own, "waiting") == 4, closely=True))
        upload.close()
        same("they are served afterwards", [len(r.result().body["items"]) for r in readers] + [listing.result()[0]], [3, 3, 3, 0])
    check("all memory is returned", eventually(lambda: budget(own, "used_bytes") == 0))


def statuses(at):
    def advice(got):
        return [got.status, got.code, got.body["repeat"], got.headers["Retry-After"]]
    at.must("PUT", "queues/full", {"most_entries": 1})
    at.must("POST", "queues/full", "x")
    same("a full queue may be retried", advice(at("POST", "queues/full", "x")), [429, "limit", "safe", "1"])
    same("an oversized body, entry or message may not",
         [advice(x) for x in (at("PUT", "values/x", None, {"Content-Length": str(1 << 30)}), at("POST", "journals/j", "x" * 3000),
                              at("POST", "messages/" + "c" * 1000, "x"))], [[413, "limit", "no", None]] * 3)
    same("nor may an oversized head", advice(at("GET", "status", None, {"X": "x" * 17_000})), [431, "limit", "no", None])
    at.must("PUT", "values/n", str(2**63 - 1))
    same("waiting does not help a counter that overflows",
         advice(at("POST", "transactions", {"then": [{"op": "add", "key": "n"}]})), [429, "limit", "safe", None])
    detail = at("POST", "transactions", '{"then":' + "\n" * 1_000_000 + "x}").body["detail"]
    check("a syntax error after much white space is located", detail.endswith("byte 1000009"), detail)
    same("a string that no route could accept is not parsed", at("POST", "transactions", '"' + "x" * (9 << 20)).status, 413)


def details(at, shop):
    same("an empty body does not reset a queue", at("PUT", "queues/full").code, "bad_argument")
    same("5.0 is a whole number", [at("PUT", "queues/o", '{"attempts": 5.0}').body["attempts"], at("PUT", "queues/o", '{"attempts": 5.5}').status,
                                   at("GET", "locks", limit="10.0").status], [5, 400, 200])
    check("the range of priorities is stated", at("POST", "queues/o", "x", priority=-1).body["detail"].endswith("0 to 9"))
    job = at("PUT", "jobs/shop.x", '{"runner": "bank", "at": "2100-01-01T12:00:00+0130"}')
    same("a time offset needs no colon", job.body["next"][:16], "2100-01-01T10:30")
    at.must("PUT", "jobs/shop.y", {"runner": "shop.r", "every_ms": 3_600_000})
    same("a token starts only jobs whose runner it reaches",
         [shop("POST", "runs/shop.x").code] + [shop("PATCH", f"jobs/shop.{j}", {"paused": False}).code for j in "xy"], ["not_allowed", "not_allowed", None])
    at.must("PUT", "values/small", "1")
    exists = {"If-Match": "*"}
    same("If-Match: * needs the key", [at(method, "values/small", None, exists).status for method in ("PUT", "DELETE", "PUT", "DELETE")], [200, 200, 412, 412])
    tag = at("PUT", "values/v", "whole").headers["ETag"]
    same("a condition without a revision is refused",
         {at(method, "values/v", None, {"If-Match": text}).code for method in ("PUT", "DELETE") for text in ("", '""', '"undefined"')} |
         {at("POST", "transactions", {"if": [{"key": "v", **more}], "then": [{"op": "remove", "key": "v"}]}).code
          for more in ({}, {"revision": None}, {"revision": ""})}, {"bad_argument"})
    same("a partial PUT is refused", at("PUT", "values/v", "le", {"Content-Range": "bytes 3-4/5"}).status, 400)
    same("a GET honours conditions, and may have an absolute target",
         [int(at.raw(f"GET http://localhost/v1/values/v HTTP/1.0\r\n{condition}\r\n\r\n".encode()).split()[1])
          for condition in (f"If-None-Match: {tag}", 'If-None-Match: "0"', f"If-Match: {tag}", 'If-Match: "0"')], [304, 200, 200, 412])


def main():
    with workspace() as folder:
        nodes, (port,) = cluster(folder, "a"), free_ports(1)

        def start(*more):
            nodes.start("a", "--bootstrap", "single", "--api", f"127.0.0.1:{port}", "--memory-budget", "16", *more)
            nodes.all_ready("a")
        try:
            start()
            own = door(nodes.folder / "a/api.sock")
            same("the budget is as configured", budget(own, "limit_bytes"), 16 << 20)
            if TIMING:
                return many_readers(nodes, own)
            stalled_worker(own)
            statuses(own)
            details(own, door(port, own("POST", "tokens/shop", {"role": "write", "names": ["shop."]}).body["token"]))
            nodes.stop("a")
            start("--session-ttl", "5s")
            slow_readers(own, door(port, own("POST", "tokens/web", {"role": "write"}).body["token"]))
        finally:
            nodes.end()


if __name__ == "__main__":
    main()
    finish()
