#!/usr/bin/env python3
"""The rack: real nodes in network namespaces that this script makes, under load, cut apart, killed, stopped, with clocks that jump
and disks that fail; then everything heals, and what was promised is checked on the histories.

usage: COTERIE=path/to/coterie CHAOS_CLIENT=path CHAOS_SHIM=path SERVICE_HOST=path rack.py
         [--seconds S | --minutes M] [--seed N] [--schedule FILE] [--only KIND,...] [--without KIND,...]
         [--nodes N] [--pace F] [--ttl S] [--keep DIR] [--clients] [--serial] [--slow-disks MS]
--clients adds Python, TypeScript and Java clients, and reports their longest times between confirmed renewals (renewal_gaps.py).
--serial implies it, and draws only faults of one node at a time, under which no client may lose its session.
--slow-disks delays every sync during those faults, which lengthens the elections as an overloaded machine does.
CHECK_HISTORY, when given, is a program that judges the histories of locks and journals too (--model lock|journal FILE).
Needs root, iproute2 and iptables; without them it exits with 77 and says what is missing.
"""

import argparse
import json
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "integration"))

import checks
import faults
import network
import renewal_gaps  # noqa: E402
import service_checks  # noqa: E402
import shim
from guard import guard
from harness import check_eventually, default_cluster  # noqa: E402
from nodes import COTERIE, check, finish, results, skip  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent
PORT, API_PORT = 7400, 7420
CLIENTS = "z"  # This is the namespace of the client libraries.
LOCKS, JOBS = ("stock", "index", "mail", "bill", "ship"), ("tick", "all", "slow", "churn")


class loaded(default_cluster):
    """Nodes by the letter of their namespace, each with a client that writes down what it is told."""

    def __init__(self, folder, names, options, net):
        super().__init__(folder, names)
        self.names, self.options, self.network = list(names), options, net
        self.seeds = ",".join(f"{net.addresses[n]}:{PORT}" for n in names)
        self.state = {n: "down" for n in names}
        self.clients = {}
        self.member_count = len(names)
        self.trouble = {n: [] for n in names}  # when a node or its client could not be expected to answer
        self.set_back = []  # The times at which the faults set the cluster's time back.
        self.guard = guard(self.folder / "guard.sock")
        for n in names:
            (self.folder / f"{n}.toml").write_text(
                f'session-ttl = "{options.ttl}s"\n[runner.rack]\ncommand = ["{options.client}", "--start", "{self.folder}/starts.jsonl"]\n'
                f'timeout = "20s"\n[runner.rack.env]\nRACK_NODE = "{n}"\n')

    def last_words(self, name):
        lines = (self.folder / f"{name}.log").read_text(errors="replace").strip().splitlines()
        return lines[-1] if lines else ""

    def incomplete(self):
        """The nodes that are not voters, as one that knows says; all when nobody does."""
        leader = self.leader_name()
        members = (self.json(leader, "members") or []) if leader else []
        return set(self.names) - {m["name"] for m in members if m["role"] == "voter" and m["state"] == "alive"}

    def leader_name(self):
        """The node that leads, if one that runs knows."""
        for n in self.names:
            if self.state[n] == "up":
                try:
                    status, out, _ = self.run(n, "--timeout", "500ms", "status", "--json", seconds=5)
                    s = json.loads(out) if status == 0 else {}
                except (subprocess.TimeoutExpired, json.JSONDecodeError):
                    continue
                if s.get("leader") and s.get("quorum"):
                    return s["leader"]
        return None

    def load(self):
        for i, n in enumerate(self.names):
            self.clients[n] = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "--", self.options.client, "--socket", str(self.folder / n / "control.sock"), "--node", n,
                 "--guard", str(self.folder / "guard.sock"), "--history", str(self.folder / f"{n}.history.jsonl"),
                 "--notes", str(self.folder / f"{n}.notes.jsonl"), "--process", str(i * 32), "--seed", str(self.options.seed + i),
                 "--pace", str(self.options.pace)], stdin=subprocess.DEVNULL, stdout=open(self.folder / f"{n}.client.log", "wb"))

    def end(self):
        for p in self.clients.values():
            p.kill()
            p.wait()
        super().end()
        self.guard.shutdown()
        self.network.close()


class rack(loaded):
    """Each node under the shim. state: up, stopped (SIGSTOP), ending (SIGTERM), failing (its disk), down."""

    def __init__(self, folder, names, options):
        super().__init__(folder, names, options, network.network(names + CLIENTS * options.clients))
        self.new = set()  # nodes whose identity the others may not know yet
        self.stopped, self.asked, self.cannot = set(), [], {}
        self.services = {}  # the embedded application and the HTTP workload
        self.troubled = set()  # at the last look
        self.shims = {n: shim.control(self.folder / f"{n}.shim") for n in names}
        if why := self.network.can_shape("netem", "delay", "1ms"):
            self.cannot["netem"] = f"this kernel has no netem ({why}); loss by iptables and a slow queue take its place"
        if why := self.network.can_shape("tbf", "rate", "1mbit", "burst", "10kb", "latency", "10ms"):
            self.cannot["slow"] = f"this kernel has no tbf ({why})"

    # workloads

    def load(self):
        """The embedded application shares the first node's namespace, so it is partitioned and paused with that node's client."""
        super().load()
        o, first = self.options, self.names[0]
        host = [*network.inside(first), o.host, self.folder / "host", f"{self.network.addresses[first]}:{PORT + 1}", o.ttl, *self.seeds.split(",")]
        http = ["setpriv", "--pdeathsig", "KILL", "--", sys.executable, HERE / "service_load.py", self.folder, "".join(self.names), o.seed, o.pace]
        self.start_service("host", host)
        self.start_service("http", http)
        self.member_count += 1

    def start_service(self, name: str, words: list[object]) -> None:
        with open(self.folder / f"{name}.services.jsonl", "wb") as notes, open(self.folder / f"{name}.log", "wb") as log:
            self.services[name] = subprocess.Popen(list(map(str, words)), stdin=subprocess.PIPE, stdout=notes, stderr=log)

    def start_libraries(self) -> None:
        """Returns once the client libraries have been built, and each client holds its lock."""
        def has_begun() -> bool:
            return self.services["sessions"].poll() is not None or bool(checks.named(read_lines(self.folder, "sessions.services.jsonl"), "holding"))

        addresses = [f"{n}=http://{self.network.addresses[n]}:{API_PORT}" for n in self.names]
        self.start_service("sessions", ["setpriv", "--pdeathsig", "KILL", "--", sys.executable, HERE / "session_load.py", self.folder,
                                        network.space(CLIENTS), *addresses])
        check_eventually("the client libraries start", has_begun, within=600)

    def slow_down_disks(self) -> None:
        """The embedded application seldom gets a lock with slow disks, so it must have had one before."""
        check_eventually("the embedded application gets a lock", lambda: checks.named(read_lines(self.folder, "host.services.jsonl"), "hold"))
        for n in self.names:
            self.shims[n].set(sync_stall_ms=self.options.slow_disks)

    def flood(self, name, kind, seconds, judge):
        self.in_background([sys.executable, HERE / "floods.py", self.folder / name / "api.sock", kind, str(seconds)], judge)

    def signal_clients(self, name, what):
        self.clients[name].send_signal(what)
        if name == self.names[0]:
            self.services["host"].send_signal(what)

    # nodes

    def start(self, name, *more):
        words = [COTERIE, "run", "--name", name, "--bind", f"{self.network.addresses[name]}:{PORT}", "--insecure",
                 "--seeds", self.seeds, "--data", str(self.folder / name), "--config", str(self.folder / f"{name}.toml"), *more]
        if self.options.clients:
            words += ["--api", f"{self.network.addresses[name]}:{API_PORT}"]
        # Only the node itself is under the shim, not what brings it there.
        preload = [f"{k}={v}" for k, v in self.shims[name].environment(self.options.shim, self.folder / name).items()]
        with open(self.folder / f"{name}.log", "ab") as log:
            self.nodes[name] = subprocess.Popen([*network.inside(name), "env", *preload, *words], stdin=subprocess.DEVNULL,
                                                stdout=log, stderr=log)
        self.state[name] = "up"

    def await_signal_setup(self, name):
        """Just after start(), the process is still one of the wrappers or the loader, and SIGTERM would kill that."""
        process = self.nodes[name]

        def blocks_sigterm():
            mask = pathlib.Path(f"/proc/{process.pid}/status").read_text().partition("SigBlk:")[2].split()[0]
            return int(mask, 16) >> (signal.SIGTERM - 1) & 1
        check_eventually(f"{name} has set up its signals", lambda: process.poll() is not None or blocks_sigterm())

    def crash(self, name):
        if self.state[name] != "down":
            self.kill(name)
            self.state[name] = "down"

    def pause(self, name):
        self.signal(name, signal.SIGSTOP)
        self.state[name] = "stopped"
        self.note_trouble()

    def pause_client(self, name):
        self.signal_clients(name, signal.SIGSTOP)
        self.stopped.add(self.clients[name])
        self.note_trouble()

    def resume_client(self, name):
        self.note_trouble()
        self.signal_clients(name, signal.SIGCONT)
        self.stopped.discard(self.clients[name])

    def resume(self, name):
        self.note_trouble()
        if self.state[name] == "stopped":
            self.signal(name, signal.SIGCONT)
            self.state[name] = "up"

    def empty(self, name):
        shutil.rmtree(self.folder / name)
        self.new.add(name)

    def watch(self, report):
        """No node ends but by a fault."""
        for n in self.names:
            if self.state[n] in ("up", "stopped") and (status := self.nodes[n].poll()) is not None:
                # A new node is told to wait as long as the others still believe in the one before.
                if not (n in self.new and status == 1 and "is taken" in self.last_words(n)):
                    report(f"{n} goes on", False, (status, self.last_words(n)))
                self.state[n] = "down"
                self.start(n)

    # the command, without waiting for it

    def ask(self, name, words, judge):
        self.in_background(self.command(name, *words), judge)

    def in_background(self, command, judge):
        self.asked.append((subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True), judge))

    def note_trouble(self):
        """Only the rack ends a trouble, so one lasts from look to look, however long the rack was busy in between."""
        now = time.monotonic_ns()
        before = self.troubled
        self.troubled = {n for n in self.names
                         if self.state[n] != "up" or self.shims[n].get("sync_stall_ms") or self.clients.get(n) in self.stopped}
        for n in self.troubled:
            if n in before:
                self.trouble[n][-1][1] = now
            else:
                self.trouble[n].append([now - 500_000_000, now])

    def turn(self):
        self.note_trouble()
        for process, judge in list(self.asked):
            if process.poll() is not None:
                self.asked.remove((process, judge))
                judge(process.returncode, *process.communicate())

    def end(self):
        for p in [*self.services.values(), *(p for p, _ in self.asked)]:
            p.kill()
            p.wait()
        super().end()


class once:
    """Counts what is checked many times as one: says it when it fails, and at the end."""

    def __init__(self):
        self.seen = {}

    def __call__(self, what, good, seen=""):
        kind = what.split(" ", 1)[1]
        tried, failed = self.seen.get(kind, (0, 0))
        self.seen[kind] = (tried + 1, failed + (not good))
        if not good:
            check(what, False, seen)

    def finish(self):
        for kind, (tried, failed) in self.seen.items():
            if not failed:
                check(f"each node {kind} ({tried} times)", True)


def form(r):
    for n in r.names:
        r.start(n)
    waits = [subprocess.Popen(r.command(n, "members", "--wait", str(len(r.names)), "--timeout", "40s"), stdout=subprocess.DEVNULL) for n in r.names]
    return check("the nodes form a cluster", [p.wait() for p in waits] == [0] * len(waits))


def converge(r):
    waits = [subprocess.Popen(r.command(n, "members", "--wait", str(r.member_count), "--timeout", "60s"), stdout=subprocess.DEVNULL) for n in r.names]
    check("all see each other again", [p.wait() for p in waits] == [0] * len(waits))

    def states():
        return {n: (s.get("ready"), s.get("leader")) for n in r.names for s in [r.json(n, "status") or {}]}

    check_eventually("one leader, and all are ready", states, lambda found: len(set(found.values())) == 1 and all(found[r.names[0]]), within=40)
    check_eventually("all are voters", lambda: not r.incomplete(), within=40)


def drain(r):
    """First nobody begins anything, then everybody goes on to the end."""
    for c in r.clients.values():
        c.send_signal(signal.SIGUSR1)
    check_eventually("all clients come to rest", lambda: all("stopped" in (r.folder / f"{n}.client.log").read_text() for n in r.names), within=90)
    for c in r.clients.values():
        c.send_signal(signal.SIGUSR2)
    ended = {}
    until = time.monotonic() + 60
    for n, c in r.clients.items():
        try:
            ended[n] = c.wait(max(until - time.monotonic(), 0.1))
        except subprocess.TimeoutExpired:
            ended[n] = "still at it after 60 s"
    check("all journals are drained on all nodes", set(ended.values()) == {0}, ended)


def judge_services(r):
    """The HTTP workload ends last, because it reads the final state."""
    for name, process in r.services.items():
        process.stdin.close()
        check_eventually(f"the {name} workload exits", lambda: process.poll() is not None, within=90)
        check(f"the {name} workload completes", process.returncode == 0, (process.returncode, r.last_words(name)))
    notes = list(read_lines(r.folder, "*.services.jsonl"))
    check("the embedded application has held locks", any(n.get("node") == "host" for n in notes))
    for find, what in service_checks.CHECKS.items():
        check_none(what, list(find(notes)))
    print("notes of the services:", ", ".join(f"{len(same)} {what}" for (what,), same in checks.by(notes, "what").items()))


def judge_sessions(r: rack, player: faults.player) -> None:
    notes = list(read_lines(r.folder, "*.services.jsonl"))
    for missing in checks.named(notes, "missing"):
        skip(f"the {missing['language']} client keeps its sessions", "a tool that builds it is missing")
    print(*renewal_gaps.report(notes, player.spans, int(player.began * 1e9)), sep="\n")
    check_none("a client keeps its session while only one node at a time fails", list(renewal_gaps.avoidable_losses(notes, player.spans)))


def check_none(what, wrong):
    check(what, not wrong, f"{len(wrong)} times, the first {wrong[0]}"[:1500] if wrong else "")


def works(r):
    tries = {(n, k): subprocess.Popen(r.command(n, "lock", "exec", k, "--wait", "20s", "--", "true"), stderr=subprocess.DEVNULL)
             for n in r.names for k in LOCKS}
    check_eventually("every attempt to take a lock returns", lambda: all(p.poll() is not None for p in tries.values()), within=40)
    not_taken = {t: p.poll() for t, p in tries.items() if p.poll() != 0}
    held = not_taken and r.run(r.names[0], "lock", "list")
    check("every lock can be taken from every node", not not_taken, (not_taken, held))
    for p in tries.values():
        p.kill()
        p.wait()
    starts = r.folder / "starts.jsonl"

    def lines():
        return len(starts.read_text().splitlines()) if starts.exists() else 0

    before = lines()
    if not check_eventually("jobs go on", lambda: lines() - before, lambda started: started >= 3, within=40):
        print(*r.run(r.names[0], "job", "list"))
    runs, until = [], time.monotonic_ns()
    for job in JOBS:
        for x in r.json(r.names[0], "job", "history", job, "--max", "1000") or []:
            runs.append(dict(x, job=job))
    return runs, until


def stop_all(r):
    for n in r.names:
        r.signal(n, signal.SIGTERM)
    ended = {}
    for n in r.names:
        try:
            ended[n] = r.nodes[n].wait(20)
        except subprocess.TimeoutExpired:
            ended[n] = "still running"
    check("SIGTERM ends each with 0", set(ended.values()) == {0}, ended)


def read_lines(folder, pattern):
    """Lines that were cut short by a kill are left out."""
    for path in sorted(pathlib.Path(folder).glob(pattern)):
        for line in path.read_text(errors="replace").splitlines():
            try:
                yield json.loads(line)
            except json.JSONDecodeError:
                pass


def judge(r, runs, until, quiet):
    """Direct checks on what was recorded, then the outside checker's opinion."""
    def exported(o):  # a fence is a plain number there
        return {k: v["fence"] if isinstance(v, dict) and "fence" in v else v for k, v in o.items()}

    history = sorted(read_lines(r.folder, "*.history.jsonl"), key=lambda o: o["call"])
    notes = list(read_lines(r.folder, "*.notes.jsonl"))
    starts = list(read_lines(r.folder, "starts.jsonl"))
    for what, wrong in checks.all_of_them(history, notes, starts, runs, until, r.guard.writes, r.guard.versions, quiet, r.trouble, r.set_back):
        check_none(what, wrong)
    models = {"lock": ("acquire", "release", "lost"), "journal": ("append", "read")}
    for model, operations in models.items():
        path = r.folder / f"history-{model}.jsonl"
        path.write_text("".join(json.dumps(exported(o)) + "\n" for o in history if o["op"] in operations))
        if checker := os.environ.get("CHECK_HISTORY"):
            done = subprocess.run([checker, "--model", model, str(path)], capture_output=True, text=True)
            check(f"the history of the {model}s is linearizable", done.returncode == 0, (done.stdout + done.stderr)[-2000:])
        else:
            skip(f"the history of the {model}s is linearizable", "CHECK_HISTORY is not set")
    return history, starts


def summary(r, player, history, starts, seconds):
    known = sum(o["return"] is not None for o in history)
    refused = sum(isinstance(o["output"], dict) and "error" in o["output"] for o in history)
    print(f"{len(history)} operations: {known - refused} acknowledged, {refused} refused, {len(history) - known} unknown; {len(starts)} job starts, "
          f"{len(r.guard.writes)} guarded writes")
    print(f"{sum(v for k, v in player.counts.items() if k != 'bytes lost')} faults in {seconds:.0f} s: "
          + ", ".join(f"{v} {k}" for k, v in sorted(player.counts.items())))
    for kind, why in r.cannot.items():
        print(f"without {kind}: {why}")


def parse():
    p = argparse.ArgumentParser()
    p.add_argument("--seconds", type=float, default=45)
    p.add_argument("--minutes", type=float)
    p.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1_000_000))
    p.add_argument("--schedule", type=pathlib.Path)
    p.add_argument("--only", type=lambda s: set(s.split(",")))
    p.add_argument("--without", type=lambda s: set(s.split(",")), default=set())
    p.add_argument("--nodes", type=int, default=5)
    p.add_argument("--pace", type=float)
    p.add_argument("--ttl", type=int, default=3)
    p.add_argument("--keep", type=pathlib.Path)
    p.add_argument("--clients", action="store_true")
    p.add_argument("--serial", action="store_true")
    p.add_argument("--slow-disks", type=int, default=0)
    o = p.parse_args()
    if o.slow_disks and not o.serial:
        p.error("--slow-disks needs --serial, because other faults change the speed of the disks")
    o.clients |= o.serial
    kinds = set(renewal_gaps.SERIAL) if o.serial else {k for _, choices in faults.LANES.values() for k in choices}
    if unknown := ((o.only or set()) | o.without) - kinds:
        p.error(f"no fault is called {', '.join(sorted(unknown))}: there are {', '.join(sorted(kinds))}")
    o.kinds = (o.only or kinds) - o.without
    if o.minutes:
        o.seconds = o.minutes * 60
    o.pace = o.pace or (1 if o.seconds <= 120 else 4)
    o.client, o.shim, o.host = os.environ["CHAOS_CLIENT"], os.environ["CHAOS_SHIM"], os.environ["SERVICE_HOST"]
    return o


def schedule(o: argparse.Namespace) -> list[dict]:
    if o.schedule:
        return [json.loads(x) for x in o.schedule.read_text().splitlines()]
    return faults.draw_serial(o.seed, o.seconds, o.kinds) if o.serial else faults.draw(o.seed, o.seconds, o.nodes, o.kinds)


def run(r, o):
    """Healthy, then faults, then healed: the load goes on through all of it."""
    if not form(r):
        return
    if o.clients:
        r.start_libraries()
    r.load()
    quiet = [[time.monotonic_ns(), 0]]
    time.sleep(3)
    quiet[0][1] = time.monotonic_ns()
    if o.slow_disks:
        r.slow_down_disks()
    report = once()
    with open(r.folder / "schedule.jsonl", "w") as trail:
        player = faults.player(r, schedule(o), trail, report)
        while player.now() < o.seconds + 0.5 and results["failed"] < 20:
            player.turn()
            r.turn()
            r.watch(report)
            time.sleep(0.02)
        seconds = player.now()
        player.heal()
        while player.todo:
            player.turn()
            time.sleep(0.02)
        while r.asked:
            r.turn()
            time.sleep(0.02)
    report.finish()
    converge(r)
    time.sleep(3)
    quiet.append([time.monotonic_ns(), 0])
    time.sleep(5)
    quiet[1][1] = time.monotonic_ns()
    status, *printed = r.run(r.names[0], "cluster", "verify")
    check("all replicas are equal", status == 0, printed)
    judge_services(r)
    if o.clients:
        judge_sessions(r, player)
    drain(r)
    runs, until = works(r)
    stop_all(r)
    history, starts = judge(r, runs, until, quiet)
    summary(r, player, history, starts, seconds)


def main():
    o = parse()
    if o.keep:
        o.keep.mkdir(parents=True, exist_ok=True)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="coterie-rack-", dir=o.keep))
    with network.ended_in_any_case(lambda: rack(folder, "abcdefgh"[:o.nodes], o), folder) as r:
        print(f"seed {o.seed}, {o.seconds:.0f} s of faults on {o.nodes} nodes in {folder}", flush=True)
        run(r, o)
    if results["failed"] or o.keep:
        print(f"logs, histories and schedule.jsonl are in {folder}")
    else:
        shutil.rmtree(folder)
    finish()


if __name__ == "__main__":
    main()
