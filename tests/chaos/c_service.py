#!/usr/bin/env python3
"""Takes three instances of docs/examples/c_service.c through a crash, a partition, pauses, a long absence and a restore.

usage: COTERIE=path/to/coterie c_service.py path/to/example_c_service"""

import contextlib
import os
import pathlib
import select
import shutil
import signal
import subprocess
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "integration"))

import network  # noqa: E402
from nodes import COTERIE, TIMEOUT, check, cluster, eventually, finish, same, workspace  # noqa: E402


class shop(cluster):
    """Each instance has its own network namespace, and keeps its index outside of its data directory."""

    def __init__(self, folder):
        super().__init__(folder, "")
        self.net = network.network("abc")
        self.prices = {}
        subprocess.run([COTERIE, "key", "generate", self.folder / "key"], check=True, capture_output=True)

    def address(self, name):
        return f"{self.net.addresses[name]}:7400"

    def launch(self, name, seeds="abc"):
        # The case is about expiry, so the timers are short, and every command is repeated until it succeeds.
        settings = {"NAME": name, "BIND": self.address(name), "SEEDS": ",".join(map(self.address, seeds)), "DATA": self.folder / name,
                    "KEY": self.folder / "key", "SESSION_TTL": "3s", "CALL_TIMEOUT": "2s"}
        with open(self.folder / f"{name}.log", "ab") as log:
            self.nodes[name] = subprocess.Popen([*network.inside(name), sys.argv[1], self.folder / f"{name}.index"], text=True,
                                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
                                                env=os.environ | {f"COTERIE_NODE_{key}": str(value) for key, value in settings.items()})

    def ask(self, name, line):
        print(line, file=self.nodes[name].stdin, flush=True)
        return self.answer(name, line)

    def answer(self, name, line):
        assert select.select([self.nodes[name].stdout], [], [], TIMEOUT)[0], f"{name} did not answer '{line}'"
        return self.nodes[name].stdout.readline().strip()

    def answers(self, name, line, beginning):
        return eventually(lambda: self.ask(name, line), lambda answer: answer.startswith(beginning))

    def set(self, name, product, price):
        self.answers(name, f"set {product} {price}", "ok")
        self.prices[product] = price

    def agrees(self, names="abc"):
        """Returns True once the indexes and caches of these instances have the current prices, and raises otherwise."""
        listed = sorted(f"{product}={price}" for product, price in self.prices.items())
        for name in names:
            eventually(lambda: sorted(self.ask(name, "list").split()), lambda seen: seen == listed)
            for product, price in self.prices.items():
                self.answers(name, f"get {product}", f"{price} (cached)")
        return True

    def log(self, name):
        return (self.folder / f"{name}.log").read_text()

    def reports(self, name):
        """Returns the scheduled time of each run of the job."""
        return [entry["message"].split(":")[0] for entry in self.json(name, "journal", "peek", "shop.reports", "--max", "10000") or []]

    def keeps_reporting(self, name):
        before = len(self.reports(name))
        return eventually(lambda: len(self.reports(name)) > before)

    def end(self):
        super().end()
        self.net.close()


def start(s):
    for name in "abc":
        s.launch(name)
    s.set("b", "tea", 3)
    check("all instances index and cache a price", s.agrees())
    s.set("a", "tea", 4)
    check("a change reaches every index and cache", s.agrees())


def crash(s):
    s.kill("a")
    s.set("b", "tea", 5)
    check("the others keep writing after the crash of an instance", s.agrees("bc"))
    check("they log its failure", eventually(lambda: all("member a has failed" in s.log(name) for name in "bc")))
    check("the job keeps running", s.keeps_reporting("b"))
    s.launch("a")
    check("the instance catches up after its restart", s.agrees())


def partition(s):
    s.net.cut([pair for other in "ab" for pair in (("c", other), (other, "c"))])
    s.set("a", "tea", 6)
    check("a partitioned instance stops serving its cached price", s.answers("c", "get tea", "error: "))
    check("the majority keeps working", s.agrees("ab") and s.keeps_reporting("a"))
    s.net.cut([])
    check("the instance catches up after the partition", s.agrees())


def favor_main_thread(pid):
    """Makes the node's callback threads wait whenever the process's main thread can run."""
    cpu = {min(os.sched_getaffinity(pid))}
    os.sched_setaffinity(pid, cpu)
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if (task / "comm").read_text().strip() == "coterie-calls":
                os.sched_setaffinity(int(task.name), cpu)
                os.sched_setscheduler(int(task.name), os.SCHED_IDLE, os.sched_param(0))


def pauses(s):
    """A request waits for each paused instance, which serves it before the cache's callback has run."""
    for name, other in ("ab", "bc", "ca"):
        old = s.prices["tea"]
        s.signal(name, signal.SIGSTOP)
        s.set(other, "tea", old + 10)
        time.sleep(2)  # The pause must outlast the change by the cache's max_staleness.
        favor_main_thread(s.nodes[name].pid)
        print("get tea", file=s.nodes[name].stdin, flush=True)
        s.signal(name, signal.SIGCONT)
        answer = s.answer(name, "get tea")
        check(f"{name} does not serve its cached price after a pause", answer != f"{old} (cached)", answer)
        check("and then uses its cache again", s.agrees())


def absence(s):
    s.nodes["c"].stdin.close()
    same("an instance stops at the end of its input", s.nodes["c"].wait(TIMEOUT), 0)
    s.set("a", "milk", 2)
    s.answers("a", "retain 1000", "ok")
    eventually(lambda: all((s.json(name, "journal", "count", "shop.prices") or {}).get("retained") == 0 for name in "ab"))
    s.answers("a", "retain 3600000", "ok")
    s.launch("c")
    check("its index gets a price whose entry has expired, although no entry follows", s.agrees())


def restore(s):
    times = s.reports("a")
    check("no scheduled time of the job ran twice", times and len(times) == len(set(times)), times)
    saved = dict(s.prices)
    eventually(lambda: s.run("a", "cluster", "snapshot", s.folder / "snapshot")[0] == 0)
    s.set("b", "coffee", 9)
    s.agrees()
    for name in "abc":
        s.kill(name)
        shutil.rmtree(s.folder / name)
    subprocess.run([COTERIE, "cluster", "restore", s.folder / "snapshot", "--data", s.folder / "a", "--name", "a", "--bind", s.address("a")],
                   check=True, capture_output=True)
    for name in "abc":
        s.launch(name, seeds="a")
    s.prices = saved
    check("a restore takes a later price out of every index", s.agrees())


def leave(s):
    eventually(lambda: s.run("c", "leave")[0] == 0 or s.nodes["c"].poll() is not None)
    same("an instance exits when its node has ended", s.nodes["c"].wait(TIMEOUT), 1)
    check("and logs what to do", any("rejoin" in line.partition("the node has ended (left): ")[2] for line in s.log("c").splitlines()), s.log("c"))


def main():
    with workspace() as folder, network.ended_in_any_case(lambda: shop(folder), folder) as s:
        for step in (start, crash, partition, pauses, absence, restore, leave):
            step(s)
    finish()


if __name__ == "__main__":
    main()
