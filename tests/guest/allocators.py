#!/usr/bin/env python3
"""An application with its own allocator can use `--http`, a cluster key and TLS, with or without an OpenSSL of its own.

usage: COTERIE=path/to/coterie PYTHONPATH=tests/integration allocators.py ALLOCATOR_HOST OWN_OPENSSL
"""

import contextlib
import ctypes.util
import http.client
import json
import os
import pathlib
import ssl
import subprocess
import sys

from api import monitoring
from nodes import COTERIE, TIMEOUT, check, eventually, finish, skip, workspace
from ports import free_ports

PACKAGES = {"jemalloc": "libjemalloc2", "tcmalloc_minimal": "libtcmalloc-minimal4", "mimalloc": "libmimalloc2.0"}


def get(connection, path):
    with contextlib.closing(connection):
        connection.request("GET", path)
        return json.load(connection.getresponse())


def run_host(what, program, preloaded, folder):
    subprocess.run([COTERIE, "key", "generate", folder / "cluster.key"], check=True, capture_output=True)
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=localhost",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", "api.key", "-out", "api.pem"], cwd=folder, check=True, capture_output=True)
    _, pages, api = ports = free_ports(3)
    with subprocess.Popen([program, folder, *(f"127.0.0.1:{p}" for p in ports)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          env={**os.environ, "LD_PRELOAD": ":".join(preloaded), "XDG_RUNTIME_DIR": str(folder)}) as host:
        line = host.stdout.readline()
        if not check(f"{what}: nodes with a key form a cluster", line == "ready\n", line):
            return
        check(f"{what}: the allocator is loaded", preloaded[0] in pathlib.Path(f"/proc/{host.pid}/maps").read_text())
        check(f"{what}: --http responds", eventually(lambda: 'coterie_members{state="alive"} 2' in monitoring(pages, "/metrics")[1].splitlines()))
        trust = ssl.create_default_context(cafile=folder / "api.pem")
        problem = get(http.client.HTTPSConnection("127.0.0.1", api, timeout=TIMEOUT, context=trust), "/v1/errors/limit")
        check(f"{what}: the API responds over TLS", problem["code"] == "limit", problem)
    check(f"{what}: the application exits normally", host.returncode == 0, host.returncode)


def main():
    program, *own_openssl = map(os.path.abspath, sys.argv[1:])  # only an isolated build tolerates another OpenSSL
    for name, package in PACKAGES.items():
        if os.environ.get("SANITIZER", "none") != "none":
            skip(name, "a sanitizer has its own allocator")
        elif not (library := ctypes.util.find_library(name)):
            skip(name, f"apt-get install {package}")
        else:
            for what, preloaded in (name, [library]), *((f"{name} and another OpenSSL", [library, other]) for other in own_openssl):
                with workspace() as folder:
                    run_host(what, program, preloaded, pathlib.Path(folder))
    finish()


if __name__ == "__main__":
    main()
