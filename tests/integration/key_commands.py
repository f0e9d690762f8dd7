#!/usr/bin/env python3
"""`coterie key install | use | remove` for a whole cluster, while it works."""

import pathlib
import subprocess

import nodes
from keys import new_key, troubles
from leader_watch import LeaderWatch
from load import load
from nodes import check, cluster, eventually, finish, workspace
from ports import free_ports


def changed(c, name, *words, text=None):
    """Exit status, outcome by node, errors."""
    status, out, err = c.run(name, "key", *words, text=text)
    rows = [line.split(None, 1) for line in out.splitlines()[1:]]
    return status, {node: " ".join(said.split()) for node, said in rows}, err


def key_of(path):
    return next(line for line in path.read_text().splitlines() if line and line[0] != "#")


def gets_in(control, path):
    return subprocess.run([nodes.COTERIE, "--node", control, "--cluster-key", str(path), "status"], capture_output=True, timeout=30).returncode == 0


def rotation(c, work, files, control):
    """While entries are appended: another key by three commands."""
    folder = c.folder
    first, second = new_key(folder / "first.key"), new_key(folder / "second.key")
    old, new = key_of(folder / "first.key"), key_of(folder / "second.key")
    texts = {"a": f"# ours\n{old}  # since May\n\n# the end\n", "b": f"# ours\r\n{old}\r\n", "c": old}
    for n, f in files.items():
        f.write_text(texts[n], newline="")
        f.chmod(0o600)
    link = folder / "c.link"
    link.symlink_to(files["c"])
    for n in "abc":
        c.start(n, "--key", str(link if n == "c" else files[n]), *(["--control", control] if n == "a" else []))
    check("a cluster forms", c.wait(3))
    c.all_ready()
    work.start()
    eventually(lambda: len(work.appended) > 5)
    leader, seen = LeaderWatch(c), troubles(c)

    def goes_on():
        done = len(work.appended)
        return eventually(lambda: len(work.appended) > done + 5)

    done = changed(c, "b", "install", str(folder / "second.key"))
    check("install reaches all", done == (0, dict.fromkeys("abc", "done"), ""), done)
    check("each file has the key behind its own, and its other lines",
          [files[n].read_bytes().decode() for n in "abc"] == [texts["a"] + new + "\n", texts["b"] + new + "\r\n", f"{old}\n{new}\n"],
          [files[n].read_bytes() for n in "abc"])
    check("for its owner alone", {f.stat().st_mode & 0o777 for f in files.values()} == {0o600})
    check("of a link the target is replaced", link.is_symlink())
    check("nothing else is left there", {f.name for f in files["a"].parent.iterdir()} == {f"{n}.key" for n in "abc"})
    done = changed(c, "a", "install", "-", text=(folder / "second.key").read_text())
    check("once more there is nothing to do", done == (0, dict.fromkeys("abc", "already there"), ""), done)
    goes_on()

    status, _, err = changed(c, "a", "remove", first)
    check("a key in use is not removed", status != 0 and "in use on a, b, c" in err, err)
    for command in ("use", "remove"):
        status, out, err = c.run("a", "key", command, old)
        check(f"{command} refuses a key in place of its name, without showing it", status == 2 and old not in out + err, err)
    done = changed(c, "c", "use", second)
    check("use reaches all", done == (0, dict.fromkeys("abc", "done"), ""), done)
    check("it is the first in each file", [key_of(f)[:64] for f in files.values()] == [new] * 3)
    goes_on()
    check("the old one still gets in", gets_in(control, folder / "first.key"))
    words = [nodes.COTERIE, "--node", control, "--cluster-key", str(folder / "first.key"), "key", "remove", first]
    by_old = subprocess.run(words, capture_output=True, text=True, timeout=30)
    check("who came by the old key can remove it, and is told", by_old.returncode == 0 and by_old.stdout.count("done") == 3, by_old)
    check("no file has it any more", not any(old in f.read_text() for f in files.values()))
    check("it doesn't get in", eventually(lambda: not gets_in(control, folder / "first.key")))
    check("but the new one does", gets_in(control, folder / "second.key"))
    goes_on()
    check("no node refused a message or lost a member", troubles(c) == seen, troubles(c) - seen)
    leader.check_that_it_stayed()
    warnings = c.json("a", "status")["warnings"]
    check("all is well", warnings == [], warnings)
    work.settle()
    said = b"".join((folder / f"{n}.log").read_bytes() for n in "abc")
    check("no log has a key", old.encode() not in said and new.encode() not in said)


def one_is_away(c, files):
    third = new_key(c.folder / "third.key")
    assert c.stop("c") == 0
    status, told, _ = changed(c, "a", "install", str(c.folder / "third.key"))
    check("who is away is named", status == 1 and told["a"] == told["b"] == "done" and "it is offline" in told["c"], told)
    c.start("c", "--key", str(files["c"]))
    check("it comes back", c.wait(3))
    status, _, err = changed(c, "b", "use", third)
    check("a key that it lacks is not used", status != 0 and "c cannot decrypt" in err, err)
    done = changed(c, "a", "install", str(c.folder / "third.key"))
    check("the same again completes it", done == (0, {"a": "already there", "b": "already there", "c": "done"}, ""), done)
    done = changed(c, "b", "use", third)
    check("then it can be used", done == (0, dict.fromkeys("abc", "done"), ""), done)


def refusals(c, files):
    secret = key_of(c.folder / "third.key")
    status, _, err = changed(c, "a", "install", secret)
    check("a key on the command line is refused, and not repeated", status != 0 and "generate a new key" in err and secret not in err, err)
    status, _, err = changed(c, "a", "install", "-", text="no key\n")
    check("so is what is no key", status != 0 and "standard input: line 1 is not a valid key" in err, err)
    status, _, err = changed(c, "a", "use", "012345")
    check("and a name that no key has", status != 0 and "no member has the key 012345" in err, err)
    done = changed(c, "a", "remove", "012345")
    check("which nobody has to remove", done == (0, dict.fromkeys("abc", "has no such key"), ""), done)
    many = "".join(new_line(c.folder / f"more{i}.key") for i in range(7))
    status, told, _ = changed(c, "a", "install", "-", text=many)
    check("a node has at most 8 keys", status == 1 and all("more than 8 keys" in t for t in told.values()), told)
    files["b"].write_text("no key at all\n")
    status, told, _ = changed(c, "a", "install", str(c.folder / "more0.key"))
    check("a broken file is named and stays", status == 1 and "not a valid key" in told["b"] and told["a"] == told["c"] == "done", told)
    check("as it was", files["b"].read_text() == "no key at all\n")


def new_line(path):
    new_key(path)
    return key_of(path) + "\n"


def doors(folder):
    """The read-only socket, and nodes without keys."""
    folder.mkdir()
    c = cluster(folder, "a")
    reads = folder / "reads.sock"
    new_key(folder / "key")
    try:
        c.start("a", "--bootstrap", "single", "--read-socket", str(reads))
        c.wait(1)
        status, _, err = changed(c, "a", "install", str(folder / "key"))
        check("a node without a key says so", status != 0 and "start it with --key" in err, err)
        done = subprocess.run([nodes.COTERIE, "--node", str(reads), "key", "install", str(folder / "key")], capture_output=True, text=True, timeout=30)
        check("the read-only socket refuses", done.returncode != 0 and "is read-only" in done.stderr, done)
    finally:
        c.end()


def main():
    with workspace(prefix="coterie-key-commands-") as name:
        folder = pathlib.Path(name)
        doors(folder / "doors")
        (folder / "files").mkdir()
        (folder / "nodes").mkdir()
        c = cluster(folder / "nodes")
        files = {n: folder / "files" / f"{n}.key" for n in "abc"}
        try:
            rotation(c, load(c), files, f"127.0.0.1:{free_ports(1)[0]}")
            one_is_away(c, files)
            refusals(c, files)
        finally:
            c.end()
    finish()


if __name__ == "__main__":
    main()
