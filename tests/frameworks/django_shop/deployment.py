"""Runs a copy of the shop as in production: three instances under gunicorn, each with a managed node, and a task worker."""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys

from nodes import eventually
from ports import free_ports

ROOT = pathlib.Path(__file__).resolve().parents[3]
EXAMPLE = ROOT / "docs/examples/django_shop"
CLIENT = ROOT / "src/clients/python"
TIMEOUT = 120
INSTANCES = "abc"
WORKER_INSTANCE = "a"  # Only gunicorn keeps the other nodes running.

# The long timeouts keep a loaded machine from causing errors.
SETTINGS = """
import django.core.mail
django.core.mail.DNS_NAME._fqdn = "localhost"  # Avoids a DNS query.
COTERIE.update(timeout={timeout}, session_ttl=30, start=dict(linger=1, wait_for_stop=False))
DATABASES["default"]["OPTIONS"] = dict(timeout={timeout})
smtp = "django.core.mail.backends.smtp.EmailBackend"
if django.VERSION >= (6, 1):
    MAILERS["default"] = dict(BACKEND=smtp, OPTIONS=dict(host="127.0.0.1", port={port}))
else:
    EMAIL_BACKEND, EMAIL_HOST, EMAIL_PORT = smtp, "127.0.0.1", {port}
"""


class Failure(Exception):
    pass


class Process(subprocess.Popen):
    """A Python program with its own log and process group."""

    def __init__(self, log: pathlib.Path, *arguments: str, **options) -> None:
        self.log = log
        with log.open("w") as output:
            super().__init__([sys.executable, *arguments], stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True, **options)

    def wait_for_log(self, text: str) -> None:
        eventually(lambda: text in self.log.read_text() or self.poll() is not None)
        if text not in self.log.read_text():
            raise Failure(f"{self.log.stem} exited with status {self.returncode} before it logged {text!r}")

    def wait_for_success(self) -> None:
        if self.wait(TIMEOUT):
            raise Failure(f"{self.log.stem} exited with status {self.returncode}")

    def crash(self) -> None:
        if self.returncode is None:
            os.killpg(self.pid, signal.SIGKILL)
            self.wait()


class Deployment(contextlib.ExitStack):
    def __init__(self, folder: pathlib.Path, smtp_port: int) -> None:
        super().__init__()
        self.folder, self.source, self.process_count = folder, folder / "source", 0
        shutil.copytree(EXAMPLE, self.source, ignore=shutil.ignore_patterns("*.sqlite3*", "__pycache__"))
        shutil.copytree(CLIENT / "coterie", self.source / "coterie")
        self.append_code("settings.py", SETTINGS.format(timeout=TIMEOUT, port=smtp_port))
        ports = free_ports(2 * len(INSTANCES))
        self.binds, self.apis = ({name: f"127.0.0.1:{ports.pop()}" for name in INSTANCES} for _ in range(2))
        self.web_servers: dict[str, Process] = {}
        self.callback(self.kill_leftovers)
        # All web servers share this socket, which stands in for a load balancer.
        self.listener = self.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.port = self.listener.getsockname()[1]
        (folder / "run").mkdir(mode=0o700)
        self.env = os.environ | {"COTERIE_BIN": os.path.abspath(shutil.which(os.environ["COTERIE"]) or os.environ["COTERIE"]),
                                 "XDG_RUNTIME_DIR": str(folder / "run"), "XDG_STATE_HOME": str(folder / "state"),
                                 "DJANGO_SETTINGS_MODULE": "shop.settings", "SHOP_SECRET_KEY": "test", "PYTHONDONTWRITEBYTECODE": ""}

    def env_of(self, instance: str) -> dict[str, str]:
        settings = {"NAME": instance, "DATA": str(self.folder / instance), "BIND": self.binds[instance], "API": self.apis[instance],
                    "SEEDS": ",".join(self.binds.values()), "NO_BUSY_WAIT": "true", "SESSION_TTL": "60s", "CALL_TIMEOUT": "60s"}
        return self.env | {f"COTERIE_NODE_{name}": value for name, value in settings.items()}

    def append_code(self, file: str, code: str) -> None:
        with open(self.source / "shop" / file, "a") as source:
            source.write(f"\n{code}\n")

    def start(self) -> None:
        self.manage("migrate").wait_for_success()
        self.start_web_servers(*INSTANCES)
        self.start_worker()

    def add_fallbacks(self) -> None:
        """Lets processes that start from now on use the other nodes over TCP."""
        self.env["COTERIE_TOKEN"] = self.cli("token", "add", "shop").strip()
        self.append_code("settings.py", f"COTERIE['nodes'] = {[f'http://{api}' for api in self.apis.values()]}")

    def run_cli(self, instance: str, *arguments: str) -> subprocess.CompletedProcess[str]:
        command = [self.env["COTERIE_BIN"], "--node", str(self.folder / instance / "control.sock"), *arguments, "--timeout", "50s"]
        return subprocess.run(command, env=self.env, capture_output=True, text=True)

    def cli(self, *arguments: str) -> str:
        done = self.run_cli(WORKER_INSTANCE, *arguments)
        if done.returncode:
            raise Failure(f"coterie {' '.join(arguments)} failed: {done.stderr}")
        return done.stdout

    def processes(self) -> dict[int, str]:
        """Returns the name and last argument of each process that the shop has started, directly or not."""
        found = {}
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                last = (process / "cmdline").read_text(errors="replace").rstrip("\0").rpartition("\0")[2]
                if last.startswith(f"--managed-node={self.folder}/") or (process / "cwd").samefile(self.source):
                    found[int(process.name)] = f"{(process / 'comm').read_text().strip()} {last}"
        return found

    def node_pid(self, instance: str) -> int | None:
        return next((pid for pid, name in self.processes().items() if name == f"coterie --managed-node={self.folder / instance}"), None)

    def signal_node(self, instance: str, number: int) -> None:
        if not (pid := self.node_pid(instance)):
            raise Failure(f"node {instance} is not running")
        os.kill(pid, number)

    def kill_leftovers(self) -> None:
        def are_gone() -> bool:
            for pid in (left := self.processes()):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            return not left

        eventually(are_gone)

    def wait_for_nodes(self, *instances: str) -> None:
        def is_ready(instance: str) -> bool:
            done = self.run_cli(instance, "status", "--json")
            return not done.returncode and (status := json.loads(done.stdout))["ready"] and status["role"] in ("leader", "voter")

        for instance in instances:
            eventually(lambda: is_ready(instance))

    def wait_for_nodes_to_stop(self, *instances: str) -> None:
        eventually(lambda: not any(map(self.node_pid, instances)))

    def start_web_servers(self, *instances: str) -> None:
        """Instance c loads the application in each worker, and the others before they fork."""
        descriptor = self.listener.fileno()
        for instance in instances:
            self.web_servers[instance] = self.spawn(
                instance, "gunicorn", "-m", "gunicorn", "--bind", f"fd://{descriptor}", "--workers", "2", *["--preload"] * (instance != "c"), "--timeout", "0",
                "--access-logfile", "-", "--access-logformat", "served by %(p)s: %(r)s %(s)s", "shop.wsgi", pass_fds=[descriptor])
        for instance in instances:
            self.web_servers[instance].wait_for_log("Booting worker")
        self.wait_for_nodes(*instances)

    def start_worker(self) -> None:
        self.worker = self.manage("coterie_worker")
        self.worker.wait_for_log("ready for tasks")

    def manage(self, command: str, *arguments: str) -> Process:
        return self.spawn(WORKER_INSTANCE, command, "manage.py", command, *arguments)

    def spawn(self, instance: str, name: str, *arguments: str, **options) -> Process:
        self.process_count += 1
        process = Process(self.folder / f"{name}-{instance}-{self.process_count}.log", *arguments, cwd=self.source, env=self.env_of(instance), **options)
        self.callback(process.crash)
        return process
