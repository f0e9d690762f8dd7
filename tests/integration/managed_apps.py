"""Application processes for the tests of managed nodes. Each is a run of `coterie attach`, as a client library starts it."""

import contextlib
import json
import os
import pathlib
import signal
import socket
import struct
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from nodes import CLI_TIMEOUT, COTERIE, LONG_TIMERS, TIMEOUT, alive, eventually, finish, skip, workspace
from ports import free_ports
from released import COMMITS, released

TIMERS = {setting.replace("-", "_"): value for setting, value in LONG_TIMERS.items()}
attached = []


class Application:
    def __init__(self, settings, *, environment=None, command=(COTERIE,), **options):
        self.lines = []
        self.process = subprocess.Popen([*command, "attach", "--timeout", CLI_TIMEOUT], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        text=True, env={**os.environ, **(environment or {})}, **options)
        attached.append(self)
        line = settings if isinstance(settings, str) else json.dumps({"wait_for_stop": True, **settings}, default=str)
        print(line, file=self.process.stdin, flush=True)
        self.reader = threading.Thread(target=lambda: [self.lines.append(json.loads(text)) for text in self.process.stdout])
        self.reader.start()

    def outcome(self):
        return eventually(lambda: next((line for line in self.lines if line["type"] != "log"), None), closely=True)

    def ready(self):
        """Returns the outcome of a start that has to succeed."""
        outcome = self.outcome()
        assert outcome["type"] == "ready", self.lines
        return outcome

    def logged(self, text):
        return any(text in line["message"] for line in self.lines if line["type"] == "log")

    def close(self):
        self.process.stdin.close()
        self.process.wait(TIMEOUT)
        self.reader.join()


class Machines:
    """The settings of three managed nodes, whose data directories are `folder`/a, b and c."""

    def __init__(self, folder, **settings):
        self.folder, self.settings = folder, settings
        self.binds = {name: f"127.0.0.1:{port}" for name, port in zip("abc", free_ports(3))}

    def application(self, name, command=(COTERIE,), cwd=None, **more):
        own = {"data": self.folder / name, "name": name, "bind": self.binds[name], "seeds": list(self.binds.values())}
        return Application({**own, **TIMERS, **self.settings, **more}, command=command, cwd=cwd)

    def start(self, **options):
        processes = {name: self.application(name, **options) for name in self.binds}
        for process in processes.values():
            process.ready()
        eventually(lambda: all(told(self.folder / name, "status").get("ready") for name in self.binds))
        return processes

    def leader(self):
        return eventually(lambda: told(self.folder / "a", "status")["leader"])

    def all_healthy(self):
        return all(s.get("ready") and not s["warnings"] for s in (told(self.folder / name, "status") for name in self.binds))


def single(data, **more):
    return {"data": data, "bind": "127.0.0.1:0", "bootstrap": "single", **TIMERS, **more}


def released_program(folder, version):
    """Returns the program of that version, or reports a skipped check and returns None."""
    if COMMITS[version] in os.environ.get("COTERIE_RELEASED", ""):
        return released(folder / "released", "coterie", only=COMMITS[version])[COMMITS[version]]
    return skip(f"the checks beside version {version}", "COTERIE_RELEASED does not name it")


def install(program, folder):
    """Copies in another process, because a file cannot be run while a child of another thread has it open for writing."""
    subprocess.run(["install", "-D", program, folder / "coterie"], check=True)
    return folder / "coterie"


def cli(data, *words):
    return subprocess.run([COTERIE, "--node", data, "--timeout", CLI_TIMEOUT, *words], capture_output=True, text=True).stdout.strip()


def must(data, *words):
    """Runs a command that has to succeed."""
    subprocess.run([COTERIE, "--node", data, "--timeout", CLI_TIMEOUT, *words], stdout=subprocess.DEVNULL, check=True)


def told(data, *words):
    return json.loads(cli(data, *words, "--json") or "{}")


def node_pid(data):
    with socket.socket(socket.AF_UNIX) as s, contextlib.suppress(OSError):
        s.connect(os.path.realpath(data / "control.sock"))
        return struct.unpack("3i", s.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]


def next_node(data, before):
    """Waits until another process than `before` is the node and is ready, and returns its id."""
    return eventually(lambda: (pid := node_pid(data)) != before and pid and told(data, "status").get("ready") and pid)


def run_parts(*parts):
    """Runs the functions side by side, each with a folder of its own. Arguments on the command line select some of them."""
    selected = set(sys.argv[1:]) - {"--timing"}
    parts = [part for part in parts if part.__name__ in selected or not selected]
    with workspace(prefix="coterie-managed-") as folder:
        os.chdir(folder)  # The repository must not become a project that runs in production.
        os.environ["XDG_RUNTIME_DIR"] = folder  # Nor must other tests discover these nodes.
        try:
            with ThreadPoolExecutor(len(parts)) as pool:
                for running in [pool.submit(part, pathlib.Path(folder) / part.__name__) for part in parts]:
                    running.result()
        finally:
            for application in attached:
                application.process.kill()
                application.process.wait()
            pids = {node_pid(path.parent) for path in pathlib.Path(folder).rglob("control.sock")} - {None}
            for pid in pids:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            eventually(lambda: not any(map(alive, pids)))
    finish()
