#!/usr/bin/env python3
"""Plants exceptions with failing_new.cpp. One in the engine stops one node, one in a connection stops none, and an entry that always fails
can be omitted. With --host, it instead runs the manual's application that starts a new node.

usage: COTERIE=path/to/coterie FAILING_NEW=path exceptions.py [--host PROGRAM]"""

import asyncio
import json
import os
import pathlib
import re
import resource
import signal
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path += [str(ROOT / "tests/integration"), str(ROOT / "src/clients/python")]  # PYTHONPATH can name a released client instead.

import coterie.aio  # noqa: E402
from api import door  # noqa: E402
from internal_errors import new_internal_errors  # noqa: E402
from nodes import COTERIE, TIMEOUT, check, cluster, eventually, finish, same, workspace  # noqa: E402

VICTIM = "v" * 1002
COPY_OF_VICTIM = "1002 1003"  # Nothing but a copy of this string allocates this many bytes.
LARGE = "x" * 50_000
FRAME_OF_LARGE = "50000 52000"


class fragile(cluster):
    def environment(self, name):
        return {**os.environ, "LD_PRELOAD": os.environ["FAILING_NEW"], "FAILING_NEW_PLAN": str(self.folder / f"{name}.plan")}

    def plant(self, name, sizes=COPY_OF_VICTIM, how="always", thread="coterie-loop"):
        self.spare(name)
        (self.folder / f"{name}.plan").symlink_to(f"{thread} {sizes} {how}")

    def spare(self, name):
        (self.folder / f"{name}.plan").unlink(missing_ok=True)

    def log(self, name):
        return (self.folder / f"{name}.log").read_text()

    def last_message(self, name):
        assert self.nodes[name].wait(TIMEOUT) == 1
        return self.log(name).splitlines()[-1]

    def api(self, name):
        return door(self.folder / name / "api.sock")


def fixtures(folder):
    (folder / "x.log").write_text("error internal error in a request (planted)\nerror internal error in an answer: map::at\n")
    same("the fixtures find an internal error that no test has planted", new_internal_errors(folder),
         [f"{folder}/x.log: internal error in an answer: map::at"])


def connections(c):
    c.plant("c", how="once")
    check("an exception in a control connection ends that connection", c.run("c", "kv", "put", "k", VICTIM)[0] == 7)
    eventually(lambda: "internal error in a control connection: planted" in c.log("c"))
    c.plant("c", how="once", thread="coterie-api")
    same("an exception in an HTTP request fails that request", c.api("c")("GET", "jobs/" + VICTIM).code, "indeterminate")
    c.must("a", "cluster", "transfer", "a")
    c.plant("c", FRAME_OF_LARGE, "once")
    c.must("a", "kv", "put", "large", LARGE)
    eventually(lambda: "internal error in a peer connection: planted" in c.log("c"))
    check("after exceptions in connections, the node runs and catches up", c.must("c", "kv", "get", "large").strip() == LARGE)


async def error_of(c, call):
    async with coterie.aio.connect([c.folder / name for name in "cab"], timeout=TIMEOUT, session_ttl=60) as client:
        await client.values.put("opens the session", "")
        try:
            await call(client)
        except coterie.Error as error:
            return error
    raise AssertionError("the call has succeeded")


async def fenced_write(client):
    await client.values.put("k", "", guard=coterie.Guard(VICTIM, 1))  # The node copies the lock's name when it admits the write.


async def in_batch(client):
    *others, victim = await asyncio.gather(*(client.values.get(key) for key in "abcdefgh"), client.jobs.get(VICTIM), return_exceptions=True)
    same("the other reads of the batch succeed", others, [None] * 8)
    raise victim


def requests(c):
    for what, is_write, call in [("a session's write", True, fenced_write), ("a read in a batch", False, in_batch)]:
        for name in "abc":
            c.plant(name)
        error = asyncio.run(error_of(c, call))
        same(f"{what} that stops its node gets an error", (error.code, "outcome is unknown" in str(error)), ("internal_error", is_write))
        check("the node says why it has stopped", "internal error in a request (out of memory: planted)" in c.last_message("c"), c.last_message("c"))
        same("the client stops no other node", c.running(), ["a", "b"])
        for name in "abc":
            c.spare(name)
        c.start("c")
        c.all_ready()


def storage(c):
    """The sizes are those of the log's record, of RocksDB's batch and of a row that is read."""
    for thread, sizes, words in [("coterie-store", "50000 60000", ["kv", "put", "k", LARGE]), ("coterie-store", "200000 999999999", None),
                                 ("coterie-read", FRAME_OF_LARGE, None)]:
        c.plant("c", sizes, "once", thread)
        if words:
            c.must("a", *words)
        else:
            for key in "abcdefgh":
                c.must("a", "kv", "put", key, LARGE)
            c.run("c", "cluster", "snapshot", "--stale", str(c.folder / f"{thread}.snapshot"))
        said = c.last_message("c")
        check(f"a failed allocation in {thread} is reported as that", "out of memory" in said and "disk" not in said, said)
        c.start("c")
        c.all_ready()


async def crashes(c: fragile) -> None:
    for name in "abc":
        c.plant(name, how="abort")
    async with coterie.aio.connect([c.folder / name for name in "abc"], timeout=TIMEOUT, sessions=False) as client:
        read = asyncio.create_task(client.jobs.get(VICTIM))
        statuses = [await asyncio.to_thread(c.nodes[name].wait, TIMEOUT) for name in "abc"]
        read.cancel()
    same("the retry of a request that crashes its node crashes the next one", statuses, [-signal.SIGABRT] * 3)
    for name in "abc":
        c.spare(name)
        c.start(name)
    c.all_ready()


def numbers(c, name):
    """Returns a new fencing token, revision, journal id and queue entry id."""
    api = c.api(name)
    return [int(c.must(name, "lock", "exec", f"lock-{name}", "--", "printenv", "COTERIE_FENCE")), api.must("PUT", "values/later", "").body["revision"],
            api.must("POST", "journals/j", "m").body["ids"][0], api.must("POST", "queues/q", "m").body["ids"][0]]


def failing_entry(c):
    """Makes c fail at an entry that is on its disk. Returns the entry's index and term, and numbers that a has issued after it."""
    c.must("a", "cluster", "transfer", "a")
    c.must("c", "kv", "put", "acknowledged", "yes")
    c.kill("b")  # The entry cannot be committed until c has stored it.
    c.plant("c")
    c.must("a", "kv", "put", "omitted", VICTIM)
    said = c.last_message("c")
    entry = re.search(r"log entry (\d+) of term (\d+) .*restart.*upgrade.*Only if .* no node that has applied.*recover\. .*recover --before \1", said)
    assert check("the last message names the entry, and advises a restart, an upgrade and a plain recovery first", entry, said) and entry
    c.kill("a")  # Only c can win the election, because b lacks the entry.
    c.start("b")
    c.start("c")
    check("a newly elected leader names the entry too", entry[0] in c.last_message("c"), c.last_message("c"))
    c.start("a")
    c.all_ready("ab")
    c.start("c")
    check("a restart fails at the same entry", entry[0] in c.last_message("c"), c.last_message("c"))
    return int(entry[1]), int(entry[2]), numbers(c, "a")


def recovery(c, index, term, issued):
    def recover(*more, old="c", new="z"):
        return subprocess.run([COTERIE, "cluster", "recover", "--from", c.folder / old, "--data", c.folder / new, "--name", "z", "--bind", c.seeds,
                               *map(str, more)], env=c.environment("z"), capture_output=True, text=True, timeout=TIMEOUT)

    kept = json.loads(recover("--json", new="whole").stdout)["index"]
    check("a plain recovery keeps an entry that failed only for lack of memory", kept >= index, kept)
    c.plant("z", thread="coterie")
    done = recover()
    check("a plain recovery fails too, and names the entry", done.returncode == 1 and f"--before {index}" in done.stderr, done)
    c.plant("z", how="abort", thread="coterie")
    done = recover("--verbose")
    check("--verbose names an entry that crashes", done.returncode == -signal.SIGABRT and done.stderr.endswith(f"entry {index} of term {term}\n"), done)
    done = recover("--before", index + 1000)
    check("--before refuses an index that the log does not reach", done.returncode == 1 and "log ends at" in done.stderr, done)
    made = json.loads(recover("--before", index, "--json").stdout)
    omitted = [entry["index"] for entry in made["omitted"]]
    same("--before lists the omitted entries", (made["index"], omitted, made["omitted"][0]["term"], made["skipped"]),
         (index - 1, list(range(index, omitted[-1] + 1)), term, []))
    done = recover("--before", index - 1, old="z", new="y")
    check("--before refuses an index that the saved state contains", done.returncode == 1 and "already contains" in done.stderr, done)
    c.spare("z")
    c.start("z")
    c.all_ready("z")
    same("the recovery keeps the acknowledged write, and omits the entry",
         [c.api("z").with_quorum("GET", "values/" + key).status for key in ("acknowledged", "omitted")], [200, 404])
    new = numbers(c, "z")
    check("new tokens and ids exceed those that another node issued after the entry", all(n > old for n, old in zip(new, issued)), (new, issued))


def embedded(c, program):
    settings = {"DATA": str(c.folder / "host"), "BIND": f"127.0.0.1:{c.ports['a']}", "BOOTSTRAP": "single", "CALL_TIMEOUT": "60s"}
    with open(c.folder / "host.log", "w") as log:
        host = c.nodes["host"] = subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True,
                                                  env=c.environment("host") | {f"COTERIE_NODE_{name}": value for name, value in settings.items()})

    def store(key):
        print(key, file=host.stdin, flush=True)
        assert host.stdout
        return host.stdout.readline()

    eventually(lambda: store("first") == "stored first\n")
    c.plant("host", how="once")
    said = store(VICTIM)
    check("the application learns why its write has failed", "internal error" in said, said)
    eventually(lambda: store("second") == "stored second\n")
    host.communicate(timeout=TIMEOUT)
    check("the application survives, and starts a new node", host.returncode == 0 and "has ended: internal error" in c.log("host"), c.log("host"))


resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
with workspace() as place:
    nodes = fragile(place)
    try:
        if "--host" in sys.argv:
            embedded(nodes, sys.argv[-1])
        else:
            fixtures(nodes.folder)
            for node in "abc":
                nodes.start(node)
            nodes.all_ready()
            connections(nodes)
            requests(nodes)
            storage(nodes)
            asyncio.run(crashes(nodes))
            failed = failing_entry(nodes)
            nodes.end()
            nodes = fragile(place, "z")
            recovery(nodes, *failed)
    finally:
        nodes.end()
finish()
