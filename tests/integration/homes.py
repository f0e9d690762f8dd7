#!/usr/bin/env python3
"""Shared homes and plugins with live nodes: who sees another directory or has other plugins is named, manifests are read as people
save them, and a shared home that hangs or vanishes is in nobody's way.

usage: COTERIE=path/to/coterie homes.py
"""

import atexit
import datetime
import json
import os
import pathlib
import shutil
import subprocess
import time
from random import Random as random_of

from nodes import COTERIE, TIMING, check, cluster, eventually, finish, same, workspace


def command(*words):
    """Exit status, output, errors; of no node."""
    done = subprocess.run([COTERIE, *map(str, words)], capture_output=True, text=True, timeout=60)
    return done.returncode, done.stdout, done.stderr


def warnings(c, name):
    return " | ".join((c.json(name, "status") or {"warnings": ["no answer"]})["warnings"])


class follower:
    """The events of a node, from its first one on."""

    def __init__(self, c, name):
        self.file = c.folder / f"events-{time.monotonic_ns()}"
        self.process = subprocess.Popen(c.command(name, "events", "--json"), stdout=open(self.file, "wb"))
        atexit.register(self.end)

    def seen(self, kind, node):
        lines = self.file.read_text().splitlines(keepends=True)
        return [e for e in map(json.loads, (s for s in lines if s.endswith("\n"))) if e["kind"] == kind and e.get("node") == node]

    def end(self):
        self.process.kill()
        self.process.wait()


def when(event):
    return datetime.datetime.fromisoformat(event["time"].replace("Z", "+00:00")).timestamp()


# ---- manifests, without a node --------------------------------------------------------------------------------------


def manifests(folder):
    home = folder / "files"
    plugins = home / "plugins"
    check("a home that is not there is named", command("plugin", "check", home)[0] == 1 and "no folder" in command("plugin", "check", home)[2])
    plugins.mkdir(parents=True)
    good = 'name = "{}"\r\nversion = "1.10"\r\ncluster_compatible = true\r\n'
    (plugins / "Search.TOML").write_bytes(b"\xef\xbb\xbf" + good.format("search").encode())
    (plugins / "übersicht (2).toml").write_bytes(good.format("Übersicht").encode("utf-16"))
    (plugins / ".search.toml").write_text("what an editor left")
    (plugins / "read me.txt").write_text("no manifest")
    status, out, errors = command("plugin", "check", home)
    check("BOM, CRLF, UTF-16, an ending in capitals and odd names are read", status == 0 and out.startswith("2 manifests"), (status, out, errors))
    wrong = {
        "a.toml": (b"", "a.toml: it is empty"),
        "b.toml": (b'version = "1"\n', "b.toml: it has no name"),
        "c.toml": (b'name = "c"\nversion = 1.10\n', "c.toml: line 2: version must be a string in quotes"),
        "d.toml": (b'name = "d"\nversion = \n', "d.toml: line 2:"),
        "e.toml": (b'name = "e"\nversion = "1"\n', "e.toml does not declare cluster_compatible = true"),
        "f.toml": (b'name = "%s"\nversion = "1"\n' % (b"f" * 256), "f.toml: line 1: name must have 1 to 255 printable bytes"),
        "g.toml": (b'name = "g"\nversion = "1"\ncluster_compatible = "yes"\n', "g.toml: line 3: cluster_compatible must be true or false"),
        "h.toml": (b"\0" * 100, "h.toml"),
        "i.toml": (b"#" * 70_000, "i.toml: it has more than 64 KiB"),
        "j.toml": (b'name = "search"\nversion = "2"\n', "j.toml: Search.TOML also declares the plugin search, with version 1.10, which takes precedence"),
    }
    for name, (text, _) in wrong.items():
        (plugins / name).write_bytes(text)
    (plugins / "k.toml").mkdir()
    os.mkfifo(plugins / "l.toml")
    status, out, errors = command("plugin", "check", home, "--json")
    told = [f["what"] for f in json.loads(out)]
    missing = [said for _, said in wrong.values() if not any(said in t for t in told)]
    check("each file that can't be used is named with the cause", status == 1 and not missing and len(told) == len(wrong) + 2, (missing, told, errors))
    random = random_of(7)
    for i in range(300):
        damaged = bytearray(good.format(f"p{i}").encode())
        for _ in range(random.randint(1, 4)):
            damaged[random.randrange(len(damaged))] = random.randrange(256)
        (plugins / f"m{i}.toml").write_bytes(damaged[: random.randint(0, len(damaged))])
    status, out, errors = command("plugin", "check", home, "--json")
    check("whatever is in them", status == 1 and not errors and len(json.loads(out)) > 200, (status, errors))
    for i in range(1_000):
        (plugins / f"n{i}.toml").write_text(f'name = "n{i}"\nversion = "1"\n')
    status, _, errors = command("plugin", "check", home)
    check("too many are refused", status == 1 and "more than 1000 manifests" in errors, errors)


# ---- nodes that differ ----------------------------------------------------------------------------------------------


def manifest(home, name, version):
    (home / "plugins").mkdir(parents=True, exist_ok=True)
    (home / "plugins" / f"{name}.toml").write_text(f'name = "{name}"\nversion = "{version}"\ncluster_compatible = true\n')


def differences(folder):
    c = cluster(folder)
    home, other = folder / "shared", folder / "elsewhere"
    manifest(home, "search", "1.0")
    manifest(other, "search", "1.0")
    try:
        for name in "abc":
            c.start(name, "--shared-home", str(other if name == "c" else home), "--plugin", "mail=3")
        check("the cluster forms", c.wait(3) and c.all_ready())
        status, out, _ = c.run("a", "home")
        check("coterie home has both", status == 0 and out.splitlines() == [str(folder / "a"), str(home)], out)
        check("also as JSON", c.json("a", "home") == {"local": str(folder / "a"), "shared": str(home)})
        check("another home is named", eventually(lambda: f"the shared home {home} is a different directory on c" in warnings(c, "a")))
        wanted = [{"name": "mail", "version": "3", "nodes": ["a", "b", "c"]}, {"name": "search", "version": "1.0", "nodes": ["a", "b", "c"]}]
        check("options and manifests are in force everywhere", eventually(lambda: c.json("b", "plugin", "list") == wanted))
        status, out, _ = c.run("a", "plugin", "check")
        check("nothing to say of them", status == 0, out)

        c.stop("c")
        manifest(other, "search", "2.0")
        follow = follower(c, "a")
        c.start("c", "--shared-home", str(other), "--plugin", "mail=3", "--refuse-on-plugin-mismatch")
        check("other plugins are an event", eventually(lambda: follow.seen("components.differ", "c")))
        check("and a warning that names node and plugin", eventually(lambda: "plugins differ on c: search 2.0 (here 1.0)" in warnings(c, "a")))
        eventually(lambda: "is active with search 1.0 (here 2.0)" in warnings(c, "c"))
        check("that node stays passive and says why", eventually(lambda: "stays passive" in warnings(c, "c") and c.json("c", "status")["state"] == "passive"))
        status, _, errors = c.run("c", "activate")
        check("it can't be activated", status == 1 and "search 1.0 (here 2.0)" in errors, (status, errors))
        status, out, _ = c.run("a", "plugin", "check")
        check("plugin check finds it", status == 1 and "search: differs: 1.0 on a, b, 2.0 on c" in out, out)
        check("it is one event", len(follow.seen("components.differ", "c")) == 1)

        # The upgrade goes on: the others follow, one at a time.
        manifest(home, "search", "2.0")
        status, out, _ = c.run("a", "plugin", "check")
        check("a manifest that is newer than its node is found", status == 1 and "a has 1.0, its manifest says 2.0: restart" in out, out)
        for name in "ab":
            c.stop(name)
            c.start(name, "--shared-home", str(home), "--plugin", "mail=3")
            c.wait(3)
        check("with the last one it becomes active by itself", eventually(lambda: c.json("c", "status")["state"] == "active"))
        check("and the warning goes", eventually(lambda: "plugins" not in warnings(c, "b")))
        status, out, _ = c.run("b", "plugin", "check")
        check("nothing is left to say", status == 0, out)
        follow.end()
    finally:
        c.end()


def digests(folder):
    c = cluster(folder)
    home = folder / "shared"
    manifest(home, "search", "1.0")
    declared, jar = home / "plugins" / "search.toml", home / "plugins" / "search.jar"
    text = declared.read_text()
    for artifact, cause in (("../search.jar", "inside the plugins directory"), (".", "is not a regular file"), ("search.jar", "cannot be read")):
        declared.write_text(f'{text}artifact = "{artifact}"\n')
        status, out, _ = command("plugin", "check", home)
        check(f"the unusable artifact {artifact} is reported", status == 1 and cause in out, out)
    jar.write_bytes(b"abc")
    first, second = "1.0+78af5f94892f3950", "1.0+2d06800538d394c2"
    try:
        for name in "abc":
            c.start(name, "--shared-home", str(home))
        check("the cluster forms", c.wait(3) and c.all_ready())
        wanted = [{"name": "search", "version": first, "nodes": ["a", "b", "c"]}]
        check("the version includes the digest", eventually(lambda: c.json("a", "plugin", "list") == wanted))
        jar.write_bytes(b"")
        status, out, _ = c.run("a", "plugin", "check")
        check("a replaced artifact is reported", status == 1 and f"its manifest says {second}" in out, out)
        c.stop("c")
        c.start("c", "--shared-home", str(home))
        check("another build of the same version is a mismatch",
              eventually(lambda: f"plugins differ on c: search {second} (here {first})" in warnings(c, "a")))
    finally:
        c.end()


# ---- a shared home that is of no use --------------------------------------------------------------------------------


def useless(folder):
    c = cluster(folder)
    homes = {name: folder / f"shared-{name}" for name in "ab"} | {"c": pathlib.Path("/proc/self/none")}
    homes["a"].mkdir()
    os.mkfifo(homes["a"] / ".coterie-home")  # whoever reads the mark there waits for ever
    try:
        for name, home in homes.items():
            c.start(name, "--shared-home", str(home))
        check("the cluster forms", c.wait(3))
        check("one can't be made", eventually(lambda: "cannot be created" in warnings(c, "c")))
        check("one does not answer", eventually(lambda: "is not responding" in warnings(c, "a")))
        shutil.rmtree(homes["b"])
        check("one vanishes", eventually(lambda: "file .coterie-home is missing" in warnings(c, "b")) and not homes["b"].exists(), warnings(c, "b"))
        for name in "abc":
            held = c.run(name, "lock", "exec", "x", "--", "true")[0]
            added = c.run(name, "journal", "append", "j", "t", "m")[0]
            check(f"{name} locks and appends all the same", (held, added) == (0, 0), (held, added))
    finally:
        c.end()


def deadlines(folder):
    c, home = cluster(folder, "ab"), folder / "shared"
    home.mkdir()
    os.mkfifo(home / ".coterie-home")
    try:
        c.start("a", "--shared-home", str(home), "--plugin", "mail=3")
        c.start("b", "--plugin", "mail=3")
        c.wait(2)
        c.stop("b")
        follow = follower(c, "a")
        c.start("b", "--plugin", "mail=4")
        differs = eventually(lambda: follow.seen("components.differ", "b"))[0]
        back = follow.seen("member.alive", "b") + follow.seen("member.joined", "b")
        check("other plugins are an event within 2 s", when(differs) - max(map(when, back)) <= 2, (differs, back))
        same("it names the difference", differs["differences"], "mail 4 (here 3)")
        began = time.monotonic()
        check("who waits there ends in time", c.stop("a") == 0 and time.monotonic() - began < 10, time.monotonic() - began)
    finally:
        c.end()


def main():
    for part in (deadlines,) if TIMING else (manifests, differences, digests, useless):
        with workspace() as folder:
            part(pathlib.Path(folder).resolve())
    finish()


if __name__ == "__main__":
    main()
