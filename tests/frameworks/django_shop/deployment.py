"""Runs a copy of the shop as in production: three nodes over TCP, gunicorn and a task worker."""

import contextlib
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import Callable

from nodes import cluster, eventually
from ports import free_ports

ROOT = pathlib.Path(__file__).resolve().parents[3]
EXAMPLE = ROOT / "docs/examples/django_shop"
CLIENT = ROOT / "src/clients/python"
TIMEOUT = 120

# The long timeouts keep a loaded machine from causing errors.
SETTINGS = """
import django.core.mail
django.core.mail.DNS_NAME._fqdn = "localhost"  # Avoids a DNS query.
COTERIE["timeout"] = {timeout}
DATABASES["default"]["OPTIONS"] = dict(timeout={timeout})
smtp = "django.core.mail.backends.smtp.EmailBackend"
if django.VERSION >= (6, 1):
    MAILERS["default"] = dict(BACKEND=smtp, OPTIONS=dict(host="127.0.0.1", port={port}))
else:
    EMAIL_BACKEND, EMAIL_HOST, EMAIL_PORT = smtp, "127.0.0.1", {port}
"""


class Failure(Exception):
    pass


def wait_for(goal: str, condition: Callable[[], object]) -> None:
    if not eventually(condition, TIMEOUT):
        raise Failure(f"timed out while waiting for {goal}")


class Process(subprocess.Popen):
    """A Python program with its own log and process group."""

    def __init__(self, log: pathlib.Path, *arguments: str, **options) -> None:
        self.log = log
        with log.open("w") as output:
            super().__init__([sys.executable, *arguments], stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True, **options)

    def wait_for_log(self, text: str) -> None:
        wait_for(f"{text!r} in {self.log.name}", lambda: text in self.log.read_text() or self.poll() is not None)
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
        self.nodes, self.api_ports = cluster(folder), dict(zip("abc", free_ports(3)))
        self.callback(self.nodes.end)
        # Successive web servers inherit this socket, as with systemd's socket activation.
        self.listener = self.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.port = self.listener.getsockname()[1]
        self.env = os.environ | {"COTERIE_API": ",".join(f"http://127.0.0.1:{port}" for port in self.api_ports.values()),
                                 "COTERIE_BIN": os.path.abspath(shutil.which(os.environ["COTERIE"]) or os.environ["COTERIE"]),
                                 "DJANGO_SETTINGS_MODULE": "shop.settings", "SHOP_SECRET_KEY": "test", "PYTHONDONTWRITEBYTECODE": ""}

    def append_code(self, file: str, code: str) -> None:
        with open(self.source / "shop" / file, "a") as source:
            source.write(f"\n{code}\n")

    def start(self) -> None:
        self.start_nodes(*self.api_ports)
        self.env["COTERIE_TOKEN"] = self.cli("token", "add", "shop").strip()
        self.manage("migrate").wait_for_success()
        self.start_web_server()
        self.start_worker()

    def cli(self, *arguments: str) -> str:
        status, output, errors = self.nodes.run("a", *arguments, "--timeout", "50s")
        if status:
            raise Failure(f"coterie {' '.join(arguments)} failed: {errors}")
        return output

    def start_nodes(self, *names: str) -> None:
        def is_ready(name: str) -> bool:
            status = self.nodes.json(name, "status")
            return bool(status and status["ready"] and status["role"] in ("leader", "voter"))

        for name in names:
            self.nodes.start(name, "--api", f"127.0.0.1:{self.api_ports[name]}", "--no-busy-wait")
        for name in names:
            wait_for(f"node {name}", lambda: is_ready(name))

    def start_web_server(self) -> None:
        descriptor = self.listener.fileno()
        self.web_server = self.spawn("gunicorn", "-m", "gunicorn", "--bind", f"fd://{descriptor}", "--workers", "2", "--preload", "--timeout", "0",
                                     "--access-logfile", "-", "--access-logformat", "served by %(p)s: %(r)s %(s)s", "shop.wsgi", pass_fds=[descriptor])
        self.web_server.wait_for_log("Booting worker")

    def start_worker(self) -> None:
        self.worker = self.manage("coterie_worker")
        self.worker.wait_for_log("ready for tasks")

    def manage(self, command: str, *arguments: str) -> Process:
        return self.spawn(command, "manage.py", command, *arguments)

    def spawn(self, name: str, *arguments: str, **options) -> Process:
        self.process_count += 1
        process = Process(self.folder / f"{name}-{self.process_count}.log", *arguments, cwd=self.source, env=self.env, **options)
        self.callback(process.crash)
        return process

    def print_logs(self) -> None:
        for log in sorted(self.folder.glob("*.log"), key=os.path.getmtime)[-8:]:
            print(f"The end of {log.name}:\n{log.read_text(errors='replace')[-3000:]}", file=sys.stderr)
