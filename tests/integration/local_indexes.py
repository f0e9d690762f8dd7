#!/usr/bin/env python3
"""The node's side of local indexes: rewound and shared cursors.

usage: COTERIE=path/to/coterie local_indexes.py
"""

import os
import pathlib
import shutil
import signal
import subprocess
import sys

from api import door
from archives import STORED, unpack
from managed_apps import Application, Machines, next_node, node_pid, run_parts, single, told
from nodes import check, eventually, same
from session_routes import session

CURSOR = "session/cursors/pages"


def append(node: door, message: str = "page") -> int:
    return node("POST", "journals/pages", message).body["ids"][0]


def crash(data: pathlib.Path) -> None:
    pid = node_pid(data)
    os.kill(pid, signal.SIGKILL)
    next_node(data, pid)


def lost_disk(folder: pathlib.Path) -> None:
    machines = Machines(folder)
    processes = machines.start()
    a, c = (door(folder / name / "api.sock") for name in "ac")
    ids = [append(a) for _ in range(3)]
    old = session(c, instance="c", named=True)
    assert old.write(c, "POST", CURSOR, rewind=True).code is None
    assert old.write(c, "PUT", CURSOR, position=ids[2], rewind=True).code is None
    assert old.close(c).code is None
    processes["c"].close()
    shutil.rmtree(folder / "c")

    outcomes = [process.outcome() for process in [machines.application("c") for _ in range(3)]]
    same("all processes that start in a new directory are told to rewind", [one.get("rewind") for one in outcomes], [True] * 3)
    eventually(lambda: told(folder / "c", "status").get("ready"))
    first, second = (session(c, instance="c", named=True) for _ in range(2))
    same("a read starts at the oldest entry", c("GET", CURSOR, None, first.header, rewind=True).body["position"], 0)
    same("so does one that needs no quorum", c("GET", "instance-cursors/pages", instance="default/c", rewind=True).body["position"], 0)
    same("a request without the parameter keeps its position", c("GET", CURSOR, None, first.header).body["position"], ids[2])
    same("another node refuses to guess", [first.write(a, "POST", CURSOR, rewind=True).code, a("GET", CURSOR, None, first.header, rewind=True).code],
         ["unavailable"] * 2)
    same("the first consumer starts at the oldest entry", first.repeat(c, "POST", CURSOR, rewind=True).body,
         {"position": 0, "trimmed": 0, "rewinding": True})
    crash(folder / "c")
    same("a crash does not lose the rewind", first.write(c, "POST", CURSOR, rewind=True).body["position"], 0)
    assert first.write(c, "PUT", CURSOR, position=ids[0], release=True, rewind=True).code is None
    same("another process does not rewind again", second.write(c, "POST", CURSOR, rewind=True).body, {"position": ids[0], "trimmed": 0, "rewinding": False})
    crash(folder / "c")
    same("nor does a crash", second.write(c, "POST", CURSOR, rewind=True).body["position"], ids[0])
    same("the record is not listed as a consumer", c("GET", "consumers/pages").body["items"], [])


def upgraded_directory(folder: pathlib.Path) -> None:
    unpack(STORED / "managed-0.5.0.tar.xz", folder)
    same("a directory of version 0.5.0 is not rewound", Application(single(folder / "data")).outcome().get("rewind"), False)


def shared_cursor(folder: pathlib.Path) -> None:
    def take_turn(client: session) -> None:
        assert client.write(node, "POST", CURSOR).code is None
        assert client.write(node, "PUT", CURSOR, position=0, release=True).code is None

    def is_warned() -> bool:
        return any("share the cursor" in warning for warning in told(folder, "status")["warnings"])

    Application(single(folder)).ready()
    node = door(folder / "api.sock")
    first, second = (session(node, instance="web", named=True) for _ in range(2))
    worker = (f"from api import door; from session_routes import session; node = door({str(folder / 'api.sock')!r});"
              f"me = session(node, instance='web', named=True); assert me.write(node, 'POST', {CURSOR!r}).code is None;"
              f"assert me.write(node, 'PUT', {CURSOR!r}, position=0, release=True).code is None")
    take_turn(first)
    subprocess.run([sys.executable, "-B", "-c", worker], env={**os.environ, "PYTHONPATH": sys.path[0]}, check=True)
    take_turn(first)
    check("processes that take turns cause no warning", not is_warned())
    take_turn(second)
    check("nor does a client that succeeds another", not is_warned())
    take_turn(first)
    check("two clients of one process do", eventually(is_warned))
    assert first.close(node).code is None
    check("the warning ends with one of their sessions", eventually(lambda: not is_warned()))


if __name__ == "__main__":
    run_parts(lost_disk, upgraded_directory, shared_cursor)
