"""The processes of crowd.py, each in its namespace: hosts of coterie, and agents of Serf. Knows how they are started and asked, and what
the kernel counts of them; not what is expected of them."""

import json
import os
import pathlib
import re
import select
import selectors
import subprocess
import threading
import time
from collections.abc import Iterable
from typing import IO, Any, NamedTuple

import network
from nodes import COTERIE, check_logs, eventually

PORT = 7400
SEEDS = 5
PATIENCE = 120.0  # seconds, for what no machine takes so long for


class cost(NamedTuple):
    """Of a process and its namespace; bytes with all headers."""
    processor_ms: float
    bytes_out: float
    bytes_in: float
    packets_out: float


class processes:
    def __init__(self, net: network.star, folder: pathlib.Path, count: int) -> None:
        folder.mkdir()
        self.net, self.folder, self.names = net, folder, net.names[:count]
        self.seeds = [f"{net.addresses[n]}:{PORT}" for n in self.names[:SEEDS]]
        self.running: dict[str, subprocess.Popen[bytes]] = {}

    def spawn(self, name: str, words: list[str], environment: dict[str, str]) -> None:
        with open(self.folder / f"{name}.log", "ab") as log:
            self.running[name] = subprocess.Popen([*network.inside(name), *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
                                                  bufsize=0, env={**os.environ, **environment})

    def start(self, name: str) -> None:
        raise NotImplementedError

    def listens(self, name: str) -> float:
        """Waits until it does; since when, by the wall clock."""
        raise NotImplementedError

    def know_all(self) -> float | None:
        """Since when all that run list each other, by the wall clock; None while they do not."""
        raise NotImplementedError

    def know_gone(self, name: str) -> float | None:
        """Since when all that run have given that one up."""
        raise NotImplementedError

    def kill(self, name: str) -> None:
        with self.running.pop(name) as p:
            p.kill()

    def end(self) -> None:
        for p in self.running.values():
            p.kill()
        for n in list(self.running):
            self.kill(n)
        check_logs(self.folder)

    def cost(self, name: str) -> cost:
        pid = self.running[name].pid
        counts = pathlib.Path(f"/proc/{pid}/net/dev").read_text().split("eth0:")[1].split()
        processor = time.clock_gettime(~pid << 3 | 2)  # what clock_getcpuclockid(3) gives
        return cost(processor * 1e3, int(counts[8]), int(counts[0]), int(counts[9]))

    def datagrams(self) -> int:
        """That all have sent."""
        tables = (pathlib.Path(f"/proc/{p.pid}/net/snmp").read_text() for p in self.running.values())
        return sum(int(t.split("\nUdp:")[2].split()[3]) for t in tables)

    def memory_mib(self, name: str) -> float:
        return int(pathlib.Path(f"/proc/{self.running[name].pid}/smaps_rollup").read_text().split("Pss:")[1].split()[0]) / 1024


class hosts(processes):
    """Of crowd_host.cpp. `program` is what the next start runs."""

    def __init__(self, net: network.star, folder: pathlib.Path, count: int, program: str, keyed: bool, hold_ms: int) -> None:
        super().__init__(net, folder, count)
        self.program, self.key = program, [str(folder / "cluster.key")] if keyed else []
        self.hold_ms = hold_ms
        self.loops: dict[subprocess.Popen[bytes], list[pathlib.Path]] = {}
        (folder / "run").mkdir(mode=0o700)
        if keyed:
            subprocess.run([COTERIE, "key", "generate", *self.key], check=True, capture_output=True)

    def start(self, name: str) -> None:
        words = [self.program, str(self.folder), name, f"{self.net.addresses[name]}:{PORT}", ",".join(self.seeds), *self.key]
        self.spawn(name, words, {"XDG_RUNTIME_DIR": str(self.folder / "run")})

    def stop(self, names: list[str]) -> list[int]:
        """In order, all at once; their exit statuses."""
        for n in names:
            pipe(self.running[n].stdin).close()
        statuses = [self.running[n].wait(PATIENCE) for n in names]
        for n in names:
            self.kill(n)
        return statuses

    def ask(self, order: str, names: Iterable[str] | None = None) -> dict[str, str]:
        """All that run, unless some are named. Throws when one has ended or hangs."""
        asked = {n: self.running[n] for n in (self.running if names is None else names)}
        for n, p in asked.items():
            if p.poll() is not None:
                raise ChildProcessError(f"{n} has ended with {p.returncode}: {self.lines(n, 'log')[-1:]}")
            pipe(p.stdin).write(f"{order}\n".encode())
        answers = {}
        for n, p in asked.items():
            waiting = select.poll()
            waiting.register(pipe(p.stdout), select.POLLIN)
            answers[n] = pipe(p.stdout).read(4096).decode().strip() if waiting.poll(PATIENCE * 1e3) else ""
            if not answers[n]:
                raise ChildProcessError(f"{n} does not answer '{order}': {self.lines(n, 'log')[-1:]}")
        return answers

    def all_say(self, order: str, names: Iterable[str] | None = None) -> bool:
        """One after the other, and none after the first no: asking must not be what keeps the machine busy."""
        return all(self.ask(order, [n])[n] == "1" for n in (self.running if names is None else names))

    def ask_for_members(self, order: str, name: str) -> str:
        """With a pause that grows as the work for the answer does: all answers in a row would take half of a small machine."""
        time.sleep(len(self.running) / 20_000)
        return self.ask(order, [name])[name]

    def listens(self, name: str) -> float:
        return int(self.ask("started", [name])[name]) / 1e3

    def know_all(self) -> float | None:
        last = 0
        for n in reversed(self.running):
            count, since = map(int, self.ask_for_members("living", n).split())
            if count != len(self.running):
                return None
            last = max(last, since)
        return last / 1e3

    def know_gone(self, name: str) -> float | None:
        last = 0
        for n in self.running:
            if not (since := int(self.ask_for_members(f"gone {name}", n))):
                return None
            last = max(last, since)
        return last / 1e3

    def loops_at_work(self, seconds: float) -> float:
        """How many nodes run or wait for a processor, on average."""
        for p in self.running.values():
            if p not in self.loops:
                threads = pathlib.Path(f"/proc/{p.pid}/task").iterdir()
                self.loops[p] = [t / "schedstat" for t in threads if is_loop(t)]
        files = [f for p in self.running.values() for f in self.loops[p] if f.exists()]

        def wanted() -> int:
            return sum(int(ns) for f in files for ns in f.read_text().split()[:2])
        before, begun = wanted(), time.monotonic_ns()
        time.sleep(seconds)
        return (wanted() - before) / (time.monotonic_ns() - begun)

    def work(self, names: Iterable[str]) -> None:
        """Five of them change prices, however many there are: a node's first invalidation opens a stream to each member."""
        for n in names:
            self.ask(f"hold {self.hold_ms}", [n])
            self.ask(f"work {int(n in self.names[1:10:2])}", [n])

    def json(self, name: str, *words: str) -> Any:
        """What the command says there; None when it fails."""
        done = subprocess.run([COTERIE, "--node", str(self.folder / name / "control.sock"), *words, "--json"], capture_output=True, timeout=PATIENCE)
        return json.loads(done.stdout) if done.returncode == 0 else None

    def roles(self) -> dict[str, str]:
        """leader, voter, standby or observer, by name."""
        members = self.json(next(iter(self.running)), "members") or []
        return {m["name"]: "leader" if m["leader"] else m["role"] for m in members}

    def lines(self, name: str, kind: str) -> list[str]:
        file = self.folder / f"{name}.{kind}"
        return file.read_text(errors="replace").splitlines() if file.exists() else []

    def did(self, what: str) -> list[tuple[str, str]]:
        """(host, the rest of the line) of all notes of that kind."""
        return [(n, line.partition(" ")[2]) for n in self.names for line in self.lines(n, "did") if line.startswith(f"{what} ")]


class serf_agents(processes):
    """What an agent knows is read from its log, and stamped when it comes."""

    EVENT = re.compile(rb"EventMember(Join|Failed): (\S+)")

    def __init__(self, net: network.star, folder: pathlib.Path, count: int) -> None:
        super().__init__(net, folder, count)
        self.living: dict[str, dict[str, float]] = {}
        self.gone: dict[str, dict[str, float]] = {}
        self.logs, self.reading, self.over = selectors.DefaultSelector(), threading.Lock(), threading.Event()
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def start(self, name: str) -> None:
        self.spawn(name, ["serf", "agent", "-profile=lan", f"-node={name}", f"-bind={self.net.addresses[name]}:{PORT}",
                          *(f"-retry-join={s}" for s in self.seeds)], {})
        with self.reading:
            self.living[name], self.gone[name] = {}, {}
            self.logs.register(pipe(self.running[name].stdout), selectors.EVENT_READ, (name, bytearray()))

    def kill(self, name: str) -> None:
        with self.reading:
            if (log := pipe(self.running[name].stdout)) in self.logs.get_map():
                self.logs.unregister(log)
            super().kill(name)

    def end(self) -> None:
        self.over.set()
        self.reader.join()
        super().end()

    def read(self) -> None:
        while not self.over.wait(0.01):
            with self.reading:
                for key, _ in self.logs.select(0):
                    name, text = key.data
                    if not (more := os.read(key.fd, 65536)):
                        self.logs.unregister(key.fileobj)
                    whole, _, text[:] = bytes(text + more).rpartition(b"\n")
                    for what, who in self.EVENT.findall(whole):
                        now, before = (self.living, self.gone) if what == b"Join" else (self.gone, self.living)
                        now[name][who.decode()] = time.time()
                        before[name].pop(who.decode(), None)

    def listens(self, name: str) -> float:
        eventually(lambda: name in self.living[name])
        return self.living[name][name]

    def know_all(self) -> float | None:
        with self.reading:
            known = [self.living[n] for n in self.running]
            return max(max(k.values()) for k in known) if all(len(k) == len(known) for k in known) else None

    def know_gone(self, name: str) -> float | None:
        with self.reading:
            return max(self.gone[n][name] for n in self.running) if all(name in self.gone[n] for n in self.running) else None


def is_loop(thread: pathlib.Path) -> bool:
    try:
        return (thread / "comm").read_text().strip() == "coterie-loop"
    except OSError:  # it has ended
        return False


def pipe(end: IO[bytes] | None) -> IO[bytes]:
    assert end
    return end
