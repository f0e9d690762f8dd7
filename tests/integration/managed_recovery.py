#!/usr/bin/env python3
"""Tests the commands that the runbook for managed nodes needs: `stop`, and `cluster restore` and `recover` with --config.

usage: COTERIE=path/to/coterie managed_recovery.py
"""

import pathlib
import shlex
import subprocess

from managed_apps import TIMERS, Application, Machines, cli, must, node_pid, run_parts, single, told
from nodes import CLI_TIMEOUT, COTERIE, TIMEOUT, check, eventually, never, same
from ports import free_ports


def run(*words: object) -> tuple[int, str]:
    done = subprocess.run([COTERIE, *map(str, words)], capture_output=True, text=True, timeout=TIMEOUT)
    return done.returncode, done.stdout + done.stderr


def stopping(folder: pathlib.Path) -> None:
    application = Application(single(folder, linger="10m", wait_for_stop=False))
    pid = application.ready()["pid"]
    status, text = run("--node", folder, "--timeout", "300ms", "stop")
    check("stop fails while a process uses the node", status != 0 and "stop all processes that use it" in text, (status, text))
    application.close()
    check("that attempt does not cancel the linger time", never(lambda: node_pid(folder) != pid, 1))
    same("stop ends the linger time, and waits", (run("--node", folder, "--timeout", CLI_TIMEOUT, "stop")[0], node_pid(folder)), (0, None))
    check("the node has stopped gracefully", '"message":"stopped' in (folder / "run/log").read_text())
    same("stop succeeds if the node has stopped already", told(folder, "stop").get("state"), "stopped")
    with subprocess.Popen([COTERIE, "run", "--data", folder, "--bind", "127.0.0.1:0", "--bootstrap", "single"], stderr=subprocess.DEVNULL) as node:
        eventually(lambda: node_pid(folder))
        status, text = run("--node", folder, "stop")
        check("it leaves a standalone node alone", status == 1 and "not a managed node" in text and node.poll() is None, (status, text))
        node.terminate()
    status, text = run("--node", folder / "db", "stop")
    check("it refuses another directory", status == 1 and "not a managed node" in text, (status, text))


def repairing(folder: pathlib.Path) -> None:
    """Follows the repair of a replica for the voter of a pair."""
    machines = Machines(folder)
    del machines.binds["c"]
    applications = machines.start()
    wrong = machines.leader()
    right = "b" if wrong == "a" else "a"
    must(folder / wrong, "kv", "put", "k", "kept")
    must(folder / wrong, "leave")
    applications[wrong].close()
    (folder / wrong).rename(folder / "old")
    applications[wrong] = machines.application(wrong)
    applications[wrong].ready()
    check("the repaired voter of a pair has an equal replica", eventually(lambda: run("--node", folder / right, "cluster", "verify")[0] == 0
                                                                          and len(told(folder / right, "cluster", "verify")["members"]) == 2))
    same("it has the data, and the standby has the vote", (cli(folder / wrong, "kv", "get", "k"), told(folder / wrong, "status")["leader"]), ("kept", right))
    for application in applications.values():
        application.close()


def restoring(folder: pathlib.Path) -> None:
    folder.mkdir()
    data, config, snapshot, address = folder / "node", folder / "the shop.toml", folder / "snapshot", f"127.0.0.1:{free_ports(1)[0]}"
    config.write_text(f'data = "{data}"\ncluster = "shop"\nbind = "{address}"\nseeds = ["{address}"]\nbootstrap = "single"\n')
    application = Application({"config": config, **TIMERS})
    application.ready()
    must(data, "kv", "put", "k", "saved")
    must(data, "cluster", "snapshot", snapshot)
    must(data, "kv", "put", "k", "later")
    application.close()
    data.rename(folder / "old")
    for how, value in ((["restore", snapshot], "saved"), (["recover", "--from", folder / "old"], "later")):
        status, text = run("cluster", *how, "--config", config)
        check(f"{how[0]} says how to start either kind of node", status == 0 and "start the application with its settings unchanged" in text
              and f"coterie run --config {shlex.quote(str(config))}\n" in text, (status, text))
        application = Application({"config": config, **TIMERS})
        application.ready()
        same(f"the application starts with the data after {how[0]}", cli(data, "kv", "get", "k"), value)
        application.close()
        data.rename(folder / how[0])
    config.write_text("")
    for words, cause in ((["--config", config], "does not set data"), (["--config", config, "--data", data], "--config"),
                         (["--name", "a"], "--data is required"), (["--data", data], "--name is required")):
        status, text = run("cluster", "restore", snapshot, *words)
        check(f"restore refuses incomplete or conflicting options: {cause}", status == 2 and cause in text and not data.exists(), (status, text))


if __name__ == "__main__":
    run_parts(stopping, repairing, restoring)
