"""Tasks that depend on their process: its event loop, its forks, its programs and its directory."""

import asyncio
import contextlib
import logging
import os
import subprocess
import sys

from coterie.tasks import running_task, task


@task
async def loop_id():
    loop = asyncio.get_running_loop()
    return vars(loop).setdefault("id", os.urandom(8).hex())


@task
def run_program():
    with subprocess.Popen(["sleep", "1000"]) as program:
        print("running", program.pid, flush=True)
    raise subprocess.CalledProcessError(program.returncode, "sleep")


@task
def fail_after_a_line():
    print("reading", flush=True)
    raise ValueError(input())


def status_of_fork(status):
    if pid := os.fork():
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    if status == "raise":
        raise ValueError
    return None if status == "return" else sys.exit(status)


fork = task(status_of_fork)


@task
async def fork_in_coroutine(status):
    return status_of_fork(status)


@task
def enqueue_elsewhere(directory):
    os.chdir(directory)
    result = loop_id.enqueue()
    with contextlib.suppress(ChildProcessError):
        raise RuntimeError(f"the process has its own attachment: {os.waitpid(-1, os.WNOHANG)}")
    return result.id


@task
def complete_and_read_line():
    running_task().delivery.done("17")
    input()


@task
def run_python(code):
    subprocess.run([sys.executable, "-c", code], check=True)


class Odd(Exception):
    def __getattr__(self, name):
        raise KeyError(name)


@task(retries=1, backoff=0, retry_on=OSError)
def raise_odd():
    raise Odd("no attributes")


@task
def log_and_fail(number):
    logging.getLogger("shop").warning("line %d with %s", number, sys.stdin, extra={"order": {"id": number}, "file": sys.stdin, "big": "x" * (1 << 20)})
    raise ValueError(f"declined {number}")


@task
def log_and_exit():
    logging.getLogger("shop").warning("last words")
    os._exit(3)
