"""Runs one driver with its own new cluster, and measures the CPU time of both.

Without a further argument, a driver prints the names of its operations. With one of them, it answers each input line with a number:

  prepare NAME COUNT LENGTH TALLY   opens what the operation needs, and prints 0. Objects of earlier sizes stay open.
  call TIMES                        runs this many steps, and prints the number of correct results.
  clock                             prints the CPU time of the commands so far. Only the CLI's driver has it.

An operation that only receives has no steps. It prints TALLY whenever that many more events have arrived.
"""

import contextlib
import functools
import os
import pathlib
import select
import signal
import statistics
import subprocess
import time
from collections.abc import Iterator

from builds import output
from cpu_clock import cpu_seconds
from drivers.api import Api
from interfaces import Interface, Tree
from nodes import LONG_TIMERS, cluster, workspace
from ports import free_ports
from report import Cost
from waiting import eventually
from workloads import Scene, Workload

TIMEOUT = 120
ROUNDS, ROUND_SECONDS, SIZE_SECONDS = 3, 0.04, 0.5


class Rig:
    def __init__(self, workload: Workload, interface: Interface, driver: subprocess.Popen[bytes], nodes: list[int], api: Api) -> None:
        self.workload, self.interface, self.driver, self.nodes, self.api = workload, interface, driver, nodes, api

    @functools.cached_property
    def compiler_statistics(self) -> list[pathlib.Path]:
        """Has a file for each compiler thread of a JVM. It begins with the thread's CPU time in nanoseconds."""
        files = []
        for task in pathlib.Path(f"/proc/{self.driver.pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if "CompilerThre" in (task / "comm").read_text():
                    files.append(task / "schedstat")
        return files

    def receive(self) -> float:
        assert self.driver.stdout
        if not select.select([self.driver.stdout], [], [], TIMEOUT)[0]:
            raise RuntimeError(f"the driver has not answered for {TIMEOUT} s")
        if not (line := self.driver.stdout.readline()):
            raise RuntimeError("the driver has exited")
        return float(line)

    def ask(self, line: str) -> float:
        assert self.driver.stdin
        self.driver.stdin.write(f"{line}\n".encode())
        return self.receive()

    def clocks(self) -> tuple[float, float]:
        """Returns the CPU time of the client and that of all nodes."""
        client, nodes = 0.0, sum(map(cpu_seconds, self.nodes))
        if self.interface.kind == "client":
            compiling = sum(int(file.read_text().split()[0]) for file in self.compiler_statistics) / 1e9
            client = cpu_seconds(self.driver.pid) - compiling
        elif self.interface.kind == "cli":
            client = self.ask("clock")
        return client, nodes

    def await_quiet(self) -> None:
        """Waits up to a second for the background work that the setup has caused."""
        for _ in range(50):
            before = sum(self.clocks())
            time.sleep(0.02)
            if sum(self.clocks()) - before < 0.004:
                return

    def prepare(self, size: int) -> Scene:
        scene = Scene(self.api, f"bench{size}.x", size, self.workload.shape(size))
        self.workload.setup(scene)
        self.ask(f"prepare {scene.name} {scene.shape.count} {scene.shape.length} {scene.shape.tally}")
        self.await_quiet()
        return scene

    def run_steps(self, scene: Scene, steps: int) -> tuple[float, float]:
        """Returns the CPU time of the client and the nodes. Raises RuntimeError if the driver has not done all the work."""
        self.workload.refill(scene)
        before = self.clocks()
        if self.workload.trigger:
            self.workload.trigger(scene)
            tally = self.receive()
            self.workload.finish(scene)
        else:
            tally = self.ask(f"call {steps}")
        time.sleep(0.001)  # The clock of another process includes a thread's latest work only when that thread waits, or at the next tick.
        after = self.clocks()
        if tally != steps * scene.shape.tally:
            raise RuntimeError(f"at size {scene.size}, the driver had {tally:.0f} correct results instead of {steps * scene.shape.tally}")
        return after[0] - before[0], after[1] - before[1]

    def run_round(self, scene: Scene, seconds: float) -> tuple[Cost, float]:
        """Runs at least one step, and continues for this much CPU time. Returns their cost and that time."""
        client, nodes, steps, began = 0.0, 0.0, 0, time.monotonic()
        share_of_waiting = 0.25 if self.workload.trigger else 0  # Some events are delayed on purpose, and would take long to use up the time.
        while (spent := max(client + nodes, (time.monotonic() - began) * share_of_waiting)) <= seconds or not steps:
            more = 1 if self.workload.trigger or not spent else max(1, int(steps * min(4, seconds / spent - 0.9)))
            times = self.run_steps(scene, more)
            client, nodes, steps = client + times[0], nodes + times[1], steps + more
        scale = 1e6 / steps / (scene.shape.items or scene.shape.tally)
        return Cost(max(client, 0) * scale if self.interface.kind in ("client", "cli") else None, nodes * scale), spent

    def median_round(self, scene: Scene) -> Cost:
        """Slow steps get fewer rounds."""
        rounds = [self.run_round(scene, ROUND_SECONDS)]
        while len(rounds) < ROUNDS and sum(spent for _, spent in rounds) < SIZE_SECONDS:
            rounds.append(self.run_round(scene, ROUND_SECONDS))
        costs = {cost.total: cost for cost, _ in rounds}
        return costs[statistics.median_low(costs)]

    def measure(self) -> list[Cost]:
        """Warms up at the smallest size, and returns the cost at each size."""
        first = self.prepare(self.workload.sizes[0])
        self.run_round(first, self.interface.warm_up)
        return [self.median_round(first), *(self.median_round(self.prepare(first.size * factor)) for factor in (10, 100))]


def node_settings(workload: Workload, tree: Tree, folder: pathlib.Path) -> dict[str, str]:
    settings = {**LONG_TIMERS, "no-busy-wait": "true"}
    if len(workload.nodes) == 1:
        settings["bootstrap"] = "single"
    else:
        (folder / "key").touch(0o600)
        (folder / "key").write_text(output(tree.program, "key", "generate"))
        settings["key"] = f"{folder}/key"
    if workload.tls:
        output("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-subj", "/CN=bench",
               "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", "api.key", "-out", "api.pem", cwd=folder)
        settings |= {"api": f"127.0.0.1:{free_ports(1)[0]}", "api-certificate": f"{folder}/api.pem", "api-certificate-key": f"{folder}/api.key"}
    return settings


@contextlib.contextmanager
def running(workload: Workload, interface: Interface, tree: Tree, command: list[str]) -> Iterator[Rig]:
    with workspace("coterie-bench-") as name, contextlib.ExitStack() as stack:
        folder = pathlib.Path(name)
        nodes, settings = cluster(folder, workload.nodes, program=tree.program), node_settings(workload, tree, folder)

        def start(words: list[str], log: str, environment: dict[str, str]) -> subprocess.Popen[bytes]:
            process = stack.enter_context(subprocess.Popen(
                words, env=os.environ | environment, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                stderr=stack.enter_context(open(folder / f"{log}.log", "w")), start_new_session=True))
            stack.callback(os.killpg, process.pid, signal.SIGKILL)
            return process

        def start_node(node: str) -> subprocess.Popen[bytes]:
            own = settings | {"name": node, "data": f"{folder}/{node}", "bind": f"127.0.0.1:{nodes.ports[node]}", "seeds": nodes.seeds}
            words = [*command, workload.operation] if (node, interface.kind) == ("a", "embedded") else [tree.program, "run"]
            return start(words, node, {f"COTERIE_NODE_{key.upper().replace('-', '_')}": value for key, value in own.items()})

        processes = {node: start_node(node) for node in workload.nodes}
        apis = {node: Api(f"{folder}/{node}") for node in workload.nodes}
        eventually(lambda: all(api.is_ready() for api in apis.values()), closely=True)
        leader = workload.nodes[:2][-1]
        if leader != "a":
            eventually(lambda: nodes.run("a", "cluster", "transfer", leader)[0] == 0)
        environment = {"COTERIE_API": f"{folder}/a"}
        if workload.tls:
            token = nodes.must("a", "token", "add", "bench").strip()
            environment = {"COTERIE_API": f"https://{settings['api']}", "COTERIE_CA": settings["api-certificate"], "COTERIE_TOKEN": token}
        driver = processes["a"] if interface.kind == "embedded" else start([*command, workload.operation], "driver", environment)
        yield Rig(workload, interface, driver, [process.pid for process in processes.values()], apis[leader])
