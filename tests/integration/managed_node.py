#!/usr/bin/env python3
"""`coterie attach` launches, shares, restarts and stops a managed node (docs/reference/managed-node.md).

usage: COTERIE=path/to/coterie managed_node.py
"""

import json
import os
import pathlib
import signal
import subprocess
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor

from nodes import COTERIE, check, eventually, finish, same
from ports import free_ports

PATIENCE = 60
attached = []


class Application:
    def __init__(self, settings, *, environment=None, cwd=None):
        self.lines = []
        self.process = subprocess.Popen([COTERIE, "attach", "--timeout", f"{PATIENCE}s"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        text=True, cwd=cwd, env={**os.environ, **(environment or {})})
        attached.append(self)
        line = settings if isinstance(settings, str) else json.dumps({"wait_for_stop": True, **settings}, default=str)
        print(line, file=self.process.stdin, flush=True)
        self.reader = threading.Thread(target=lambda: [self.lines.append(json.loads(text)) for text in self.process.stdout])
        self.reader.start()

    def outcome(self):
        return eventually(lambda: next((line for line in self.lines if line["type"] != "log"), None), 2 * PATIENCE) or {}

    def logged(self, text):
        return any(text in line["message"] for line in self.lines if line["type"] == "log")

    def close(self):
        self.process.stdin.close()
        self.process.wait(PATIENCE)
        self.reader.join()


def single(data, **more):
    return {"data": data, "bind": "127.0.0.1:0", "bootstrap": "single", **more}


def cli(data, *words):
    return subprocess.run([COTERIE, "--node", data, "--timeout", "30s", *words], capture_output=True, text=True).stdout.strip()


def is_running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except OSError:
        return False


def development(folder):
    (folder / "shop/src").mkdir(parents=True)
    (folder / "shop/package.json").touch()
    first, second = (Application({}, environment={"XDG_STATE_HOME": str(folder / "state")}, cwd=folder / d) for d in ("shop", "shop/src"))
    ready = first.outcome()
    check("a project has one development node", ready.get("development") and ready == second.outcome(), [first.lines, second.lines])
    check("its data is outside the project", ready["data"].startswith(f"{folder}/state/coterie/shop-"), ready)
    check("the log says what it is", first.logged("this is a development node"), first.lines)
    check("it is ready", json.loads(cli(ready["data"], "status", "--json"))["ready"])
    first.close()
    check("it outlives one of its processes", is_running(ready["pid"]))
    second.close()
    check("the last process waits until it has stopped", second.logged("stopping: no application") and not cli(ready["data"], "status"), second.lines)


def racing_and_crashing(folder):
    all_ = [Application(single(folder)) for _ in range(8)]
    pids = {a.outcome().get("pid") for a in all_}
    check("racing processes share one node", len(pids) == 1 and None not in pids, [a.lines for a in all_])
    check("its log reaches one of them", eventually(lambda: sum(a.logged(" epoch 1, ") for a in all_) == 1, PATIENCE), [a.lines for a in all_])
    pid, = pids
    cli(folder, "kv", "put", "k", "kept")
    for target in (pid, *(a.process.pid for a in all_)):
        os.kill(target, signal.SIGTERM)
    late = Application(single(folder, session_ttl="7s"))
    same("signals do not stop it while it is in use", late.outcome().get("pid"), pid)
    check("a process with other settings is told so", late.logged("request in session-ttl;"), late.lines)
    for a in all_:
        a.process.kill()
    os.kill(pid, signal.SIGKILL)
    check("a crashed node is restarted with its data", eventually(lambda: cli(folder, "kv", "get", "k") == "kept", PATIENCE), late.lines)
    check("the restart is logged", eventually(lambda: late.logged("being restarted") and late.logged(" epoch 2, "), PATIENCE), late.lines)
    check("it has the surviving process's settings", eventually(lambda: " 7s " in cli(folder, "config"), PATIENCE), cli(folder, "config"))


def lingering(folder):
    folder /= "a name that is too long for the path of a socket" * 3
    first = Application(single(folder, linger="10m", wait_for_stop=False))
    pid = first.outcome()["pid"]
    first.close()
    second = Application(single(folder, linger="10m", wait_for_stop=False))
    same("a worker that restarts finds the same node", second.outcome()["pid"], pid)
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
    check("a signal ends the linger time", eventually(lambda: not is_running(pid), PATIENCE))
    third = Application(single(folder, linger="100ms"))
    pid = third.outcome()["pid"]
    third.process.kill()
    check("a killed process leaves no node behind", eventually(lambda: not is_running(pid), PATIENCE))


def refusals(folder):
    for settings, cause in [({"data": folder}, "data is set but seeds is not"), ({"seeds": ["a"]}, "seeds is set but data is not"),
                            ({"data": ""}, "data is empty"), ({"seed": "a"}, "did you mean seeds"), ({"max_voters": 1.5}, "whole number"),
                            ("[", "JSON object"), ('{"a":' * 5_000, "nested too deeply"),
                            (single(folder, key_file=folder / "missing"), "missing"), (single("/dev/null/x"), "cannot create")]:
        refused = Application(settings, environment={"XDG_STATE_HOME": str(folder)}).outcome()
        check(f"it reports: {cause}", refused.get("type") == "error" and cause in refused["message"], refused)


def three_machines(folder):
    seeds = [f"127.0.0.1:{port}" for port in free_ports(4)]
    stranger = seeds.pop()

    def machine(name, bind, **more):
        return Application({"data": folder / name, "name": name, "bind": bind, **more})

    alone = machine("d", stranger, bootstrap="single")
    a = machine("a", seeds[0], seeds=seeds)
    same("a node that waits for its seeds is admitted", a.outcome().get("type"), "ready")
    machine("b", seeds[1], seeds=seeds).outcome()
    Application({}, environment={"COTERIE_NODE_DATA": str(folder / "c"), "COTERIE_NODE_NAME": "c", "COTERIE_NODE_BIND": seeds[2],
                                 "COTERIE_NODE_SEEDS": ",".join(seeds)}).outcome()
    check("three managed nodes form a cluster", eventually(lambda: cli(folder / "a", "kv", "put", "k", "v", "--json"), PATIENCE), a.lines)

    alone.outcome()
    cli(folder / "d", "kv", "put", "k", "own")
    check("a running single node refuses foreign seeds", "not among the seeds" in machine("d", stranger, seeds=seeds).outcome().get("message", ""))
    alone.close()
    refused = machine("d", stranger, seeds=seeds).outcome()
    check("so does a stopped one", "holds the data of a single-node cluster" in refused.get("message", ""), refused)
    check("and it is stopped again", not cli(folder / "d", "status"))
    machine("d", stranger, seeds=seeds, rejoin=True).outcome()
    check("with rejoin, it joins them", eventually(lambda: cli(folder / "d", "kv", "get", "k") == "v", PATIENCE))


def external(folder):
    node = subprocess.Popen([COTERIE, "run", "--data", folder, "--bind", "127.0.0.1:0", "--bootstrap", "single"], stderr=subprocess.DEVNULL)
    try:
        cli(folder, "status", "--ready", "--wait", "60s")
        user = Application(single(folder))
        check("a node that was started by hand is used", user.outcome().get("pid") == node.pid and user.logged("not a managed node"), user.lines)
        user.close()
        check("and is not stopped", node.poll() is None)
    finally:
        node.kill()
        node.wait()


def main():
    parts = (development, racing_and_crashing, lingering, refusals, three_machines, external)
    with tempfile.TemporaryDirectory(prefix="coterie-managed-") as folder:
        try:
            with ThreadPoolExecutor(len(parts)) as pool:
                for running in [pool.submit(part, pathlib.Path(folder) / part.__name__) for part in parts]:
                    running.result()
        finally:
            for application in attached:
                application.close()
    finish()


if __name__ == "__main__":
    main()
