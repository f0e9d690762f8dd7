#!/usr/bin/env python3
"""Deploys update a managed node, and never harm it (docs/reference/managed-node.md).

usage: COTERIE=path/to/coterie managed_updates.py [--timing] [PART...]
"""

import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess

from managed_apps import Application, Machines, cli, install, must, next_node, node_pid, released_program, run_parts, single, told
from nodes import CLI_TIMEOUT, COTERIE, TIMEOUT, TIMING, alive, check, eventually, never, same
from ports import free_ports
from released import LEVELS, OLDER_VERSION, VERSION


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
    own_version = b"(?<!OPENSSL_)" + re.escape(version.encode())
    (folder / "patched").write_bytes(re.sub(own_version, next_version.encode(), pathlib.Path(COTERIE).read_bytes()))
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


def versions_in(data: pathlib.Path) -> set[str]:
    return {m["version"] for m in told(data, "members")}


def run_cli(program: str, data: pathlib.Path, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([program, "--node", data, "--timeout", CLI_TIMEOUT, *words], capture_output=True, text=True, timeout=TIMEOUT)


def from_previous_release(folder: pathlib.Path) -> None:
    if not (program := released_program(folder, VERSION)):
        return
    machines = Machines(folder)
    old = machines.start(command=[program])
    must(folder / "a", "kv", "put", "k", "v")
    pids = {name: node_pid(folder / name) for name in "abc"}
    new = machines.start()
    same(f"new processes share the nodes of {VERSION}", {name: process.ready()["pid"] for name, process in new.items()}, pids)
    check("which wait for their processes", warns(folder / "a", "a, b, c are outdated, and wait for the processes"))
    for process in old.values():
        process.close()
    check("and are updated once those have gone", all(next_node(folder / name, pid) for name, pid in pids.items())
          and eventually(lambda: VERSION not in versions_in(folder / "a")))
    same(f"the update from {VERSION} keeps the data", eventually(lambda: cli(folder / "a", "kv", "get", "k")), "v")
    eventually(lambda: (s := told(folder / "a", "status"))["level"] == s["level_supported"])
    pid = node_pid(folder / "a")
    back = machines.application("a", command=[program])
    same(f"a process of {VERSION} shares a new node", back.outcome().get("pid"), pid)
    check("and leaves it alone", eventually(lambda: back.logged("does not support the cluster")) and node_pid(folder / "a") == pid, back.lines)


def older_cluster(folder: pathlib.Path) -> None:
    if not ((oldest := released_program(folder, OLDER_VERSION)) and (previous := released_program(folder, VERSION))):
        return
    machines = Machines(folder)
    old = machines.start(command=[oldest])

    def is_refused(what: str, cause: str) -> None:
        pid = node_pid(folder / "a")
        message = machines.application("a").outcome().get("message", "")
        check(f"a deploy is refused beside {what}", cause in message and f"first deploy {VERSION}" in message, message)
        check("and the old node keeps serving", eventually(lambda: run_cli(oldest, folder / "a", "kv", "put", "k", "v").returncode == 0)
              and node_pid(folder / "a") == pid)

    def deploy_previous(name: str) -> None:
        pid = node_pid(folder / name)
        machines.application(name, command=[previous]).ready()
        old[name].close()
        next_node(folder / name, pid)

    eventually(lambda: all(told(folder / name, "status")["level"] == LEVELS[OLDER_VERSION] for name in "abc"))
    run_cli(oldest, folder / "c", "cluster", "level", "hold").check_returncode()
    is_refused(f"a node of {OLDER_VERSION}", f"a runs version {OLDER_VERSION}")
    deploy_previous("a")
    is_refused(f"members of {OLDER_VERSION}", f"keeps the cluster at level {LEVELS[OLDER_VERSION]}")
    deploy_previous("b")
    deploy_previous("c")
    eventually(lambda: told(folder / "a", "status")["level_waits_for"] == ["c"])
    is_refused("a hold", f"a hold on c keeps the cluster at level {LEVELS[OLDER_VERSION]}")
    must(folder / "c", "cluster", "level", "release")
    eventually(lambda: told(folder / "a", "status")["level"] == LEVELS[VERSION])
    same("the deploy is admitted at the base level", machines.application("a").outcome()["type"], "ready")


def only_member_of_older_cluster(folder: pathlib.Path) -> None:
    if not (program := released_program(folder, OLDER_VERSION)):
        return
    data = folder / "data"
    old = Application(single(data, name="a"), command=[program])
    pid = old.ready()["pid"]
    run_cli(program, data, "kv", "put", "k", "v").check_returncode()
    same("status still works for the upgrade's scripts", told(data, "status").get("version"), OLDER_VERSION)
    same("a cluster's only member admits a deploy", Application(single(data, name="a")).outcome().get("pid"), pid)
    old.close()
    check(f"and updates itself from {OLDER_VERSION}", next_node(data, pid) and OLDER_VERSION not in versions_in(data))
    same("with its data", cli(data, "kv", "get", "k"), "v")


def reinstalled(folder: pathlib.Path) -> None:
    pid = Application(single(folder / "data"), command=[install(COTERIE, folder)]).ready()["pid"]
    install("/bin/false", folder)
    os.kill(pid, signal.SIGKILL)
    check("a crashed node returns even if the installed program cannot start it", next_node(folder / "data", pid))


if __name__ == "__main__":
    if TIMING:  # After a crash, the processes that want the current node have a head start of only a second.
        run_parts(overlapping)
    else:
        run_parts(broken_releases, changing_keys, edited_file, late_failures, rolling, missing_voters, from_previous_release, older_cluster,
                  only_member_of_older_cluster, reinstalled)
