#!/usr/bin/env python3
"""Tests the guarantees of docs/services that no other test could refute, with the real program. See tests/guarantees.txt."""

import json
import pathlib
import shlex
import signal
import subprocess
import time

from api import door
from background import background
from nodes import LONG_TIMERS, TIMEOUT, TIMING, alive, check, cluster, eventually, finish, same, workspace

NO_QUORUM = 4  # This is an exit status of the CLI.
OPTIONS = ["--gate-delay", "0s"]
RUNNERS = {"a": "/no/such/command", "b": "/no/such/command", "c": "true"}
# The shell ends with the test's directory, so that a failed test leaves no process behind.
AWAIT_FILE = 'while [ ! -e "$1" ] && [ -d "${1%/*}" ]; do sleep 0.05; done'


def lines(file: pathlib.Path) -> list[str]:
    return file.read_text().splitlines() if file.exists() else []


def start(c: cluster, node: str) -> None:
    config = c.folder / f"{node}.toml"
    polite = ["sh", "-c", f'trap "exit 0" TERM; echo {node} >>"$0"; {AWAIT_FILE}', str(c.folder / "runs"), str(c.folder / "never")]
    config.write_text(f'[runner.uneven]\ncommand = ["{RUNNERS[node]}"]\n[runner.polite]\ncommand = {json.dumps(polite)}\n')
    c.start(node, "--config", str(config), *OPTIONS)


def election_order(c: cluster) -> None:
    terms, gate, order = c.folder / "terms", c.folder / "resign", ["b", "c", "a", "c", "b"]
    candidates = []
    for number, node in enumerate(order):
        candidates.append(background(c, node, "lead", "order", "--", "sh", "-c", f'echo {number} >>"$0"; {AWAIT_FILE}', terms, f"{gate}{number}"))
        eventually(lambda: (c.json("a", "leader", "order") or {}).get("candidates") == number)
    for number in range(len(order) - 1):
        eventually(lambda: len(lines(terms)) > number)
        pathlib.Path(f"{gate}{number}").touch()
    eventually(lambda: len(lines(terms)) >= len(order))
    same("candidates are elected in request order, each when the command before it exits", lines(terms), ["0", "1", "2", "3", "4"])
    for candidate in candidates:
        candidate.end()


def descendants(c: cluster) -> None:
    """`timeout` moves itself and its command to a process group of their own."""
    def start(name: str, wrapper: str) -> tuple[background, str]:
        log, inner = c.folder / name, shlex.quote(f"trap 'echo TERM >>\"$0\"; exit' TERM; echo $$ >>\"$0\"; {AWAIT_FILE}")
        script = f'{wrapper} sh -c {inner} "$0" "$2" & {AWAIT_FILE}'
        holder = background(c, "a", "lock", "exec", name, "--", "sh", "-c", script, log, c.folder / f"{name}.exit", c.folder / "never")
        return holder, eventually(lambda: lines(log))[0]

    bystander, spared = start("bystander", "timeout 600")
    daemon_holder, daemon = start("daemon", "setsid")
    daemon_holder.end()
    ended = []
    for name in ("terminated", "killed", "exited"):
        holder, pid = start(name, "timeout 600")
        {"terminated": holder.process.terminate, "killed": holder.process.kill, "exited": (c.folder / "exited.exit").touch}[name]()
        holder.process.wait(TIMEOUT)
        ended.append(eventually(lambda: not alive(pid)))
    same("a descendant with a process group of its own ends with its command", ended, [True] * 3)
    check("it gets the forwarded signal first", "TERM" in lines(c.folder / "terminated"))
    same("daemons and the descendants of other commands continue", [alive(daemon), alive(spared)], [True, True])
    bystander.end()


def passive_leader(c: cluster) -> None:
    log, drain = c.folder / "stubborn", 2
    script = f"trap '' TERM; echo $$ >>\"$0\"; {AWAIT_FILE}"
    candidate = background(c, "b", "lead", "drained", "--", "sh", "-c", script, log, c.folder / "never")
    [pid] = eventually(lambda: lines(log))
    # The command may not be scheduled between SIGTERM and SIGKILL. The exit status of this process in its group records the first signal.
    witness = subprocess.Popen(["sleep", str(TIMEOUT)], process_group=int(pid))
    began = time.monotonic()
    passivation = background(c, "b", "passivate", "--drain", f"{drain}s")
    first_signal = -witness.wait()
    check("a leader's command gets the whole drain period", time.monotonic() - began >= drain, time.monotonic() - began)
    killed, grace = eventually(lambda: not alive(pid)), time.monotonic() - began - drain
    check("it then gets SIGTERM, and is killed if it ignores that", first_signal == signal.SIGTERM and killed and grace > 0.5, (first_signal, killed, grace))
    assert passivation.process.wait(TIMEOUT) == 0, passivation.errors()
    successor = background(c, "c", "lead", "drained", "--", "echo", "leading")
    eventually(lambda: successor.out().count("leading") >= 2)  # The passive candidate would have had a turn between these terms.
    same("a candidate on a passive node is not elected", (successor.out().count("leading") >= 2, lines(log)), (True, [pid]))
    successor.end()
    candidate.end()
    c.must("b", "activate")


def outcomes(c: cluster, job: str) -> list[str | None]:
    return [run["outcome"] for run in c.json("a", "job", "history", job) or []]


def stopped_command(c: cluster) -> None:
    runs = c.folder / "runs"
    c.must("a", "job", "add", "polite", "--every", "1d", "--runner", "polite", "--retries", "1", "--retry-backoff", "1ms")
    c.must("a", "job", "run", "polite")
    eventually(lambda: lines(runs))
    c.must("a", "job", "cancel", "polite")
    eventually(lambda: None not in outcomes(c, "polite"))
    c.must("a", "job", "run", "polite")
    [node] = eventually(lambda: lines(runs)[1:])
    c.must(node, "passivate", "--drain", "0s")
    eventually(lambda: None not in outcomes(c, "polite"))
    same("a command that exits with 0 is aborted after a cancellation, and lost after a passivation", outcomes(c, "polite"), ["lost", "aborted"])
    c.must(node, "activate")


def unavailable_runner(c: cluster) -> None:
    for job in (f"uneven{number}" for number in range(30)):  # The first choice of a job can be the node that has the command.
        c.must("a", "job", "add", job, "--every", "1d", "--runner", "uneven")
        c.must("a", "job", "run", job)
        eventually(lambda: "success" in outcomes(c, job))
        if (history := outcomes(c, job)) != ["success"]:
            break
    check("a run that a node cannot start goes to the others in turn", history in (["success"] + ["unavailable"] * n for n in (1, 2)), history)


def transaction_visibility(c: cluster) -> None:
    """The worker's node is paused during each commit, so it receives the entry while it catches up."""
    seen = c.folder / "seen"
    leader = eventually(c.leader)
    worker_node, producer = [node for node in "abc" if node != leader]
    worker = background(c, worker_node, "queue", "work", "orders", "--", "sh", "-c", f'{shlex.join(c.command(worker_node, "kv", "get", "order"))} >>"$0"', seen)
    eventually(lambda: (c.json("a", "queue", "show", "orders") or {}).get("places"))
    for number in range(3):
        c.signal(worker_node, signal.SIGSTOP)
        step = {"then": [{"op": "put", "key": "order", "value": f"{number}\n"}], "enqueue": [{"queue": "orders", "message": ""}]}
        door(c.folder / producer / "api.sock").must("POST", "transactions", step)
        c.signal(worker_node, signal.SIGCONT)
        eventually(lambda: len("".join(lines(seen))) > number)
    same("a worker reads the keys of the transaction that added its entry", "".join(lines(seen)), "012")
    worker.end()


def immediate_completion(c: cluster) -> None:
    log, gate = c.folder / "handlers", c.folder / "return"
    c.must("a", "queue", "set", "steps", "--max-concurrency", "1", "--result-ttl", "1h", "--backoff", "1ms")
    first, second = (c.must("a", "queue", "add", "steps", "t", "m", "--group", "g").strip() for _ in range(2))
    script = f'{shlex.join(c.command("a", "kv", "txn", "--complete"))}; echo first $COTERIE_ENTRY >>"$0"; {AWAIT_FILE}; exit 1'
    slow = background(c, "a", "queue", "work", "steps", "--", "sh", "-c", script, log, gate)
    eventually(lambda: lines(log))
    other = background(c, "b", "queue", "work", "steps", "--", "sh", "-c", 'echo other $COTERIE_ENTRY >>"$0"', log)
    eventually(lambda: len(lines(log)) > 1)
    same("after a completion, the handler keeps its slot but blocks neither its group nor the concurrency limit",
         lines(log), [f"first {first}", f"other {second}"])
    gate.touch()
    slow.end()
    same("its later failure is ignored", (c.json("a", "queue", "entry", "steps", first)["state"], len(lines(log))), ("completed", 2))
    other.end()


def slow_subscriber(c: cluster) -> None:
    """The subscribers' own node publishes, because another one would skip it while it seems unreachable."""
    node = door(c.folder / "b/api.sock")
    slow, quick = node("GET", "messages/news"), node("GET", "messages/news")
    for subscriber in (slow, quick):
        subscriber.line(beats=True)  # The first heartbeat confirms the subscription.
    count, received = 100, []
    for _ in range(count):  # These are 6 MB, which is more than the slow subscriber's buffer and socket hold.
        node.must("POST", "messages/news", "x" * 60_000)
        received.append(quick.line()["seq"])
    same("a subscriber that does not read costs another one no message", received, list(range(1, count + 1)))
    kept = [0]
    while kept[-1] < count:  # A further message arrives once the buffer has room again.
        node.must("POST", "messages/news", "")
        kept.append(slow.line()["seq"])
    check("a slow HTTP subscriber loses the messages that its buffer has no room for", kept[1] == 1 and count not in kept, kept)
    log = c.folder / "b.log"
    same("the node logs a slow HTTP subscriber", eventually(lambda: 'HTTP subscriber of the channel "news" is too slow' in log.read_text()), True)
    slow.close()
    quick.close()


def crash_in_handler(c: cluster) -> None:
    batch, ids = c.folder / "batch", [int(c.must("c", "journal", "append", "changes", "t", message)) for message in "12"]
    eventually(lambda: c.json("c", "journal", "count", "changes")["retained"] == len(ids))
    handler = background(c, "c", "journal", "process", "changes", "--", "sh", "-c", f'cat >"$0"; {AWAIT_FILE}', batch, c.folder / "never")
    eventually(lambda: len(lines(batch)) == len(ids))
    c.kill("c")
    handler.end()
    start(c, "c")
    c.all_ready("c")
    again = c.run("c", "journal", "process", "changes", "--", "cat")[1].splitlines()
    same("a batch is delivered again if its node crashes in the handler", [[json.loads(x)["id"] for x in one] for one in (lines(batch), again)], [ids, ids])


def minority(c: cluster) -> None:
    def writes(name: str) -> list[list[str]]:
        return [["kv", "put", name, "v"], ["job", "add", name, "--every", "1d", "--runner", "none"],
                ["queue", "add", name, "t", "m"], ["journal", "append", name, "t", "m"]]

    def stored(node: str, name: str) -> list[bool]:
        return [c.run(node, "kv", "get", name)[0] == 0, c.run(node, "job", "show", name)[0] == 0,
                bool((c.json(node, "queue", "show", name) or {}).get("length")), bool((c.json(node, "journal", "count", name) or {}).get("retained"))]

    leader = eventually(c.leader)
    others = [node for node in "abc" if node != leader]
    acknowledged = [c.run(leader, *words)[0] for words in writes("kept")]
    for node in others:
        c.kill(node)
    eventually(lambda: not c.json(leader, "status")["quorum"])
    same("a minority refuses keys, jobs, queue entries and journal entries",
         [c.run(leader, *words, "--timeout", "200ms")[0] for words in writes("refused")], [NO_QUORUM] * 4)
    same("a minority does not say who leads an election", c.run(leader, "leader", "order", "--timeout", "200ms")[0], NO_QUORUM)
    c.kill(leader)
    for node in others:
        start(c, node)
    c.all_ready(others)
    same("acknowledged writes survive a crash of all nodes and the loss of the leader", (acknowledged, stored(others[0], "kept")), ([0] * 4, [True] * 4))


# descendants() leaves the lock of a killed command behind, for which a later passivation would wait.
CASES = (election_order, stopped_command, descendants, unavailable_runner, transaction_visibility, immediate_completion, slow_subscriber, crash_in_handler)
TIMING_CASES = (passive_leader, minority)

with workspace("coterie-guarantees-") as folder:
    nodes = cluster(folder, timers={} if TIMING else LONG_TIMERS)
    try:
        for name in "abc":
            start(nodes, name)
        check("the cluster is ready", nodes.all_ready())
        for test in TIMING_CASES if TIMING else CASES:
            test(nodes)
    finally:
        nodes.end()
finish()
