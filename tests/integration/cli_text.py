#!/usr/bin/env python3
"""The CLI reads numbers and files as people write them, reports partial results, and keeps users' text harmless."""

import contextlib
import json
import os
import pathlib
import pty
import subprocess

from nodes import TIMEOUT, check, cluster, eventually, finish, workspace

HOSTILE, SHOWN = "x\x1b[2J\x9by", r"x\x1b[2J\x9by"


def numbers(c):
    for typed, value in [("010", 10), ("08", 8), ("-010", -10), ("+7", 7), ("0x10", 16), (str(-2**63), -2**63)]:
        got = c.run("a", "kv", "add", f"n{typed}", "--", typed)
        check(f"{typed} adds {value}", got[1] == f"{value}\n", got)
    c.must("a", "kv", "txn", "--add", "007", "010")
    check("a transaction reads its amount as decimal, and its key as text", c.run("a", "kv", "get", "007")[1] == "10")
    for words in ["kv add k 99999999999999999999", f"kv add k {2**63}", "kv txn --add k 99999999999999999999",
                  "kv put k v --if-revision=-1", "lock break l 99999999999999999999"]:
        got = c.run("a", *words.split())
        check(f"{words} is refused", got[0] == 2 and "not a whole number" in got[2], got)
    for words in [("put", "k", "v", "--if-revision", ""), ("txn", "--put", "k", "v", "--if", "k", ""), ("txn", "--add", "k", "")]:
        got = c.run("a", "kv", *words)
        check(f"an empty number is refused in {words}", got[0] == 2 and "must not be empty" in got[2], got)
    check("a timeout of centuries does not expire", c.run("a", "kv", "put", "007", "10", "--timeout", "9999999999")[0] == 0)
    check("nan is no duration", c.run("a", "status", "--timeout", "nan")[0] == 2)
    for typed, value in [("0100MB", 10**8), ("1.5GiB", 3 << 29), ("4.35 mb", 4_350_000), ("0x10Mi", 16 << 20), ("09000000", 9_000_000)]:
        got = c.run("a", "queue", "set", "sized", "--max-bytes", typed, "--json")
        check(f"{typed} is {value} bytes", got[0] == 0 and c.json("a", "queue", "show", "sized")["options"]["most_bytes"] == value, got)
    for typed in ["-1", "1.2.3MB", "20EiB"]:
        got = c.run("a", "queue", "set", "sized", f"--max-bytes={typed}")
        check(f"{typed} is not a size", got[0] == 2 and "not a size" in got[2], got)


def verbatim_words(c):
    """CLI11 gives these words a meaning of its own in some versions."""
    for number, word in enumerate(["[1,2]", "[1]", "[]", "[[]]", "[[11]]", '["a", "b"]', "{}", "%%"]):
        name = f"verbatim{number}"
        c.must("a", "kv", "put", name, word)
        c.must("a", "kv", "txn", "--put", word, word, "--append", name, word, word)
        c.must("a", "journal", "append", name, word, word)
        got = [c.must("a", "kv", "get", name), c.must("a", "kv", "get", word),
               *(entry[field] for entry in c.json("a", "journal", "peek", name) for field in ("type", "message"))]
        check(f"{word} is stored unchanged", got == [word] * 6, got)
        c.must("a", "kv", "txn", f"--remove={word}")
        check(f"{word} names one key", c.run("a", "kv", "get", word)[0] != 0)
    for typed, name, value in [
        ("--seeds [a:1,b:2]", "seeds", ["a:1", "b:2"]),
        ("--seeds=[a:1,b:2] c:3 [d:4]", "seeds", ["a:1", "b:2", "c:3", "d:4"]),
        ("--seeds [::1],[::2]", "seeds", ["[::1]", "[::2]"]),
        ("--seeds [[::1]:1,[::2]:2]", "seeds", ["[::1]:1", "[::2]:2"]),
        ("--seeds [a:1] --name [[xx]]", "name", "[[xx]]"),
    ]:
        got = c.run("a", "config", "--json", "--gossip-only", *typed.split())
        check(f"{typed} sets {value}", got[0] == 0 and {s["name"]: s["value"] for s in json.loads(got[1])}[name] == value, got)

    ids = [c.json("a", "queue", "add", "lists", "t", message)["id"] for message in ["a", "b", "[]", "[[]]"]]
    check("an element of a list is no option", c.run("a", "queue", "cancel", "lists", "[--all,--yes]")[0] == 2)
    c.must("a", "queue", "cancel", "lists", "--all", "--search", "[[]]", "--yes")
    c.must("a", "queue", "cancel", "--", "lists", f"[{ids[0]},{ids[1]}]")
    got = [json.loads(line)["message"] for line in c.must("a", "queue", "entries", "lists", "--json").splitlines()]
    check("only the IDs of queue cancel are a list", got == ["[]"], got)
    got = c.run("a", "kv", "get", "--", "key", "[x]", "[]")
    check("an error names all unexpected words", got[0] == 2 and sorted(got[2].split(": ")[2].split()) == ["[]", "[x]"], got)


def imports(c):
    def run(*words, **how):
        done = subprocess.run(c.command("a", *words), capture_output=True, timeout=120, **how)
        return done.returncode, done.stdout.decode(), done.stderr.decode()

    file = c.folder / "names"
    file.write_bytes(b"ann\n" * 1500 + b"J\xfcrgen\nbob\n")
    folder = os.open(c.folder, os.O_RDONLY)
    for add, show, count in [("queue add", "queue show", "length"), ("journal append", "journal count", "count")]:
        with file.open() as names:
            status, out, errors = run(*add.split(), "names", "t", "-", "--json", stdin=names)
        check(f"{add} names the bad line and its progress", status == 1 and "line 1501: " in errors and "with line 1001" in errors, errors)
        check(f"{add} prints the ids that it added", out and len(json.loads(out)["ids"]) == 1000 == c.json("a", *show.split(), "names")[count])
        got = run(*add.split(), "names", "t", "-", stdin=folder)
        check(f"{add} reports a read error", got[0] == 1 and "cannot read" in got[2], got)
    for name, saved, lines in [("cr", b"a\rb\r", ["a", "b"]), ("wide", "a\rb".encode("utf-16"), ["a", "b"]), ("lf", b"a\rb\nc\r\n", ["a\rb", "c"])]:
        run("journal", "append", name, "t", "-", input=saved, check=True)
        got = [e["message"] for e in c.json("a", "journal", "peek", name)]
        check(f"{saved} has the lines {lines}", got == lines, got)
    got = run("journal", "append", "unmarked", "t", "-", input="\na\n".encode("utf-16-le"))
    check("UTF-16 without a mark is refused", got[0] == 2 and "byte order mark" in got[2] and "no line was added" in got[2], got)
    check("empty queue entries are reported", "2 in all" in run("queue", "add", "gaps", "t", "-", input=b"a\n\n\nb\n")[2])
    got = run("job", "import", "-", input=b"# nightly\r0 3 * * * true\r0 4 * * * true\r")
    check("a crontab with CR line ends has its jobs", len(c.json("a", "job", "list")) == 2, got)
    with open("/dev/full", "w") as full:
        check("a write error is a failure", subprocess.run(c.command("a", "members"), stdout=full, stderr=subprocess.DEVNULL).returncode == 1)


def closed_streams(c):
    def run(redirection, *words):
        done = subprocess.run(["sh", "-c", f'exec "$@" {redirection}', "sh", *c.command("a", *words)], capture_output=True, text=True, timeout=TIMEOUT)
        return done.returncode, done.stdout, done.stderr

    file = c.folder / "snapshot"
    got = run(">&-", "cluster", "snapshot", file)
    check("a closed output is a failure", got[0] == 1 and "cannot write to standard output" in got[2], got)
    got = c.run("a", "cluster", "restore", file, "--data", c.folder / "restored", "--name", "r")
    check("and what was meant for it does not spoil a file", got[0] == 0, got)
    got = run("<&-", "cluster", "restore", "-", "--data", c.folder / "unrestored", "--name", "r")
    check("a closed input is not called a damaged snapshot", got[0] == 1 and "standard input cannot be read" in got[2], got)
    c.must("a", "kv", "put", "kept", "value")
    got = run("<&-", "kv", "put", "kept", "-")
    check("a closed input does not erase a value", got[0] == 1 and c.must("a", "kv", "get", "kept") == "value", got)
    for words in ["queue add closed t -", "job import -", "job import /dev/stdin"]:
        got = run("<&-", *words.split())
        check(f"{words} does not take a closed input for an empty one", got[0] in (1, 2), got)
    got = run("<&- 2>&-", "lock", "exec", "closed", "--", "sh", "-c", "for n in 0 1 2; do test -e /proc/$$/fd/$n && echo $n; done; true")
    check("a child's streams stay closed", got[:2] == (0, "1\n"), got)


def on_terminal(c, *words):
    """The output, up to the line with the hostile text."""
    ours, theirs = pty.openpty()
    with subprocess.Popen(c.command("a", *words), stdout=theirs, stderr=theirs, env={**os.environ, "NO_COLOR": "1"}) as process:
        os.close(theirs)
        seen = ""
        with open(ours, encoding="utf-8") as terminal, contextlib.suppress(OSError):
            while "[2J" not in seen and (line := terminal.readline()):
                seen += line
        process.kill()
    return seen


def terminals(c):
    c.must("a", "kv", "put", "text", HOSTILE)
    c.must("a", "job", "add", "loud", "--every", "1h", "--runner", "echo")
    c.must("a", "job", "run", "loud")
    check("the job runs", eventually(lambda: "success" in c.run("a", "job", "history", "loud")[1]))
    for words in ["members", "job history loud", "job log loud", "events", "kv get text", "kv list --values", f"job {HOSTILE}"]:
        seen = on_terminal(c, *words.split())
        check(f"{words!r} escapes control characters", SHOWN in seen and "\x1b" not in seen, repr(seen[-200:]))
    check("so does the log", eventually(lambda: SHOWN in (c.folder / "a.log").read_text()))
    out = c.run("a", "kv", "get", "text", "--json")[1]
    check("so does JSON, without changing the value", out.isascii() and json.loads(out)["value"] == HOSTILE, repr(out))
    check("a pipe gets the exact bytes", c.run("a", "kv", "get", "text")[1] == HOSTILE)


def long_output(c):
    """systemd's journal splits lines at 48 KiB, and would read `<2>` at the start of a part as its priority."""
    ordinary = "é" * 8000
    (c.folder / "printed").write_bytes(b"\x01" * 16000 + b"<2>\n" + b"\x80" * 16000 + b"\n" + ordinary.encode() + b"\n")
    for log_format, control in [("text", r"\x01"), ("json", r"\u0001")]:
        c.kill("a")
        (c.folder / "a.log").write_text("")
        c.start("a", "--bootstrap", "single", "--log-format", log_format)
        c.all_ready("a")
        c.must("a", "job", "add", log_format, "--every", "1d", "--runner", "cat", "--local")
        c.must("a", "job", "run", log_format)
        log = eventually(lambda: (c.folder / "a.log").read_bytes(), lambda log: ordinary.encode() in log)
        longest = max(map(len, log.splitlines()))
        check(f"a job's output cannot forge a journal entry in the format {log_format}", longest < 48 << 10, longest)
        check("and none of it is lost", log.count(control.encode()) == 16000 and b"<2>" in log, log[-200:])


def restored_tokens(c):
    def warning(how, target):
        return c.json("a", "cluster", *how, "--data", str(c.folder / target), "--name", "x", "--bind", "127.0.0.1:1")["warning"] or ""

    before, after = str(c.folder / "before"), str(c.folder / "after")
    c.must("a", "cluster", "snapshot", before)
    c.must("a", "token", "add", "leaked", "--role", "operate")
    c.must("a", "cluster", "snapshot", after)
    c.stop("a")
    check("a restore without tokens has no warning", warning(["restore", before], "x") == "")
    check("a restore names its tokens", "leaked" in warning(["restore", after], "y"))
    check("so does a recovery", "leaked" in warning(["recover", "--from", str(c.folder / "a")], "z"))


def main():
    with workspace("coterie-text-") as folder:
        config = pathlib.Path(folder) / "node.toml"
        config.write_text(f'[runner.echo]\ncommand = ["/bin/echo", {json.dumps(HOSTILE)}]\n'
                          f'[runner.cat]\ncommand = ["cat", "{folder}/printed"]\n')
        c = cluster(folder, "a", config)
        try:
            c.start("a", "--bootstrap", "single", "--tag", f"note={HOSTILE}")
            check("the node is ready", c.all_ready("a"))
            for part in [numbers, verbatim_words, imports, closed_streams, terminals, long_output, restored_tokens]:
                part(c)
        finally:
            c.end()
    finish()


main()
