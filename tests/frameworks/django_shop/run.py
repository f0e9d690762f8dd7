#!/usr/bin/env python3
"""Tests that docs/examples/django_shop loses no session and no acknowledged task while its processes are killed and redeployed.

Three instances of the shop form the cluster with their managed nodes, and there is no other server.
COTERIE names the CLI. The test uses the Django and gunicorn of this interpreter, or else those of /usr/bin/python3.
"""

import argparse
import contextlib
import importlib.util
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import traceback
from collections.abc import Callable, Iterator, Sequence

sys.dont_write_bytecode = True
HERE = pathlib.Path(__file__).resolve().parent
sys.path[1:1] = [str(HERE.parents[1] / "integration"), str(HERE.parents[2] / "src/clients/python")]

from deployment import EXAMPLE, ROOT, Deployment, Failure  # noqa: E402
from mail_server import MailServer  # noqa: E402
from nodes import check, finish, skip, workspace  # noqa: E402
from scenario import Scenario  # noqa: E402

Step = Callable[[Scenario], None]

SYSTEM_PYTHON = "/usr/bin/python3"
# The worker dies first: a node that has just restarted does not notice the exit, so the tasks would wait for the session's TTL.
SHORT_FAULTS = [Scenario.kill_worker, Scenario.kill_each_node, Scenario.kill_all_nodes, Scenario.kill_web_servers, Scenario.restart_each_instance]
ALL_FAULTS = [*SHORT_FAULTS, Scenario.kill_web_process, Scenario.redeploy, Scenario.restart_everything, Scenario.freeze_each_node]

# Each defect has a file of the shop, the code to append to it, the steps that expose it, and the expected failure.
DEFECTS = {
    "sessions that belong to one web server": (
        "settings.py", "import tempfile\nSESSION_ENGINE, SESSION_FILE_PATH = 'django.contrib.sessions.backends.file', tempfile.mkdtemp(dir='.')",
        [Scenario.start_traffic, Scenario.kill_web_servers, Scenario.check_sessions], "a session lost data"),
    "tasks that are acknowledged before they run": (
        "tasks.py", "from coterie.tasks import running_task\nsend = send_mail\ndef send_mail(*mail): running_task().delivery.done(); send(*mail)",
        [Scenario.start_traffic, Scenario.kill_worker, Scenario.check_sessions, Scenario.check_receipts], "a task was lost"),
    "a lock that excludes nobody": (
        "tasks.py", "from unittest.mock import MagicMock as cluster", [Scenario.check_lock], "the receipt was sent 2 times"),
}


@contextlib.contextmanager
def deployed() -> Iterator[tuple[Deployment, MailServer]]:
    with workspace("coterie-shop-") as folder, MailServer() as mail, Deployment(pathlib.Path(folder), mail.server_address[1]) as shop:
        yield shop, mail


def run_steps(steps: Sequence[Step]) -> None:
    with deployed() as (shop, mail):
        title = "The shop starts"
        try:
            shop.start()
            scenario = Scenario(shop, mail)
            for step in steps:
                title = str(step.__doc__).rstrip(".")
                step(scenario)
                check(title, True)
            print(scenario.summary())
        except Exception as error:
            check(title, False, repr(error))
            traceback.print_exc()


def check_defect(name: str) -> None:
    file, code, steps, expected = DEFECTS[name]
    with deployed() as (shop, mail):
        shop.append_code(file, code)
        shop.start()
        scenario, outcome = Scenario(shop, mail), "all steps passed"
        try:
            for step in steps:
                step(scenario)
        except Failure as failure:
            outcome = str(failure)
        check(f"The test detects {name}", outcome.startswith(expected), outcome)


def lint(tool: str, *arguments: object) -> None:
    if not shutil.which(tool):
        skip(tool, "it is not installed")
        return
    done = subprocess.run([tool, *map(str, arguments)], capture_output=True, text=True)
    check(f"{tool} has no findings", done.returncode == 0, done.stdout + done.stderr)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=0, help="inject every kind of fault this many times in random order, instead of the short sequence")
    parser.add_argument("--seed", type=int, default=1, help="choose the order of the faults for --rounds")
    parser.add_argument("--defects", action="store_true", help="test the test instead: it must fail for each of three defective shops")
    args = parser.parse_args()
    if not all(map(importlib.util.find_spec, ("django", "gunicorn"))):
        if sys.executable != SYSTEM_PYTHON and os.path.exists(SYSTEM_PYTHON):
            os.execv(SYSTEM_PYTHON, [SYSTEM_PYTHON, *sys.argv])
        print("skipped: apt-get install python3-django python3-gunicorn")
        sys.exit(77)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    for name in [name for name in os.environ if name.startswith(("COTERIE_", "GUNICORN_"))]:
        del os.environ[name]

    if args.defects:
        for name in DEFECTS:
            check_defect(name)
    else:
        lint("flake8", "-j1", "--max-line-length=160", EXAMPLE, HERE, ROOT / "tests/bench/clients")
        lint("mypy", "--disallow-untyped-defs", "--ignore-missing-imports", "--no-site-packages", "--cache-dir", os.devnull, EXAMPLE)
        faults = ALL_FAULTS * args.rounds
        random.Random(args.seed).shuffle(faults)
        run_steps([Scenario.check_lock, Scenario.check_cache, Scenario.start_traffic, *(faults or SHORT_FAULTS),
                   Scenario.check_sessions, Scenario.check_receipts, Scenario.check_report, Scenario.check_unit_tests, Scenario.stop_everything])
    finish()


if __name__ == "__main__":
    main()
