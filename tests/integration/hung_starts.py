#!/usr/bin/env python3
"""A command's program or directory is on a file system that has stopped responding. Every way to end the command must still work.

usage: COTERIE=path/to/coterie hung_starts.py [PATTERN]        (as root)
"""

import contextlib
import ctypes
import json
import os
import pathlib
import re
import select
import signal
import struct
import subprocess
import sys
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from nodes import TIMEOUT, alive, check, cluster, eventually, finish, workspace

LIBC = ctypes.CDLL(None, use_errno=True)
CLONE_NEWNS, MS_REC, MS_PRIVATE, MNT_DETACH = 0x20000, 0x4000, 0x40000, 2
WITHOUT_PROC = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs none /proc && exec "$@"', "sh"]


class HungMount:
    """A FUSE file system that answers only the kernel's handshake."""

    def __init__(self, path: pathlib.Path) -> None:
        path.mkdir()
        self.path, self.device = path, os.open("/dev/fuse", os.O_RDWR)
        if LIBC.mount(b"hung", bytes(path), b"fuse", 0, f"fd={self.device},rootmode=40000,user_id=0,group_id=0".encode()) != 0:
            raise OSError(ctypes.get_errno(), "cannot mount a FUSE file system")
        request_id = struct.unpack_from("IIQ", os.read(self.device, 1 << 20))[2]
        os.write(self.device, struct.pack("IiQII56x", 80, 0, request_id, 7, 23))

    def is_awaited(self) -> bool:
        return bool(select.select([self.device], [], [], 0)[0])

    def accept_request(self) -> int:
        """Returns the waiting process, which from now on survives even SIGKILL, as it does with sshfs."""
        eventually(self.is_awaited)
        return struct.unpack_from("IIQQIII", os.read(self.device, 1 << 20))[-1]

    def close(self) -> None:
        os.close(self.device)
        LIBC.umount2(bytes(self.path), MNT_DETACH)


class Trial(contextlib.ExitStack):
    """Has a node and a hung mount of its own."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__()
        folder.mkdir()
        self.nodes = cluster(folder, "a", folder / "node.toml")
        self.callback(self.nodes.end)
        self.mount = HungMount(folder / "mount")
        self.callback(self.mount.close)
        self.program, self.must = str(self.mount.path / "backup"), partial(self.nodes.must, "a")
        self.nodes.config.write_text(f"""
            [runner]
            program = {{command = ["{self.program}"], grace = "100ms"}}
            directory = {{command = ["true"], directory = "{self.mount.path}/work"}}
            search = {{command = ["only-on-the-mount"]}}
            late = {{command = ["{self.program}"], timeout = "200ms"}}
            healthy = {{command = ["sh", "-c", "echo $$ >{folder}/healthy; exec sleep 600"]}}""")
        self.nodes.inside = ["env", f"PATH={os.environ['PATH']}:{self.mount.path}"]

    def start_node(self) -> None:
        self.nodes.start("a", "--bootstrap", "single", "--gate-delay", "0s")
        self.nodes.all_ready("a")

    def run_job(self, runner: str) -> None:
        self.must("job", "add", runner, "--every", "365d", "--runner", runner)
        self.must("job", "run", runner)

    def expect_run(self, job: str, outcome: str, message: str) -> None:
        runs = eventually(lambda: [run for run in json.loads(self.must("job", "history", job, "--json")) if run["outcome"]])
        assert (runs[0]["outcome"], runs[0]["message"]) == (outcome, message), runs

    def start_owner(self, subcommand: str, inside: list[str]) -> subprocess.Popen[bytes]:
        """Returns once the subcommand's command hangs."""
        self.start_node()
        if add := {"queue work": ["queue", "add"], "journal process": ["journal", "append"]}.get(subcommand):
            self.must(*add, "x", "type", "message")
        drain = ["--drain-timeout", "100ms"] if add else []
        owner = self.background([*inside, *self.nodes.command("a", *subcommand.split(), "x", *drain, "--", self.program)])
        while subcommand == "answer" and not self.mount.is_awaited():  # A request fails until `answer` has subscribed.
            request = self.background(self.nodes.command("a", "ask", "x", "question", "--of", "a"))
            eventually(lambda request=request: self.mount.is_awaited() or request.poll() is not None)
            assert request.poll() in (None, 1) and owner.poll() is None
        eventually(self.mount.is_awaited)
        return owner

    def background(self, words: list[str]) -> subprocess.Popen[bytes]:
        with open(self.nodes.folder / "output", "ab") as output:
            process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        self.callback(process.kill)
        return process


def cancelled_jobs(t: Trial) -> None:
    t.start_node()
    for runner in ("program", "directory", "search"):
        t.run_job(runner)
        eventually(t.mount.is_awaited)
        t.must("job", "cancel", runner)
        t.expect_run(runner, "aborted", "cancelled: stopped")
        assert not t.mount.is_awaited()


def cancelled_unkillable_job(t: Trial) -> None:
    t.start_node()
    t.run_job("program")
    t.mount.accept_request()
    t.must("job", "cancel", "program")
    t.expect_run("program", "aborted", "cancelled: stopped")


def runner_timeout(t: Trial) -> None:
    t.start_node()
    t.run_job("late")
    t.expect_run("late", "failed", "stopped after its timeout of 200 ms")


def stopped_node(t: Trial) -> None:
    t.start_node()
    t.run_job("program")
    eventually(t.mount.is_awaited)
    assert t.nodes.stop("a") == 0
    eventually(lambda: not t.mount.is_awaited())


def killed_node(t: Trial, inside: list[str]) -> None:
    t.nodes.inside += inside
    t.start_node()
    t.run_job("healthy")
    file = t.nodes.folder / "healthy"
    healthy = eventually(lambda: file.exists() and file.read_text().strip())
    t.run_job("program")
    t.mount.accept_request()
    t.nodes.kill("a")
    eventually(lambda: not alive(healthy))


def signalled_owner(t: Trial, subcommand: str, number: int, inside: list[str]) -> None:
    owner = t.start_owner(subcommand, inside)
    owner.send_signal(number)
    assert owner.wait(TIMEOUT) == (-number if number == signal.SIGKILL else 128 + number), owner.returncode
    eventually(lambda: not t.mount.is_awaited())


def lost_lock(t: Trial) -> None:
    owner = t.start_owner("lock exec", [])
    command = t.mount.accept_request()
    files = [os.readlink(file) for file in pathlib.Path(f"/proc/{command}/fd").iterdir()]
    assert not any(file.startswith("socket:") for file in files), f"the command could keep a killed owner's lock: {files}"
    t.must("lock", "break", "x", json.loads(t.must("lock", "show", "x", "--json"))["holders"][0]["fence"])
    assert owner.wait(TIMEOUT) == 101, owner.returncode


def cancelled_entry(t: Trial) -> None:
    t.start_owner("queue work", [])
    t.must("queue", "purge", "x", "--yes")
    eventually(lambda: not t.mount.is_awaited())


CASES: dict[str, Callable[[Trial], None]] = {
    "job cancel ends a start that waits for its program, its directory or a search of PATH": cancelled_jobs,
    "job cancel ends a start that survives SIGKILL": cancelled_unkillable_job,
    "the runner's timeout ends a start": runner_timeout,
    "SIGTERM stops the node": stopped_node,
    "a killed node's other jobs die": partial(killed_node, inside=[]),
    "a killed node's other jobs die without /proc": partial(killed_node, inside=WITHOUT_PROC),
    "lock exec reports a lost lock, and its command holds no connection": lost_lock,
    "a cancelled entry ends a start": cancelled_entry,
    "SIGKILL for lock exec ends a start without /proc": partial(signalled_owner, subcommand="lock exec", number=signal.SIGKILL, inside=WITHOUT_PROC),
    **{f"{number.name} for {subcommand} ends a start": partial(signalled_owner, subcommand=subcommand, number=number, inside=[])
       for subcommand in ("lock exec", "lead", "queue work", "journal process", "answer") for number in (signal.SIGTERM, signal.SIGKILL)},
}


def problem_of(title: str, trial: Trial) -> str | None:
    try:
        with trial:
            CASES[title](trial)
    except Exception:
        return f"{trial.nodes.folder}: {traceback.format_exc()}"
    return None


def main() -> None:
    with workspace() as folder:
        try:
            if LIBC.unshare(CLONE_NEWNS) != 0 or LIBC.mount(None, b"/", None, MS_REC | MS_PRIVATE, None) != 0:
                raise OSError(ctypes.get_errno(), "cannot create a mount namespace")
            HungMount(pathlib.Path(folder, "probe")).close()
        except OSError as error:
            print(f"it needs root and FUSE: {error}")
            sys.exit(77)
        titles = [title for title in CASES if all(re.search(pattern, title) for pattern in sys.argv[1:])]
        trials = [Trial(pathlib.Path(folder, str(i))) for i in range(len(titles))]
        with ThreadPoolExecutor(4) as pool:
            for title, problem in zip(titles, pool.map(problem_of, titles, trials)):
                check(title, problem is None, problem)
    finish()


if __name__ == "__main__":
    main()
