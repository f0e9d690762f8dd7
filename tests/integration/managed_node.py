#!/usr/bin/env python3
"""`coterie attach` launches, shares, restarts and stops a managed node (docs/reference/managed-node.md).

usage: COTERIE=path/to/coterie managed_node.py [--timing] [PART...]
"""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess

from managed_apps import TIMERS, Application, Machines, cli, install, must, next_node, node_pid, run_parts, single, told
from nodes import COTERIE, TIMING, alive, check, eventually, never, same, skip
from ports import free_ports

USER = 54322


def development(folder):
    (folder / "shop/src").mkdir(parents=True)
    (folder / "shop/package.json").touch()
    environment = {"XDG_STATE_HOME": str(folder / "state"), "COTERIE_NODE_SESSION_TTL": TIMERS["session_ttl"]}

    def start(settings: dict[str, object], variable: str, directory: str = "shop") -> Application:
        return Application(settings, environment={**environment, "COTERIE_DEVELOPMENT": variable}, cwd=folder / directory)

    for variable in ("", "0"):
        refused = start({}, variable).outcome()
        check(f"with COTERIE_DEVELOPMENT={variable}, the error names both choices", refused.get("code") == "bad_argument"
              and "set data to" in refused["message"] and refused["message"].endswith("COTERIE_DEVELOPMENT=1, or set development to true"), refused)
    for settings, variable, cause in [({"development": False}, "1", "development is false"), ({}, "maybe", "COTERIE_DEVELOPMENT must be")]:
        refused = start(settings, variable).outcome()
        check(f"it reports: {cause}", cause in refused.get("message", ""), refused)
    check("a refusal creates nothing", not (folder / "state").exists())
    first, second = start({}, "1"), start({"development": True}, "0", "shop/src")
    ready = first.outcome()
    check("a project has one development node", ready.get("development") and ready == second.outcome(), [first.lines, second.lines])
    check("its data is outside the project", ready["data"].startswith(f"{folder}/state/coterie/shop-"), ready)
    check("the log says what it is", first.logged("this is a development node"), first.lines)
    check("it is ready", json.loads(cli(ready["data"], "status", "--json"))["ready"])
    first.close()
    check("it outlives one of its processes", alive(ready["pid"]))
    second.close()
    check("the last process waits until it has stopped", second.logged("stopping: no application") and not cli(ready["data"], "status"), second.lines)
    refused = start({}, "").outcome()
    check("the error names the project's development data", refused.get("message", "").endswith(f"data in {ready['data']}"), refused)


def racing_and_crashing(folder):
    all_ = [Application(single(folder)) for _ in range(8)]
    pids = {a.outcome().get("pid") for a in all_}
    check("racing processes share one node", len(pids) == 1 and None not in pids, [a.lines for a in all_])
    check("its log reaches one of them", eventually(lambda: sum(a.logged("start number 1") for a in all_) == 1))
    pid, = pids
    must(folder, "kv", "put", "k", "kept")
    for target in (pid, *(a.process.pid for a in all_)):
        os.kill(target, signal.SIGTERM)
    late = Application(single(folder, session_ttl="7s"))
    same("signals do not stop it while it is in use", late.outcome().get("pid"), pid)
    check("a process with other settings is told so", late.logged("request in session-ttl;"), late.lines)
    for a in all_:
        a.process.kill()
    os.kill(pid, signal.SIGKILL)
    check("a crashed node is restarted with its data", eventually(lambda: cli(folder, "kv", "get", "k") == "kept"))
    check("the restart is logged", eventually(lambda: late.logged("being restarted") and late.logged("start number 2")))
    check("it has the surviving process's settings", eventually(lambda: " 7s " in cli(folder, "config")))


def lingering(folder):
    folder /= "a name that is too long for the path of a socket" * 3
    first = Application(single(folder, linger="10m", wait_for_stop=False))
    pid = first.ready()["pid"]
    first.close()
    second = Application(single(folder, linger="10m", wait_for_stop=False))
    same("a worker that restarts finds the same node", second.ready()["pid"], pid)
    second.close()
    (folder.parent / "shared/plugins").mkdir(parents=True)
    for change, version in (("settings", "1"), ("manifests", "2")):
        (folder.parent / "shared/plugins/search.toml").write_text(f'name = "search"\nversion = "{version}"\n')
        workers = [Application(single(folder, linger="10m", wait_for_stop=False, shared_home=folder.parent / "shared")) for _ in range(4)]
        pids = {worker.outcome().get("pid") for worker in workers}
        check(f"racing processes with other {change} restart an unused node once", len(pids) == 1 and not pids & {pid, None}, [w.lines for w in workers])
        same("the new node has their plugins", [p["version"] for p in json.loads(cli(folder, "plugin", "list", "--json"))], [version])
        pid, = pids
        for worker in workers:
            worker.close()
    os.kill(pid, signal.SIGTERM)
    check("a signal ends the linger time", eventually(lambda: not alive(pid)))
    third = Application(single(folder, linger="100ms"))
    pid = third.ready()["pid"]
    third.process.kill()
    check("a killed process leaves no node behind", eventually(lambda: not alive(pid)))


def refusals(folder):
    for settings, cause in [({"data": folder}, "data is set but seeds is not"), ({"seeds": ["a"]}, "seeds is set but data is not"),
                            ({"data": ""}, "data is empty"), ({"seed": "a"}, "did you mean seeds"), ({"max_voters": 1.5}, "whole number"),
                            ({"development": False}, "data is not set"), (single(folder, development=True), "data is set: remove one"),
                            ("[", "JSON object"), ('{"a":' * 5_000, "nested too deeply"),
                            (single(folder, key_file=folder / "missing"), "missing"), (single("/dev/null/x"), "cannot create")]:
        refused = Application(settings, environment={"XDG_STATE_HOME": str(folder)}).outcome()
        check(f"it reports: {cause}", refused.get("type") == "error" and cause in refused["message"], refused)


def three_machines(folder):
    seeds = [f"127.0.0.1:{port}" for port in free_ports(4)]
    stranger = seeds.pop()

    def machine(name, bind, **more):
        return Application({"data": folder / name, "name": name, "bind": bind, **TIMERS, **more})

    alone = machine("d", stranger, bootstrap="single")
    a = machine("a", seeds[0], seeds=seeds)
    same("a node that waits for its seeds is admitted", a.outcome().get("type"), "ready")
    machine("b", seeds[1], seeds=seeds).ready()
    Application({}, environment={"COTERIE_NODE_DATA": str(folder / "c"), "COTERIE_NODE_NAME": "c", "COTERIE_NODE_BIND": seeds[2],
                                 "COTERIE_NODE_SEEDS": ",".join(seeds)}).ready()
    check("three managed nodes form a cluster", eventually(lambda: cli(folder / "a", "kv", "put", "k", "v", "--json")))

    alone.ready()
    must(folder / "d", "kv", "put", "k", "own")
    check("a running single node refuses foreign seeds", "not among the seeds" in machine("d", stranger, seeds=seeds).outcome().get("message", ""))
    alone.close()
    refused = machine("d", stranger, seeds=seeds).outcome()
    check("so does a stopped one", "holds the data of a single-node cluster" in refused.get("message", ""), refused)
    check("and it is stopped again", not cli(folder / "d", "status"))
    machine("d", stranger, seeds=seeds, rejoin=True).ready()
    check("with rejoin, it joins them", eventually(lambda: cli(folder / "d", "kv", "get", "k") == "v"))


def external(folder):
    node = subprocess.Popen([COTERIE, "run", "--data", folder, "--bind", "127.0.0.1:0", "--bootstrap", "single"], stderr=subprocess.DEVNULL)
    try:
        must(folder, "status", "--ready", "--wait", "60s")
        user = Application(single(folder))
        check("a node that was started by hand is used", user.outcome().get("pid") == node.pid and user.logged("not a managed node"), user.lines)
        user.close()
        check("and is not stopped", node.poll() is None)
    finally:
        node.kill()
        node.wait()


def production_and_development(folder):
    web = Application(single(folder / "data") | {"insecure": True}, environment={"COTERIE_DEVELOPMENT": "1"})
    ready = web.ready()
    same("data overrides the variable", (ready["data"], ready["development"]), (str(folder / "data"), False))
    check("an insecure node without a key gets a warning", web.logged("has no cluster key"), web.lines)
    explicit = Application({"development": True}, cwd=folder, environment={"HOME": str(folder), "XDG_STATE_HOME": ""})
    ready = explicit.outcome()
    check("development can be requested", ready.get("development") and not explicit.logged("has no cluster key"), explicit.lines)
    address = told(ready["data"], "members")[0]["address"]
    stranger = Application({"data": folder / "stranger", "name": "stranger", "bind": "127.0.0.1:0", "seeds": [address]})
    check("a node without its key cannot join it", eventually(lambda: explicit.logged("without encryption")))
    same("and it stays alone", len(told(ready["data"], "members")), 1)
    stranger.close()
    web.close()


def context(folder):
    folder.mkdir()
    with open(folder / "cron.lock", "w") as held:
        application = Application(single(folder / "data"), pass_fds=[held.fileno()])
    pid = application.ready()["pid"]
    check("the node inherits no descriptor", folder / "cron.lock" not in [fd.resolve() for fd in pathlib.Path(f"/proc/{pid}/fd").iterdir()])
    parent = int(pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1])
    check("it is no descendant of the application", parent not in (application.process.pid, os.getpid()), parent)


def root(folder):
    if os.geteuid() != 0 or not shutil.which("setpriv"):
        return skip("root switches to the owner of the data", "it needs root and setpriv")
    folder.parent.chmod(0o711)
    (folder / "data").mkdir(parents=True)
    os.chown(folder / "data", USER, USER)
    program = install(COTERIE, folder)
    as_user = ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups", "env", "-i", program]
    refused = Application(single(folder / "data"), command=["setpriv", "--bounding-set=-setuid", "--inh-caps=-setuid", program]).outcome()
    check("root refuses if it cannot become the data's owner", "cannot switch to that user" in refused.get("message", ""), refused)
    command = Application(single(folder / "data"), command=[program])
    pid = command.outcome().get("pid")
    same("root's node belongs to the data's owner", pathlib.Path(f"/proc/{pid}").stat().st_uid, USER)
    web = Application(single(folder / "data"), command=as_user, cwd=folder)
    same("the application shares it", web.outcome().get("pid"), pid)
    command.close()
    web.close()
    same("root has left no file of its own", {path.lstat().st_uid for path in (folder / "data").rglob("*")}, {USER})


def reinstalled(folder):
    program = install(COTERIE, folder / "package")
    pid = Application(single(folder / "data"), command=[program]).ready()["pid"]
    for state, expected in (("replaced", str(program)), ("deleted", f"{folder}/old/coterie (deleted)")):
        if state == "replaced":
            install((folder / "package").rename(folder / "old") / "coterie", folder / "package")
        shutil.rmtree(folder / ("old" if state == "replaced" else "package"))
        os.kill(pid, signal.SIGKILL)
        pid = next_node(folder / "data", pid)
        check(f"a crashed node returns after its package was {state}", os.readlink(f"/proc/{pid}/exe") == expected, pid)


def two_services(folder):
    web = Application(single(folder, wait_for_stop=None), environment={"SERVICE": "web"})
    first = web.ready()["pid"]
    worker = Application(single(folder, wait_for_stop=None), environment={"SERVICE": "worker"})
    worker.ready()
    for target in (first, web.process.pid):
        os.kill(target, signal.SIGTERM)
    check("a signalled node serves while its service drains", never(lambda: not alive(first), 2) and cli(folder, "kv", "put", "k", "v", "--json"))
    web.close()
    second = next_node(folder, first)
    check("it stops with that service, and the other one restarts it", b"SERVICE=worker" in pathlib.Path(f"/proc/{second}/environ").read_bytes())
    os.kill(second, signal.SIGTERM)
    third = next_node(folder, second)
    check("a signal to the node alone restarts it", third)
    same("both stops were graceful", (folder / "run/log").read_text().count("stopping: received a signal"), 2)
    os.kill(worker.process.pid, signal.SIGTERM)
    os.kill(third, signal.SIGKILL)
    check("a signalled process launches no node", never(lambda: node_pid(folder) not in (None, third), 3))


def reloading(folder):
    machines = Machines(folder, wait_for_stop=None, linger="10m")
    processes = machines.start()
    pids = {name: process.ready()["pid"] for name, process in processes.items()}
    leader = machines.leader()
    other = next(name for name in pids if name != leader)
    processes[leader].close()
    status = told(folder / leader, "status")
    check("the last process exits after the node has handed over", status["state"] == "stopping" and status["leader"] != leader, status)
    check("a node that lingers for long serves again", eventually(lambda: told(folder / leader, "status").get("ready")))
    processes[leader] = machines.application(leader)
    processes[leader].ready()
    for process in processes.values():
        process.close()
    processes[other] = machines.application(other)
    same("a reload of all machines keeps the node", processes[other].outcome().get("pid"), pids[other])
    check("and the quorum", cli(folder / other, "kv", "put", "k", "v", "--json"))
    for name in pids.keys() - {other}:
        machines.application(name)
    check("new processes reverse the announcements", eventually(lambda: machines.all_healthy()))
    processes[other].close()
    os.kill(pids[other], signal.SIGKILL)
    witness = folder / next(name for name in pids if name != other)
    check("a node that dies with its container has not failed",
          eventually(lambda: f"the voters still include {other}, which stopped" in str(told(witness, "status"))))


def exiting(folder):
    machines = Machines(folder, wait_for_stop=None, linger="10m")
    processes = machines.start()
    leader = machines.leader()

    def handovers():
        return told(folder / leader, "status")["counters"].get("raft_transfers_started", 0)

    def announce_exit(process):
        print(f"exiting{'!' * 1000}\nexiting", file=process.process.stdin, flush=True)
        check("the command answers an exiting process", eventually(lambda: {"type": "exiting"} in process.lines))

    staying = machines.application(leader)
    check("the command says that it accepts that line", staying.outcome().get("exiting"))
    earlier = handovers()
    announce_exit(processes[leader])
    check("the node does not hand over while another process stays", handovers() == earlier, told(folder / leader, "status"))
    staying.close()
    status = told(folder / leader, "status")
    check("it has handed over when that process has left", status["leader"] != leader, status)
    check("but it keeps serving", cli(folder / leader, "kv", "put", "k", "v", "--json"))
    second = told(folder / leader, "status")["leader"]
    announce_exit(processes[second])
    status = told(folder / second, "status")
    check("the last process gets its answer after the handover", status["leader"] != second, status)
    same("an unknown line gets no answer", processes[second].lines.count({"type": "exiting"}), 1)


def last_copy(folder):
    def has_condition(name):
        return any(c["code"] == "data_deleted" for c in told(name, "status").get("conditions", []))

    def started(name):
        application = Application(single(folder / name, name=name, linger="100ms", wait_for_stop=None))
        pid = application.ready()["pid"]
        must(folder / name, "kv", "put", "k", "kept")
        return application, pid

    application, pid = started("last-copy")
    try:
        shutil.rmtree(folder / "last-copy", ignore_errors=True)  # The running node may create a file meanwhile.
        check("a node reports that its files were deleted", eventually(lambda: has_condition("last-copy")))
        check("the application's log says so", eventually(lambda: application.logged("were deleted")))
        application.close()
        check("the node outlives its last process", never(lambda: not alive(pid), 2))
        must("last-copy", "cluster", "snapshot", "--stale", folder / "last.snapshot")
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
    check("a signal stops it", eventually(lambda: not alive(pid)))
    bind = f"127.0.0.1:{free_ports(1)[0]}"
    subprocess.run([COTERIE, "cluster", "restore", folder / "last.snapshot", "--data", folder / "restored", "--name", "restored", "--bind", bind],
                   capture_output=True, check=True)
    Application(single(folder / "restored", name="restored", bind=bind)).ready()
    same("its snapshot has the data", cli(folder / "restored", "kv", "get", "k"), "kept")

    application, pid = started("outdated-copy")
    data = folder / "outdated-copy"
    newer = Application(single(data, name=data.name, tag={"release": "2"}))
    newer.ready()
    shutil.rmtree(data / "db", ignore_errors=True)
    refusal = subprocess.run([COTERIE, "--node", data, "--timeout", "5s", "stop"], capture_output=True, text=True).stderr
    check("coterie stop says how to end a last copy", "SIGTERM" in refusal, refusal)
    eventually(lambda: has_condition(data))
    application.process.kill()
    check("no update replaces the last copy", eventually(lambda: newer.logged("an operator to stop it")) and node_pid(data) == pid, newer.lines)
    shutil.rmtree(data / "run", ignore_errors=True)
    os.kill(pid, signal.SIGKILL)
    check("a process launches no node in a deleted directory", eventually(lambda: newer.process.poll() is not None)
          and eventually(lambda: "was deleted while it was in use" in newer.lines[-1].get("message", "")))


def identity(folder):
    if subprocess.run(["unshare", "--uts", "true"], capture_output=True).returncode != 0:
        return skip("the name follows the disk", "it needs a namespace with its own host name")

    def name_on(host, **more):
        rename = f"import os, socket, sys; socket.sethostname('{host}'); os.execv(sys.argv[1], sys.argv[1:])"
        application = Application(single(folder, **more), command=["unshare", "--uts", "python3", "-c", rename, COTERIE])
        name = application.outcome().get("node")
        application.close()
        return name

    same("the default name is the first host name", [name_on("pod-1"), name_on("pod-2")], ["pod-1", "pod-1"])
    (folder / "run/name").unlink()
    same("a directory without that file takes the name of its last start", name_on("pod-3"), "pod-1")
    same("a setting overrides it", name_on("pod-4", name="web"), "web")


def non_voter(folder):
    voter, worker = (f"127.0.0.1:{port}" for port in free_ports(2))
    web = Application(single(folder / "a", name="a", bind=voter))
    web.ready()
    Application({"data": folder / "b", "name": "b", "bind": worker, "seeds": [voter], "non_voter": True}).ready()
    check("a managed non-voter is transient",
          eventually(lambda: any(m["tags"].get("coterie.transient") == "true" for m in told(folder / "a", "members"))))


if __name__ == "__main__":
    if TIMING:  # A node waits only 500 ms for its processes to report a signal, and a process waits only 5 s for a handover.
        run_parts(racing_and_crashing, two_services, reloading, exiting)
    else:
        run_parts(development, lingering, refusals, three_machines, external, production_and_development, context, root, reinstalled,
                  last_copy, identity, non_voter)
