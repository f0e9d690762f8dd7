#!/usr/bin/env python3
"""Upgrades nodes of clusters that are below the base level: one at a time, which must fail harmlessly, and all together."""

import os
import pathlib

import nodes
from nodes import TIMEOUT, check, cluster, eventually, finish, same, workspace
from released import COMMITS, LEVELS, OLDER_VERSION, VERSION, released

NEW = nodes.COTERIE
OLD_LEVEL, BASE_LEVEL = LEVELS[OLDER_VERSION], LEVELS[VERSION]


def start(c: cluster, names: str, program: str) -> None:
    c.program = program
    for n in names:
        c.start(n)


def restart(c: cluster, names: str, program: str) -> None:
    """Stops those of these nodes that run, and then starts all of them with the program."""
    for n in sorted(set(names) & set(c.running())):
        c.stop(n)
    start(c, names, program)
    c.all_ready(names)


def level(c: cluster, name: str) -> int:
    return int(c.json(name, "status")["level"])


def found(c: cluster, names: str, old: str) -> None:
    restart(c, names, old)
    eventually(lambda: all(level(c, n) == OLD_LEVEL for n in names))
    c.must("a", "kv", "put", "k", "kept")


def upgrade_too_early(c: cluster, name: str, obstacle: str) -> None:
    previous = c.program
    if name in c.running():
        c.stop(name)
    start(c, name, NEW)
    c.program = previous
    status = c.nodes[name].wait(TIMEOUT)
    said = (c.folder / f"{name}.log").read_text().splitlines()[-1]
    wanted = ["upgraded too early", f"has not reached feature level {BASE_LEVEL} (", obstacle, f"run version {VERSION} until"]
    check(f"{name} exits, because {obstacle}", status != 0 and all(text in said for text in wanted), said)


def check_old_program_resumes(c: cluster, name: str, program: str) -> None:
    restart(c, name, program)
    same(f"the old program resumes on {name}", (c.must(name, "kv", "get", "k").strip(), level(c, name)), ("kept", OLD_LEVEL))


def check_upgraded(c: cluster, name: str, wanted: int) -> None:
    same(f"upgraded together, the nodes serve at level {wanted}", (c.must(name, "kv", "get", "k").strip(), level(c, name)), ("kept", wanted))


def pair(c: cluster, old: str, previous: str) -> None:
    """The only voter could raise the level without its partner."""
    found(c, "ab", old)
    voter = c.leader()
    standby = "ab".replace(voter, "")
    term = c.json(voter, "status")["term"]
    upgrade_too_early(c, standby, f"{voter} runs version {OLDER_VERSION}")
    upgrade_too_early(c, "n", f"{voter} runs version {OLDER_VERSION}")
    c.must(voter, "kv", "put", "meanwhile", "1")
    same("the voter has led throughout", c.json(voter, "status")["term"], term)
    check_old_program_resumes(c, standby, old)
    upgrade_too_early(c, voter, f"{standby} runs version {OLDER_VERSION}")
    check_old_program_resumes(c, voter, old)
    restart(c, "ab", NEW)
    check_upgraded(c, "a", c.json("a", "status")["level_supported"])


def dead_member(c: cluster, old: str, previous: str) -> None:
    found(c, "abc", old)
    for n in "ab":
        restart(c, n, previous)
    c.kill("c")
    upgrade_too_early(c, "a", "c is unreachable")
    check_old_program_resumes(c, "a", previous)
    restart(c, "ab", NEW)
    check_upgraded(c, "a", BASE_LEVEL)
    start(c, "c", old)
    check("the old member is refused when it returns", eventually(lambda: "too old for this cluster" in (c.folder / "c.log").read_text()))
    c.kill("c")
    restart(c, "c", NEW)
    check("once it is upgraded, it catches up", eventually(lambda: level(c, "c") > BASE_LEVEL))
    same("no other node has exited", sorted(c.running()), list("abc"))


def removed_member(c: cluster, old: str, previous: str) -> None:
    """A member that was removed while it was down runs again, and gossips, when the others are upgraded together."""
    found(c, "abc", old)
    restart(c, "d", old)
    c.stop("d")
    eventually(lambda: c.run("a", "remove", "d")[0] == 0)
    for n in "abc":
        c.stop(n)
    start(c, "d", old)
    start(c, "a", NEW)
    eventually(lambda: f"version {OLDER_VERSION})" in (c.folder / "a.log").read_text().split("is starting")[-1])
    restart(c, "bc", NEW)
    same("a removed old member does not delay the rise", c.must("a", "kv", "get", "k").strip(), "kept")


def give_hold_setting(c: cluster, holder: str) -> None:
    c.environment = lambda name: os.environ | ({"COTERIE_NODE_HOLD_LEVEL": "true"} if name == holder else {})


def check_hold_of_a(c: cluster, previous: str) -> None:
    for n in "abc":
        restart(c, n, previous)
    for n in "ba":
        upgrade_too_early(c, n, "a holds the feature level")
        check_old_program_resumes(c, n, previous)
    restart(c, "abc", NEW)
    check_upgraded(c, "b", BASE_LEVEL)
    restart(c, "b", previous)
    same("the hold still allows a rollback to the previous release", level(c, "b"), BASE_LEVEL)


def stored_hold(c: cluster, old: str, previous: str) -> None:
    found(c, "abc", old)
    c.must("a", "cluster", "level", "hold")
    check_hold_of_a(c, previous)


def hold_by_setting(c: cluster, old: str, previous: str) -> None:
    found(c, "abc", old)
    give_hold_setting(c, "a")
    check_hold_of_a(c, previous)


def pair_held_by_setting(c: cluster, old: str, previous: str) -> None:
    """The upgraded node leads, and its partner's hello does not show the hold."""
    found(c, "ab", old)
    voter = c.leader()
    standby = "ab".replace(voter, "")
    give_hold_setting(c, standby)
    for n in standby + voter:
        restart(c, n, previous)
    upgrade_too_early(c, voter, f"{standby} holds the feature level")
    check_old_program_resumes(c, voter, previous)


def main() -> None:
    with workspace(prefix="coterie-early-upgrade-") as folder:
        old, previous = (released(folder, "coterie", only=COMMITS[version]).popitem()[1] for version in [OLDER_VERSION, VERSION])
        os.environ.pop("LD_LIBRARY_PATH", None)  # Each program has its own library.
        cases = [(pair, "ab"), (dead_member, "abc"), (removed_member, "abc"), (stored_hold, "abc"), (hold_by_setting, "abc"), (pair_held_by_setting, "ab")]
        for case, names in cases:
            home = pathlib.Path(folder) / case.__name__
            home.mkdir()
            c = cluster(home, names)
            try:
                case(c, old, previous)
            finally:
                c.end()
    finish()


main()
