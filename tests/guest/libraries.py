#!/usr/bin/env python3
"""An application can use the system's RocksDB, Cap'n Proto, prometheus-cpp, OpenSSL and their dependencies, however it is linked.

usage: CXX=c++ COTERIE= PYTHONPATH=tests/integration libraries.py LIBCOTERIE [MAIN NODE OWN FLAGS]
The last four are the archives that are built from libraries/.
"""

import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile

from api import monitoring
from nodes import check, eventually, finish, skip, workspace
from ports import free_ports

CXX = shlex.split(os.environ["CXX"])
LIBRARIES = [f"-l{name}" for name in "rocksdb capnp kj prometheus-cpp-core ssl crypto gflags snappy lz4 zstd z bz2".split()]
COPY = re.compile(r"lib(coterdb|capnc|kc|prometheuc|coterie-)\b")
APPLICATION = re.compile(r"(host|own|lib(rocksdb|capnp|kj|prometheus|gflags))\b")
# The whole process has one C and C++ runtime. The compression libraries have no global state.
SHARED = re.compile(r"std(in|out|err)|__libc_|_Z(T[ISTV])?N?K?(S[tsaiod]|10__cxxabiv1)|(LZ4|ZSTD|ZDICT|BZ2)_|_ZN6snappy|(de|in)flate")


def archive_of(option):
    """Returns the static form of a library where there is one. Debian has none of prometheus-cpp."""
    path = subprocess.check_output([*CXX, f"-print-file-name=lib{option[2:]}.a"], text=True).strip()
    return path if os.path.isabs(path) else option


def link(output, *words):
    subprocess.run([*CXX, "-o", output, "-pthread", "-Wl,--no-as-needed", *words, "-ldl"], check=True)
    return output


def crossings(folder):
    """Returns the symbols that the dynamic loader has bound between coterie's copies and the application."""
    text = "".join(path.read_text() for path in folder.glob("bindings.*"))
    bindings = set(re.findall(r"binding file \S*?([^/ ]+) \[0\] to \S*?([^/ ]+) \[0\]: \w+ symbol `(\w+)", text))
    assert any(COPY.match(provider) for _, provider, _ in bindings), "the loader has logged no binding to a copy"
    return sorted((user, provider, symbol) for user, provider, symbol in bindings
                  if (COPY.match(provider) and not (COPY.match(user) or user.startswith("libcoterie.")))
                  or (COPY.match(user) and APPLICATION.match(provider) and not SHARED.match(symbol)))


def run_host(what, *command):
    with workspace() as name:
        folder = pathlib.Path(name)
        bind, pages = free_ports(2)
        settings = {"DATA": "node", "BIND": f"127.0.0.1:{bind}", "HTTP": f"127.0.0.1:{pages}", "BOOTSTRAP": "single", "CALL_TIMEOUT": "60s",
                    "SESSION_TTL": "60s"}
        environment = {**os.environ, **{f"COTERIE_NODE_{key}": value for key, value in settings.items()}, "XDG_RUNTIME_DIR": name,
                       "LD_DEBUG": "bindings", "LD_DEBUG_OUTPUT": str(folder / "bindings")}
        with subprocess.Popen(command, cwd=folder, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as host:
            line = host.stdout.readline()
            if not check(f"{what}: the libraries and a node work", line == "ready\n", line):
                return
            check(f"{what}: the node writes a table", eventually(lambda: list(folder.glob("node/db/*.sst.sums"))))
            check(f"{what}: the node has metrics", "\ncoterie_" in monitoring(pages, "/metrics")[1])
            rest, _ = host.communicate()
        check(f"{what}: the application exits normally", host.returncode == 0, (host.returncode, rest))
        shared = crossings(folder)
        check(f"{what}: the copies share nothing with the application", not shared, shared[:5])


def main():
    libcoterie, *archives = map(os.path.abspath, sys.argv[1:])
    if not archives:
        skip("libraries", "the test needs an isolated build without sanitizers, and the development packages of RocksDB's dependencies")
        finish()
    entry, node, own, flags = (["-Wl,--whole-archive", archive, "-Wl,--no-whole-archive"] for archive in archives)
    coterie = [libcoterie, f"-Wl,-rpath,{os.path.dirname(libcoterie)}"]
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)

        def host(*words):
            return link(folder / "host", "-rdynamic", *entry, *words)

        node_plugin = link(folder / "node.so", "-shared", *node, *coterie)
        own_plugin = link(folder / "own.so", "-shared", *own, *LIBRARIES)
        run_host("coterie is linked first", host(*node, *own, *coterie, *LIBRARIES))
        run_host("coterie is linked last", host(*node, *own, *LIBRARIES, *coterie))
        run_host("the libraries are static", host(*node, *own, *coterie, *map(archive_of, LIBRARIES)))
        run_host("flags have the names of RocksDB's", host(*node, *flags, *coterie, "-lgflags"))
        run_host("the node is in a plugin", host(*own, *LIBRARIES), "local", node_plugin)
        run_host("the libraries are in a plugin", host(*node, *coterie), "local", own_plugin)
        loader = host()
        run_host("the node's plugin is global", loader, "global", node_plugin, "local", own_plugin)
        run_host("the libraries' plugin is global", loader, "global", own_plugin, "local", node_plugin)
    finish()


if __name__ == "__main__":
    main()
