#!/usr/bin/env python3
"""A benchmark: three nodes with a quarter of a CPU and 512 MiB each get ten times the load that they can serve.

For each kind of request it finds the peak rate with 3, 12 and 48 clients that wait for their answers. Then requests arrive
at ten times that rate, whatever the nodes answer. A request is useful if it succeeds within 10 s. Meanwhile a bystander at
each node holds a lock. COTERIE names the CLI. It needs root and cgroup v1, or else --wrap, for example:
--wrap 'systemd-run --scope -q -p CPUQuota=25% -p MemoryMax=512M'"""

import argparse
import asyncio
import collections
import contextlib
import itertools
import os
import pathlib
import re
import resource
import shlex
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "integration"))

from async_http import BROKEN, call, request  # noqa: E402
from floods import REQUESTS, prepare  # noqa: E402
from harness import default_cluster  # noqa: E402
from nodes import eventually, workspace  # noqa: E402

LIMITS = {"cpu": ("cpu.cfs_quota_us", 25_000), "memory": ("memory.limit_in_bytes", 512 << 20)}


def limited(name, cleanup):
    """Returns a command prefix that runs a node in new cgroups below this process's own."""
    joins = ""
    for controller, (file, limit) in LIMITS.items():
        own = re.search(rf"[:,]{controller}(?:,\w+)*:(.*)", pathlib.Path("/proc/self/cgroup").read_text())
        if not own or os.geteuid() != 0:
            sys.exit("overload.py needs root and cgroup v1, or the option --wrap")
        group = pathlib.Path(f"/sys/fs/cgroup/{controller}{own[1]}/coterie-{os.getpid()}-{name}")
        group.mkdir()
        cleanup.callback(group.rmdir)
        cleanup.callback(eventually, lambda procs=group / "cgroup.procs": not procs.read_text())
        (group / file).write_text(str(limit))
        joins += f"echo $$ >{shlex.quote(str(group))}/cgroup.procs && "
    return ["sh", "-c", joins + 'exec "$@"', "sh"]


class Load:
    def __init__(self, sockets, kind):
        self.sockets, self.kind, self.outcomes = itertools.cycle(sockets), kind, collections.Counter()

    async def send(self, until):
        outcome, problem = await call(next(self.sockets), *REQUESTS[self.kind], seconds=10, parse=False)
        if time.monotonic() <= until:
            self.outcomes[problem["code"] if problem else outcome] += 1

    async def closed_loop(self, clients, seconds):
        async def client(until):
            while time.monotonic() < until:
                await self.send(until)

        await asyncio.gather(*(client(time.monotonic() + seconds) for _ in range(clients)))
        return self.outcomes["done"] / seconds

    async def open_loop(self, rate, seconds):
        """Returns the rate at which it managed to send."""
        began, sent = time.monotonic(), 0
        async with asyncio.TaskGroup() as tasks:
            while (passed := time.monotonic() - began) < seconds:
                for _ in range(min(int(passed * rate) - sent, 200)):
                    tasks.create_task(self.send(began + seconds))
                    sent += 1
                await asyncio.sleep(0.005)
        return sent / seconds


async def bystander(socket, name, held):
    with contextlib.suppress(*BROKEN):
        async with request(socket, f"POST locks/{name}") as stream:
            while await stream.line():
                held.add(name)


async def measure(c, kind, seconds):
    sockets, held = [str(c.folder / n / "api.sock") for n in "abc"], set()
    assert (await prepare(sockets[0]))[0] == "done"
    assert (await call(sockets[0], "PUT queues/flood", {"most_entries": 100_000_000}))[0] == "done"
    holders = [asyncio.create_task(bystander(socket, n, held)) for n, socket in zip("abc", sockets)]
    async with asyncio.timeout(30):
        while len(held) < 3:
            await asyncio.sleep(0.05)
    term = c.json("a", "status")["term"]
    peak = max([await Load(sockets, kind).closed_loop(clients, seconds / 4) for clients in (3, 12, 48)])
    load = Load(sockets, kind)
    offered = await load.open_loop(10 * peak, seconds)
    useful, lost = load.outcomes["done"] / seconds, sum(h.done() for h in holders)
    elections = max((c.json(n, "--timeout", "30s", "status") or {}).get("term", term) for n in "abc") - term
    memory = [int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{c.nodes[n].pid}/status").read_text())[1]) >> 10 for n in c.running()]
    print(f"{kind}: peak {peak:.0f}/s, offered {offered:.0f}/s, useful {useful:.0f}/s ({useful / peak:.0%}); {lost} locks lost, "
          f"{elections} elections, {3 - len(memory)} nodes died, peak memory {memory} MiB; {dict(load.outcomes)}", flush=True)
    if lost or elections:
        for name in "abc":
            print({k: n for k, n in (c.json(name, "status") or {}).get("counters", {}).items() if k.startswith("raft_") and n}, file=sys.stderr)
            print(f"The end of {name}'s log:", *(c.folder / f"{name}.log").read_text().splitlines()[-15:], sep="\n  ", file=sys.stderr)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=REQUESTS)
    parser.add_argument("--seconds", type=float, default=20)
    parser.add_argument("--wrap", type=shlex.split, help="a command prefix that limits a node")
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    for kind in [options.only] if options.only else REQUESTS:
        with workspace("coterie-overload-") as folder, contextlib.ExitStack() as cleanup:
            c = default_cluster(folder)
            prefixes = {n: options.wrap or limited(n, cleanup) for n in "abc"}
            cleanup.callback(c.end)
            for name, prefix in prefixes.items():
                c.inside = prefix
                c.start(name)
            c.all_ready()
            asyncio.run(measure(c, kind, options.seconds))


if __name__ == "__main__":
    main()
