#!/usr/bin/env python3
"""Tests that deploys with gunicorn and PM2 update the managed nodes of three machines at once, under load and without harm.

usage: COTERIE=path/to/coterie [COTERIE_RELEASED=ARCHIVES] deploys.py [--timing] [gunicorn] [pm2]

The machines are network namespaces, so the test needs root. Each has release directories and a link `current`.
If COTERIE_RELEASED names the previous version, the first release has that program, and its client from git.
With --timing, the nodes and clients have their default TTLs and timeouts, so the machine must be idle.
"""

import abc
import contextlib
import dataclasses
import datetime
import http.client
import itertools
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, TypeVar

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path[1:1] = [str(ROOT / "tests/clients"), str(ROOT / "tests/integration"), str(ROOT / "tests/chaos")]

import network  # noqa: E402
from client_builds import copy_with_dependencies, install_typescript, missing_node, quick_node, require, run, skip as skip_all, typescript_build  # noqa: E402
from managed_apps import install  # noqa: E402
from nodes import COTERIE, TIMEOUT, TIMING, alive, check, eventually, finish, results, same, skip, workspace  # noqa: E402
from released import COMMIT as OLD_COMMIT, VERSION as OLD_VERSION, export, has_sources, released  # noqa: E402

APPS = ROOT / "tests/frameworks/deploys_apps"
WORKERS = 2

T = TypeVar("T")


class Failure(Exception):
    """The remaining steps cannot run."""


@dataclasses.dataclass(frozen=True)
class Version:
    program: pathlib.Path
    clients: pathlib.Path
    packages: pathlib.Path  # The clients are installed here, and each release links to them.

    @property
    def number(self) -> str:
        return run(ROOT, self.program, "--version")[1].split()[1]

    def install_python_client(self) -> None:
        shutil.copytree(self.clients / "python/coterie", self.packages / "coterie")

    def install_old_typescript_client(self, build: pathlib.Path) -> None:
        """Takes the compiler from `build`."""
        source, package = self.clients / "typescript", self.packages / "node_modules/coterie"
        shutil.copytree(source / "src", package / "src")
        for name in ("package.json", "package-lock.json", "tsconfig.json"):
            shutil.copy(source / name, package)
        require("npm installs its dependencies", *run(package, "npm", "ci", "--prefer-offline", "--ignore-scripts", "--omit=dev", "--no-audit"))
        tsc = [build / "node_modules/.bin/tsc", "--noCheck", "--noResolve", "--declaration", "false", "--typeRoots", build / "node_modules/@types"]
        require(f"the client of {self.number} compiles", *run(package, *quick_node(), *tsc))


@dataclasses.dataclass(frozen=True)
class Release:
    name: str
    version: Version
    has_key: bool = True
    by_hup: bool = False  # Only gunicorn has this second way to reload.


@dataclasses.dataclass(frozen=True)
class Reply:
    machine: str
    release: str
    pid: int
    count: int
    acquired: float
    released: float


@dataclasses.dataclass
class NodeRun:
    """The times at which one process of a node logged that it was ready, and that it had stopped gracefully."""

    ready: str = ""
    stopped: str = ""


class Machine(abc.ABC):
    """A network namespace with the application's releases and the node's data. Subclasses run the application."""

    def __init__(self, folder: pathlib.Path, addresses: dict[str, str], replies: list[Reply]) -> None:
        self.folder, self.name, self.replies = folder, folder.name, replies
        self.current, self.data, self.socket, self.log = (folder / name for name in ("current", "data", "web.sock", "application.log"))
        self.inside = ["ip", "netns", "exec", network.space(self.name)]
        self.env = {"PATH": os.environ["PATH"], "HOME": str(folder), "XDG_RUNTIME_DIR": str(folder)}
        self.env |= {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        self.settings = {"name": self.name, "data": str(self.data), "bind": addresses[self.name], "seeds": list(addresses.values())}
        if not TIMING:
            self.settings |= {"session_ttl": "60s", "call_timeout": "60s", "linger": "60s", "client": self.long_timers}
        folder.mkdir(mode=0o700)

    @abc.abstractmethod
    def start(self) -> None:
        """Starts the current release."""

    @abc.abstractmethod
    def reload(self, release: Release) -> None:
        """Switches to the release. Raises Failure with the application's error if the release cannot start."""

    def run(self, *words: object, cwd: pathlib.Path | None = None) -> str:
        done = subprocess.run([*self.inside, *map(str, words)], cwd=cwd or self.folder, env=self.env, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=TIMEOUT)
        if done.returncode != 0:
            raise Failure(f"{' '.join(map(str, words))} failed on {self.name}: {done.stdout}{done.stderr}")
        return done.stdout

    def cli(self, *words: object) -> Any:
        return json.loads(self.run(os.path.abspath(COTERIE), "--node", self.data / "control.sock", "--timeout", "60s", "--json", *words))

    def unpack(self, release: Release) -> None:
        directory = shutil.copytree(APPS, self.folder / release.name)
        install(release.version.program, directory / "bin")
        for package in release.version.packages.iterdir():
            (directory / package.name).symlink_to(package)
        if release.has_key:
            shutil.copy(self.folder.parent / "cluster.key", directory)
        (directory / "settings.json").write_text(json.dumps(self.settings | {"key_file": "cluster.key", "tag": {"release": release.name}}))

    def link(self, release: Release) -> None:
        (self.folder / "next").symlink_to(release.name)
        (self.folder / "next").replace(self.current)

    def deploy(self, release: Release) -> None:
        """Deletes the old release as soon as its workers have exited, without waiting for the node's update."""
        old = self.current.resolve()
        self.unpack(release)
        self.reload(release)
        eventually(lambda: not any(map(alive, self.workers(old.name))))
        shutil.rmtree(old)

    def workers(self, release: str, since: float = 0) -> set[int]:
        """Returns the processes of the release that have answered a request."""
        return {reply.pid for reply in self.replies if (reply.machine, reply.release) == (self.name, release) and reply.acquired > since}

    def request(self) -> Reply:
        with contextlib.closing(http.client.HTTPConnection("localhost")) as connection:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.settimeout(TIMEOUT)
            connection.sock.connect(str(self.socket))
            connection.request("GET", "/", headers={"Connection": "close"})
            response = connection.getresponse()
            body = response.read().decode()
        if response.status != 200:
            raise Failure(f"status {response.status}: {body}")
        return Reply(self.name, **json.loads(body))

    def node_state(self) -> tuple[object, ...]:
        """Returns the node's version, the setting that each release changes, and whether it is ready."""
        try:
            own = next(member for member in self.cli("members") if member["self"])
            return own["version"], own["tags"].get("release"), self.cli("status")["ready"]
        except Failure as failure:
            return (failure,)

    def node_log(self) -> list[dict[str, Any]]:
        return [json.loads(line) for name in ("log.1", "log") if (file := self.data / "run" / name).exists() for line in file.read_text().splitlines()]

    def node_runs(self) -> list[NodeRun]:
        runs: list[NodeRun] = []
        for line in self.node_log():
            stage = line["message"].partition(" ")[0].rstrip(":")
            if stage == "node" and "epoch" in line.get("fields", {}):
                runs.append(NodeRun())
            elif stage in ("ready", "stopped") and not getattr(runs[-1], stage):
                setattr(runs[-1], stage, line["time"])
        return runs


class Gunicorn(Machine):
    long_timers = {"timeout": 60, "session_ttl": 60}
    python = ""  # An interpreter that has gunicorn.

    def start(self) -> None:
        # USR2 executes the script again, which does not work with `python -m gunicorn`.
        (self.folder / "serve").write_text("from gunicorn.app.wsgiapp import run\nrun()\n")
        self.env["PWD"] = str(self.current)  # As after `cd`, so that gunicorn follows the link at each reload.
        self.run(self.python, self.folder / "serve", "--daemon", "--pid", self.folder / "pid", "--workers", WORKERS, "--timeout", int(TIMEOUT),
                 "--bind", f"unix:{self.socket}", "--error-logfile", self.log, "--capture-output", "app", cwd=self.current)
        eventually(self.socket.exists)

    def master(self) -> int | None:
        with contextlib.suppress(FileNotFoundError, ValueError):
            return int((self.folder / "pid").read_text())
        return None

    def reload(self, release: Release) -> None:
        """With USR2, the old master stops once the new workers answer. HUP stops the old workers before the new ones have attached."""
        old, logged = self.master(), self.log.stat().st_size
        assert old

        def has_booted() -> bool:
            log = self.log.read_bytes()[logged:].decode()
            if "Worker exiting" in log.partition("Exception in worker process")[2]:
                raise Failure(log)
            return len(self.workers(release.name)) == WORKERS

        self.link(release)
        os.kill(old, signal.SIGHUP if release.by_hup else signal.SIGUSR2)
        eventually(has_booted)
        if not release.by_hup:
            os.kill(old, signal.SIGTERM)
            eventually(lambda: self.master() not in (old, None))


class Pm2(Machine):
    long_timers = {"timeoutMs": 60_000, "sessionTtlMs": 60_000}
    program = pathlib.Path()

    def pm2(self, command: str) -> None:
        app = {"name": "shop", "cwd": str(self.current), "script": "server.js", "exec_mode": "cluster", "instances": WORKERS, "wait_ready": True,
               "listen_timeout": 60_000, "kill_timeout": 30_000, "env": {"SOCKET": str(self.socket)},
               "log_file": str(self.log), "merge_logs": True}
        (self.folder / "ecosystem.json").write_text(json.dumps({"apps": [app]}))
        self.run(self.program, command, "ecosystem.json")

    def start(self) -> None:
        # These variables turn off both update checks and the monitoring agent.
        self.env |= {"PM2_HOME": str(self.folder / "pm2"), "PM2_DISCRETE_MODE": "true", "PM2_DISABLE_VERSION_CHECK": "true", "PM2_NO_INTERACTION": "true"}
        self.pm2("start")

    def reload(self, release: Release) -> None:
        """Checks the release first, because PM2 stops the old workers after `listen_timeout` even if the new ones fail."""
        self.run("node", "server.js", "--check", cwd=self.folder / release.name)
        self.link(release)
        self.pm2("reload")


class Site:
    """Three machines, and the clients that send requests to them."""

    def __init__(self, folder: pathlib.Path, kind: type[Machine]) -> None:
        self.network = network.network("abc")
        self.folder = folder
        self.replies: list[Reply] = []
        self.errors: list[str] = []
        self.machines = [kind(folder / name, self.network.addresses, self.replies) for name in self.network.names]

    def end(self) -> None:
        pids = [pid for machine in self.machines for pid in network.call("ip", "netns", "pids", network.space(machine.name), may_fail=True).stdout.split()]
        self.network.close()
        eventually(lambda: not any(map(alive, pids)))

    def on_all(self, action: Callable[[Machine], T]) -> list[T]:
        with ThreadPoolExecutor(len(self.machines)) as pool:
            return list(pool.map(action, self.machines))

    @contextlib.contextmanager
    def under_load(self, title: str) -> Iterator[None]:
        """Sends requests to every worker during the block, and checks the replies afterwards."""
        stop, first = threading.Event(), len(self.replies)
        self.errors.clear()

        def send(machine: Machine) -> None:
            while not stop.wait(0.05):
                try:
                    self.replies.append(machine.request())
                except (OSError, ValueError, http.client.HTTPException, Failure) as error:
                    self.errors.append(f"{datetime.datetime.now(datetime.timezone.utc):%T.%f} on {machine.name}: {error!r}")

        clients = [threading.Thread(target=send, args=[machine], daemon=True) for machine in self.machines * WORKERS]
        for client in clients:
            client.start()
        try:
            yield
        finally:
            stop.set()
        for client in clients:
            client.join()
        holds = sorted(self.replies, key=lambda reply: reply.acquired)
        pause = max(later.acquired - hold.acquired for hold, later in itertools.pairwise(holds[first:]))
        print(f"{title}: {len(holds) - first} requests, with a longest pause of {pause:.1f} s")
        check(f"{title}: no request fails", not self.errors, f"{len(self.errors)} failed: {self.errors[:3]}")
        conflicts = [(hold, later) for hold, later in itertools.pairwise(holds) if later.acquired < hold.released or later.count != hold.count + 1]
        check(f"{title}: the lock never has two holders, and each request counts once", not conflicts, conflicts[:3])

    def wait_for_replies(self) -> None:
        now, release = time.monotonic(), self.machines[0].current.resolve().name
        eventually(lambda: all(len(machine.workers(release, now)) == WORKERS for machine in self.machines))

    def wait_for_nodes(self, release: Release) -> None:
        wanted = [(release.version.number, release.name, True)] * len(self.machines)
        eventually(lambda: self.on_all(Machine.node_state) == wanted)

    def warnings(self) -> list[str]:
        """Omits other warnings, because a loaded machine can cause them."""
        return [text for machine in self.machines for text in machine.cli("status")["warnings"] if "outdated" in text or "key" in text]

    def start(self, release: Release) -> None:
        self.machines[0].run(os.path.abspath(COTERIE), "key", "generate", self.folder / "cluster.key")
        for machine in self.machines:
            machine.unpack(release)
            machine.link(release)
        self.on_all(lambda machine: machine.start())
        self.wait_for_nodes(release)
        eventually(lambda: all(machine.cli("status")["may_fail"] == 1 for machine in self.machines))

    def deploy(self, title: str, release: Release) -> None:
        earlier = [len(machine.node_runs()) - 1 for machine in self.machines]
        with self.under_load(title):
            self.wait_for_replies()
            self.on_all(lambda machine: machine.deploy(release))
            self.wait_for_nodes(release)
            check(f"{title}: every node has the new version and setting", True)
            self.wait_for_replies()
        runs = [machine.node_runs()[count:] for machine, count in zip(self.machines, earlier)]
        check(f"{title}: no node is killed", all(one.stopped for own in runs for one in own[:-1]), runs)
        same(f"{title}: each node restarts once", [len(own) - 1 for own in runs], [1, 1, 1])
        outages = sorted((old.stopped, new.ready) for own in runs for old, new in itertools.pairwise(own))
        check(f"{title}: each voter is ready again before the next one stops",
              all(end and end < begin for (_, end), (begin, _) in itertools.pairwise(outages)), outages)
        check(f"{title}: status reports no outdated node and no missing key", eventually(lambda: not self.warnings()))

    def install_key(self, title: str) -> None:
        first, new = self.machines[0], self.folder / "new.key"
        first.run(os.path.abspath(COTERIE), "key", "generate", new)
        first.run(os.path.abspath(COTERIE), "--node", first.data / "control.sock", "--timeout", "60s", "key", "install", new)
        key = new.read_text().splitlines()[-1]
        same(f"{title}: the key file of each current release gets the key",
             [key in (machine.current / "cluster.key").read_text() for machine in self.machines], [True] * 3)

    def deploy_broken(self, title: str, running: Release) -> None:
        broken = Release("broken", running.version, has_key=False)

        def attempt(machine: Machine) -> str:
            machine.unpack(broken)
            try:
                machine.reload(broken)
            except Failure as failure:
                machine.link(running)
                return str(failure)
            raise Failure(f"the release was deployed to {machine.name}")

        runs = self.on_all(Machine.node_runs)
        with self.under_load(title):
            errors = self.on_all(attempt)
            check(f"{title}: start fails, and names the key file", all("cluster.key" in error for error in errors), errors)
            count = len(self.replies)
            eventually(lambda: len(self.replies) > count + 200)  # The nodes get time to react.
            self.wait_for_replies()
            check(f"{title}: status reports no outdated node and no missing key", eventually(lambda: not self.warnings()))
        same(f"{title}: the old workers keep running", [len(machine.workers(running.name)) for machine in self.machines], [WORKERS] * 3)
        same(f"{title}: the nodes keep running", self.on_all(Machine.node_runs), runs)


def test(folder: pathlib.Path, kind: type[Machine], versions: list[Version]) -> None:
    tool, today = folder.name, versions[-1]
    folder.mkdir()
    with network.ended_in_any_case(lambda: Site(folder, kind), folder) as site:
        try:
            site.start(Release("first", versions[0]))
            if len(versions) > 1:
                site.deploy(f"{tool}, a new version", Release("new-version", today))
            site.deploy(f"{tool}, new settings", running := Release("new-settings", today))
            if kind is Gunicorn:
                site.deploy(f"{tool}, new settings by HUP", running := Release("hup", today, by_hup=True))
            site.install_key(f"{tool}, key install")
            site.deploy_broken(f"{tool}, a broken release", running)
        except (AssertionError, Failure, subprocess.TimeoutExpired) as failure:
            check(f"{tool}: all steps complete", False, f"{failure}; the first failed requests: {site.errors[:5]}")


def find_versions(top: pathlib.Path) -> list[Version]:
    today = Version(pathlib.Path(COTERIE).resolve(), ROOT / "src/clients", top / "today")
    if OLD_COMMIT not in os.environ.get("COTERIE_RELEASED", "") or not has_sources():
        skip("a new version", f"it needs version {OLD_VERSION} ({OLD_COMMIT}) in COTERIE_RELEASED and in git")
        return [today]
    export(top, "src/clients/python", "src/clients/typescript")
    return [Version(pathlib.Path(released(top / "released", "coterie", only=OLD_COMMIT)[OLD_COMMIT]), top / "src/clients", top / "old"), today]


def test_gunicorn(top: pathlib.Path, versions: list[Version]) -> None:
    Gunicorn.python = next((path for path in (sys.executable, "/usr/bin/python3") if shutil.which(path) and run(top, path, "-c", "import gunicorn")[0]), "")
    if not Gunicorn.python:
        skip("gunicorn", "it is missing (apt-get install python3-gunicorn)")
        return
    for version in versions:
        version.install_python_client()
    test(top / "gunicorn", Gunicorn, versions)


def test_pm2(top: pathlib.Path, versions: list[Version]) -> None:
    if (why := missing_node()) or not shutil.which("ps"):
        skip("pm2", why or "it needs ps")
        return
    build, tools = typescript_build(top), top / "tools"
    copy_with_dependencies(APPS, tools)
    check("ESLint accepts the application", *run(tools, build / "node_modules/.bin/eslint", "--max-warnings", "0", "--config", build / "eslint.config.mjs"))
    for version in versions[:-1]:
        version.install_old_typescript_client(build)
    install_typescript(top, versions[-1].packages / "node_modules/coterie")
    Pm2.program = tools / "node_modules/.bin/pm2"
    test(top / "pm2", Pm2, versions)


def main() -> None:
    if why := network.missing():
        skip_all(why)
    tests = {"gunicorn": test_gunicorn, "pm2": test_pm2}
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with workspace("coterie-deploys-") as name:
        top = pathlib.Path(name).resolve()
        versions = find_versions(top)
        for tool in [word for word in sys.argv[1:] if word != "--timing"] or tests:
            tests[tool](top, versions)
    if not results["passed"] + results["failed"]:
        skip_all("it needs gunicorn (apt-get install python3-gunicorn), or Node.js 26 and npm")
    finish()


if __name__ == "__main__":
    main()
