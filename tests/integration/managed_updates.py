#!/usr/bin/env python3
"""Deploys update a managed node, and never harm it (docs/reference/managed-node.md).

usage: COTERIE=path/to/coterie managed_updates.py [--timing] [PART...]
"""

import os
import pathlib
import shutil
import signal
import socket
import subprocess

from managed_apps import Application, Machines, cli, install, must, next_node, node_pid, released_program, run_parts, single, told, version_0_5
from nodes import CLI_TIMEOUT, COTERIE, TIMING, alive, check, eventually, never, same
from ports import free_ports


def release_of(data):
    return next((m["tags"].get("release") for m in told(data, "members") if m["name"] == told(data, "status").get("node")), None)


def warns(data, text):
    return eventually(lambda: any(text in warning for warning in told(data, "status").get("warnings", [])))


def new_key(path):
    path.parent.mkdir(parents=True, exist_ok=True)
    subprocess.run([COTERIE, "key", "generate", path], check=True, capture_output=True)
    return path


def overlapping(folder):
    def release(number):
        application = Application(single(folder, name="a", tag={"release": number}))
        application.ready()
        return application

    old, new = release("1"), release("2")
    pid = node_pid(folder)
    check("status says what an outdated node waits for", warns(folder, "a is outdated, and waits for the processes that want its current"))
    old.process.send_signal(signal.SIGSTOP)  # So the node is restarted by a process that has only just attached.
    respawned = release("1")
    os.kill(pid, signal.SIGKILL)
    pid = next_node(folder, pid)
    old.process.send_signal(signal.SIGCONT)
    same("a crash does not change settings that are still wanted", release_of(folder), "1")
    old.close()
    respawned.close()
    pid = next_node(folder, pid)
    same("the node is updated once its processes have gone", release_of(folder), "2")
    same("the warning ends", told(folder, "status")["warnings"], [])
    canary = release("3")
    warns(folder, "outdated")
    canary.close()
    check("so it does if the new processes leave", eventually(lambda: not told(folder, "status")["warnings"]))
    earlier, later = release("4"), release("5")
    new.close()
    pid = next_node(folder, pid)
    same("the latest request wins", release_of(folder), "5")
    later.close()
    check("the node never returns to an earlier request", warns(folder, "waits for a new process") and node_pid(folder) == pid, earlier.lines)
    release("1")
    check("but a rollback is a later one", next_node(folder, pid) and release_of(folder) == "1")


def broken_releases(folder):
    key, other_key = new_key(folder / "cluster.key"), new_key(folder / "other.key")
    machines = Machines(folder, key_file=key)
    pid = machines.start()["a"].ready()["pid"]
    (folder / "both.key").write_text(other_key.read_text() + key.read_text())
    (folder / "both.key").chmod(0o600)
    udp_port, = free_ports(1)
    with socket.create_server(("127.0.0.1", 0)) as taken, socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.bind(("127.0.0.1", udp_port))
        for settings, cause in [({"key_file": folder / "missing.key"}, "missing.key"), ({"key_file": other_key}, "deploy the cluster's current key"),
                                ({"key_file": folder / "both.key"}, "key install first"), ({"key_file": None}, "accept-unencrypted"),
                                ({"http": f"127.0.0.1:{taken.getsockname()[1]}"}, "in use"), ({"cluster": "other"}, "belongs to the cluster"),
                                ({"bind": f"127.0.0.1:{udp_port}"}, "UDP port"), ({"read_socket": folder / "missing/read.sock"}, "cannot create the socket")]:
            refused = machines.application("a", **settings).outcome()
            check(f"a release is refused beside a running node: {cause}", cause in refused.get("message", ""), refused)
    check("the node is unharmed", node_pid(folder / "a") == pid and eventually(machines.all_healthy), told(folder / "a", "status"))


def changing_keys(folder):
    (folder / "current").parent.mkdir()
    (folder / "current").symlink_to(new_key(folder / "1/cluster.key").parent)
    new_key(folder / "2/cluster.key")
    machines = Machines(folder, key_file=folder / "current/cluster.key")
    old = machines.start(key_file=None)
    machines.application("a", accept_unencrypted=True).ready()
    old["a"].close()
    check("a node can be updated to a key", warns(folder / "a", "also accepts unencrypted") and next_node(folder / "a", None))
    refused = machines.application("a").outcome()
    check("it cannot require the key while others have none", "first update all nodes" in refused.get("message", ""), refused)
    machines.application("b", accept_unencrypted=True).ready()
    old["b"].close()
    key_name = told(folder / "a", "key", "list", folder / "1/cluster.key")[0]["key"]
    eventually(lambda: cli(folder / "a", "key", "list").count(key_name) == 2)
    (folder / "current").unlink()
    (folder / "current").symlink_to(folder / "2")
    refused = machines.application("a", accept_unencrypted=True).outcome()
    check("a wrong key at an unchanged path is refused", "current key file" in refused.get("message", ""), refused)


def edited_file(folder):
    folder.mkdir()
    settings = single(folder / "data", config=folder / "node.toml")
    (folder / "node.toml").write_text('tag = { release = "1" }')
    pid = Application(settings).ready()["pid"]
    (folder / "node.toml").write_text('key = "missing.key"')
    check("a broken configuration file is refused", "missing.key" in Application(settings).outcome().get("message", ""))
    os.kill(pid, signal.SIGKILL)
    check("and does not keep a crashed node from returning", next_node(folder / "data", pid) and release_of(folder / "data") == "1")


def late_failures(folder):
    key = new_key(folder / "cluster.key")
    (folder / "blocked.sock").mkdir()
    data = folder / "data"
    old = Application(single(data, tag={"release": "1"}))
    pid = old.ready()["pid"]
    new = Application(single(data, tag={"release": "2"}, key_file=key, read_socket=folder / "blocked.sock"))
    new.ready()
    key.rename(folder / "moved.key")
    old.close()
    check("the settings are checked again before the node stops", warns(data, "a release that can start: the key file") and not new.logged("restarting"))
    (folder / "moved.key").rename(key)
    check("an update can still fail", eventually(lambda: new.logged("the updated node could not start")))
    check("the previous node then resumes", warns(data, "blocked.sock") and (node_pid(data), release_of(data)) == (pid, "1"), new.lines)
    Application(single(data, tag={"release": "3"}))
    check("the next release replaces it", next_node(data, pid) and release_of(data) == "3" and eventually(lambda: not alive(pid)))


def rolling(folder):
    """Each machine has release directories with a relative key file, and the second release has another version."""
    version = subprocess.run([COTERIE, "--version"], capture_output=True, text=True).stdout.split()[-1]
    next_version = f"{version[:-1]}{(int(version[-1]) + 1) % 10}"
    key = new_key(folder / "cluster.key")
    (folder / "patched").write_bytes(pathlib.Path(COTERIE).read_bytes().replace(version.encode(), next_version.encode()))
    program = install(folder / "patched", folder)
    machines = Machines(folder, key_file="cluster.key")

    def deploy(release, command):
        for name in "abc":
            (folder / release / name).mkdir(parents=True)
            shutil.copy(key, folder / release / name)
        processes = [machines.application(name, command=[command], cwd=folder / release / name) for name in "abc"]
        for process in processes:
            process.ready()
        eventually(lambda: cli(folder / "a", "kv", "put", "k", "v", "--json"))
        return processes

    old = deploy("1", COTERIE)
    new = deploy("2", program)
    check("status names every outdated node", warns(folder / "a", "a, b, c are outdated, and wait for the processes"))
    must(folder / "a", "kv", "put", "coterie/restart", "another node")
    for process in old:
        process.close()
    shutil.rmtree(folder / "1")
    check("voters wait for another's reservation", warns(folder / "a", "a, b, c are outdated, and wait for another voter"))
    must(folder / "a", "kv", "remove", "coterie/restart")
    running = set()

    def is_updated():
        running.add(sum(node_pid(folder / name) is not None for name in "abc"))
        return all(process.logged("restarting the node") for process in new) and machines.all_healthy()

    check("all nodes are updated", eventually(is_updated, closely=True))
    same("to the new version", {m["version"] for m in told(folder / "a", "members")}, {next_version})
    check("one at a time", min(running) >= 2, running)
    # The reservation would expire by itself after two minutes.
    check("the reservation is released", eventually(lambda: not cli(folder / "a", "kv", "get", "coterie/restart"), within=60))
    installed = subprocess.run([COTERIE, "--node", folder / "a", "--timeout", CLI_TIMEOUT, "key", "install", new_key(folder / "next.key")],
                               capture_output=True, text=True)
    check("keys can be rotated after the old release was deleted", installed.returncode == 0, installed)


def missing_voters(folder):
    machines = Machines(folder, tag={"release": "1"})
    processes = machines.start()
    pid = processes["a"].ready()["pid"]
    processes["c"].close()
    machines.application("a", tag={"release": "2"}).ready()
    processes["a"].close()
    check("a voter waits while it is not replaceable", warns(folder / "b", "a is outdated, and waits for the cluster to tolerate its restart"))
    processes["b"].close()
    check("it also waits through a short loss of the quorum", never(lambda: not alive(pid), 10))
    check("but not through a long one", eventually(lambda: release_of(folder / "a") == "2"))


def crash_of_0_5(folder):
    if program := version_0_5(folder):
        data = folder / "data"
        for command in (program, program, COTERIE):
            pid = Application(single(data), command=[command]).ready()["pid"]
        os.kill(pid, signal.SIGKILL)
        next_node(data, pid)
        same("a crash does not update a node that processes of 0.5.0 want", told(data, "status")["version"], "0.5.0")


def from_0_5(folder):
    if not (program := version_0_5(folder)):
        return
    machines = Machines(folder)
    old = [machines.start(command=[program]) for _ in range(2)]
    pids = {name: node_pid(folder / name) for name in "abc"}
    new = machines.start()
    for process in old[0].values():
        process.close()
    check("processes of 0.5.0 want their node", eventually(lambda: new["a"].logged("waits for the processes"))
          and never(lambda: not all(map(alive, pids.values())), 4))
    for process in old[1].values():
        process.close()
    check("nodes of 0.5.0 are updated once those have gone", all(next_node(folder / name, pid) for name, pid in pids.items())
          and eventually(lambda: "0.5.0" not in {m["version"] for m in told(folder / "a", "members")}))
    pid = node_pid(folder / "a")
    back = machines.application("a", command=[program])
    same("a process of 0.5.0 shares a new node", back.outcome().get("pid"), pid)
    machines.application("a", log="debug").ready()
    new["a"].close()
    check("and keeps it from being updated", warns(folder / "a", "waits for the processes") and never(lambda: not alive(pid), 4))


def from_0_6(folder):
    """That version has the same locks and claims, so its processes take part in every decision."""
    if not (program := released_program(folder, "0.6.0")):
        return
    data = folder / "data"
    old = Application(single(data, name="a"), command=[program])
    pid = old.ready()["pid"]
    new = Application(single(data, name="a"))
    same("a new process shares a node of 0.6.0", new.outcome().get("pid"), pid)
    check("which waits for its processes", warns(data, "waits for the processes"))
    old.close()
    pid = next_node(data, pid)
    check("and is updated once those have gone", told(data, "status")["version"] != "0.6.0", new.lines)
    back = Application(single(data, name="a"), command=[program])
    same("a process of 0.6.0 shares a new node", back.outcome().get("pid"), pid)
    check("and leaves it alone", eventually(lambda: back.logged("does not support the cluster")) and node_pid(data) == pid, back.lines)


def reinstalled_0_5(folder):
    if old := version_0_5(folder):
        pid = Application(single(folder / "data", development=False), command=[install(COTERIE, folder)]).ready()["pid"]
        install(old, folder)
        os.kill(pid, signal.SIGKILL)
        check("a crashed node returns even if the installed program is now too old", next_node(folder / "data", pid))


if __name__ == "__main__":
    if TIMING:  # After a crash, the processes that want the current node have a head start of only a second.
        run_parts(overlapping, crash_of_0_5)
    else:
        run_parts(broken_releases, changing_keys, edited_file, late_failures, rolling, missing_voters, from_0_5, from_0_6, reinstalled_0_5)
