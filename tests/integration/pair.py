#!/usr/bin/env python3
"""Two nodes with --transfer-vote-on-stop change places without an outage, and recover from a crash as the status says.

usage: COTERIE=path/to/coterie pair.py [PART...]
"""

import pathlib
import re
import shlex
import shutil
import subprocess

from load import load, messages
from managed_apps import PATIENCE, Machines, cli, node_pid, run_parts, told, version_0_5
from nodes import COTERIE, check, cluster, eventually, same

SETTING = "--transfer-vote-on-stop"


def condition(c: cluster, name: str, code: str) -> dict:
    return next((x for x in (c.json(name, "status") or {}).get("conditions", []) if x["code"] == code), {})


def partner(name: str) -> str:
    return "b" if name == "a" else "a"


def restart_in_turn(c: cluster) -> list[str]:
    """Returns the messages that were acknowledged meanwhile."""
    work = load(c)
    work.names = list("ab")
    work.start()
    try:
        for _ in range(2):
            voter = c.leader()
            same(f"{voter} may stop", c.run(voter, "status", "--replaceable", "--wait", "60s", seconds=90)[0], 0)
            work.avoid(voter)
            same(f"{voter} stops", c.stop(voter), 0)
            count = len(work.appended)
            check("its partner keeps writing", eventually(lambda: len(work.appended) > count + 1, PATIENCE), work.refused)
            same("without a warning", c.json(partner(voter), "status")["warnings"], [])
            same("and a service manager would not wait to stop it", c.run(partner(voter), "status", "--replaceable", "--wait", "1h")[0], 1)
            c.start(voter, SETTING)
            check(f"{voter} is back", c.all_ready("ab", PATIENCE))
            work.away = None
        work.settle()
    finally:
        work.over.set()
    return work.appended


def recover_from_crash(c: cluster, acknowledged: list[str]) -> None:
    voter = c.leader()
    survivor = partner(voter)
    c.kill(voter)
    down = eventually(lambda: condition(c, survivor, "sole_voter_down"), PATIENCE)
    same("the survivor names the voter", down.get("subjects"), [voter])
    command = shlex.split(re.search("`coterie (.*)`", down["remedy"])[1])
    c.stop(survivor)
    pathlib.Path(command[command.index("--data") + 1]).mkdir(mode=0o700)  # The node's user often cannot create it.
    done = subprocess.run([COTERIE, *command], capture_output=True, text=True)
    check("the printed command works as it is", done.returncode == 0, done)
    for name in "ab":
        shutil.rmtree(c.folder / name)
    pathlib.Path(command[command.index("--data") + 1]).rename(c.folder / survivor)
    for name in (survivor, voter):
        c.start(name, SETTING)
        check(f"{name} runs in the new cluster", c.all_ready(name, PATIENCE), c.run(name, "status"))
        same("with the data", messages(c, name), acknowledged)


def switchover(folder: pathlib.Path) -> None:
    folder.mkdir()
    c = cluster(folder, "ab")
    try:
        for name in "ab":
            c.start(name, SETTING)
        check("two nodes form a cluster", c.all_ready("ab", PATIENCE))
        recover_from_crash(c, restart_in_turn(c))
    finally:
        c.end()


def managed(folder: pathlib.Path) -> None:
    machines = Machines(folder, transfer_vote_on_stop=True)
    del machines.binds["c"]
    old = machines.start(tag={"release": "1"})
    new = machines.start(tag={"release": "2"})
    for process in old.values():
        process.process.stdin.close()
    running = set()

    def is_updated() -> bool:
        running.add(sum(node_pid(folder / name) is not None for name in "ab"))
        return all(process.logged("restarting the node") for process in new.values()) and machines.all_healthy()

    check("a deploy to both machines updates both nodes", eventually(is_updated, PATIENCE, closely=True), [p.lines for p in new.values()])
    check("one at a time", min(running) >= 1, running)
    check("the reservation is released", eventually(lambda: not cli(folder / "a", "kv", "get", "coterie/restart"), PATIENCE))
    voter = machines.leader()
    new[voter].close()
    check("the vote moves when the voter's application exits",
          eventually(lambda: told(folder / partner(voter), "status")["leader"] == partner(voter), PATIENCE))


def older_partner(folder: pathlib.Path) -> None:
    folder.mkdir()
    if not (program := version_0_5(folder)):
        return
    c = cluster(folder, "a")
    try:
        c.program = program
        c.start("a", "--bootstrap", "single")
        c.all_ready("a", PATIENCE)
        c.start("b")
        c.all_ready("ab", PATIENCE)
        c.stop("a")
        c.program = None
        c.start("a", SETTING)
        check("the voter is upgraded beside a node of version 0.5.0", c.all_ready("ab", PATIENCE) and c.leader() == "a")
        c.stop("a")
        same("it takes the vote", c.run("b", "kv", "put", "k", "v")[0], 0)
        c.start("a", SETTING)
        check("and feeds the old voter again", c.all_ready("ab", PATIENCE) and c.leader() == "b")
    finally:
        c.end()


run_parts(switchover, managed, older_partner)
