#!/usr/bin/env python3
"""Counts the instructions for each call with callgrind, and prints them as JSON.

The node's cases send HTTP requests without a session to a single node, either alone or in batches of 64. Python's cases count the
blocking client with its default options, in this interpreter. All calls use a Unix socket and 100-byte values.

A count covers all threads of one process, and excludes the kernel. It includes background work, so use an idle machine.
"""

import argparse
import contextlib
import functools
import http.client
import json
import os
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]
START_TIMEOUT = 240
VALUE = "x" * 100
BATCH = 64
PYTHON_CALLS, PYTHON_WARM_UP = 1000, 100

PYTHON_CLIENT = """
import sys, coterie
with coterie.connect(sys.argv[1]) as cluster:
    value = sys.argv[2].encode()
    for case, count in map(str.split, sys.stdin):
        for _ in range(int(count)):
            assert cluster.values.get("k0") if case == "get" else cluster.values.put("k0", value)
        print("done", flush=True)
"""


class Case(NamedTuple):
    requests: int
    calls_per_request: int
    method: str
    path: str
    body: str | None = None


NODE_CASES = {
    "lone put": Case(500, 1, "PUT", "/v1/values/k0", VALUE),
    "lone get": Case(2000, 1, "GET", "/v1/values/k0"),
    "batched put": Case(50, BATCH, "POST", "/v1/batch", "".join(f"PUT /v1/values/k{i} {len(VALUE)}\n{VALUE}" for i in range(BATCH))),
    "batched get": Case(100, BATCH, "POST", "/v1/batch", "".join(f"GET /v1/values/k{i} 0\n" for i in range(BATCH))),
}


class Callgrind:
    """Counts in a process whose command line starts with `prefix`. Each count leaves a numbered profile."""

    def __init__(self, profile: pathlib.Path) -> None:
        self.prefix = ["valgrind", "--quiet", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={profile}"]
        self._profile = profile
        self._dumps = 0

    def count(self, pid: int, repeat: Callable[[int], None], warm_up: int, times: int) -> int:
        """Returns the instructions that the process executes for one repetition."""
        def control(option: str) -> None:
            subprocess.run(["callgrind_control", option, str(pid)], check=True, capture_output=True)

        control("--instr=on")
        repeat(warm_up)
        control("--zero")
        repeat(times)
        control("--dump")
        self._dumps += 1
        [total] = re.findall(r"^totals: (\d+)", pathlib.Path(f"{self._profile}.{self._dumps}").read_text(), re.MULTILINE)
        return int(total) // times


@contextlib.contextmanager
def running_node(program: str, prefix: list[str]) -> Iterator[tuple[int, str]]:
    """Yields the process ID and the API socket of a new node, once it accepts writes."""
    with tempfile.TemporaryDirectory(prefix="coterie-bench-") as folder:
        data, log = f"{folder}/data", pathlib.Path(folder, "log")
        command = [*prefix, program, "run", "--name", "counted", "--bind", "127.0.0.1:0", "--bootstrap", "single", "--data", data,
                   "--no-busy-wait", "--session-ttl", "60s"]
        with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as node:
            try:
                deadline = time.monotonic() + START_TIMEOUT
                while subprocess.run([program, "--node", data, "kv", "put", "k0", VALUE], capture_output=True).returncode:
                    if node.poll() is not None or time.monotonic() > deadline:
                        raise RuntimeError(f"the node did not start:\n{log.read_text()}")
                    time.sleep(1)
                yield node.pid, f"{data}/api.sock"
            finally:
                node.kill()


def count_node(program: str, callgrind: Callgrind) -> Iterator[tuple[str, int]]:
    def send(case: Case, times: int) -> None:
        for _ in range(times):
            connection.request(case.method, case.path, case.body)
            response = connection.getresponse()
            body = response.read()
            if response.status >= 300 or (case.calls_per_request > 1 and len(re.findall(rb"\d+ 20[01] \d+[\t\n]", body)) != case.calls_per_request):
                raise RuntimeError(f"{case.method} {case.path} failed: {body[:300]!r}")

    with running_node(program, callgrind.prefix) as (pid, address), contextlib.closing(http.client.HTTPConnection("localhost")) as connection:
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.connect(address)
        for name, case in NODE_CASES.items():
            yield f"node, {name}", callgrind.count(pid, functools.partial(send, case), 1, case.requests) // case.calls_per_request


def count_python(program: str, package: pathlib.Path, callgrind: Callgrind) -> Iterator[tuple[str, int]]:
    def call(case: str, times: int) -> None:
        assert client.stdin and client.stdout
        print(case, times, file=client.stdin, flush=True)
        if client.stdout.readline() != "done\n":
            raise RuntimeError(f"the Python client's {case} failed")

    with running_node(program, []) as (_, address):
        with subprocess.Popen([*callgrind.prefix, sys.executable, "-c", PYTHON_CLIENT, address, VALUE], cwd=package,
                              env=os.environ | {"PYTHONHASHSEED": "0"}, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            call("put", 1)  # This waits until the client has started and opened its session.
            for case in ("put", "get"):
                yield f"Python, {case}", callgrind.count(client.pid, functools.partial(call, case), PYTHON_WARM_UP, PYTHON_CALLS)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", metavar="COTERIE", help="the CLI, built with -O2")
    parser.add_argument("--only", choices=["node", "python"], help="count only these cases")
    parser.add_argument("--client", type=pathlib.Path, default=ROOT / "src/clients/python", metavar="DIRECTORY",
                        help="import the Python package from this directory (default: that of this source tree)")
    parser.add_argument("--profiles", metavar="DIRECTORY", help="keep the profiles in this directory, for callgrind_annotate")
    args = parser.parse_args()
    for name in [name for name in os.environ if name.startswith("COTERIE_")]:
        del os.environ[name]
    counts: dict[str, int] = {}
    with tempfile.TemporaryDirectory(prefix="coterie-bench-") as scratch:
        profiles = pathlib.Path(args.profiles or scratch).absolute()
        profiles.mkdir(parents=True, exist_ok=True)
        if args.only != "python":
            counts.update(count_node(args.program, Callgrind(profiles / "node")))
        if args.only != "node":
            counts.update(count_python(args.program, args.client, Callgrind(profiles / "python")))
    print(json.dumps({"rows": [{"what": what, "instructions": count} for what, count in counts.items()]}, indent=2))


if __name__ == "__main__":
    try:
        main()
    except (RuntimeError, OSError, subprocess.CalledProcessError) as failure:
        sys.exit(f"error: {failure}")
