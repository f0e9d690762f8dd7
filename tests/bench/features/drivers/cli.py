"""The driver for the CLI. It has only the operations in which one process handles many items."""

import itertools
import os
import resource
import subprocess
import sys
from collections.abc import Iterable

from cpu_clock import cpu_seconds
from protocol import Operations, Step, serve

COMMAND = [sys.argv[1], "--node", os.environ.get("COTERIE_API", ""), "--timeout", "120s"]
watchers: list[subprocess.Popen[str]] = []
starts = 0.0


def children_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def clock() -> float:
    return children_seconds() - starts + sum(cpu_seconds(process.pid) for process in watchers)


def discount_start() -> None:
    """Runs a trivial command. The clock omits its time twice: for itself, and for the start and exit of the next command."""
    global starts
    before = children_seconds()
    subprocess.run([*COMMAND, "kv", "list", "nothing"], check=True, capture_output=True)
    starts += 2 * (children_seconds() - before)


def run(*words: str, text: str = "") -> list[str]:
    discount_start()
    return subprocess.run([*COMMAND, *words], input=text, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()


def start(*words: str) -> tuple[subprocess.Popen[str], Iterable[str]]:
    process = subprocess.Popen([*COMMAND, *words], stdout=subprocess.PIPE, text=True)
    return process, process.stdout or []


class Cli(Operations):
    def _matches(self, lines: Iterable[str]) -> int:
        return sum(self.text in line for line in lines)

    def list(self) -> Step:
        return lambda _: self._matches(run("kv", "list", self.name, "--values"))

    def watch(self) -> None:
        [revision] = run("kv", "put", "start", "")
        for _ in self.keys:
            process, lines = start("kv", "watch", self.name, "--after", str(int(revision) - 1))
            watchers.append(process)
            self.receive(lines, lambda line: self.text in line)

    def append(self) -> Step:
        return lambda _: len(run("journal", "append", self.name, "bench", "-", text=f"{self.text}\n" * self.count))

    def follow(self) -> Step:
        def step(_: int) -> int:
            discount_start()
            process, lines = start("journal", "follow", self.name, "--all")
            with process:
                matches = self._matches(itertools.islice(lines, self.count))
                process.terminate()
            return matches
        return step

    def add(self) -> Step:
        return lambda _: len(run("queue", "add", self.name, "bench", "-", text=f"{self.text}\n" * self.count))

    def list_ready(self) -> Step:
        return lambda _: self._matches(run("--json", "queue", "entries", self.name, "--state", "ready", "--all"))


serve(Cli, sys.argv[2:], clock)
