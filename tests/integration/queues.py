#!/usr/bin/env python3
"""`coterie queue` on three nodes: as people type it, and while workers and their nodes are killed, paused, passivated and restarted."""

import json
import signal
import subprocess
from typing import Any, Callable

from api import door, monitoring
from background import background
from nodes import COTERIE, LONG_TIMERS, TIMEOUT, TIMING, alive, check, cluster, eventually, finish, same, workspace
from ports import free_ports

HTTP = dict(zip("abc", free_ports(3)))
# The kernel's lock on a file ends with the process: a second command for the entry would not get it. It bears SIGTERM, and
# ends only when it is told so through the file.
HOLD = """trap '' TERM; exec 9>>"$0/$COTERIE_ENTRY"; flock -n 9 || echo overlap >&9
[ -e "$0/enough" ] && exit 0; echo $COTERIE_FENCE $1 $$ $COTERIE_ATTEMPT >&9; exec sleep 600"""


def start(c: cluster, name: str) -> None:
    c.start(name, "--gate-delay", "0s", "--http", f"127.0.0.1:{HTTP[name]}")


def queue(c: cluster, *words: str, text: str | None = None, at: str = "a") -> tuple[int, str, str]:
    return c.run(at, "queue", *words, text=text)


def add(c: cluster, name: str, *words: str, text: str | None = None) -> list[int]:
    return [int(line) for line in c.must("a", "queue", "add", name, "t", *words, text=text).split()]


def shown(c: cluster, name: str, at: str = "a") -> dict[str, Any]:
    return json.loads(queue(c, "show", name, "--json", at=at)[1] or "{}")


def comes_to(c: cluster, name: str, **numbers: int) -> bool:
    return eventually(lambda: numbers.items() <= shown(c, name).items())


def drained(c: cluster, name: str, *words: str) -> list[dict[str, Any]]:
    """Returns the entries that `cat` received."""
    status, out, errors = queue(c, "work", name, "--drain", *words, "--", "cat", at="b")
    check(f"{name} is drained", status == 0, errors)
    return [json.loads(line) for line in out.splitlines()]


def adding(c: cluster) -> None:
    first = add(c, "mail", "grüße 🦊", "--idempotency-key", "k")
    status, out, errors = queue(c, "add", "mail", "t", "again", "--idempotency-key", "k")
    check("a key adds once, and says so", (status, [int(out)]) == (0, first) and "nothing was added" in errors, (first, out, errors))
    same("also in JSON", json.loads(queue(c, "add", "mail", "t", "again", "--idempotency-key", "k", "--json")[1]), {"id": first[0], "duplicate": True})
    lines = add(c, "mail", "-", "--group", "g", text="\ufeffone\r\n\r\n-3")
    add(c, "mail", "urgent", "--priority", "9")
    later = json.loads(queue(c, "add", "mail", "t", "later", "--delay", "1h", "--expires", "2d", "--json")[1])["id"]
    check("no line, no entry", queue(c, "add", "mail", "t", "-", text="")[:2] == (0, ""))
    check("show counts them", comes_to(c, "mail", length=6, due=3, behind=2, later=1, places=0))
    check("list has a line for the queue", queue(c, "list")[1].splitlines()[1].split()[:4] == ["mail", "6", "3", "1"], queue(c, "list"))
    got = drained(c, "mail")
    check("urgent first, a group in order, lines as saved", [e["message"] for e in got] == ["urgent", "grüße 🦊", "one", "", "-3"], got)
    check("an entry has what it was given", [e["id"] for e in got[1:]] == first + lines and
          {"queue": "mail", "type": "t", "key": "k", "group": None, "priority": 4, "attempt": 1}.items() <= got[1].items(), got)
    check("one that waits can be removed", queue(c, "remove", "mail", str(later))[0] == 0 and comes_to(c, "mail", length=0), shown(c, "mail"))


def slips(c: cluster) -> None:
    for words, status, said in [
        ("add mail t - --idempotency-key k", 2, "identifies a single entry"), ("add mail t m --priority 10", 2, "--priority"),
        ("add mail t m --delay soon", 2, "not a duration"), ("add mail t m --delay 2s --expires 1s", 1, "expire before"),
        ("work mail cat", 2, "coterie queue work NAME -- COMMAND"), ("work mail", 2, "needs a command"),
        ("work mail --concurrency 0 -- cat", 2, "--concurrency"), ("wok mail", 2, "did you mean work"),
        ("show none", 1, "there is no queue"), ("retry none --all", 1, "there is no queue"), ("remove none --whole-queue", 1, "there is no queue"),
        ("retry mail", 2, "--all"), ("retry mail 1 --all", 2, "excludes"), ("retry mail 1x", 2, "not a whole number"),
        ("retry mail 0999", 1, "no entry 999 among its dead letters"), ("remove mail", 2, "--whole-queue"),
        ("set mail --attempts 0", 1, "attempts"), ("set mail --max-entries=-1", 2, "not a whole number"),
    ]:
        done = queue(c, *words.split())
        check(f"queue {words}: {said}", done[0] == status and said in done[2], done)
    long = queue(c, "add", "mail", "t", "-", text="x" * (2**20 + 1))
    check("a message beyond 1 MiB is refused", long[0] == 1 and "at most 1048576" in long[2], long[2])


def failing(c: cluster) -> None:
    c.must("a", "queue", "set", "hooks", "--attempts", "2", "--max-bytes", "2MiB")
    c.must("a", "queue", "set", "hooks", "--backoff", "6h")
    check("a long pause raises the longest one", shown(c, "hooks")["options"]["longest_pause_ms"] == 6 * 3_600_000)
    c.must("a", "queue", "set", "hooks", "--backoff", "10ms", "--max-entries", "3")
    check("set keeps what is not named", {"attempts": 2, "pause_ms": 10, "most_bytes": 2 << 20}.items() <= shown(c, "hooks")["options"].items())
    ids = add(c, "hooks", "-", text="refuse\nfail\nsilent\n")
    check("a full queue refuses", queue(c, "add", "hooks", "t", "more")[0] == 1)
    for command, status in (("/no/such/command", 127), (str(c.folder), 126)):
        done = queue(c, "work", "hooks", "--concurrency", "2", "--", command)
        check("a command that can't start ends the work", done[0] == status and "cannot run" in done[2], done)
    check("and costs no attempt", comes_to(c, "hooks", due=3, taken=0) and shown(c, "hooks")["totals"]["failed"] == 0, shown(c, "hooks"))
    worker = background(c, "b", "queue", "work", "hooks", "--", "sh", "-c", r"""case $(cat) in
        *'"message":"refuse"'*) printf 'first\n<b>no\033[2J\377\n\n'; exit 65;;
        *'"message":"fail"'*) echo "$COTERIE_QUEUE $COTERIE_ENTRY $COTERIE_ATTEMPT" >&2; echo other; exit 1;;
        esac; exit 3""")
    check("what fails for good is put aside", comes_to(c, "hooks", aside=3))
    aside = [(e["id"], e["attempt"], e["error"]) for e in shown(c, "hooks")["entries_aside"]]
    check("with its last line", aside == [(ids[0], 1, "<b>no\x1b[2J\ufffd"), (ids[1], 2, f"hooks {ids[1]} 2"), (ids[2], 2, "exit status 3")], aside)
    text = subprocess.run(c.command("a", "queue", "show", "hooks"), capture_output=True, timeout=TIMEOUT).stdout
    check("which can do nothing to a terminal", rb"<b>no\x1b[2J" in text and b"\x1b" not in text, text)
    check("a queue with a worker stays", queue(c, "remove", "hooks", "--whole-queue")[0] == 6)
    check("a signal ends the work", worker.end() == 143)
    pages(c, ids[0])
    check("retry makes one due", queue(c, "retry", "hooks", str(ids[1]))[0] == 0 and [e["id"] for e in drained(c, "hooks")] == ids[1:2])
    check("or all", json.loads(queue(c, "retry", "hooks", "--all", "--json")[1])["retried"] == ids[::2])
    c.must("a", "queue", "work", "hooks", "--drain", "--", "sh", "-c", "exit 65")
    check("all that are aside can be removed", queue(c, "remove", "hooks", "--dead-letters")[1] == "2 entries are removed\n" and comes_to(c, "hooks", aside=0))
    check("and the queue", comes_to(c, "hooks", places=0) and queue(c, "remove", "hooks", "--whole-queue")[0] == 0 and not shown(c, "hooks"))


def pages(c: cluster, aside: int) -> None:
    c.must("a", "queue", "set", "long", "--warn-length", "1")
    add(c, "long", "-", text="1\n2\n")
    check("a long queue is a warning", eventually(lambda: any("long" in w for w in c.json("a", "status")["warnings"])))
    check("in the list, too", "warning: " in queue(c, "list")[1], queue(c, "list"))
    said = door(c.folder / "a/api.sock").must("GET", "cluster").body
    rows = [(q["name"], q["length"], q["aside"], bool(q["warning"])) for q in said["queues"]["shown"]]
    check("the page has all, the odd ones first", rows == [("long", 2, 0, True), ("hooks", 0, 3, False), ("mail", 0, 0, False)], rows)
    events = [e for e in said["events"] if e["kind"] == "queue.aside" and e["id"] == str(aside)]
    check("and the dead letter, with its error", [e["queue"] for e in events] == ["hooks"] and events[0]["error"].startswith("<b>no"), said["events"])
    metrics = monitoring(HTTP["a"], "/metrics")[1].splitlines()
    wanted = ['length{queue="long"} 2', 'warning{queue="long"} 1', 'aside{queue="hooks"} 3', 'done_total{queue="mail"} 5']
    check("metrics by queue", all(f"coterie_queue_{w}" in metrics for w in wanted), [m for m in metrics if m.startswith("coterie_queue")])


def large(c: cluster) -> None:
    """More at once than a node keeps for one connection."""
    count, size = 70, 2**20
    ids = add(c, "large", "-", text=("x" * size + "\n") * count)
    status, out, errors = queue(c, "work", "large", "--drain", "--concurrency", "100", "--", "wc", "-c")
    check("many entries of 1 MiB at a time", len(ids) == count and status == 0 and sum(int(n) > size for n in out.split()) == count
          and "was lost" not in errors, (status, out, errors))
    add(c, "wide", "-", text="".join(letter * 200_000 + "\n" for letter in "abcd"))
    check("lines of commands are not mixed", sorted(e["message"] for e in drained(c, "wide", "--concurrency", "4")) == [x * 200_000 for x in "abcd"])


def signals(c: cluster) -> None:
    (entry,) = add(c, "slow", "m")
    worker = background(c, "a", "queue", "work", "slow", "--drain-timeout", "0s", "--", "sh", "-c", "echo begun; exec sleep 600")
    eventually(worker.out)
    check("show has what runs on its node", [[r["id"] for r in shown(c, "slow", n)["running_here"]] for n in "ab"] == [[entry], []], shown(c, "slow"))
    check("what is taken can't be removed", queue(c, "remove", "slow", str(entry))[0] == 6)
    worker.process.send_signal(signal.SIGINT)
    check("Ctrl-C ends it", worker.process.wait(TIMEOUT) == 130, worker.errors())
    worker = background(c, "a", "queue", "work", "slow", "--drain-timeout", "0s", "--",
                        "sh", "-c", "trap 'echo asked' TERM; echo $COTERIE_ATTEMPT; while :; do sleep 1; done")
    check("what was cut off is no attempt", eventually(worker.out) == "1\n", worker.out())
    worker.process.terminate()
    check("a command is asked to end", eventually(lambda: "asked" in worker.out()))
    check("and killed by a second signal", worker.end() == 143 and comes_to(c, "slow", due=1, taken=0), shown(c, "slow"))


def refused_lock(c: cluster) -> None:
    c.must("a", "queue", "set", "edits", "--attempts", "1")
    add(c, "edits", "-", text="own\nrefused\nother\n")
    script = """read -r entry; case $entry in *'"own"'*) exit 101;; esac; echo begun; status=0
        while [ $status = 0 ]; do "$0" lock exec "page$COTERIE_ENTRY" -- sleep 0.1; status=$?; done
        case $entry in *'"other"'*) exit 1;; esac; exit $status"""
    worker = background(c, "c", "queue", "work", "edits", "--concurrency", "3", "--", "sh", "-c", script, COTERIE)
    check("without a drain, the status 101 is a failure", comes_to(c, "edits", aside=1) and eventually(lambda: worker.out().count("begun") == 2))
    c.must("c", "passivate", "--drain", "1m")
    check("a drain's refusal of a lock uses no attempt, unlike another failure", comes_to(c, "edits", due=1, aside=2), shown(c, "edits"))
    worker.end()


def troubles(c: cluster) -> None:
    """One entry, whose command never ends by itself, goes from worker to worker."""
    folder = c.folder / "held"
    folder.mkdir()
    (entry,) = add(c, "held", "m")
    file = folder / str(entry)
    file.touch()
    workers: dict[str, background] = {}

    def work(name: str) -> None:
        workers[name] = background(c, name, "queue", "work", "held", "--", "sh", "-c", HOLD, str(folder), name)

    def takings() -> list[list[str]]:
        return [line.split() for line in file.read_text().splitlines() if line != "overlap"]

    def has_left(node: str) -> bool:
        return bool(takings()) and takings()[-1][1] != node

    def all_work() -> bool:
        now = shown(c, "held")
        return now.get("places") == 3 and now["taken"] == 1 and has_left("") and alive(takings()[-1][2])

    each: dict[str, tuple[Callable[[str], object], Callable[[str], object]]] = {
        "node is killed": (c.kill, lambda n: start(c, n)),
        "node is paused": (lambda n: c.signal(n, signal.SIGSTOP), lambda n: c.signal(n, signal.SIGCONT)),
        "command is killed": (lambda n: workers[n].process.kill(), work),
        "node is passivated": (lambda n: c.must(n, "passivate", "--drain", "0s"), lambda n: c.must(n, "activate")),
        "node is stopped": (c.stop, lambda n: start(c, n)),
    }
    for name in "abc":
        work(name)
    for what, (begin, end) in each.items():
        check("three work, and one has the entry", eventually(all_work))
        _, node, pid, _ = takings()[-1]
        begin(node)
        check(f"another gets it when a worker's {what}", eventually(lambda: has_left(node)) and not alive(pid), takings())
        end(node)
    check("all work again", eventually(all_work))
    fences = [int(t[0]) for t in takings()]
    check("never two at a time, and fences rose", "overlap" not in file.read_text() and fences == sorted(set(fences)), file.read_text())
    (folder / "enough").touch()
    workers[takings()[-1][1]].process.send_signal(signal.SIGINT)
    more = add(c, "held", "-", text="m\n" * 20)
    check("a signal ends each", {w.end() for w in workers.values()} <= {130, 143}, [w.errors() for w in workers.values()])
    rest = {e["id"] for e in drained(c, "held")}
    check("no entry is lost", all(i in rest or (folder / str(i)).exists() for i in more) and shown(c, "held")["totals"]["done"] == 21, shown(c, "held"))


with workspace(prefix="coterie-queues-") as home:
    nodes = cluster(home, timers={"session-ttl": "3s"} if TIMING else LONG_TIMERS)
    try:
        for one in "abc":
            start(nodes, one)
        check("a cluster", nodes.wait(3) and eventually(lambda: queue(nodes, "set", "mail")[0] == 0))
        for part in [troubles] if TIMING else [adding, slips, failing, large, signals, refused_lock]:
            part(nodes)
    finally:
        nodes.end()
finish()
