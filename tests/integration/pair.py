#!/usr/bin/env python3
"""Two nodes with --transfer-vote-on-stop change places without an outage, and recover from a crash as the status says.

usage: COTERIE=path/to/coterie pair.py [--timing] [PART...]
"""

import pathlib
import re
import shlex
import shutil
import subprocess

from load import load, messages
from managed_apps import Machines, cli, must, node_pid, run_parts, told
from nodes import COTERIE, TIMING, check, cluster, eventually, same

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
            voter = eventually(c.leader)
            same(f"{voter} may stop", c.run(voter, "status", "--replaceable", "--wait", "60s")[0], 0)
            work.avoid(voter)
            same(f"{voter} stops", c.stop(voter), 0)
            count = len(work.appended)
            check("its partner keeps writing", eventually(lambda: len(work.appended) > count + 1))
            same("without a warning", c.json(partner(voter), "status")["warnings"], [])
            same("and a service manager would not wait to stop it", c.run(partner(voter), "status", "--replaceable", "--wait", "1h")[0], 1)
            c.start(voter, SETTING)
            check(f"{voter} is back", c.all_ready("ab"))
            work.away = None
        work.settle()
    finally:
        work.over.set()
    return work.appended


def recover_from_crash(c: cluster, acknowledged: list[str]) -> None:
    voter = eventually(c.leader)
    survivor = partner(voter)
    c.kill(voter)
    down = eventually(lambda: condition(c, survivor, "sole_voter_down"))
    same("the survivor names the voter", down.get("subjects"), [voter])
    command = shlex.split(re.search("`coterie (.*)`", down["remedy"])[1])
    assert c.stop(survivor) == 0
    pathlib.Path(command[command.index("--data") + 1]).mkdir(mode=0o700)  # The node's user often cannot create it.
    done = subprocess.run([COTERIE, *command], capture_output=True, text=True)
    check("the printed command works as it is", done.returncode == 0, done)
    for name in "ab":
        shutil.rmtree(c.folder / name)
    pathlib.Path(command[command.index("--data") + 1]).rename(c.folder / survivor)
    for name in (survivor, voter):
        c.start(name, SETTING)
        check(f"{name} runs in the new cluster", c.all_ready(name))
        same("with the data", messages(c, name), acknowledged)


def switchover(folder: pathlib.Path) -> None:
    folder.mkdir()
    c = cluster(folder, "ab")
    try:
        for name in "ab":
            c.start(name, SETTING)
        check("two nodes form a cluster", c.all_ready("ab"))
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

    check("a deploy to both machines updates both nodes", eventually(is_updated, closely=True))
    check("one at a time", min(running) >= 1, running)
    # The reservation would expire by itself after two minutes.
    check("the reservation is released", eventually(lambda: not cli(folder / "a", "kv", "get", "coterie/restart"), within=60))
    voter = machines.leader()
    new[voter].close()
    check("the vote moves when the voter's application exits",
          eventually(lambda: told(folder / partner(voter), "status")["leader"] == partner(voter)))


def passive_voter(folder: pathlib.Path) -> None:
    machines = Machines(folder, transfer_vote_on_stop=True)
    del machines.binds["c"]
    machines.start()
    first = machines.leader()
    second = partner(first)
    must(folder / first, "passivate")
    check("the vote leaves a passive node", eventually(lambda: told(folder / second, "status")["leader"] == second))
    same("cluster transfer moves it", told(folder / second, "cluster", "transfer", first), {"leader": first})
    same("and the partner has become a standby", told(folder / first, "status")["leader"], first)


def old_voter_returns(folder: pathlib.Path) -> None:
    machines = Machines(folder, transfer_vote_on_stop=True)
    del machines.binds["c"]
    processes = machines.start()
    voter = machines.leader()
    survivor = partner(voter)
    old = told(folder / voter, "status")["cluster_id"]
    for name in (survivor, voter):
        processes[name].close()
    subprocess.run([COTERIE, "cluster", "recover", "--from", folder / survivor, "--data", folder / "recovered", "--name", survivor,
                    "--bind", machines.binds[survivor]], check=True, capture_output=True)
    shutil.rmtree(folder / survivor)
    (folder / "recovered").rename(folder / survivor)

    def starts(name: str, **more) -> bool:
        return machines.application(name, **more).outcome().get("type") == "ready"

    def conflict(name: str) -> dict:
        return next((x for x in told(folder / name, "status").get("conditions", []) if x["code"] == "several_clusters"), {})

    only_the_voter = {"seeds": [machines.binds[voter]]}
    check("the survivor starts, although it is not among its seeds", starts(survivor, **only_the_voter))
    must(folder / survivor, "kv", "put", "order", "new")
    stale = machines.application(voter)
    same("the old voter starts too, so that an operator can decide", stale.outcome().get("type"), "ready")
    for name, side in ((survivor, "recovered"), (voter, "old")):
        found = eventually(lambda: conflict(name))
        check(f"{name} says that it is in the {side} cluster", f"the node is in the {side} one" in found["summary"], found)
        abandoned = re.search(r"--rejoin=(\w+)", found["remedy"])[1]
        check("and that the old cluster is to be abandoned", old.startswith(abandoned), found)
    check("the old voter stops serving", eventually(lambda: "cluster_replaced" in [x["code"] for x in told(folder / voter, "status")["conditions"]]))
    same("and only the survivor is ready", [told(folder / name, "status")["ready"] for name in (survivor, voter)], [True, False])
    check("another process starts on the survivor", starts(survivor, **only_the_voter))
    stale.close()
    check("the old voter rejoins as advised", starts(voter, rejoin=abandoned))
    check("and has the survivor's data", eventually(lambda: cli(folder / voter, "kv", "get", "order") == "new"))
    check("the conflict is over", eventually(lambda: not conflict(survivor)))


def drill(folder: pathlib.Path) -> None:
    machines = Machines(folder)
    production = {"seeds": [machines.binds["a"]], "bootstrap": "single"}
    machines.application("a", **production).ready()
    check("a single node is in production", eventually(lambda: cli(folder / "a", "kv", "put", "k", "v", "--json")))
    must(folder / "a", "cluster", "snapshot", folder / "backup")
    subprocess.run([COTERIE, "cluster", "restore", folder / "backup", "--data", folder / "b", "--name", "b", "--bind", machines.binds["b"]],
                   check=True, capture_output=True)
    machines.application("b", seeds=production["seeds"]).ready()
    check("production reports a restored copy that contacts it",
          eventually(lambda: any("the node is in the old one" in w for w in told(folder / "a", "status")["warnings"])))
    same("and still admits processes", machines.application("a", **production).outcome().get("type"), "ready")
    same("and stays active", told(folder / "a", "status")["state"], "active")


if TIMING:  # An update gives the voter only 2.5 s to transfer its vote.
    run_parts(managed)
else:
    run_parts(switchover, passive_voter, old_voter_returns, drill)
