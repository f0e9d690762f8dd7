"""Real nodes on loopback for the integration tests: start, stop, kill, ask. Servers end by process id."""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

from internal_errors import new_internal_errors
from ports import free_ports
from waiting import TIMEOUT, eventually, never  # noqa: F401 (the scripts import these from here)

COTERIE = os.environ["COTERIE"]
# With this option, a script runs only its cases that depend on real time. Without it, the script runs all the others.
TIMING = "--timing" in sys.argv
# No pause of a busy machine outlasts these. Only a case about expiry or a timeout chooses less.
LONG_TIMERS = {"session-ttl": "60s", "call-timeout": "60s"}
CLI_TIMEOUT = "60s"
results = {"passed": 0, "failed": 0, "skipped": 0}
_open_workspaces: list[str] = []


def check(what, good, seen=""):
    results["passed" if good else "failed"] += 1
    print(("ok     " if good else "failed ") + what + ("" if good else ": " + " ".join(str(seen).split())), flush=True)  # one line: the report shows that
    return good


def same(what, seen, wanted):
    return check(what, seen == wanted, seen)


def skip(what, why):
    """Reports a check that cannot run on this machine."""
    results["skipped"] += 1
    print(f"skipped {what}: {why}", flush=True)


def check_logs(folder):
    """Fails the test if a node has logged an internal error that the test did not plant. Returns those errors."""
    if errors := new_internal_errors(folder):
        check("no node logs an internal error", False, errors[:5])
    return errors


def finish():
    for folder in _open_workspaces:
        check_logs(folder)
    print(f"{results['passed']} passed, {results['failed']} failed" + (f", {results['skipped']} skipped" if results["skipped"] else ""))
    sys.exit(1 if results["failed"] else 0)


@contextlib.contextmanager
def workspace(prefix="coterie-test-"):
    """Yields the name of a temporary directory, and keeps the directory if the block raises or one of its checks fails."""
    folder, earlier_failures = tempfile.mkdtemp(prefix=prefix), results["failed"]
    print(f"logs: {folder}", file=sys.stderr, flush=True)  # A test that is killed at its timeout cannot print this later.
    failed = True
    _open_workspaces.append(folder)
    try:
        yield folder
        failed = False
    except SystemExit as stop:
        failed = stop.code not in (None, 0, 77)
        raise
    finally:
        _open_workspaces.remove(folder)
        check_logs(folder)
        if failed or results["failed"] > earlier_failures:
            print(f"the test failed, and keeps its logs: {folder}", file=sys.stderr, flush=True)
        else:
            shutil.rmtree(folder, ignore_errors=True)


def alive(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):  # The process can be reaped between the open and the read.
        return False


class cluster:
    def __init__(self, folder, names="abc", config=None, program=None, timers=LONG_TIMERS):
        """`timers` apply unless a node's options or `config` set them. With {}, the nodes have the product's defaults."""
        self.timers = timers
        self.folder, self.config, self.nodes, self.program = pathlib.Path(folder), config, {}, program
        self.ports = dict(zip(names, free_ports(len(names))))
        self.seeds = ",".join(f"127.0.0.1:{p}" for p in self.ports.values())
        self.hosts, self.inside = {}, []  # where a node binds, if not 127.0.0.1; a command that runs each node
        (self.folder / "run").mkdir(mode=0o700, exist_ok=True)
        os.environ["XDG_RUNTIME_DIR"] = str(self.folder / "run")
        os.environ.pop("COTERIE_NODE", None)

    def environment(self, name):
        """Of the node's process; None = as this one's."""
        return None

    def start(self, name, *more):
        if name not in self.ports:
            self.ports[name] = free_ports(1)[0]
        words = [*self.inside, self.program or COTERIE, "run", "--name", name, "--bind", f"{self.hosts.get(name, '127.0.0.1')}:{self.ports[name]}",
                 "--seeds", self.seeds, "--data", str(self.folder / name), *more]
        if self.config:
            words += ["--config", str(self.config)]
        configured = pathlib.Path(self.config).read_text(errors="replace") if self.config else ""
        for setting, value in self.timers.items():
            if f"--{setting}" not in more and setting not in configured:
                words += [f"--{setting}", value]
        log = open(self.folder / f"{name}.log", "ab")
        self.nodes[name] = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.environment(name))

    def command(self, name, *words):
        timeout = [] if "--timeout" in words else ["--timeout", CLI_TIMEOUT]
        return [self.program or COTERIE, "--node", str(self.folder / name / "control.sock"), *timeout, *words]

    def run(self, name, *words, text=None, seconds=TIMEOUT):
        """Exit status, output, errors."""
        done = subprocess.run(self.command(name, *words), input=text, capture_output=True, text=True, timeout=seconds)
        return done.returncode, done.stdout, done.stderr

    def must(self, name, *words, **options):
        """Runs a command that has to succeed, such as one that prepares a check, and returns its output."""
        status, out, errors = self.run(name, *words, **options)
        assert status == 0, f"coterie {' '.join(map(str, words)):.200} on {name} exited with {status}: {errors.strip()}"
        return out

    def json(self, name, *words):
        status, out, _ = self.run(name, *words, "--json")
        return json.loads(out) if status == 0 else None

    def signal(self, name, what):
        self.nodes[name].send_signal(what)

    def kill(self, name):
        self.nodes[name].kill()
        self.nodes[name].wait()

    def stop(self, name, seconds=TIMEOUT):
        self.nodes[name].terminate()
        return self.nodes[name].wait(seconds)

    def wait(self, count, name=None):
        """Returns True once this node, or every running node, sees `count` members, and raises otherwise."""
        asked = [name] if name else self.running()
        assert asked, "no node is running"
        for n in asked:
            self.must(n, "members", "--wait", str(count), "--timeout", f"{TIMEOUT:g}s", seconds=2 * TIMEOUT)
        return True

    def all_ready(self, names="abc"):
        """Returns True once these nodes have their sessions, which can be after they are members, and raises otherwise."""
        return eventually(lambda: all((self.json(n, "status") or {}).get("ready") for n in names))

    def running(self):
        return [n for n, p in self.nodes.items() if p.poll() is None]

    def leader(self):
        for n in self.running():
            s = self.json(n, "status")
            if s and s["leader"] and s["quorum"]:
                return s["leader"]
        return None

    def end(self):
        """Kills the nodes, and returns the result of check_logs()."""
        for p in self.nodes.values():
            if p.poll() is None:
                p.send_signal(signal.SIGCONT)
                p.kill()
                p.wait()
        return check_logs(self.folder)
