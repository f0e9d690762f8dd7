#!/usr/bin/env python3
"""A byte on the disk of a real process turns over. In a table: it ends when it meets it, and the next start is healed by
the other nodes, under the same identity. In the log: the next start is. And at any place of any file of a node that has nobody
to be healed by: it answers as before, or says what is wrong."""

import os
import pathlib
import random
import shutil
import time

from nodes import check, cluster, eventually, finish, workspace

ENTRIES = 300


def messages(c, node):
    return [e["message"] for e in c.json(node, "journal", "peek", "orders", "--max", "1000") or []]


def identity(c, node):
    return next((m["id"] for m in c.json(node, "members") or [] if m["name"] == node), None)


def tables(home):
    return sorted((home / "db").glob("*.sst"), key=lambda f: f.stat().st_size)


def flip(file, at):
    with open(file, "r+b") as f:
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ 0x10]))


def any_byte(folder, draw, old, written):
    """A node alone, made of what another one has left, starts from copies of its home."""
    folder = pathlib.Path(folder) / "alone"
    folder.mkdir()
    c = cluster(folder, names="x")
    try:
        at = f"127.0.0.1:{c.ports['x']}"
        status, _, err = c.run("x", "cluster", "recover", "--from", str(old), "--data", str(folder / "x"), "--name", "x", "--bind", at)
        check("a new cluster is made of what a node has left", status == 0, err)
        c.seeds = at
        c.start("x")
        c.wait(1)
        for m in ("one more", "the last"):
            c.must("x", "journal", "append", "orders", "t", m)
        before = written + ["one more", "the last"]
        check("it has all", messages(c, "x") == before, len(messages(c, "x")))
        for _ in range(25):  # The node marks the last record as durable after a second. A pause uses up only one of these steps.
            time.sleep(0.1)
        c.kill("x")
        (folder / "x").rename(folder / "was")
        files = sorted(f for f in (folder / "was").rglob("*") if f.is_file() and f.stat().st_size and f.name != "reserve")
        outcomes, wrong = {}, []
        for _ in range(int(os.environ.get("COTERIE_BYTES", "12"))):
            shutil.rmtree(folder / "x", ignore_errors=True)
            shutil.copytree(folder / "was", folder / "x", ignore=shutil.ignore_patterns("*.sock"))
            (folder / "x.log").write_text("")
            file = draw.choice(files).relative_to(folder / "was")
            byte = draw.randrange((folder / "was" / file).stat().st_size)
            flip(folder / "x" / file, byte)
            print(f"flipped byte {byte} of {file}", flush=True)
            c.start("x")
            said = lambda: (folder / "x.log").read_text()
            seen = eventually(lambda: (c.nodes["x"].poll() is not None and "refused") or ("the node's data is damaged" in said() and "damaged")
                              or (messages(c, "x") == before and "as before"))
            if seen == "refused" and not any(remedy in said() for remedy in ("start the node again", "start again", "cluster recover")):
                seen = False
            outcomes[seen] = outcomes.get(seen, 0) + 1
            if not seen:
                wrong.append(f"{file}, byte {byte}: {len(messages(c, 'x'))} entries, {said()[-500:]}")
            c.kill("x")
        check(f"no byte hides an entry: {outcomes}", not wrong, wrong)
    finally:
        c.end()


def main():
    draw = random.Random(7)
    with workspace() as folder:
        c = cluster(folder)
        try:
            for n in "abc":
                c.start(n)
            check("three nodes are ready", c.wait(3))
            written = [f"{i} " + "".join(draw.choices("0123456789abcdef", k=2_000)) for i in range(ENTRIES)]
            text = "".join(m + "\n" for m in written)
            c.must("a", "journal", "append", "orders", "t", "-", text=text)
            # One that joins gets the state as a whole, and so has it in tables.
            c.start("d")
            check("one that joins has them", eventually(lambda: messages(c, "d") == written))
            # Until then it answers, but its next start would drop what it has, and get the state anew.
            check("and a place in the cluster", c.wait(4, "d"))
            home = pathlib.Path(folder) / "d"
            was = identity(c, "d")
            c.stop("d")
            large = tables(home)[-1]
            check("most of them lie in a table", large.stat().st_size > 200_000, large.stat().st_size)
            flip(large, large.stat().st_size // 2)

            c.start("d")
            # Whoever reads it there ends the node.
            check("it ends when it meets the damage", eventually(lambda: not messages(c, "d") and c.nodes["d"].poll() is not None))
            check("with status 1", c.nodes["d"].poll() == 1, c.nodes["d"].poll())
            check("and a note for the next start", (home / "suspect").exists())
            c.must("a", "journal", "append", "orders", "t", "meanwhile")
            written.append("meanwhile")

            c.start("d")
            check("the next start is healed", eventually(lambda: messages(c, "d") == written))
            log = eventually((c.folder / "d.log").read_text, lambda text: "healed: " in text)
            check("and says so", "the node's data is damaged (Corruption" in log and "healed: received a snapshot" in log, log[-2_000:])
            check("it is who it was", was and identity(c, "d") == was, identity(c, "d"))
            check("the note is gone", eventually(lambda: not (home / "suspect").exists()))
            check("it writes", eventually(lambda: c.run("d", "journal", "append", "orders", "t", "after")[0] == 0))
            written.append("after")
            c.stop("d")
            c.start("d")
            check("and starts again as any other", eventually(lambda: messages(c, "d") == written))

            # A voter, and of its log what it acknowledged.
            home = pathlib.Path(folder) / "c"
            was = identity(c, "c")
            c.stop("c")
            segment, at = next((f, at) for f in (home / "db" / "wal").glob("*.log") if (at := f.read_bytes().find(written[200].encode())) > 0)
            flip(segment, at + 50)
            c.must("a", "journal", "append", "orders", "t", "later")
            written.append("later")
            for time in ("a start that misses a record of its log is healed", "and not again"):
                c.start("c")
                check(time, eventually(lambda: messages(c, "c") == written))
                check("it is still the same", was and identity(c, "c") == was, identity(c, "c"))
                c.all_ready("c")
                c.stop("c")
            log = (pathlib.Path(folder) / "c.log").read_text()
            check("and has said so once", log.count("--rejoin to discard it") == log.count("healed: received a snapshot") == 1, log[-2_000:])
            any_byte(folder, draw, home, written)
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
