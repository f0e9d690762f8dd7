"""Nodes with a key on the hosts of a wan, and what the scenarios ask them. Knows no scenario."""

import argparse
import contextlib
import http.client
import json
import pathlib
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import api
import checks
import network
import rack
from harness import check_eventually
from nodes import COTERIE, check
from wan import wan

VOTERS = "abcde"
SPREAD: dict[str, float] = {"ab": 0, "c": 10, "d": 20, "e": 40}


class no_use_going_on(Exception):
    """A check has failed that the rest of the scenario builds on."""


def need(what: str, read: Callable[[], object], **options: Any) -> None:
    if not check_eventually(what, read, **options):
        raise no_use_going_on


@contextlib.contextmanager
def timed(what: str) -> Iterator[None]:
    began = time.monotonic()
    yield
    print(f"       {what}: {time.monotonic() - began:.1f} s", flush=True)


class listener(threading.Thread):
    """Keeps the lines of a stream of the HTTP API. The first has come when it is made."""

    def __init__(self, stream: api.answer) -> None:
        super().__init__(daemon=True)
        if stream.status != 200:
            raise OSError(f"no stream: {stream.body}")
        self.stream, self.lines = stream, [stream.line(beats=True)]
        self.start()

    def run(self) -> None:
        with contextlib.suppress(Exception):  # its node is killed at the end
            while line := self.stream.line():
                self.lines.append(line)

    def of(self, kind: str, since: int = 0) -> list[dict[str, Any]]:
        return [line for line in self.lines[since:] if line["type"] == kind]


class stage(rack.loaded):
    """a to e found the cluster and vote. Other hosts have a node when a scenario starts one, which is an observer."""

    def __init__(self, folder: pathlib.Path, sites: dict[str, float], options: argparse.Namespace) -> None:
        super().__init__(folder, VOTERS, options, wan(sites))
        self.by_name: set[str] = set()  # nodes that listen at any address, and are known by a host name
        subprocess.run([COTERIE, "key", "generate", str(folder / "key")], check=True, capture_output=True)
        self.publish_names()

    def publish_names(self) -> None:
        (self.folder / "hosts").write_text("".join(f"{address} {name}.sites.test\n" for name, address in self.network.addresses.items()))

    def start(self, name: str, *more: str) -> None:
        place = ["--bind", f"{self.network.addresses[name]}:{rack.PORT}"]
        if name in self.by_name:
            place = ["--bind", f"0.0.0.0:{rack.PORT}", "--advertise", f"{name}.sites.test:{rack.PORT}"]
        config = ["--config", str(self.folder / f"{name}.toml")] if name in VOTERS else []
        # `ip netns exec` gives each process mounts of its own.
        before = ["sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(self.folder / "hosts")]
        words = [COTERIE, "run", "--name", name, *place, "--seeds", self.seeds, "--data", str(self.folder / name),
                 "--standbys", "0", "--key", str(self.folder / "key"), *config, *more]
        with open(self.folder / f"{name}.log", "ab") as log:
            self.nodes[name] = subprocess.Popen([*network.inside(name), *before, *words], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.state[name] = "up"

    def form(self) -> None:
        for name in VOTERS:
            self.start(name)
        need("five voters form a cluster", lambda: self.agreed_leader() and not self.incomplete(), seen=self.told())

    # asking

    def door(self, name: str) -> api.door:
        return api.door(self.folder / name / "api.sock")

    def look(self, name: str, what: str) -> Any:
        """As `coterie WHAT --json`, but without a process. None: it does not answer."""
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(api.over_socket(self.folder / name / "api.sock")) as c:
            c.timeout = 5
            c.request("GET", f"/v1/{what}")
            if (response := c.getresponse()).status == 200:
                answer = json.load(response)
                return answer.get("items", answer)
        return None

    def status(self, name: str) -> dict[str, Any]:
        return self.look(name, "status") or {}

    def members(self, name: str) -> dict[str, dict[str, Any]]:
        return {m["name"]: m for m in self.look(name, "members") or []}

    def told(self, names: str = VOTERS) -> "lazily":
        return lazily(lambda: {n: [s.get(k) for k in ("leader", "term", "ready", "leader_reason", "warnings")] for n in names for s in [self.status(n)]})

    def agreed_leader(self, names: str = VOTERS) -> str | None:
        """Who leads, when all of these are ready and say the same."""
        leaders = set()
        for name in names:
            status = self.status(name)
            leaders.add(status.get("leader"))
            if not status.get("ready") or len(leaders) > 1:
                return None
        return leaders.pop()

    def is_led_by(self, candidates: str, names: str = VOTERS) -> bool:
        return self.status(names[0]).get("leader") in set(candidates) and self.agreed_leader(names) in set(candidates)

    def term(self, names: str = VOTERS) -> int:
        return max(self.status(n).get("term", 0) for n in names)

    def appends(self, name: str) -> bool:
        with contextlib.suppress(OSError):
            return bool(self.door(name)("POST", "journals/signs", "alive", timeout_ms=3000).status == 201)
        return False

    def all_append(self, names: str = VOTERS) -> bool:
        return all(self.appends(n) for n in names)

    def is_whole(self, names: str = VOTERS) -> bool:
        return bool(self.agreed_leader(names)) and all(self.members(n).get(m, {}).get("state") == "alive" for n in names for m in names)

    def check_thrice(self, what: str, failure: Callable[[int], object]) -> None:
        """For what also fails when the machine stands still, but not each time. The short form is content with one success."""
        failures = []
        for i in range(3):
            if why := failure(i):
                failures.append(why)
            elif self.options.short:
                failures = []
                break
        check(what, not failures, failures)

    # doing

    def hand_to(self, name: str) -> None:
        """By an operator's order, which holds against the leader's own choice."""
        def handed() -> bool:
            return self.run(name, "cluster", "transfer", name, "--timeout", "10s")[0] == 0 and self.is_led_by(name)
        need(f"{name} leads by order", handed, seen=self.told())

    @contextlib.contextmanager
    def away(self, name: str) -> Iterator[None]:
        """Meanwhile calls at that node may go unanswered."""
        began = time.monotonic_ns()
        yield
        self.trouble[name].append([began, time.monotonic_ns()])

    @contextlib.contextmanager
    def under_load(self) -> Iterator[None]:
        """The rack's clients work at each voter meanwhile. Afterwards all that the rack checks has to hold of what they were told."""
        def have_invalidated() -> bool:
            return sum(note.get("everywhere", False) for note in rack.read_lines(self.folder, "*.notes.jsonl")) >= 2

        self.load()
        began = time.monotonic_ns()
        need("the clients are at work", have_invalidated)
        quiet = [[began, time.monotonic_ns()]]
        yield
        self.network.heal()
        rack.converge(self)
        rack.drain(self)
        runs, until = rack.works(self)
        rack.stop_all(self)
        history, starts = rack.judge(self, runs, until, quiet)
        done = {op: sum(o["op"] == op and checks.done(o) for o in history) for op in ("acquire", "append", "read")}
        check(f"the clients got work done: {done}, {len(starts)} job starts", all(done.values()))


class lazily:
    """For the text of a check, which is needed only when that fails."""

    def __init__(self, find: Callable[[], object]) -> None:
        self.find = find

    def __str__(self) -> str:
        return str(self.find())
