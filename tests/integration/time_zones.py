#!/usr/bin/env python3
"""Jobs in time zones on live nodes: the command with and without a node, an update of the time zone database without a restart,
and a machine that has none.

usage: COTERIE=path/to/coterie time_zones.py
"""

import datetime
import json
import os
import pathlib
import struct
import subprocess
import zoneinfo

from background import background
from nodes import COTERIE, check, cluster, eventually, finish, workspace


def compiled(rule, offset):
    """The smallest file of a zone with this rule (RFC 8536)."""
    header = b"TZif2" + bytes(15) + struct.pack(">6I", 0, 0, 0, 0, 1, 4)
    local_type = struct.pack(">i", offset) + b"\0\0ABC\0"
    return header + local_type + header + local_type + b"\n" + rule.encode() + b"\n"


class database:
    """A folder that nodes take for the system's."""

    def __init__(self, folder, version, **offsets):
        self.folder = pathlib.Path(folder)
        self.folder.mkdir()
        self.update(version, **offsets)

    def put(self, name, contents):
        at = self.folder / name
        at.parent.mkdir(exist_ok=True)
        (self.folder / "new.file").write_bytes(contents)
        (self.folder / "new.file").rename(at)

    def update(self, version, **offsets):
        for name, hours in offsets.items():
            self.put(f"Test/{name}", compiled(f"<{hours:+03}>{-hours}", hours * 3600))
        self.put("tzdata.zi", f"# version {version}\n".encode())


def command(*words, zones=None):
    """Exit status, output, errors; of no node."""
    environment = {**os.environ, **({"TZDIR": str(zones)} if zones else {})}
    done = subprocess.run([COTERIE, *map(str, words)], capture_output=True, text=True, timeout=60, env=environment)
    return done.returncode, done.stdout, done.stderr


def without_a_node(folder):
    zones = folder / "zones"
    database(zones, "2026a", Here=2)
    status, out, errors = command("job", "next", "0 0 12 * * ?", "--zone", "test/HERE", "--count", 2, zones=zones)
    lines = out.splitlines()
    check("next times as local clocks show them", status == 0 and len(lines) == 2 and all(x.endswith(" 12:00:00 +02:00 Test/Here") for x in lines),
          (out, errors))
    out = json.loads(command("job", "next", "0 0 12 * * ?", "--zone", "Test/Here", "--json", zones=zones)[1])
    check("and in UTC as JSON", out[0].endswith("T10:00:00Z"), out)
    check("UTC as ever", command("job", "next", "0 0 12 * * ?", zones=folder / "none")[1].endswith(" 12:00:00 UTC\n"))
    for name in ("Europe/Atlantis", "../../../etc/passwd", "/etc/passwd", "", "Test"):
        status, _, errors = command("job", "next", "0 0 12 * * ?", "--zone", name, zones=zones)
        check(f"no zone: {name!r}", status == 2 and "is not known: use a name like Europe/Berlin or UTC" in errors, (status, errors))
    status, _, errors = command("job", "next", "0 0 12 * * ?", "--zone", "Test/Here", zones=folder / "none")
    check("no database", status == 2 and "install tzdata" in errors, (status, errors))
    if "Europe/Berlin" not in zoneinfo.available_timezones():
        return
    status, out, errors = command("job", "next", "0 30 2 29 3 ? 2026-2199", "--zone", "europe/berlin", "--count", 1000, "--json")
    berlin, seen = zoneinfo.ZoneInfo("Europe/Berlin"), json.loads(out or "[]")
    first = datetime.datetime.now(datetime.timezone.utc).year + 1
    wanted = [datetime.datetime(y, 3, 29, 2, 30, tzinfo=berlin).astimezone(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
              for y in range(first, 2200)]
    check("the system's rules, in March of each year until 2199", seen[-len(wanted):] == wanted, (errors, seen[:3], wanted[:3]))


class zoned(cluster):
    def environment(self, name):
        return {**os.environ, "TZDIR": str(self.folder / f"zones-{name}"), "TZ": "FAR-9"}


def with_nodes(folder):
    nodes = zoned(folder)
    zones = {name: database(folder / f"zones-{name}", "2026a", Here=2) for name in "abc"}
    os.environ["TZDIR"] = str(zones["a"].folder)  # of the commands
    for name in "abc":
        nodes.start(name)
    try:
        check("three nodes", nodes.wait(3))
        add = ["job", "add", "noon", "--cron", "0 0 12 * * ?", "--runner", "r", "--zone", "test/here"]
        status, out, errors = nodes.run("a", *add)
        check("a job in a zone", status == 0 and " 12:00:00 +02:00 Test/Here (in " in out, (out, errors))
        status, out, errors = nodes.run("b", *add, "--replace", "--dst-gap", "skip", "--dst-overlap", "both")
        check("with other rules for the clocks' changes", status == 0 and "as before" not in out, (out, errors))
        shown = nodes.json("c", "job", "show", "noon")
        check("its zone and its local time", shown["zone"] == "Test/Here" and shown["next"].endswith("T10:00:00Z")
              and shown["next_local"].endswith("T12:00:00+02:00"), shown)
        out = nodes.run("c", "job", "list")[1]
        check("in the list, too", "0 0 12 * * ? Test/Here" in out and "12:00:00 +02:00" in out, out)
        status, _, errors = nodes.run("a", "job", "add", "x", "--cron", "0 0 12 * * ?", "--runner", "r", "--zone", "Europe/Atlantis")
        check("an unknown zone", status != 0 and "time zone 'Europe/Atlantis' is not known" in errors, (status, errors))
        status, _, errors = nodes.run("a", "job", "add", "x", "--every", "10m", "--runner", "r", "--zone", "Test/Here")
        check("intervals have none", status == 2 and "requires --cron" in errors, (status, errors))

        empty = {**os.environ, "TZDIR": str(folder / "none")}
        out = subprocess.run(nodes.command("c", "job", "list"), capture_output=True, text=True, env=empty, timeout=60).stdout
        check("where there is no database it says that it shows UTC", "10:00:00 +00:00" in out, out)

        leader = eventually(nodes.leader)
        events = background(nodes, "a", "events", "--json")
        check("events are followed", eventually(lambda: nodes.run("a", "cache", "invalidate", "prices", "k")[0] == 0 and "prices" in events.out()))
        zones[leader].update("2026b", Here=5)

        def follows_update():
            """Only the leader's rules count, and a pause can cause an election."""
            return nodes.run("a", "cluster", "transfer", leader)[0] == 0 and nodes.json("a", "job", "show", "noon")["next"].endswith("T07:00:00Z")

        check("an update counts without a restart", eventually(follows_update))
        check("their times are UTC, whatever zone the machine has", eventually(lambda: "T07:00:00Z" in events.out()))
        events.end()
        warned = [lambda n=n: any("time zone rules differ" in w for w in nodes.json(n, "status")["warnings"]) for n in "abc"]
        check("all are told that versions differ", all(eventually(w) for w in warned))
        for name in "abc":
            zones[name].update("2026b", Here=5)
        check("and no more when all have the same", eventually(lambda: not any(w() for w in warned)))
        nodes.kill(leader)
        other = next(n for n in "abc" if n != leader)
        check("the next leader goes by the same rules", eventually(lambda: nodes.leader() not in (None, leader))
              and nodes.json(other, "job", "show", "noon")["next"].endswith("T07:00:00Z"))
    finally:
        nodes.end()


with workspace(prefix="coterie-zones-") as name:
    without_a_node(pathlib.Path(name))
    (pathlib.Path(name) / "nodes").mkdir()
    with_nodes(pathlib.Path(name) / "nodes")
finish()
