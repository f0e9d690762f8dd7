#!/usr/bin/env python3
"""Coterie beside etcd and NATS JetStream, in one run on this machine: tools/bench_peers.

usage: peers.py COTERIE DRIVERS [--what append|read|kv|queue|invalidate|lock|failover] [--in-flight 1,64,256] [--seconds S]
                [--rounds N] [--size BYTES] [--times N] [--json]
  COTERIE is the command; DRIVERS is the directory of peer_etcd and its like. What is not installed is left out, and said.
Three servers of each on loopback, each system by itself, in turns; the median of the rounds. Each is driven by its own
protocol from one client on one connection to the server that leads (read: to one that follows), so many requests under
way, each answered by itself. `bare` is no system: three processes with the same threads and messages, and nothing else,
the floor (bare.cpp).
"""

import argparse
import json
import os
import pathlib
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "integration"))

from ports import free_ports


def arguments():
    p = argparse.ArgumentParser(prog="tools/bench_peers", description="Coterie beside etcd and NATS JetStream, in one run.")
    p.add_argument("coterie")
    p.add_argument("drivers", type=pathlib.Path)
    p.add_argument("--what", choices=["append", "read", "kv", "queue", "invalidate", "lock", "failover"], default="append")
    p.add_argument("--in-flight", default="", help="1,64,256 for append, 1,64 for read, kv and invalidate, 64 for queue; 8 clients that want one lock")
    p.add_argument("--seconds", type=float, default=5)
    p.add_argument("--rounds", type=int, default=3)
    p.add_argument("--size", type=int, default=200)
    p.add_argument("--times", type=int, default=6, help="how often a leader goes, of failover")
    p.add_argument("--json", action="store_true")
    return p.parse_args()


def processor_seconds(processes):
    """User and kernel, of all threads (proc(5))."""
    ticks = 0
    for p in processes:
        fields = pathlib.Path(f"/proc/{p.pid}/stat").read_text().rsplit(")", 1)[1].split()
        ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


class servers:
    """Three processes in a directory of their own, ended by their process ids."""

    def __init__(self, commands, folder):
        self.commands = commands
        self.log = open(folder / "log", "wb")
        self.processes = [self.start(i) for i in range(len(commands))]

    def start(self, i):
        return subprocess.Popen(self.commands[i], stdout=self.log, stderr=self.log)

    def restart(self, i):
        """After it was killed."""
        self.processes[i].wait()
        self.processes[i] = self.start(i)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for p in self.processes:
            p.send_signal(signal.SIGTERM)
        for p in self.processes:
            try:
                p.wait(10)
            except subprocess.TimeoutExpired:
                p.kill()
                p.wait()
        self.log.close()


def etcd(folder):
    clients, peers = free_ports(3), free_ports(3)
    members = ",".join(f"n{i}=http://127.0.0.1:{p}" for i, p in enumerate(peers))
    commands = [
        ["etcd", "--name", f"n{i}", "--data-dir", str(folder / f"n{i}"), "--log-level", "error",
         "--listen-client-urls", f"http://127.0.0.1:{clients[i]}", "--advertise-client-urls", f"http://127.0.0.1:{clients[i]}",
         "--listen-peer-urls", f"http://127.0.0.1:{peers[i]}", "--initial-advertise-peer-urls", f"http://127.0.0.1:{peers[i]}",
         "--initial-cluster", members, "--initial-cluster-state", "new", "--quota-backend-bytes", str(8 << 30)]
        for i in range(3)
    ]
    return commands, [f"127.0.0.1:{p}" for p in clients]


def nats(folder):
    clients, routes = free_ports(3), free_ports(3)
    names = [f"127.0.0.1:{p}" for p in clients]
    commands = []
    for i in range(3):
        config = folder / f"n{i}.conf"
        # Names may hold anything without blanks; the driver finds the leader by it.
        config.write_text(
            f'server_name: "{names[i]}"\nlisten: "{names[i]}"\n'
            f'jetstream {{ store_dir: "{folder / f"n{i}"}", sync_interval: always }}\n'
            f'cluster {{ name: bench, listen: "127.0.0.1:{routes[i]}", routes: ['
            + ", ".join(f'"nats://127.0.0.1:{r}"' for r in routes) + "] }\n")
        commands.append(["nats-server", "-c", str(config)])
    return commands, names


def bare(program, folder):
    places = [f"127.0.0.1:{p}" for p in free_ports(3)]
    return [[str(program), "serve", str(i), ",".join(places), str(folder / f"file{i}")] for i in range(3)], places


def run_peer(driver, make, in_flight, a):
    rows = []
    with tempfile.TemporaryDirectory(prefix="coterie-peers.") as d:
        commands, endpoints = make(pathlib.Path(d))
        with servers(commands, pathlib.Path(d)) as s:
            # What etcd has as a put and a read is that of its values.
            jobs = {"append": "put", "read": "get"} if a.what == "kv" else {a.what: None}
            runs = [(w, name, n) for w, name in jobs.items() for n in in_flight]
            if a.what == "queue":
                runs = [("handler", "add to handler", 1)] + [("queue", "added, taken and done", n) for n in in_flight]
            for what, name, n in runs:
                before = processor_seconds(s.processes)
                done = subprocess.run([str(driver), what, ",".join(endpoints), str(n), str(a.seconds), str(a.size)],
                                      capture_output=True, text=True, timeout=120 + 3 * a.seconds)
                if done.returncode != 0:
                    log = (pathlib.Path(d) / "log").read_text(errors="replace")[-2000:]
                    sys.exit(f"{driver.name}: {done.stderr.strip()}\n{log}")
                row = json.loads(done.stdout)
                row["what"] = name or row["what"]
                # The warm-up is a fifth of what is counted, at the same rate.
                row["cpu_us_per_op"] = (processor_seconds(s.processes) - before) * 1e6 / max(1, row["samples"] * 1.2)
                rows.append(row)
    return rows


def run_etcd_failover(driver, a):
    """From the end of a leader to the first put that began after it and that another server answered."""
    def words(what, *endpoints):
        return [str(driver), what, ",".join(endpoints), "1", "20", str(a.size)]

    def ask(what, endpoints):
        return subprocess.run(words(what, *endpoints), capture_output=True, text=True, timeout=60, check=True).stdout.strip()

    def once(how, s, endpoints):
        leads = endpoints.index(ask("leader", endpoints))
        with subprocess.Popen(words("watch", endpoints[(leads + 1) % 3]), stdout=subprocess.PIPE, text=True) as writes:
            writes.stdout.readline()
            begun = time.monotonic_ns()
            if how == "transfer":
                ask("transfer", endpoints)
                begun = time.monotonic_ns()  # the command's own start takes longer than what it asks for: from its end
            else:
                s.processes[leads].send_signal(signal.SIGKILL if how == "killed" else signal.SIGSTOP)
            answered = next((int(end) for start, end in map(str.split, writes.stdout) if int(start) > begun), None)
            writes.kill()
        if answered is None:
            sys.exit(f"etcd: no put was answered within 20 s after a leader was {how}")
        if how == "killed":
            s.restart(leads)
        elif how == "stopped":
            s.processes[leads].send_signal(signal.SIGCONT)
        return (answered - begun) / 1e3

    rows = []
    with tempfile.TemporaryDirectory(prefix="coterie-peers.") as d:
        commands, endpoints = etcd(pathlib.Path(d))
        with servers(commands, pathlib.Path(d)) as s:
            for how in ("killed", "stopped", "transfer"):
                us = sorted(once(how, s, endpoints) for _ in range(a.times))
                rows.append({"what": how, "system": "etcd", "in_flight": 1, "ops_per_s": None, "p50_us": us[len(us) // 2],
                             "p99_us": us[-1], "cpu_us_per_op": None})
    return rows


def run_coterie(a, in_flight):
    words = [a.coterie, "--json", "bench", a.what, "--size", str(a.size)]
    words += {"lock": ["--lasts", f"{a.seconds}s", "--clients", str(in_flight[-1])], "failover": ["--times", str(a.times)]}.get(
        a.what, ["--lasts", f"{a.seconds}s", "--in-flight", ",".join(map(str, in_flight))])
    done = subprocess.run(words, capture_output=True, text=True, timeout=300 + 10 * a.seconds)
    if done.returncode != 0:
        sys.exit(f"coterie bench: {done.stderr.strip()}")
    out = json.loads(done.stdout)
    return out["floor"], out["rows"]


def main():
    a = arguments()
    usual = {"append": "1,64,256", "read": "1,64", "kv": "1,64", "queue": "64", "invalidate": "1,64", "lock": "8"}
    in_flight = [int(n) for n in (a.in_flight or usual.get(a.what, "1")).split(",")]
    if a.what == "lock":
        in_flight = [1, in_flight[-1]]
    floor_of = a.drivers / "peer_bare"
    of_etcd = ("etcd", "etcd", "peer_etcd_lock" if a.what == "lock" else "peer_etcd", etcd)
    of_bare = ("bare", None, "peer_bare", lambda folder: bare(floor_of, folder))
    peers = {"append": [of_bare, of_etcd, ("jetstream", "nats-server", "peer_nats", nats)], "read": [of_bare, of_etcd],
             "invalidate": [("nats", "nats-server", "peer_nats", nats)], "queue": [("jetstream", "nats-server", "peer_nats", nats)],
             }.get(a.what, [of_etcd])
    present = []
    for name, program, driver, make in peers:
        if program and not shutil.which(program):
            print(f"{name}: {program} is not installed: left out", file=sys.stderr)
        elif not (a.drivers / driver).exists():
            print(f"{name}: {driver} was not built (its client library is not installed): left out", file=sys.stderr)
        else:
            present.append((a.drivers / driver, make))
    floors, seen = [], {}
    for _ in range(a.rounds):
        floor, rows = run_coterie(a, in_flight)
        floors.append(floor)
        for driver, make in present:
            if a.what == "failover":
                rows += run_etcd_failover(driver, a)
            else:
                rows += run_peer(driver, make, in_flight, a)
        for r in rows:
            seen.setdefault((r["what"], r["system"], r["in_flight"]), []).append(r)
    # Nobody counts the processor time of a lock, nor the failovers of a second.
    middle = lambda rows, field: statistics.median(r[field] or 0 for r in rows)
    table = [
        {"what": what, "system": system, "in_flight": n,
         **{f: middle(rows, f) for f in ("ops_per_s", "p50_us", "p99_us", "cpu_us_per_op")}}
        for (what, system, n), rows in seen.items()
    ]
    floor = {f: middle(floors, f) for f in floors[0]}
    if a.json:
        print(json.dumps({"floor": floor, "rounds": a.rounds, "rows": table}))
        return
    print(f"{a.size} bytes, 3 servers on this machine, median of {a.rounds} rounds; the floor: a round trip over loopback "
          f"{floor['rtt_us']:.0f} us, an fdatasync with 3 processes at it {floor['fdatasync_us']:.0f} us")
    print(f"{'WHAT':<34}{'SYSTEM':<12}{'IN FLIGHT':>10}{'PER SECOND':>12}{'P50':>14}{'P99':>14}{'CPU/OP':>10}")
    for what in dict.fromkeys(r["what"] for r in table):
        for n in sorted({r["in_flight"] for r in table}):
            for r in table:
                if (r["what"], r["in_flight"]) == (what, n):
                    print(f"{what:<34}{r['system']:<12}{n:>10}{r['ops_per_s']:>12.0f}{r['p50_us']:>11.1f} us{r['p99_us']:>11.1f} us"
                          f"{r['cpu_us_per_op']:>7.0f} us")


if __name__ == "__main__":
    main()
