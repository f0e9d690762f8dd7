#!/usr/bin/env python3
"""Journals from the shell, on three real nodes: entries shown as they come while their node stops, crashes and returns,
consumers with cursors of their own, and messages of up to 1 MiB."""

import atexit
import json
import subprocess
import threading

from api import door
from nodes import TIMEOUT, check, cluster, eventually, finish, same, workspace

LONG = 1 << 20


class follower:
    """`coterie journal follow`, and what it has said."""

    def __init__(self, c, name, *words):
        self.lines, self.errors = [], []
        self.process = subprocess.Popen(c.command(name, "journal", "follow", *words), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        atexit.register(self.process.kill)  # After a failure, it would wait for its node forever.
        self.readers = [threading.Thread(target=self.read, args=x, daemon=True)
                        for x in ((self.process.stdout, self.lines), (self.process.stderr, self.errors))]
        for r in self.readers:
            r.start()

    @staticmethod
    def read(source, to):
        for line in source:
            to.append(line.rstrip("\n"))

    def messages(self):
        return [json.loads(x)["message"] for x in self.lines]

    def end(self):
        self.process.terminate()
        for r in self.readers:
            r.join()
        return self.process.wait()


def append(c, name, *texts):
    return [int(x) for x in c.must(name, "journal", "append", "orders", "t", "-", text="".join(t + "\n" for t in texts)).split()]


def refusal(c, name, text):
    status, _, errors = c.run(name, "journal", "append", "orders", "t", "-", text=text + "\n")
    return errors if status else ""


def follow(c):
    ids = append(c, "a", "0", "1", "2")
    eventually(lambda: c.run("b", "journal", "count", "orders")[1] == "3\n")
    every, some, plain = follower(c, "b", "orders", "--all", "--json"), follower(c, "b", "orders", "--after", str(ids[0]), "--json"), follower(c, "b", "orders")
    check("follow --all begins with the oldest entry", eventually(lambda: every.messages() == ["0", "1", "2"]))
    check("follow --after ID with the next one", eventually(lambda: some.messages() == ["1", "2"]))
    # Where "now" is, it asks its node first: it follows when an entry has come through.
    said = ["0", "1", "2"]

    def heard():
        said.append(str(len(said)))
        append(c, "a", said[-1])
        return plain.lines
    check("follow shows what comes", eventually(heard))
    check("in words, and nothing that was there", plain.lines and plain.lines[0].split()[-2:] == ["t", plain.lines[0].split()[-1]]
          and int(plain.lines[0].split()[0]) > ids[-1], plain.lines)
    check("the keys of a line", set(json.loads(every.lines[0])) == {"id", "journal", "created", "type", "message"}, every.lines[0])
    for how in (c.stop, c.kill):
        how("b")
        said.append(str(len(said)))
        append(c, "a", said[-1])
        c.start("b")
        check("it goes on when its node is back", eventually(lambda: every.messages() == said))
    check("all of them do", eventually(lambda: some.messages() == said[1:] and plain.lines and plain.lines[-1].endswith(said[-1])))
    for f in (every, some, plain):
        f.end()
    check("and says what happened", sum("the connection to the node was lost" in x for x in every.errors) == 2
          and sum("is back" in x for x in every.errors) == 2, every.errors)
    check("all are ready", c.all_ready())
    check("no cursor has moved", c.json("b", "journal", "count", "orders")["cursor"] == 0)
    bad = subprocess.run(c.command("b", "journal", "follow", "Bad"), capture_output=True, text=True, timeout=TIMEOUT)
    check("a bad name ends it", bad.returncode == 1 and "forbidden character" in bad.stderr, bad.stderr)


def consumers(c):
    total = c.json("b", "journal", "count", "orders")["retained"]
    status, out, errors = c.run("b", "journal", "process", "orders", "--consumer", "mail", "--max", "2", "--", "cat")
    check("process --consumer", status == 0 and len(out.splitlines()) == 2, out + errors)
    count = lambda *more: c.json("b", "journal", "count", "orders", *more)["count"]
    check("moves that cursor alone", (count("--consumer", "mail"), count("--consumer", "index"), count()) == (total - 2, total, total))
    check("peek --consumer", len(c.json("b", "journal", "peek", "orders", "--max", "10000", "--consumer", "mail")) == total - 2)
    check("reset --consumer", c.run("b", "journal", "reset", "orders", "--consumer", "index")[0] == 0 and count("--consumer", "index") == 0 and count() == total)
    c.stop("b")
    c.start("b")
    check("ready again", c.all_ready())
    l = c.json("b", "journal", "consumers", "orders")
    check("consumers lists them, also after a restart", [(x["name"], x["count"]) for x in l] == [("index", 0), ("mail", total - 2)], l)
    check("they belong to their node", eventually(lambda: [x["node"] for x in c.json("a", "journal", "consumers", "orders")] == ["b", "b"]))
    check("consumers --remove", c.run("b", "journal", "consumers", "orders", "--remove", "mail")[0] == 0 and count("--consumer", "mail") == total)
    status, _, errors = c.run("b", "journal", "consumers", "orders", "--remove", "mail")
    check("which is there no more", status == 1 and "no consumer mail" in errors, errors)
    status, _, errors = c.run("b", "journal", "count", "orders", "--consumer", "A b")
    check("a bad name", status == 1 and "the consumer name has a forbidden character" in errors, errors)


def long_messages(c):
    check("2047 characters", len(append(c, "a", 2047 * "x")) == 1)
    refused = refusal(c, "a", 2048 * "x")
    check("2048 are too many", "2047" in str(refused), refused)
    check("allow has bounds", c.run("a", "journal", "allow", "orders", "2046")[0] == 1 and c.run("a", "journal", "allow", "orders", str(LONG + 1))[0] == 1)
    status, out, errors = c.run("a", "journal", "allow", "orders", str(LONG), "--json")
    check("allow", status == 0 and json.loads(out) == {"journal": "orders", "characters": LONG}, out + errors)
    text = "0123456789abcdef" * (LONG // 16)
    ids = append(c, "c", *[text] * 12)
    check("1 MiB each, from a node that has just heard of it", len(ids) == 12, ids)
    check("no more than that", "1048576" in refusal(c, "c", text + "x"))
    retained = c.json("c", "journal", "count", "orders")["retained"]
    eventually(lambda: all(c.json(n, "journal", "count", "orders")["retained"] == retained for n in "ab"))
    c.must("b", "journal", "reset", "orders")
    shown = follower(c, "b", "orders", "--after", str(ids[0] - 1), "--json")
    check("follow shows them", eventually(lambda: len(shown.lines) == 12) and shown.messages() == [text] * 12, len(shown.lines))
    shown.end()
    seen = c.json("a", "journal", "peek", "orders", "--max", "10000")
    check("a batch has 8 MiB", seen[-1]["message"] != text or sum(len(x["message"]) for x in seen) <= 9 << 20, len(seen))
    status, out, _ = c.run("a", "journal", "process", "orders", "--max", "10000", "--", "sh", "-c", "cat | wc -c")
    check("and goes to a command", status == 0 and int(out) > LONG, out)


def listing(c):
    def rows(name):
        return [line.split(maxsplit=3) for line in c.must(name, "journal", "list").splitlines()]

    ids = [c.must("a", "journal", "append", "audit", "t", message).strip() for message in "123"]
    for name, count in (("a", "3"), ("c", "1")):
        eventually(lambda: c.must(name, "journal", "count", "audit") == "3\n")
        c.must(name, "journal", "process", "audit", "--max", count, "--", "cat")
    check("list shows each node's lag, the largest first", eventually(lambda: rows("b")[1] == ["audit", ids[-1], "3", "c: 2, a: 0"]))
    listed = c.json("b", "journal", "list")
    same("also in JSON", [listed["total"], [j["name"] for j in listed["journals"]], sorted(n["behind"] for n in listed["journals"][0]["nodes"])],
         [2, ["audit", "orders"], [0, 2]])

    for words, status in ((["audit"], 2), (["audit", "--retention", "7"], 2), (["audit", "--retention", "999ms"], 1), (["Bad", "--retention", "1d"], 1)):
        same(f"set {' '.join(words)} is refused", c.run("b", "journal", "set", *words)[0], status)
    same("set accepts the longest retention", c.json("b", "journal", "set", "audit", "--retention", "3650d"),
         {"journal": "audit", "retention_ms": 3650 * 86_400_000})
    c.must("b", "journal", "set", "audit", "--retention", "1s")
    check("a short retention removes the entries on every node", eventually(lambda: rows("c")[1][2] == "0"))

    api = door(c.folder / "a" / "api.sock")
    for number in range(199):
        assert api("POST", f"journals/more{number}", "m", type="t").status < 300
    status, out, errors = c.run("a", "journal", "list")
    check("list says when it omits journals", (status, len(out.splitlines())) == (0, 201) and "only 200 of 201" in errors, errors)


def main():
    with workspace() as folder:
        c = cluster(folder)
        try:
            for n in "abc":
                c.start(n)
            check("a cluster of three", c.wait(3))
            check("which is ready", c.all_ready())
            check("and has its level", eventually(lambda: (c.json("a", "cluster", "level") or {}).get("level", 0) >= 3))
            follow(c)
            consumers(c)
            long_messages(c)
            listing(c)
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
