#!/usr/bin/env python3
"""Applications receive SIGTERM in the usual ways while a queue handler runs, and a second SIGTERM does not end their drain.

usage: COTERIE= PYTHONPATH=tests/integration signals.py SIGNAL_HOST LIBCOTERIE INCLUDE_DIRECTORY

A host prints "ready", and waits for SIGTERM. The first line of its input makes it add a queue entry. The handler starts a program that
prints its signal mask, waits for the second line, and prints "handled". On SIGTERM, the host prints "draining", and passivates its node.
"""

import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import sys
import threading

from nodes import TIMEOUT, check, eventually, finish, same, skip, workspace

SETTINGS = {"DATA": "node", "BIND": "127.0.0.1:0", "BOOTSTRAP": "single", "CALL_TIMEOUT": "60s", "SESSION_TTL": "60s", "DRAIN_DELAY": "0s"}
TERM = 1 << signal.SIGTERM - 1
# For each way to receive the signal, the mask with which the host starts its node.
MASKS = {"sigwait": TERM, "sigtimedwait": TERM, "ppoll": TERM, "signalfd": TERM, "handler": 0}


def is_sleeping(pid: int) -> bool:
    return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] in "SZ"


def talk_to(host: "subprocess.Popen[bytes]", what: str, mask: int) -> None:
    assert host.stdin and host.stdout
    if not same(f"{what}: the node starts", host.stdout.readline(), b"ready\n"):
        return
    eventually(lambda: is_sleeping(host.pid))
    host.stdin.write(b"\n")
    same(f"{what}: a handler's program inherits the mask of the start", host.stdout.readline(), b"SigBlk:\t%016x\n" % mask)
    host.terminate()
    same(f"{what}: the application receives SIGTERM", host.stdout.readline(), b"draining\n")
    host.terminate()
    rest, _ = host.communicate(b"\n")
    same(f"{what}: the drain survives a second SIGTERM", (rest, host.returncode), (b"handled\n", 0))


def run_host(what: str, mask: int, *command: str) -> None:
    with workspace() as folder:
        environment = {**os.environ, **{f"COTERIE_NODE_{key}": value for key, value in SETTINGS.items()}, "XDG_RUNTIME_DIR": folder}
        with subprocess.Popen(command, cwd=folder, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as host:
            deadline = threading.Timer(TIMEOUT, host.kill)
            deadline.start()
            try:
                talk_to(host, what, mask)
            finally:
                deadline.cancel()
                host.kill()


def run_go_host(library: str, include: str, cache: str) -> None:
    environment = {**os.environ, "CGO_ENABLED": "1", "GOCACHE": cache, "GOPROXY": "off", "GOTOOLCHAIN": "local",
                   "CGO_CFLAGS": shlex.quote(f"-I{include}"),
                   "CGO_LDFLAGS": shlex.join([library, f"-Wl,-rpath,{os.path.dirname(library)}", "-Wl,--allow-shlib-undefined"])}
    with workspace() as folder:
        source = pathlib.Path(__file__).resolve().with_name("signal_host.go")
        built = subprocess.run(["go", "build", source], cwd=folder, env=environment, capture_output=True, text=True)
        if check("Go: the application compiles", built.returncode == 0, built.stderr):
            run_host("Go", 0, f"{folder}/signal_host")


def main() -> None:
    program, library, include = (os.path.abspath(path) for path in sys.argv[1:])
    signal.pthread_sigmask(signal.SIG_SETMASK, [])
    for way, mask in MASKS.items():
        run_host(way, mask, program, way)
    if os.environ.get("SANITIZER", "none") != "none":
        skip("Go", "a Go program cannot load a library that needs a sanitizer's runtime")
    elif not shutil.which("go"):
        skip("Go", "apt-get install golang-go")
    else:
        run_go_host(library, include, os.path.join(os.path.dirname(program), "go-cache"))
    finish()


if __name__ == "__main__":
    main()
